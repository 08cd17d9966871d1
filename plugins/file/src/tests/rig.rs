//! Helpers for the tests of templates, compression and rolls.

use serde_json::{Value, json};
use weir_sdk::Verdict;

use super::memory::Memory;
use super::*;
use crate::name::is_visible;

pub(super) const MINUTE_MS: u32 = 60_000;

/// The plain config, with these keys added or replaced.
pub(super) fn config(keys: Value) -> String {
    let mut config = json!({ "directory": "/out", "prefix": "orders" });
    config
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    config.to_string()
}

pub(super) fn pass(minutes: i64) {
    NOW_MS.set(NOW_MS.get() + minutes * i64::from(MINUTE_MS));
}

pub(super) fn committer(config: &str, folder: &Memory) -> Sink<Memory> {
    open(config, Role::Committer, folder.clone())
}

pub(super) fn ends(records: &[&str]) -> Vec<u32> {
    records
        .iter()
        .scan(0, |end, record| {
            *end += record.len() as u32;
            Some(*end)
        })
        .collect()
}

/// Prepares one batch of bare records. Returns the handle.
pub(super) fn write<F: Folder>(
    mut writer: Sink<F>,
    label: &str,
    records: &[&str],
) -> Result<Vec<u8>, Error> {
    writer.begin(label)?;
    let text = records.concat();
    let ends = ends(records);
    assert_eq!(
        writer.invoke(
            label,
            Batch {
                framing: Framing::Bare,
                count: ends.len() as u32,
                ends: &ends,
                ..lines(&text)
            }
        )?,
        []
    );
    Ok(writer.precommit(label)?.handle)
}

pub(super) fn stage(
    config: &str,
    folder: &Memory,
    label: &str,
    records: &[&str],
) -> Result<Vec<u8>, Error> {
    write(open(config, Role::Writer, folder.clone()), label, records)
}

pub(super) fn commit(config: &str, folder: &Memory, label: &str, records: &[&str]) {
    let handle = stage(config, folder, label, records).unwrap();
    assert_eq!(
        committer(config, folder).commit(label, &handle).unwrap(),
        Verdict::Committed
    );
}

/// The visible files as `path: text`, decompressed.
pub(super) fn shown(folder: &Memory) -> Vec<String> {
    let show = |path: &String| {
        format!(
            "{path}: {}",
            unpack(path, &folder.read(path, 0, u64::MAX).unwrap().unwrap())
        )
    };
    folder
        .paths()
        .iter()
        .filter(|path| is_visible(path))
        .map(show)
        .collect()
}

pub(super) fn unpack(path: &str, mut bytes: &[u8]) -> String {
    use std::io::Read;
    let mut text = Vec::new();
    while !bytes.is_empty() {
        match path.rsplit('.').next() {
            Some("gz") => flate2::bufread::GzDecoder::new(&mut bytes).read_to_end(&mut text),
            Some("zst") => ruzstd::decoding::StreamingDecoder::new(&mut bytes)
                .unwrap()
                .read_to_end(&mut text),
            _ => bytes.read_to_end(&mut text),
        }
        .unwrap();
    }
    String::from_utf8(text).unwrap()
}

/// Stages, temporary files and the entries of queues.
pub(super) fn leftovers(folder: &Memory) -> Vec<String> {
    let queues = folder.names_in(".weir-queue").unwrap_or_default();
    let queued = queues
        .iter()
        .flat_map(|queue| folder.names_in(&format!(".weir-queue/{queue}")).unwrap());
    hidden(folder)
        .into_iter()
        .filter(|name| name != ".weir-queue" && name != ".weir-history")
        .chain(queued)
        .collect()
}

/// Ends the pipeline. The files in `taken` and in the folder must then have each record once.
pub(super) fn assert_once(folder: &Memory, mut taken: Vec<String>, records: &[&str], case: &str) {
    assert_eq!(
        committer(PLAIN, folder).tick(true).expect(case),
        None,
        "{case}"
    );
    assert_eq!(leftovers(folder), [""; 0], "{case}");
    folder.lose_power(|_| 0);
    taken.extend(folder.take_visible());
    let (mut found, mut expected): (Vec<_>, _) = (
        taken.iter().flat_map(|file| file.lines()).collect(),
        records.to_vec(),
    );
    found.sort_unstable();
    expected.sort_unstable();
    assert_eq!(found, expected, "{case}");
}
