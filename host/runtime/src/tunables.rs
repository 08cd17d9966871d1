//! Keeps glibc's `memcpy` off a slow path of AMD processors.
//!
//! glibc copies large blocks with `rep movsb`. On Zen 3 that is ten times slower where the
//! destination lies 1 to 31 bytes behind the source, modulo 4096, and a plugin chooses where its
//! batches are copied to. glibc reads its settings only when a process starts, so the host sets one
//! and executes itself again, under the same process id.

use std::ffi::{OsStr, OsString};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

const TUNABLES: &str = "GLIBC_TUNABLES";
const THRESHOLD: &str = "glibc.cpu.x86_rep_movsb_threshold";
/// The environment variable that marks the re-executed process. `GLIBC_TUNABLES` cannot serve as
/// that mark, because glibc removes it from the environment of a binary that has capabilities.
const TUNED: &str = "WEIR_TUNED";

/// Replaces this process by a new one with the glibc setting. Returns without doing so if the
/// processor is not affected, if the setting is already there, or if `exec` fails.
pub(crate) fn apply() {
    if !is_affected() || std::env::var_os(TUNED).is_some() {
        return;
    }
    let Some(tunables) = with_threshold(&std::env::var_os(TUNABLES).unwrap_or_default()) else {
        return;
    };
    let mut arguments = std::env::args_os();
    let (Ok(program), Some(name)) = (std::env::current_exe(), arguments.next()) else {
        return;
    };
    // Under a dynamic loader or an emulator, the running program is not Weir, and must not be
    // executed again.
    if program.file_name() == Path::new(&name).file_name() {
        drop(
            Command::new(program)
                .arg0(name)
                .args(arguments)
                .env(TUNABLES, tunables)
                .env(TUNED, "1")
                .exec(),
        );
    }
}

#[cfg(all(target_arch = "x86_64", target_env = "gnu"))]
fn is_affected() -> bool {
    // `ebx` holds the first four bytes of the processor's vendor name, `AuthenticAMD`.
    std::arch::x86_64::__cpuid(0).ebx.to_le_bytes() == *b"Auth"
}

#[cfg(not(all(target_arch = "x86_64", target_env = "gnu")))]
fn is_affected() -> bool {
    false
}

/// Appends a threshold of 256 MiB, which no batch reaches, to the user's `GLIBC_TUNABLES`. Returns
/// `None` if the user has already set that threshold.
fn with_threshold(given: &OsStr) -> Option<OsString> {
    if given.to_string_lossy().contains(THRESHOLD) {
        return None;
    }
    let mut all = given.to_owned();
    all.push(format!(
        "{}{THRESHOLD}=0x10000000",
        if given.is_empty() { "" } else { ":" }
    ));
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_threshold_is_added_to_the_users_settings_and_never_replaces_one() {
        let with = |given: &str| with_threshold(given.as_ref());
        assert_eq!(
            with(""),
            Some("glibc.cpu.x86_rep_movsb_threshold=0x10000000".into())
        );
        assert_eq!(
            with("glibc.malloc.check=1"),
            Some("glibc.malloc.check=1:glibc.cpu.x86_rep_movsb_threshold=0x10000000".into())
        );
        assert_eq!(with("glibc.cpu.x86_rep_movsb_threshold=4096"), None);
    }
}
