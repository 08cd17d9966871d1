//! Inspects a plugin's file before compilation: its encoding, contract version and imports.

use std::borrow::Cow;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use weir_protocol::Code;
use weir_records::codes;

use serde::Serialize;
use wasmparser::{ComponentExternalKind, Parser, Payload};
use weir_protocol::Hash;
use weir_records::text::clean_line;

use crate::capabilities::is_served;
use crate::error::EngineError;
use crate::kind::Kind;
use crate::limits::MAX_COMPONENT_BYTES;
use crate::names::stem_of;
use crate::preview1::Module;
use crate::version::Contract;
use crate::wasi_0_3;

/// How many unknown imports an error names.
const NAMED_IMPORTS: usize = 10;
/// What a sink imports if it was built on the Rust SDK of Weir 0.6.0, and reads schemas.
const OLD_IMPORTS: [&str; 2] = ["weir:table/facts@0.1.0", "weir:input/files@0.1.0"];

/// Where a plugin's component is.
#[derive(Clone)]
pub(crate) struct Location {
    pub(crate) path: PathBuf,
    /// The contents, if `path` only names them. Those of a built-in plugin are borrowed.
    pub(crate) bytes: Option<Cow<'static, [u8]>>,
}

/// The facts about a plugin's file that are known without compiling it.
#[derive(Clone, Debug, Serialize)]
pub struct Inspection {
    /// The file.
    pub path: PathBuf,
    /// Whether the file is inside the host's binary.
    pub built_in: bool,
    /// The plugin's name: the file's stem.
    pub name: String,
    /// The file's size in bytes.
    pub bytes: u64,
    /// The SHA-256 of the file.
    pub digest: Hash,
    /// Whether it is a sink or a step.
    pub kind: Kind,
    /// The contract that it implements.
    pub contract: Contract,
    /// The interfaces that it imports, with their versions, as the file names them. Those of the
    /// adapter around a preview 1 module are left out.
    pub imports: Vec<String>,
}

/// Reads and checks a file, which must be of the `wanted` kind. Returns the inspection and the
/// bytes.
pub(crate) fn read(
    Location { path, bytes }: &Location,
    wanted: Option<Kind>,
) -> Result<(Inspection, Cow<'static, [u8]>), EngineError> {
    let subject = path.display();
    let name = stem_of(path)
        .filter(|_| path.extension().is_some_and(|ext| ext == "wasm"))
        .ok_or_else(|| {
            let message = "a plugin's file is named `NAME.wasm`, where NAME is lower-case \
                           letters, digits, `-` and `_`";
            EngineError::load(codes::PLUGIN_FILE, subject.to_string(), message)
        })?;
    let bytes = match bytes {
        Some(bytes) => bytes.clone(),
        None => Cow::Owned(read_bounded(path)?),
    };
    let refuse = |(code, message): (Code, String)| EngineError::load(code, &subject, message);
    let outline = outline(&bytes).map_err(refuse)?;
    wasi_0_3::check_imports(&outline.imports).map_err(refuse)?;
    let contract = Contract::of(&outline.exports, wanted.unwrap_or(Kind::Sink));
    let kind = contract.kind();
    if wanted.is_some_and(|wanted| wanted != kind) {
        return Err(kind.misplaced(path));
    }
    contract.require(&outline.exports).map_err(refuse)?;
    outline.check().map_err(refuse)?;
    let inspection = Inspection {
        path: path.clone(),
        built_in: matches!(bytes, Cow::Borrowed(_)),
        name,
        bytes: bytes.len() as u64,
        digest: Hash::of(&bytes),
        kind,
        contract,
        imports: outline.imports,
    };
    Ok((inspection, bytes))
}

pub(crate) fn read_bounded(path: &Path) -> Result<Vec<u8>, EngineError> {
    let fail = |error: std::io::Error| {
        EngineError::load(
            codes::PLUGIN_FILE,
            path.display(),
            format!("it cannot be read: {error}"),
        )
    };
    let file = fs::File::open(path).map_err(fail)?;
    if !file.metadata().map_err(fail)?.is_file() {
        return Err(EngineError::load(
            codes::PLUGIN_FILE,
            path.display(),
            "it is not a regular file",
        ));
    }
    let mut bytes = Vec::new();
    file.take(MAX_COMPONENT_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(fail)?;
    if bytes.len() as u64 > MAX_COMPONENT_BYTES {
        let message = format!(
            "it is larger than {} MiB, the most that a plugin may have",
            MAX_COMPONENT_BYTES >> 20
        );
        return Err(EngineError::load(
            codes::PLUGIN_SIZE,
            path.display(),
            message,
        ));
    }
    Ok(bytes)
}

/// The interfaces that a file imports and exports.
struct Outline {
    imports: Vec<String>,
    exports: Vec<String>,
    /// Present unless the file is a component.
    module: Option<Module>,
}

impl Outline {
    /// Checks that the host can satisfy the imports, and call the exports.
    fn check(&self) -> Result<(), (Code, String)> {
        let unknown = match &self.module {
            Some(module) => module.unknown_imports(is_served),
            None => self
                .imports
                .iter()
                .filter(|import| !is_served(import))
                .cloned()
                .collect(),
        };
        if unknown.is_empty() {
            return self.module.as_ref().map_or(Ok(()), Module::check_plumbing);
        }
        if let Some(old) = unknown.iter().find(|it| OLD_IMPORTS.contains(&it.as_str())) {
            let message = format!("it imports `{old}`, which `weir:table@0.2.0` has replaced");
            return Err((codes::CONTRACT_VERSION, message));
        }
        let mut names: Vec<String> = unknown
            .iter()
            .take(NAMED_IMPORTS)
            .map(|name| format!("`{}`", clean_line(name, 100)))
            .collect();
        names.extend(
            (unknown.len() > NAMED_IMPORTS)
                .then(|| format!("and {} more", unknown.len() - NAMED_IMPORTS)),
        );
        let advice = match self.module {
            Some(_) => {
                "link the library that defines such a function, or build without the code that \
                 calls it"
            }
            None => {
                "a plugin may import the interfaces of WASI 0.2, `weir:net`, `weir:schema`, \
                 `weir:table` and `weir:trust`"
            }
        };
        Err((
            codes::PLUGIN_IMPORT,
            format!(
                "it imports {}, which this version of Weir does not provide; {advice}",
                names.join(", ")
            ),
        ))
    }
}

/// Of a component, only the top level counts. It satisfies nested imports itself.
fn outline(bytes: &[u8]) -> Result<Outline, (Code, String)> {
    if bytes.get(..4) != Some(b"\0asm") {
        return Err((
            codes::PLUGIN_NOT_WASM,
            "it is not a WebAssembly file".to_owned(),
        ));
    }
    let damaged = |error: wasmparser::BinaryReaderError| {
        (codes::PLUGIN_NOT_WASM, format!("it is damaged: {error}"))
    };
    if Parser::is_core_wasm(bytes) {
        let module = Module::read(bytes).map_err(damaged)?;
        module.check_is_initialised()?;
        wasi_0_3::check_functions(module.functions())?;
        return Ok(Outline {
            imports: module.imported_interfaces(),
            exports: module.exported_interfaces(),
            module: Some(module),
        });
    }
    let mut outline = Outline {
        imports: Vec::new(),
        exports: Vec::new(),
        module: None,
    };
    let mut depth = 0_usize;
    for payload in Parser::new(0).parse_all(bytes) {
        match payload.map_err(damaged)? {
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ComponentImportSection(section) if depth == 0 => {
                for import in section {
                    outline
                        .imports
                        .push(import.map_err(damaged)?.name.name.to_owned());
                }
            }
            Payload::ComponentExportSection(section) if depth == 0 => {
                for export in section {
                    let export = export.map_err(damaged)?;
                    if export.kind == ComponentExternalKind::Instance {
                        outline.exports.push(export.name.name.to_owned());
                    }
                }
            }
            _ => {}
        }
    }
    Ok(outline)
}
