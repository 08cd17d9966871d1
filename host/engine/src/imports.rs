//! Weir's own imports, and the host's replacements for some of wasmtime's.

pub(crate) mod faults;
pub(crate) mod file;
pub(crate) mod findings;
pub(crate) mod frozen;
pub(crate) mod http;
pub(crate) mod log;
pub(crate) mod schema;
pub(crate) mod single_files;
pub(crate) mod sqlite_lock;
pub(crate) mod table;
pub(crate) mod tcp;
pub(crate) mod tls;
pub(crate) mod versions;

/// A trait for each of Weir's own interfaces that never wait. The state of a store implements them.
#[allow(unsafe_code, missing_docs, unreachable_pub, reason = "generated")]
pub(crate) mod generated {
    wasmtime::component::bindgen!({
        path: [
            "../../wit/schema/since-v0.1.0",
            "../../wit/table/since-v0.2.0",
            "../../wit/trust/since-v0.1.0",
        ],
        inline: "
            package weir:engine;

            world own-imports {
                include weir:table/imports@0.2.0;
                import weir:schema/columns@0.1.0;
                import weir:schema/fields@0.1.0;
                import weir:trust/certificates@0.1.0;
                import weir:trust/private-authority@0.1.0;
            }
        ",
        world: "weir:engine/own-imports",
    });
}
