//! Compiles a schema with its imports. It never opens a file.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::BASE64;
use protox::file::{File, FileResolver, GoogleFileResolver};
use protox::prost::encoding::string;
use protox::prost_reflect::FileDescriptor;
use protox::{Compiler, Error};

use super::MAX_SCHEMA_DEPTH;
use crate::decode::MAX_SCHEMA_BYTES;

const ROOT: &str = "weir-schema.proto";
/// Imports that Confluent's registry knows by itself, and lists in no reference. Each begins with
/// `// ` and its path.
const BUILT_IN: &str = include_str!("built_in.txt");

/// A compiled schema.
pub(super) struct Compiled {
    pub(super) file: FileDescriptor,
    /// The words of its text. `None` for a descriptor.
    pub(super) words: Option<BTreeSet<String>>,
}

struct Files(BTreeMap<String, String>);

pub(super) fn file(text: &str, references: &[(String, String)]) -> Result<Compiled, String> {
    let built_in = BUILT_IN
        .split("// ")
        .filter_map(|file| file.split_once('\n'));
    let mut files: BTreeMap<_, _> = built_in
        .map(|(path, text)| (path.to_owned(), format!("syntax = \"proto3\"; {text}")))
        .collect();
    files.extend(
        references
            .iter()
            .cloned()
            .chain([(ROOT.to_owned(), text.to_owned())]),
    );
    if files
        .values()
        .any(|text| text.len() > MAX_SCHEMA_BYTES || is_too_deep(text))
    {
        return Err(format!(
            "it has more than 4 MiB, or more than {MAX_SCHEMA_DEPTH} levels"
        ));
    }
    let mut compiler = Compiler::with_file_resolver(Files(files));
    compiler.open_file(ROOT).map_err(|error| {
        format!(
            "it is not valid proto2, proto3 or edition 2023: {:.200}",
            error.to_string()
        )
    })?;
    let words = descriptor(text)
        .is_none()
        .then(|| text.split([' ', '{']).map(str::to_owned).collect());
    Ok(Compiled {
        file: compiler
            .descriptor_pool()
            .get_file_by_name(ROOT)
            .ok_or("it has no file")?,
        words,
    })
}

/// Some clients register this form, and some registries return it.
fn descriptor(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.as_bytes()).ok()
}

impl FileResolver for Files {
    fn open_file(&self, path: &str) -> Result<File, Error> {
        GoogleFileResolver::new()
            .open_file(path)
            .or_else(|missing| {
                let text = self.0.get(path).ok_or(missing)?;
                let Some(mut bytes) = descriptor(text) else {
                    return super::edition::parse(path, text);
                };
                // The first field is the file's name, and its last value counts.
                string::encode(1, &path.to_owned(), &mut bytes);
                File::decode_file_descriptor_proto(bytes.as_slice()).map_err(Error::new)
            })
    }
}

/// The parser takes a stack frame for each level.
fn is_too_deep(text: &str) -> bool {
    let mut letters = text.chars();
    let mut depth = 0_usize;
    while let Some(letter) = letters.next() {
        let behind = |end: &str| {
            letters
                .as_str()
                .get(1..)
                .and_then(|rest| rest.split_once(end))
                .map_or("", |(_, rest)| rest)
                .chars()
        };
        match letter {
            '{' | '<' | '[' if depth == MAX_SCHEMA_DEPTH => return true,
            '{' | '<' | '[' => depth += 1,
            '}' | '>' | ']' => depth = depth.saturating_sub(1),
            '/' if letters.as_str().starts_with('/') => letters = behind("\n"),
            '/' if letters.as_str().starts_with('*') => letters = behind("*/"),
            '"' | '\'' => {
                while letters.find(|next| [letter, '\\', '\n'].contains(next)) == Some('\\')
                    && letters.next().is_some()
                {}
            }
            _ => {}
        }
    }
    false
}
