//! Recognises a missing folder grant in a plugin's error.
//!
//! A plugin's C library looks a path up among the granted folders by itself. So the host never sees
//! the attempt, and has only the words of the error.

use std::path::Path;

use super::Folder;

/// The line that grants a folder, where its path is unknown.
pub(super) const ANY: &str = "grant: { folders: { /GUEST/PATH: ./HOST/PATH } }";

/// What the libraries of Rust, C, Python and Go say of a path outside all granted folders.
const SYMPTOMS: [&str; 4] = [
    "no such file or directory",
    "capabilities insufficient",
    "pre-opened file descriptor",
    "bad file number",
];

/// Says which line to add, if `message` looks like the result of a missing grant and does not say
/// so.
pub(crate) fn missing_folder(message: &str, granted: &[Folder]) -> Option<String> {
    let lower = message.to_lowercase();
    if lower.contains("grant") || !SYMPTOMS.iter().any(|symptom| lower.contains(symptom)) {
        return None;
    }
    let words = message
        .split([' ', '\n', '\t', '"', '\'', '`', '(', ')', ',', ';'])
        .map(|word| word.trim_end_matches(':'));
    // The places of a stack trace are no paths of the plugin's.
    let paths: Vec<&Path> = words
        .filter(|word| word.starts_with('/') && !word.contains(':') && !word.ends_with(".py"))
        .map(Path::new)
        .collect();
    if paths
        .iter()
        .any(|path| granted.iter().any(|folder| path.starts_with(&folder.guest)))
    {
        return None;
    }
    let folder = paths.last().and_then(|path| {
        if path.extension().is_some() {
            path.parent()
        } else {
            Some(path)
        }
    });
    match folder.and_then(|folder| Some((folder.display(), folder.file_name()?.display()))) {
        Some((guest, name)) => Some(format!(
            "if it needs the folder {guest}, add `grant: {{ folders: {{ {guest}: ./{name} }} }}` \
             to the sink"
        )),
        None => granted
            .is_empty()
            .then(|| format!("if it needs a folder, add `{ANY}` to the sink")),
    }
}

#[cfg(test)]
mod tests {
    use super::{ANY, Folder, missing_folder};

    #[test]
    fn a_path_outside_the_granted_folders_gets_its_line() {
        let granted = [Folder {
            guest: "/out".to_owned(),
            host: "out".into(),
            write: true,
        }];
        for message in [
            "/0/sink.py:12: FileNotFoundError: [Errno 44] No such file or directory: \
             '/outer/day/a.jsonl'",
            "open /outer/day: Bad file number, at /src/sink.go:9",
        ] {
            let advice = missing_folder(message, &granted).unwrap_or_default();
            assert!(
                advice.contains("add `grant: { folders: { /outer/day: ./day } }`"),
                "{message}: {advice}"
            );
        }
        for message in [
            "open /out/a.jsonl: No such file or directory",
            "No such file or directory",
            "/data is full",
        ] {
            assert_eq!(missing_folder(message, &granted), None, "{message}");
        }
        assert!(
            missing_folder("No such file or directory (os error 44)", &[])
                .is_some_and(|advice| advice.contains(ANY))
        );
        assert_eq!(
            missing_folder("/data: No such file or directory; add a grant", &[]),
            None
        );
    }
}
