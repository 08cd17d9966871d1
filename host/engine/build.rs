//! Lists the WIT packages that wrap a preview 1 module, for inclusion in the engine.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    // Relative paths, because checkouts can share one target folder.
    let imports = Path::new("../../sdk/wit/deps");
    let contracts = Path::new("../../wit");
    println!("cargo::rerun-if-changed={}", imports.display());
    println!("cargo::rerun-if-changed={}", contracts.display());

    // A package is a file or a folder. The folders among the imports are links to contracts.
    let mut packages: Vec<Vec<String>> =
        texts(imports)?.into_iter().map(|text| vec![text]).collect();
    for contract in [
        "deferred", "schema", "sink", "step", "table", "timer", "trust",
    ] {
        for version in entries(&contracts.join(contract))? {
            packages.push(texts(&version)?);
        }
    }
    let packages: String = packages
        .iter()
        .map(|files| format!("&{files:?},"))
        .collect();
    let out =
        env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("cargo did not set OUT_DIR"))?;
    fs::write(Path::new(&out).join("wit.rs"), format!("&[{packages}]"))
}

/// The contents of a folder's `.wit` files.
fn texts(folder: &Path) -> io::Result<Vec<String>> {
    entries(folder)?
        .iter()
        .filter(|path| path.extension().is_some_and(|extension| extension == "wit"))
        .map(fs::read_to_string)
        .collect()
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
