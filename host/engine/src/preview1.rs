//! WASI preview 1 modules, as Go, C, Zig, Java and Kotlin build them. The engine wraps such a
//! module into a component, with Wasmtime's adapter, before it compiles it.

mod names;
mod world;

use std::collections::BTreeSet;
use std::error::Error;

use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME as ADAPTER_NAME,
    WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER as ADAPTER,
};
use wasmparser::{BinaryReaderError, Parser, Payload};
use weir_protocol::{Code, Hash};
use weir_records::codes;
use weir_records::text::clean_line;
use wit_component::{AdapterModuleDidNotExport, ComponentEncoder, StringEncoding};

use crate::limits::MAX_MESSAGE_BYTES;

/// The export of a program, which runs once and ends. The host never calls it.
const START: &str = "_start";

/// The export that initialises a library. The host calls it before any other.
const INITIALIZE: &str = "_initialize";

/// The exports through which the host passes values, each with its purpose.
const PLUMBING: [(&str, &str); 2] = [
    ("memory", "its linear memory"),
    (
        "cabi_realloc",
        "the function that allocates memory for arguments",
    ),
];

/// The names in a module's imports and exports.
pub(crate) struct Module {
    /// Each import's module and name.
    imports: Vec<(String, String)>,
    exports: Vec<String>,
    /// Whether the module has a start section, whose function runs when it is instantiated.
    has_start_section: bool,
}

impl Module {
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, BinaryReaderError> {
        let mut module = Self {
            imports: Vec::new(),
            exports: Vec::new(),
            has_start_section: false,
        };
        for payload in Parser::new(0).parse_all(bytes) {
            match payload? {
                Payload::ImportSection(section) => {
                    for import in section.into_imports() {
                        module
                            .imports
                            .push(import.map(|import| {
                                (import.module.to_owned(), import.name.to_owned())
                            })?);
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section {
                        module.exports.push(export?.name.to_owned());
                    }
                }
                Payload::StartSection { .. } => module.has_start_section = true,
                _ => {}
            }
        }
        Ok(module)
    }

    /// The interfaces that it imports itself. The adapter's do not count: they are the same for
    /// every module, and say nothing about the grants that this one needs.
    pub(crate) fn imported_interfaces(&self) -> Vec<String> {
        distinct(self.imports.iter().map(|(interface, _)| interface.as_str()))
    }

    /// The interfaces of its exports, which are named `INTERFACE#FUNCTION`.
    pub(crate) fn exported_interfaces(&self) -> Vec<String> {
        distinct(
            self.exports
                .iter()
                .filter_map(|name| Some(name.split_once('#')?.0)),
        )
    }

    /// The names of its imports and exports.
    pub(crate) fn functions(&self) -> impl Iterator<Item = &String> {
        self.imports
            .iter()
            .map(|(_, name)| name)
            .chain(&self.exports)
    }

    /// The functions that it imports from interfaces that the host does not serve.
    pub(crate) fn unknown_imports(&self, is_served: impl Fn(&str) -> bool) -> Vec<String> {
        let unknown = self
            .imports
            .iter()
            .filter(|(interface, _)| interface != ADAPTER_NAME && !is_served(interface));
        unknown
            .map(|(interface, name)| format!("{interface}::{name}"))
            .collect()
    }

    /// Refuses a program whose runtime only `_start` initialises. Such a module could run without
    /// its constructors, and give wrong results instead of an error.
    ///
    /// Some compilers, such as TeaVM, export `_start` from every module, and initialise the runtime
    /// elsewhere. Their modules pass.
    pub(crate) fn check_is_initialised(&self) -> Result<(), (Code, String)> {
        let initialises_itself = self.has_start_section || self.has_export(INITIALIZE);
        if self.has_export(START) && !initialises_itself {
            return Err((
                codes::PLUGIN_CORE_MODULE,
                format!(
                    "it is a program, and a plugin must be a library. Only its export `{START}` \
                     initialises it, which Weir never calls; a library exports `{INITIALIZE}`"
                ),
            ));
        }
        Ok(())
    }

    /// Refuses a module that the host could not pass values to.
    pub(crate) fn check_plumbing(&self) -> Result<(), (Code, String)> {
        match PLUMBING.iter().find(|(needed, _)| !self.has_export(needed)) {
            Some((name, purpose)) => Err((
                codes::CONTRACT_SHAPE,
                format!("it does not export `{name}`, {purpose}"),
            )),
            None => Ok(()),
        }
    }

    fn has_export(&self, name: &str) -> bool {
        self.exports.iter().any(|export| export == name)
    }
}

/// Names the component that [`wrap`] makes of the module with this digest.
pub(crate) fn cache_key(digest: &Hash) -> Hash {
    Hash::of(format!("{digest} {} {}", Hash::of(ADAPTER), world::digest()).as_bytes())
}

/// Makes a component of a module that exports `contract`, an interface with its version.
pub(crate) fn wrap(mut bytes: Vec<u8>, contract: &str) -> Result<Vec<u8>, (Code, String)> {
    let invalid = |error: String| {
        (
            codes::PLUGIN_NOT_WASM,
            format!("it is damaged: {}", clean_line(&error, MAX_MESSAGE_BYTES)),
        )
    };
    names::sort_function_names(&mut bytes).map_err(|error| invalid(error.to_string()))?;
    let (_, own) =
        wit_component::metadata::decode(&bytes).map_err(|error| invalid(format!("{error:#}")))?;
    // A binding generator leaves the module's types in a `component-type` section.
    if own
        .resolve
        .worlds
        .get(own.world)
        .is_none_or(|world| world.exports.is_empty())
    {
        let exported = Module::read(&bytes)
            .map_err(|error| invalid(error.to_string()))?
            .exported_interfaces();
        let exports: Vec<&str> = exported
            .iter()
            .map(String::as_str)
            .filter(|name| *name == contract || world::OPTIONAL_EXPORTS.contains(name))
            .collect();
        let internal = |error: String| {
            (
                codes::ENGINE_START,
                format!("Weir's own copy of the plugin interface is unusable: {error}"),
            )
        };
        let (resolve, world) = world::exporting(&exports).map_err(internal)?;
        wit_component::embed_component_metadata(
            &mut bytes,
            &resolve,
            world,
            StringEncoding::UTF8,
            false,
        )
        .map_err(|error| internal(format!("{error:#}")))?;
    }
    ComponentEncoder::default()
        .module(&bytes)
        .and_then(|encoder| encoder.adapter(ADAPTER_NAME, ADAPTER))
        .and_then(ComponentEncoder::encode)
        .map_err(|error| refusal(&error.chain().collect::<Vec<_>>()))
}

/// Explains the encoder's error, from its causes. The innermost comes last.
fn refusal(causes: &[&(dyn Error + 'static)]) -> (Code, String) {
    const GENERAL: [&str; 2] = ["failed to decode world from module", "module was not valid"];
    let telling: Vec<String> = causes
        .iter()
        .map(ToString::to_string)
        .filter(|cause| !GENERAL.contains(&cause.as_str()))
        .collect();
    let words = clean_line(&telling.join(": "), MAX_MESSAGE_BYTES);
    match causes.last() {
        Some(cause) if cause.is::<BinaryReaderError>() => (
            codes::PLUGIN_COMPILE,
            format!("it cannot be compiled: {words}"),
        ),
        Some(cause) if cause.is::<AdapterModuleDidNotExport>() => {
            let function = words.rsplit('`').nth(1).unwrap_or_default();
            (
                codes::PLUGIN_IMPORT,
                format!(
                    "it imports `{ADAPTER_NAME}::{function}`, which is not a function of WASI \
                     preview 1"
                ),
            )
        }
        // The encoder has no types for its other errors.
        _ if words.contains(" import") => (
            codes::PLUGIN_IMPORT,
            format!("an import cannot be satisfied: {words}"),
        ),
        _ => (
            codes::CONTRACT_SHAPE,
            format!("its functions do not match Weir's plugin interface: {words}"),
        ),
    }
}

fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<String> {
    names
        .collect::<BTreeSet<_>>()
        .into_iter()
        .map(str::to_owned)
        .collect()
}
