//! The writer's promises to a sink, with files of text.

#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

use std::collections::BTreeMap;

use super::{Keys, Settings, Template, Writer};
use crate::{Batch, Error, Format, Framing, Input, Rejection, Role};

pub(super) const JSON: Input = Input {
    format: Format::Json,
    columns: Vec::new(),
};

pub(super) fn csv(header: &[&str]) -> Input {
    Input {
        format: Format::Csv,
        columns: header.iter().map(|name| (*name).to_owned()).collect(),
    }
}

/// `keys` is the inside of a JSON object.
pub(super) fn settings(prefix: &str, keys: &str) -> Result<Settings, Error> {
    crate::config::parse::<Keys>(&format!("{{{keys}}}"))?.check(Template::parse(prefix).unwrap())
}

pub(super) fn write(writer: &mut Writer, records: &[impl AsRef<[u8]>]) -> Vec<Rejection> {
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for record in records {
        bytes.extend_from_slice(record.as_ref());
        ends.push(bytes.len() as u32);
    }
    writer
        .write(
            Batch {
                framing: Framing::Bare,
                count: ends.len() as u32,
                bytes: &bytes,
                ends: &ends,
                ..Batch::EMPTY
            },
            0,
        )
        .unwrap()
}

/// Ends all files, and joins their pieces under the names `stem.number`.
pub(super) fn files(writer: &mut Writer) -> Vec<(String, Vec<u8>)> {
    writer.end_all().unwrap();
    let (mut open, mut ended) = (BTreeMap::<_, Vec<u8>>::new(), BTreeMap::new());
    for piece in writer.take_pieces() {
        let name = format!("{}.{}", piece.stem, piece.number);
        assert!(
            piece.is_first != open.contains_key(&name)
                && (!piece.bytes.is_empty() || piece.is_last && !piece.is_first)
        );
        open.entry(name.clone()).or_default().extend(piece.bytes);
        if piece.is_last {
            assert_eq!(
                ended.insert(name.clone(), open.remove(&name).unwrap()),
                None
            );
        }
    }
    assert_eq!(
        (
            open.len(),
            writer.open_count(),
            writer.held_bytes(),
            writer.files()
        ),
        (0, 0, 0, ended.len())
    );
    ended.into_iter().collect()
}

fn texts(writer: &mut Writer) -> Vec<String> {
    files(writer)
        .into_iter()
        .map(|(name, bytes)| format!("{name}: {}", String::from_utf8(bytes).unwrap()))
        .collect()
}

#[test]
fn each_file_has_the_header_and_ends_by_size_or_on_request() {
    let mut writer = Writer::new(
        &settings("in/{k}", r#""roll_bytes":12"#).unwrap(),
        &csv(&["k", "v"]),
    )
    .unwrap();
    write(&mut writer, &["a,1", "b,2", "a,3", "a,4"]);
    assert_eq!(
        (
            writer.files(),
            writer
                .open_files()
                .map(|(stem, _)| stem)
                .collect::<Vec<_>>()
        ),
        (2, vec!["in/b"])
    );
    writer.end("in/b").unwrap();
    writer.end("in/b").unwrap();
    assert_eq!(write(&mut writer, &["a,5", "b,6", "\"c"]).len(), 1);
    assert_eq!(
        texts(&mut writer),
        [
            "in/a.0: k,v\na,1\na,3\na,4\n",
            "in/a.1: k,v\na,5\n",
            "in/b.0: k,v\nb,2\n",
            "in/b.1: k,v\nb,6\n"
        ]
    );
    assert_eq!(writer.records(), 6);
}

#[test]
fn without_records_there_is_no_file() {
    let mut writer = Writer::new(&settings("a/fixed/prefix", "").unwrap(), &csv(&["k"])).unwrap();
    assert_eq!(write(&mut writer, &["\"open"]).len(), 1);
    assert_eq!(files(&mut writer), []);
}

#[test]
fn the_largest_buffers_make_room_and_their_files_go_on() {
    let mut writer = Writer::new(&settings("{k}", "").unwrap(), &JSON).unwrap();
    let large = format!(r#"{{"k":"large","v":"{}"}}"#, "x".repeat(1000));
    let small = r#"{"k":"small"}"#;
    write(&mut writer, &[&large, small]);
    writer.shrink(1000).unwrap();
    assert_eq!(
        writer.open_files().collect::<Vec<_>>(),
        [("large", 0), ("small", small.len() + 1)]
    );
    write(&mut writer, &[&large]);
    assert_eq!(
        texts(&mut writer),
        [
            format!("large.0: {large}\n{large}\n"),
            format!("small.0: {small}\n")
        ]
    );
}

#[test]
fn a_format_of_text_must_be_that_of_the_records() {
    let settings = settings("o", r#""format":"json""#).unwrap();
    assert_eq!(settings.check_input(&JSON, Role::Probe), Ok(()));
    assert!(
        settings
            .check_input(&csv(&["a"]), Role::Probe)
            .unwrap_err()
            .message
            .contains("a `format` step")
    );
}

#[test]
fn date_parts_that_are_easily_confused_give_a_warning() {
    let hazard = |prefix| Template::parse(prefix).unwrap().hazard();
    for (prefix, remedy) in [
        ("%Y-%M/o", "write `%m`"),
        ("%Y-%M-%d/%H", "write `%m`"),
        ("%Y/%V", "write `%G`"),
        ("%G-%m-%d", "write `%Y`"),
    ] {
        assert!(hazard(prefix).unwrap().contains(remedy), "{prefix}");
    }
    assert_eq!(
        ["%F/%H%M", "%Y/%j/%H/%M", "%G/%V/%F", "orders"].map(hazard),
        [None; 4]
    );
}
