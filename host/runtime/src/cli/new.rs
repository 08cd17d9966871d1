//! `weir new` creates the project of a sink from a template, with a copy of the language's SDK.
//!
//! `files` holds the embedded templates and SDKs. `update` replaces a project's SDK, and uses
//! `receipt` to find the author's changes. `artifacts` recognises the files that builds leave.

pub(super) mod artifacts;
mod files;
mod receipt;
mod update;

use std::path::Path;

use serde_json::json;
use weir_config::list;
use weir_engine::limits::MAX_NAME_BYTES;

use super::Failure;
use super::args::{Language, NewArgs, Pattern};
use super::output::Output;
use crate::error::{Exit, code};
use files::{ProjectFiles, name_of};

/// The folder of a project that holds the SDK.
const SDK_FOLDER: &str = "weir";

/// The commands that are suggested after a project was created.
const NEXT: &str = "  make test      # test the sink natively
  make           # build the plugin
  weir run       # move the records of in/ into out/
  make verify    # test the plugin against the contract";

/// Writes a project, or renews its SDK.
pub(super) fn new(args: &NewArgs, output: Output) -> Result<Exit, Failure> {
    let folder = args.folder.as_deref().unwrap_or(Path::new("."));
    match args.lang {
        Some(language) if !args.update => create(folder, language, args.pattern, output)?,
        language => update::update(folder, language, output)?,
    }
    Ok(Exit::Done)
}

/// Writes a new project into `folder`. Fails if any of its files already exists.
fn create(
    folder: &Path,
    language: Language,
    pattern: Pattern,
    output: Output,
) -> Result<(), Failure> {
    let not_written = |message| Failure::not_possible(code::NEW_NOT_WRITTEN, message);
    let name = sink_name(folder)?;
    let mut files = ProjectFiles::template(language, pattern, &name).map_err(not_written)?;
    let in_the_way: Vec<&str> = files
        .paths()
        .chain([SDK_FOLDER])
        .filter(|path| folder.join(path).symlink_metadata().is_ok())
        .collect();
    if !in_the_way.is_empty() {
        let advice = match in_the_way.contains(&SDK_FOLDER) {
            true => "Choose another name, or update the project's SDK with `weir new --update`",
            false => "Choose another name, or move the files away",
        };
        return Err(not_written(format!(
            "{} already has {}. {advice}",
            folder.display(),
            list(in_the_way)
        )));
    }
    files.add_under(
        SDK_FOLDER,
        ProjectFiles::sdk(language).map_err(not_written)?,
    );
    files.write(folder).map_err(not_written)?;

    let language = name_of(&language);
    let pattern = name_of(&pattern);
    if output.json {
        output.value(
            &json!({ "folder": folder, "name": name, "language": language, "pattern": pattern }),
        );
    } else {
        let enter = if folder == Path::new(".") {
            String::new()
        } else {
            format!("  cd {}\n", quoted(folder))
        };
        output.tell(&format!(
            "Wrote {name}, a {pattern} sink in {language}. Its README.md says what to change. \
             Next:\n\n{enter}{NEXT}"
        ));
    }
    Ok(())
}

/// Returns the sink's name, which is the last component of the folder's path. Fails if it is not
/// valid as the name of a plugin, and of a package in the SDKs' languages.
fn sink_name(folder: &Path) -> Result<String, Failure> {
    let path = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let name = path.file_name().unwrap_or_default().display().to_string();
    let is_allowed = |character: char| {
        character.is_ascii_lowercase() || character.is_ascii_digit() || character == '-'
    };
    let rule = if !name.starts_with(|first: char| first.is_ascii_lowercase())
        || !name.chars().all(is_allowed)
    {
        "Begin with a lower-case letter, and use only lower-case letters, digits and `-`, as in \
         `my-sink`"
            .to_owned()
    } else if name.len() > MAX_NAME_BYTES {
        format!("Use at most {MAX_NAME_BYTES} characters")
    } else if ["weir", "weir-sdk"].contains(&name.as_str()) {
        "The SDK has that name. Choose another one".to_owned()
    } else {
        return Ok(name);
    };
    let message = format!(
        "`{}` is not a valid name for a sink. {rule}",
        weir_records::text::clean_line(&name, 200)
    );
    Err(Failure::usage(code::USAGE_BAD_NAME, message))
}

/// Quotes a path, if necessary, so that a shell reads it as one word.
pub(super) fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text
        .chars()
        .all(|character| character.is_alphanumeric() || "/._-".contains(character));
    if is_plain {
        text
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
