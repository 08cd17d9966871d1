//! `weir new --update` replaces a project's copy of the SDK by the one in this binary. It refuses
//! if the author has changed that copy.

use std::path::Path;
use std::{fs, io};

use serde_json::json;
use weir_config::list;

use super::SDK_FOLDER;
use super::files::{ProjectFiles, name_of};
use super::receipt::{self, Receipt};
use crate::cli::Failure;
use crate::cli::args::Language;
use crate::cli::output::Output;
use crate::error::code;

/// The temporary folder into which the new SDK is written.
const NEW_FOLDER: &str = ".weir-sdk-new";
/// The temporary name of the old SDK's folder, while the new one takes its place.
const OLD_FOLDER: &str = ".weir-sdk-old";

/// Replaces a project's SDK. `asked` is the language of the command line.
pub(super) fn update(
    project: &Path,
    asked: Option<Language>,
    output: Output,
) -> Result<(), Failure> {
    let updated = replace(project, asked);
    let (language, before) =
        updated.map_err(|message| Failure::not_possible(code::NEW_NOT_UPDATED, message))?;
    let sdk = project.join(SDK_FOLDER);
    let language = name_of(&language);
    let version = env!("CARGO_PKG_VERSION");
    if output.json {
        output.value(
            &json!({ "folder": sdk, "language": language, "version": version, "before": before }),
        );
    } else {
        output.tell(&format!(
            "{} now holds the {language} SDK of Weir {version}. Next: `make test verify`.",
            sdk.display()
        ));
    }
    Ok(())
}

/// Swaps the project's SDK folder for a new one, with two renames. Returns the language, and the
/// version of the old SDK if there was one.
fn replace(project: &Path, asked: Option<Language>) -> Result<(Language, Option<String>), String> {
    let [sdk, new, old] = [SDK_FOLDER, NEW_FOLDER, OLD_FOLDER].map(|name| project.join(name));
    let failed = |error: io::Error| {
        format!(
            "cannot replace {}: {error}. Check the folder's permissions",
            sdk.display()
        )
    };
    let is_missing = |path: &Path| {
        path.symlink_metadata()
            .is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    };
    // If an earlier update was interrupted between its two renames, restore the old SDK first.
    if is_missing(&sdk) && !is_missing(&old) {
        fs::rename(&old, &sdk).map_err(failed)?;
    }
    let receipt = if is_missing(&sdk) {
        None
    } else {
        Some(unchanged(&sdk, asked)?)
    };
    let language = match &receipt {
        Some(receipt) => Some(receipt.language),
        None if project.is_dir() => asked,
        None => None,
    };
    let Some(language) = language else {
        return Err(format!(
            "{} does not exist. Run this command in a project that `weir new` created. If you \
             have deleted that folder from the project, add --lang",
            sdk.display()
        ));
    };
    for leftover in [&new, &old].into_iter().filter(|path| !is_missing(path)) {
        fs::remove_dir_all(leftover).map_err(failed)?;
    }
    ProjectFiles::sdk(language)?.write(&new)?;
    let set_aside = if receipt.is_some() {
        fs::rename(&sdk, &old)
    } else {
        Ok(())
    };
    let swapped = set_aside
        .and_then(|()| fs::rename(&new, &sdk).inspect_err(|_| drop(fs::rename(&old, &sdk))));
    // If this removal fails, the next update removes the folder.
    let _ = fs::remove_dir_all(if swapped.is_ok() { &old } else { &new });
    swapped.map_err(failed)?;
    Ok((language, receipt.map(|receipt| receipt.version)))
}

/// Reads the receipt of an SDK folder. Fails if the author has added or edited files there, or if
/// the SDK is not for the language `asked`.
fn unchanged(sdk: &Path, asked: Option<Language>) -> Result<Receipt, String> {
    let shown = sdk.display();
    let file = receipt::FILE;
    let receipt = Receipt::read(sdk).map_err(|error| {
        format!(
            "{shown} is not an SDK that `weir new` wrote: its {file} cannot be read: {error}. \
             Move it away, and add --lang"
        )
    })?;
    if asked.is_some_and(|asked| asked != receipt.language) {
        return Err(format!(
            "{shown} holds the {} SDK. Leave out --lang",
            name_of(&receipt.language)
        ));
    }
    let foreign = receipt
        .foreign_files(sdk)
        .map_err(|error| format!("{shown} cannot be read: {error}. Check its permissions"))?;
    if !foreign.is_empty() {
        let files = list(foreign.iter().map(String::as_str));
        return Err(format!(
            "an update would lose your changes to {files} in {shown}. Move or delete these files, \
             and run it again"
        ));
    }
    Ok(receipt)
}
