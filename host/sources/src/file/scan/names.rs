//! Compares file names, to find the files of one log and to match paths after a folder has moved.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// The name that a log had before it was rotated and compressed: without `.gz` or `.zst`, without
/// numbers at its end, and without a date before its extension. `app.log.2.gz`, `app.log-20261224`
/// and `app.log` are one family, and so are `app-20261224.log` and `app.log`; `worker-1.log` and
/// `worker.log` are two.
pub(super) fn family(path: &Path) -> String {
    let name = path.file_name().map_or_default(OsStr::to_string_lossy);
    let compressed = name
        .rsplit_once('.')
        .filter(|(_, end)| end.eq_ignore_ascii_case("gz") || end.eq_ignore_ascii_case("zst"));
    let name = compressed.map_or(&*name, |(plain, _)| plain);
    if let Some(cut) = numbered(name, 1) {
        return name.get(..cut).unwrap_or(name).to_owned();
    }
    let dated = name.rsplit_once('.').filter(|(_, extension)| {
        !extension.is_empty() && extension.bytes().all(|byte| byte.is_ascii_alphabetic())
    });
    match dated.and_then(|(stem, extension)| Some((stem.get(..numbered(stem, 8)?)?, extension))) {
        Some((stem, extension)) => format!("{stem}.{extension}"),
        None => name.to_owned(),
    }
}

/// The start of a numeric suffix of at least `at_least` digits and separators, if a letter comes
/// before it.
fn numbered(name: &str, at_least: usize) -> Option<usize> {
    let is_sign = |byte: u8| matches!(byte, b'-' | b'.' | b'_');
    let bytes = name.as_bytes();
    let tail = bytes
        .iter()
        .rev()
        .take_while(|&&byte| byte.is_ascii_digit() || is_sign(byte) || byte == b'T')
        .count();
    let first = bytes.iter().position(u8::is_ascii_alphabetic)? + 1;
    let from = (bytes.len() - tail).max(first);
    let begins = |at: usize| {
        let digits = bytes
            .get(at + 1..)
            .unwrap_or_default()
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        bytes.get(at).is_some_and(|&byte| is_sign(byte))
            && digits >= at_least.min(4)
            && bytes.len() - at > at_least
    };
    (from..bytes.len()).find(|&at| begins(at))
}

/// Whether the file name differs from its family's name.
pub(super) fn is_derived(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.to_string_lossy() != family(path))
}

/// The log that a file was rotated from, if rotation has appended to its name.
pub(super) fn live_log(path: &Path) -> Option<PathBuf> {
    let log = family(path);
    (!path
        .file_name()?
        .to_string_lossy()
        .strip_prefix(&log)?
        .is_empty())
    .then(|| path.with_file_name(log))
}

/// The path of the log that a file was rotated from, or else the path itself.
pub(super) fn before_rotation(path: &Path) -> PathBuf {
    live_log(path).unwrap_or_else(|| path.to_owned())
}

/// Whether the last `names` components of both paths are equal.
pub(super) fn same_end(one: &Path, other: &Path, names: usize) -> bool {
    let end = |path: &Path| {
        path.components()
            .rev()
            .take(names.max(1))
            .map(|name| name.as_os_str().to_owned())
            .collect::<Vec<_>>()
    };
    end(one) == end(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_family_is_what_rotation_makes_of_one_log() {
        for (name, expected) in [
            ("app.log", "app.log"),
            ("app.log.1", "app.log"),
            ("app.log.12.gz", "app.log"),
            ("app.log.gz", "app.log"),
            ("app.log.zst", "app.log"),
            ("app.log-20261224", "app.log"),
            ("app.log-20261224.gz", "app.log"),
            ("app.log.2026-12-24T10.30", "app.log"),
            ("app-20261224.log", "app.log"),
            ("app-2026-12-24.log.gz", "app.log"),
            ("0.log.20261224-101010", "0.log"),
            ("syslog.1", "syslog"),
            ("worker-1.log", "worker-1.log"),
            ("000001.jsonl", "000001.jsonl"),
            ("2026.json", "2026.json"),
            ("20261224", "20261224"),
            ("app.gzip", "app.gzip"),
            (".gz", ""),
        ] {
            assert_eq!(
                family(Path::new("/var/log").join(name).as_path()),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn a_moved_folder_keeps_the_names_below_it() {
        let same =
            |one: &str, other: &str, names| same_end(Path::new(one), Path::new(other), names);
        assert!(same("/one/data/a.json", "/two/data/a.json", 1));
        assert!(same("/one/shop/a.json", "/two/shop/a.json", 2));
        assert!(!same("/one/shop/a.json", "/one/bank/a.json", 2));
        assert!(!same("/one/a.json", "/one/b.json", 0));
    }
}
