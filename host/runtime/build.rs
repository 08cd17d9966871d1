//! Builds the shipped sinks, and lists them, the pages of error codes and the files of `weir new`
//! for inclusion in the binary.

use std::env;
use std::error::Error;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

// Cargo.toml says why this script has dependencies that it does not use.
use {anyhow as _, indexmap as _};

#[path = "src/cli/new/artifacts.rs"]
mod artifacts;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const TARGET: &str = "wasm32-wasip2";

/// The sinks that are built into the binary, by the names of their folders in `plugins/`.
const SINKS: &str = "clickhouse doris doris-decoupled file http iceberg kafka mysql postgres s3";
/// The environment variable that replaces [`SINKS`], for a shorter build.
const SINKS_VARIABLE: &str = "WEIR_BUILT_IN_SINKS";

fn main() {
    if let Err(error) = build() {
        println!("cargo::error={error}");
    }
}

fn build() -> Result<()> {
    // The paths are relative, because several checkouts can share one target folder.
    let root = Path::new("../..");
    println!("cargo::rerun-if-env-changed={SINKS_VARIABLE}");
    let names = env::var(SINKS_VARIABLE).unwrap_or_else(|_| SINKS.to_owned());
    let names: Vec<_> = names.split_whitespace().collect();
    for name in &names {
        watch(&root.join("plugins").join(name));
    }
    let others = [
        "plugins/Cargo.toml",
        "plugins/Cargo.lock",
        "plugins/.cargo",
        "plugins/features",
        "sdk/rust",
        "wire",
        "wit",
        "docs/errors",
    ];
    for input in others {
        watch(&root.join(input));
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo did not set OUT_DIR")?);
    fs::write(out.join("sinks.rs"), built_in_sinks(root, &names, &out)?)?;
    fs::write(out.join("sdk.rs"), sdk_files(&root.join("sdk"))?)?;
    fs::write(out.join("error_pages.rs"), error_pages(root)?)?;
    Ok(())
}

/// Compiles the named sinks, and copies their components into `out`. Returns a Rust expression
/// that lists the name and the bytes of each.
fn built_in_sinks(root: &Path, names: &[&str], out: &Path) -> Result<String> {
    // The outer cargo holds the lock of its own target folder. `.cargo/config.toml` and the
    // Makefile name one folder for all builds of plugins.
    let target_folder =
        env::var_os("WEIR_PLUGIN_TARGET_DIR").map_or_else(|| out.join("target"), PathBuf::from);
    let profile = if env::var("PROFILE")? == "release" {
        "release"
    } else {
        "quick"
    };
    if !names.is_empty() {
        compile(&root.join("plugins"), names, profile, &target_folder)?;
    }

    let mut sinks = String::new();
    for name in names {
        let component = out.join(format!("{name}.wasm"));
        fs::copy(
            target_folder.join(format!(
                "{TARGET}/{profile}/{}.wasm",
                name.replace('-', "_")
            )),
            &component,
        )?;
        sinks += &format!("({name:?}, include_bytes!({component:?})),");
    }
    Ok(format!("&[{sinks}]"))
}

/// Returns a Rust expression that lists the name and the text of each page in `docs/errors`,
/// except for the index, which is generated from the codes.
fn error_pages(root: &Path) -> Result<String> {
    let mut pages = Vec::new();
    for entry in fs::read_dir(root.join("docs/errors"))? {
        let entry = entry?;
        if let Some(name) = entry.file_name().to_string_lossy().strip_suffix(".md")
            && name != "README"
        {
            pages.push((name.to_owned(), fs::read_to_string(entry.path())?));
        }
    }
    pages.sort();
    Ok(format!("&{pages:?}"))
}

/// Tells cargo to run this script again when the file or folder `input` changes.
fn watch(input: &Path) {
    println!("cargo::rerun-if-changed={}", input.display());
}

/// Returns a Rust expression that lists the files of `weir new`: those in `sdk/template`, and in
/// each language's folders `weir` and `template`.
fn sdk_files(sdk: &Path) -> Result<String> {
    let mut files = Vec::new();
    watch(&sdk.join("template"));
    add_files(sdk, "template", &mut files)?;
    for entry in fs::read_dir(sdk)? {
        let language = entry?.file_name();
        for part in ["weir", "template"].map(|part| format!("{}/{part}", language.display())) {
            if sdk.join(&part).is_dir() {
                watch(&sdk.join(&part));
                add_files(sdk, &part, &mut files)?;
            }
        }
    }
    files.sort();
    Ok(format!("&[{}]", files.concat()))
}

/// Adds an entry to `files` for each file at or below `path`: its path, whether it is executable,
/// and its bytes. Follows links, and skips build artifacts and the tests of the Go SDK.
fn add_files(sdk: &Path, path: &str, files: &mut Vec<String>) -> Result<()> {
    let metadata = fs::metadata(sdk.join(path)).map_err(|error| format!("sdk/{path}: {error}"))?;
    if metadata.is_file() {
        let is_executable = metadata.permissions().mode() & 0o100 != 0;
        let bytes = fs::read(sdk.join(path))?;
        files.push(format!(
            "({path:?}, {is_executable}, b\"{}\"),",
            bytes.escape_ascii()
        ));
        return Ok(());
    }
    for entry in fs::read_dir(sdk.join(path))? {
        let name = entry?.file_name().display().to_string();
        let is_test = name.ends_with("_test.go") && path.split('/').nth(1) == Some("weir");
        if !is_test && !artifacts::is_artifact(&name) {
            add_files(sdk, &format!("{path}/{name}"), files)?;
        }
    }
    Ok(())
}

/// Runs a nested cargo in the plugins' workspace, which builds the named sinks for WebAssembly.
fn compile(workspace: &Path, names: &[&str], profile: &str, target_folder: &Path) -> Result<()> {
    let mut cargo = Command::new(env::var_os("CARGO").ok_or("cargo did not set CARGO")?);
    cargo
        .current_dir(workspace)
        .args([
            "build",
            "--profile",
            profile,
            "--locked",
            "--target",
            TARGET,
            "--target-dir",
        ])
        .arg(target_folder);
    cargo.arg("--package=weir-features").args(
        names
            .iter()
            .map(|name| format!("--package=weir-plugin-{name}")),
    );
    cargo
        .env("RUSTC", compiler()?)
        .env("CARGO_BUILD_BUILD_DIR", target_folder);
    // These variables hold flags and wrappers for the host's build, which must not reach the
    // plugins.
    for variable in [
        "CARGO_ENCODED_RUSTFLAGS",
        "RUSTFLAGS",
        "RUSTC_WORKSPACE_WRAPPER",
        "CLIPPY_ARGS",
    ] {
        cargo.env_remove(variable);
    }
    let output = cargo.output()?;
    if !output.status.success() {
        for line in String::from_utf8_lossy(&output.stderr).lines() {
            println!("cargo::error={line}");
        }
        return Err("the built-in sinks do not compile".into());
    }
    Ok(())
}

/// Returns the host's compiler, if it has the WebAssembly target.
fn compiler() -> Result<OsString> {
    let rustc = env::var_os("RUSTC").ok_or("cargo did not set RUSTC")?;
    let output = Command::new(&rustc)
        .args(["--print", "target-libdir", "--target", TARGET])
        .output()?;
    let libraries = fs::read_dir(String::from_utf8_lossy(&output.stdout).trim());
    if libraries.is_ok_and(|mut libraries| libraries.next().is_some()) {
        return Ok(rustc);
    }
    Err(format!(
        "Weir's built-in sinks need the Rust target {TARGET}: run `rustup target add {TARGET}`"
    )
    .into())
}
