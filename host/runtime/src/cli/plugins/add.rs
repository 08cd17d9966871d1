//! `weir plugins add` checks a plugin in memory, and only then puts it into the folder.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use weir_config::pin;
use weir_engine::{AnyPlugin, EngineError};
use weir_protocol::Hash;
use weir_records::codes;

use super::{PluginSummary, needs};
use crate::built_in;
use crate::cli::Failure;
use crate::cli::args::{ConfigArgs, EngineArgs};
use crate::cli::load::{plugin_file, plugin_folder, refused, start_engine};
use crate::cli::output::Output;
use crate::error::{Exit, code};
use crate::fetch::{FetchOptions, fetch};

/// The environment variable with the token or password for a download. It is not a flag, because
/// other users of the machine can read a process's arguments.
const TOKEN_VARIABLE: &str = "WEIR_PLUGIN_TOKEN";

#[derive(Debug, Args)]
pub(in crate::cli) struct AddArgs {
    /// Where to get the plugin: a path, https://… or oci://HOST/NAME:TAG
    source: String,
    /// The expected SHA-256 of the file. If it differs, the plugin is not installed
    #[arg(long, value_name = "HEX", value_parser = pin::parse)]
    sha256: Option<Hash>,
    /// The name to use after `plugin:` in the configuration. Default: the name that the plugin
    /// reports
    #[arg(long)]
    name: Option<String>,
    /// Replace a built-in or installed plugin of that name
    #[arg(long)]
    replace: bool,
    /// Install a step plugin instead of a sink
    #[arg(long)]
    step: bool,
    /// Authenticate as this user, with the token or password in WEIR_PLUGIN_TOKEN
    #[arg(long)]
    user: Option<String>,
    /// Also trust the certificate authorities in this PEM file
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Allow a server without TLS
    #[arg(long)]
    plain_http: bool,
    /// The plugin folder. Default: `plugins` in the configuration, or ./plugins
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

/// Downloads, checks and installs a plugin. `folder` is the value of a `--folder` before the word
/// `add`; one after that word takes precedence.
pub(super) async fn add(
    args: AddArgs,
    folder: Option<PathBuf>,
    output: Output,
) -> Result<Exit, Failure> {
    let folder = match args.folder.clone().or(folder) {
        Some(folder) => folder,
        None => plugin_folder(&args.config.config)?.0,
    };
    if args.name.as_ref().is_some_and(|name| name.contains('/')) {
        return Err(not_added(
            "`--name` does not accept a path; specify the folder with `--folder`".to_owned(),
        ));
    }
    let bytes = download(&args).await?;
    let loaded = start_engine(&args.engine)?
        .load_bytes(args.name.as_deref().unwrap_or("unnamed"), bytes.clone())
        .await;
    let plugin = loaded.map_err(|error| refused(&naming_source(error, &args.source)))?;
    let about = PluginSummary::of(&plugin);
    let digest = plugin.inspection().digest;
    let name = args.name.as_deref().unwrap_or(about.name);
    if matches!(plugin, AnyPlugin::Step(_)) != args.step {
        let problem = if args.step {
            "is a sink; remove `--step`"
        } else {
            "is a step plugin, not a sink; to install it, add `--step`"
        };
        return Err(not_added(format!("{name} {problem}")));
    }
    let file = folder.join(format!("{name}.wasm"));
    if !fs::read(&file).is_ok_and(|installed| installed == bytes) {
        if !args.replace
            && let Some(other) = holder_of(name, &folder)
        {
            let message = format!(
                "this plugin would replace {other}. Allow that with `--replace`, or choose \
                 another `--name`"
            );
            return Err(not_added(message));
        }
        install(&folder, &file, &bytes)
            .map_err(|error| not_added(format!("cannot write {}: {error}", file.display())))?;
    }
    if output.json {
        output.value(&json!({
            "name": name,
            "file": file,
            "sha256": digest,
            "description": super::description(&plugin),
        }));
    } else {
        output.tell(&summary(&plugin, &file));
        output.data(&format!("plugin: {name:?}\nsha256: {digest}"));
    }
    Ok(Exit::Done)
}

/// Makes an error name the file that the user gave, because the plugin has no installed file yet.
/// It does not show a URL, whose path may be secret.
fn naming_source(error: EngineError, source: &str) -> EngineError {
    let code = error.code();
    let message = match error {
        // This error is about the value of `--name`.
        EngineError::Load { .. } if code == codes::PLUGIN_FILE => return error,
        EngineError::Load { message, .. } => message,
        EngineError::Describe(error) => format!("{}: {}", error.call(), error.message()),
    };
    let subject = if source.contains("://") {
        "the downloaded file"
    } else {
        source
    };
    EngineError::Load {
        code,
        subject: subject.to_owned(),
        message,
    }
}

/// The message about a plugin that is now installed as `file`.
fn summary(plugin: &AnyPlugin, file: &Path) -> String {
    let about = PluginSummary::of(plugin);
    let mut lines = vec![format!(
        "{} {}: {}\n\nfile       {}\nclass      {}",
        about.name,
        about.version,
        about.summary,
        file.display(),
        about.class
    )];
    lines.extend(needs(plugin));
    lines.push(
        "\nThe plugin can access only what you grant. To use exactly this file, add these lines \
         to the configuration:\n"
            .to_owned(),
    );
    lines.join("\n")
}

/// Fetches the plugin's bytes, and checks them against `--sha256`.
async fn download(args: &AddArgs) -> Result<Vec<u8>, Failure> {
    let token = std::env::var(TOKEN_VARIABLE)
        .ok()
        .map(|token| token.trim().to_owned())
        .filter(|token| !token.is_empty());
    let options = FetchOptions {
        user: args.user.clone(),
        token,
        ca_file: args.ca_file.clone(),
        plain_http: args.plain_http,
    };
    let source = args.source.clone();
    let fetched = tokio::task::spawn_blocking(move || fetch(&source, &options))
        .await
        .unwrap_or_else(|error| Err(error.to_string()));
    let bytes =
        fetched.map_err(|message| Failure::not_possible(code::PLUGIN_NOT_FETCHED, message))?;
    match (args.sha256, Hash::of(&bytes)) {
        (Some(wanted), found) if wanted != found => {
            let advice = "Check the version, and that you have the digest of the .wasm file and \
                          not that of a registry's manifest";
            Err(Failure::config_refused(
                code::PLUGIN_DIGEST,
                format!("the file has the SHA-256 {found}, and not {wanted}. {advice}"),
            ))
        }
        _ => Ok(bytes),
    }
}

/// Describes the installed or built-in plugin that is already called `name`, if there is one.
fn holder_of(name: &str, folder: &Path) -> Option<String> {
    let built_in = || {
        built_in::names()
            .find(|other| *other == name)
            .map(|_| format!("the built-in sink {name}"))
    };
    plugin_file(Some(folder), name)
        .map(|file| file.display().to_string())
        .or_else(built_in)
}

/// Writes the plugin to a hidden file, and renames that to `file`. A host that watches the folder
/// ignores the hidden file, and so never sees an incomplete plugin.
fn install(folder: &Path, file: &Path, bytes: &[u8]) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let hidden = folder.join(format!(
        ".adding-{:016x}",
        u64::from_be_bytes(
            weir_service::clock::random().map_err(|error| io::Error::other(error.to_string()))?
        )
    ));
    let mut new = File::create_new(&hidden)?;
    let renamed = new
        .write_all(bytes)
        .and_then(|()| new.sync_all())
        .and_then(|()| fs::rename(&hidden, file));
    renamed.inspect_err(|_| drop(fs::remove_file(&hidden)))?;
    File::open(folder)?.sync_all()
}

fn not_added(message: String) -> Failure {
    Failure::config_refused(code::PLUGIN_NOT_ADDED, message)
}
