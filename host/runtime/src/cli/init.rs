//! `weir init` writes a first configuration. Without flags, it writes the sample `init.yaml`.
//!
//! | module | job |
//! | --- | --- |
//! | `skeleton` | with `--to SINK`: writes the sink's first keys, for the user to fill in |
//! | `complete` | with `--to URL`: writes a pipeline that runs without an edit |
//! | `source`, `bucket` | interpret `--from`, and find the settings of an S3 bucket |
//! | `target`, `servers` | interpret the URL of `--to`, and ask a cluster for its servers |
//! | `password` | keeps the URL's password out of the configuration |
//! | `pass` | reads the records of the source once, on all cores |
//! | `inference` | turns that pass into the types of the fields |
//! | `files`, `members`, `table`, `summaries` | infer the keys of a `file` or `s3` source |
//! | `questions` | asks what the files do not prove |
//! | `upsert` | adds `--key` to a pipeline that exists |
//! | `parquet` | reconciles the schemas of Parquet files |
//! | `names` | names the pipeline and its table |
//! | `preview` | shows the first rows with their types |
//! | `yaml` | formats the result |

mod bucket;
mod complete;
mod database;
mod files;
mod inference;
mod members;
pub(super) mod names;
mod parquet;
mod pass;
mod password;
mod preview;
pub(super) mod questions;
mod servers;
mod skeleton;
pub(super) mod source;
mod summaries;
mod table;
mod target;
mod upsert;
mod yaml;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use serde_json::json;
use weir_config::{DEFAULT_PLUGINS, list};

use super::Failure;
use super::args::{DEFAULT_CONFIG, EngineArgs, InitArgs};
use super::load::{catalog, refused};
use super::output::Output;
use crate::error::{Exit, code};

const CONFIG: &str = include_str!("init.yaml");

/// The advice that is printed after the sample configuration was written.
const NEXT_STEPS: &str = r#"To move your own data, rename the pipeline and change these options:

  source   { file: { path: "in/*.jsonl", format: json, follow: true } }
  sinks    `weir plugins` lists the sinks; `weir plugins inspect doris` shows a sink's options
  admin    add `admin: 127.0.0.1:8077` at the top for a status page

`weir check` finds mistakes before you run."#;

/// Writes a configuration, and creates its output folder.
pub(super) async fn init(args: InitArgs, output: Output) -> Result<Exit, Failure> {
    let file = args.config.path();
    if let Some(source) = &args.from
        && let Some(url) = &args.to
        && url.contains(':')
    {
        return complete::init(&args, source, url, output).await;
    }
    if args.name.is_some() {
        return Err(target::unusable(
            "`--name` works only if `--to` is a URL; remove `--name`, and rename the pipeline in \
             the generated file",
        ));
    }
    if !args.key.is_empty() || args.answers != Default::default() {
        return Err(target::unusable(
            "`--key` and the flags that describe the files work only if `--to` is a URL; remove \
             them, and set these options in the generated file",
        ));
    }
    let (text, out) = match args.from.as_ref().zip(args.to.as_ref()) {
        Some((source, sink)) => skeleton::write(
            file,
            source,
            sink,
            &load_sink(file, sink, &args.engine).await?,
        ),
        None => (CONFIG.to_owned(), Some("out".to_owned())),
    };
    let out = out.map(|out| file.with_file_name(out));
    let mut config = File::create_new(file).map_err(|error| not_written(file, &error))?;
    let written = config
        .write_all(text.as_bytes())
        .map_err(|error| not_written(file, &error));
    let created = written.and_then(|()| match &out {
        Some(out) => fs::create_dir_all(out).map_err(|error| not_written(out, &error)),
        None => Ok(()),
    });
    if let Err(failure) = created {
        // A configuration that was left behind would make the next `weir init` fail, too.
        let _ = fs::remove_file(file);
        return Err(failure);
    }
    let shown = file.display();
    let argument = argument(file);
    if output.json {
        output.data(&json!({ "file": file, "folder": out }).to_string());
    } else if let Some(sink) = &args.to {
        output.tell(&format!(
            "Wrote {shown}. Put your own values under `config`; `weir plugins inspect {sink}` \
             explains the options.\nThen run `weir check --connect{argument}` and `weir \
             run{argument}`. Keep the file weir.db, in which Weir will store its progress."
        ));
    } else {
        let out = out.unwrap_or_default();
        output.tell(&format!(
            "Wrote {shown}. Run `weir run{argument}` to write generated sample orders into \
             {}/.\n\n{NEXT_STEPS}",
            out.display()
        ));
    }
    Ok(Exit::Done)
}

/// The argument that `weir run` needs for this configuration, with a leading space. It is empty for
/// the default file.
fn argument(file: &Path) -> String {
    if file == DEFAULT_CONFIG {
        String::new()
    } else {
        format!(" {}", file.display())
    }
}

/// Loads the plugin called `sink`, which is built in or in the default plugin folder beside `file`.
async fn load_sink(
    file: &Path,
    sink: &str,
    engine: &EngineArgs,
) -> Result<weir_engine::Plugin, Failure> {
    let mut sinks = catalog(
        Some(&file.with_file_name(DEFAULT_PLUGINS)),
        ([sink.to_owned()].into(), [].into()),
        engine,
    )
    .await?
    .sinks;
    let message = format!(
        "there is no sink `{sink}`\n  help: use {}",
        list(sinks.names.iter().map(String::as_str))
    );
    let missing = Failure::Coded {
        code: code::CONFIG_PLUGIN_MISSING,
        message,
        exit: Exit::Usage,
    };
    sinks
        .used
        .remove(sink)
        .ok_or(missing)?
        .map_err(|error| refused(&error))
}

fn not_written(path: &Path, error: &io::Error) -> Failure {
    let message = match error.kind() {
        ErrorKind::AlreadyExists => format!(
            "{} exists already. Move it away, or run `weir init` in another folder",
            path.display()
        ),
        _ => format!(
            "cannot create {}: {error}. Choose an existing folder that you may write to",
            path.display()
        ),
    };
    Failure::Coded {
        code: code::INIT_NOT_WRITTEN,
        message,
        exit: Exit::NotPossible,
    }
}
