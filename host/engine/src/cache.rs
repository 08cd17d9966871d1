//! Compiled plugins, kept in a folder so that a start does not compile them again (a Python plugin
//! takes five seconds).
//!
//! An entry's name has hashes of the plugin, the adapter if it needs one, the host's version and
//! the engine's settings, so any change recompiles. A checksum in the entry detects damage, but not
//! tampering. Any user who can write to the folder can run machine code in the host, so the folder
//! must belong to the host's user and have mode 0700.

use std::fs::{self, File, OpenOptions};
use std::hash::Hash as _;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use weir_records::codes;

use sha2::{Digest, Sha256};
use twox_hash::XxHash3_64;
use wasmtime::component::Component;
use weir_protocol::Hash;

use crate::error::EngineError;

/// The first bytes of an entry. Change them with the layout.
const MAGIC: &[u8; 8] = b"WEIRCW2\n";

/// The folder of compiled plugins.
#[derive(Clone, Debug)]
pub(crate) struct Cache {
    folder: PathBuf,
    settings: String,
}

impl Cache {
    /// Opens or creates the folder. Refuses one that other users can access.
    pub(crate) fn open(folder: &Path, engine: &wasmtime::Engine) -> Result<Self, EngineError> {
        let fail = |what: String| EngineError::load(codes::PLUGIN_CACHE, folder.display(), what);
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .map_err(|error| fail(format!("it cannot be created: {error}")))?;
        let metadata =
            fs::metadata(folder).map_err(|error| fail(format!("it cannot be read: {error}")))?;
        if metadata.mode() & 0o077 != 0 {
            let mode = metadata.mode() & 0o777;
            return Err(fail(format!(
                "its mode is {mode:04o}, and must be 0700: Weir trusts and runs the compiled \
                 plugins in it"
            )));
        }
        // A new file belongs to this process's user, so that it can be compared with the folder's
        // owner.
        let probe = folder.join(temporary_name());
        let owner = create_private(&probe)
            .and_then(|file| file.metadata())
            .map(|metadata| metadata.uid());
        let owner = owner.map_err(|error| fail(format!("it cannot be written: {error}")))?;
        fs::remove_file(&probe).map_err(|error| fail(format!("it cannot be written: {error}")))?;
        if owner != metadata.uid() {
            return Err(fail(
                "it belongs to another user: Weir trusts and runs the compiled plugins in it"
                    .to_owned(),
            ));
        }
        Ok(Self {
            folder: folder.to_owned(),
            settings: settings(engine),
        })
    }

    /// The compiled form of the component with that digest, if there is an undamaged one.
    pub(crate) fn load(&self, engine: &wasmtime::Engine, digest: &Hash) -> Option<Component> {
        let path = self.path(digest);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "cannot read a compiled plugin, compiling it again");
                return None;
            }
        };
        let component = verified(&bytes).and_then(|code| deserialize(engine, code));
        if component.is_none() {
            tracing::warn!(path = %path.display(), "a compiled plugin is damaged, compiling it again");
        }
        component
    }

    /// Caches a compiled component. A failure is only logged, and the next start compiles again.
    pub(crate) fn store(&self, digest: &Hash, component: &Component) {
        let path = self.path(digest);
        let written = component
            .serialize()
            .map_err(io::Error::other)
            .and_then(|code| self.write(&path, &code));
        if let Err(error) = written {
            tracing::warn!(path = %path.display(), %error, "cannot cache a compiled plugin");
        }
    }

    fn write(&self, path: &Path, code: &[u8]) -> io::Result<()> {
        let temporary = self.folder.join(temporary_name());
        let result = (|| {
            let mut file = create_private(&temporary)?;
            file.write_all(MAGIC)?;
            file.write_all(&checksum(code))?;
            file.write_all(code)?;
            fs::rename(&temporary, path)
        })();
        if result.is_err() {
            let _ = fs::remove_file(&temporary);
        }
        result
    }

    fn path(&self, digest: &Hash) -> PathBuf {
        self.folder
            .join(format!("{digest}-{}.cwasm", self.settings))
    }
}

/// The code of an entry, if its checksum matches.
fn verified(entry: &[u8]) -> Option<&[u8]> {
    let rest = entry.strip_prefix(MAGIC.as_slice())?;
    let (sum, code) = rest.split_first_chunk()?;
    (checksum(code) == *sum).then_some(code)
}

/// Not SHA-256, which takes half a second for a Python plugin where the processor does not help.
fn checksum(code: &[u8]) -> [u8; 8] {
    XxHash3_64::oneshot(code).to_le_bytes()
}

/// The one unsafe call of this workspace's own code.
///
/// `Component::deserialize` is unsafe because it trusts the machine code. Only this user can write
/// to the folder ([`Cache::open`] checks that). This host wrote the file, under a name derived from
/// the component's hash, the host's version and the engine's settings. [`verified`] has just
/// checked the checksum of the same buffer, so the bytes cannot have changed since. wasmtime also
/// checks its version and the engine's settings, and returns an error if they differ.
#[allow(unsafe_code)]
fn deserialize(engine: &wasmtime::Engine, code: &[u8]) -> Option<Component> {
    // SAFETY: see above.
    unsafe { Component::deserialize(engine, code) }.ok()
}

/// A short hash of the compilation's inputs other than the component.
fn settings(engine: &wasmtime::Engine) -> String {
    struct Sha(Sha256);
    impl std::hash::Hasher for Sha {
        fn write(&mut self, bytes: &[u8]) {
            self.0.update(bytes);
        }
        fn finish(&self) -> u64 {
            0 // Not used: the whole digest is taken.
        }
    }
    let mut sha = Sha(Sha256::new());
    (MAGIC, env!("CARGO_PKG_VERSION")).hash(&mut sha);
    engine.precompile_compatibility_hash().hash(&mut sha);
    let digest = data_encoding::HEXLOWER.encode(&sha.0.finalize());
    digest.get(..16).unwrap_or(&digest).to_owned()
}

fn create_private(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

/// A name that no other thread and no other process uses at this time.
fn temporary_name() -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let started = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |since| since.as_nanos());
    format!(
        ".new-{}-{started}-{}",
        std::process::id(),
        NEXT.fetch_add(1, Ordering::Relaxed)
    )
}
