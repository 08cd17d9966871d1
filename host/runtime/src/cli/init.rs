//! `weir init`.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use serde_json::json;

use super::Failure;
use super::args::DEFAULT_CONFIG;
use super::output::Output;
use crate::error::{Exit, code};

const CONFIG: &str = include_str!("init.yaml");

const CHANGES: &str = r#"To move your own data, rename the pipeline and change these keys:

  source   { file: { path: "in/*.jsonl", format: json, follow: true } }
  sinks    `weir plugins` lists the sinks; `weir plugins inspect doris` shows the keys of one
  admin    add `admin: 127.0.0.1:8077` at the top for a status page

`weir check` finds mistakes before you run."#;

/// Writes a configuration that runs as it is, and creates its output folder.
pub(super) fn init(file: &Path, output: Output) -> Result<Exit, Failure> {
    let out = file.with_file_name("out");
    let mut config = File::create_new(file).map_err(|error| not_written(file, &error))?;
    let written = config.write_all(CONFIG.as_bytes()).map_err(|error| not_written(file, &error));
    // A file that stayed would make the next `weir init` fail, too.
    written
        .and_then(|()| fs::create_dir_all(&out).map_err(|error| not_written(&out, &error)))
        .inspect_err(|_| drop(fs::remove_file(file)))?;
    if output.json {
        output.data(&json!({ "file": file, "folder": out }).to_string());
    } else {
        let argument = if file == DEFAULT_CONFIG { String::new() } else { format!(" {}", file.display()) };
        let (file, out) = (file.display(), out.display());
        output.tell(&format!("Wrote {file}. Now `weir run{argument}` writes generated orders into {out}/.\n\n{CHANGES}"));
    }
    Ok(Exit::Done)
}

fn not_written(path: &Path, error: &io::Error) -> Failure {
    let message = match error.kind() {
        ErrorKind::AlreadyExists => format!("{} exists already. Move it away, or run `weir init` in another folder", path.display()),
        _ => format!("cannot create {}: {error}. Choose an existing folder that you may write to", path.display()),
    };
    Failure::Coded { code: code::INIT_NOT_WRITTEN, message, exit: Exit::NotPossible }
}
