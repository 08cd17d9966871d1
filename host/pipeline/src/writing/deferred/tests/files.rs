use std::io;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use weir_protocol::{Attempt, Epoch, Generation, Label, Labels, Lane, LedgerId};
use weir_records::batch::Metadata;
use weir_records::schema::{Column, Schema, Type};
use weir_records::{Batch, BatchBuilder, Format, Input};

use super::{PartLimits, key, runs, split, text};
use crate::effects::spools::generation_of;
use crate::writing::deferred::spool::{NewSpool, PartRules, Spool, SpoolError, SpoolHandle};
use crate::writing::deferred::{Folder, NewFile, OpenFile, mark};

/// A folder in which every name leads to the same file.
#[derive(Clone, Default)]
struct OneFile(Arc<Mutex<Vec<u8>>>);

#[async_trait]
impl Folder for OneFile {
    fn describe(&self) -> String {
        "memory".to_owned()
    }

    async fn create(&self, _name: &str) -> io::Result<Box<dyn NewFile>> {
        self.0.lock().unwrap().clear();
        Ok(Box::new(self.clone()))
    }

    async fn open(&self, _name: &str) -> io::Result<Option<Box<dyn OpenFile>>> {
        Ok(Some(Box::new(self.clone())))
    }

    async fn overwrite(&self, _name: &str, _contents: Bytes) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn publish(&self, _name: &str, _contents: Bytes) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn remove(&self, _name: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[async_trait]
impl NewFile for OneFile {
    async fn append(&mut self, pieces: Vec<Bytes>) -> io::Result<()> {
        self.0.lock().unwrap().extend(pieces.into_iter().flatten());
        Ok(())
    }

    async fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[async_trait]
impl OpenFile for OneFile {
    async fn read(&mut self, offset: u64, bytes: usize) -> io::Result<Bytes> {
        let file = self.0.lock().unwrap();
        Ok(file
            .iter()
            .skip(offset as usize)
            .take(bytes)
            .copied()
            .collect())
    }
}

fn label(text: &str) -> Label {
    Label::try_from(text.to_owned()).unwrap()
}

fn input() -> Input {
    Input {
        format: Format::Csv,
        columns: vec!["id".to_owned()],
    }
}

fn sorted(records: u32) -> PartRules {
    PartRules {
        limits: PartLimits {
            records,
            bytes: 1 << 20,
        },
        keeps_order: false,
        has_first_rules: false,
    }
}

impl OneFile {
    async fn fill(&self, name: &str, cut: PartRules, batches: &[Batch]) -> SpoolHandle {
        let mut spool = NewSpool::create(self, &label(name), input(), cut)
            .await
            .unwrap();
        for batch in batches {
            spool.add(batch).await.unwrap();
        }
        let prepared = spool.finish().await.unwrap();
        assert_eq!(
            prepared.records,
            Some(
                batches
                    .iter()
                    .map(|batch| u64::from(batch.count))
                    .sum::<u64>()
            )
        );
        SpoolHandle::read(&prepared.handle).unwrap()
    }

    async fn parts(&self, handle: &SpoolHandle) -> Result<Vec<Vec<Batch>>, SpoolError> {
        let mut spool = Spool::open(self, &label("any"), handle).await?;
        let mut parts = Vec::new();
        assert_eq!(spool.input, input());
        while let Some(part) = spool.next_part().await? {
            parts.push(part);
        }
        Ok(parts)
    }
}

#[tokio::test]
async fn interleaved_splits_are_sorted_unless_a_repair_keeps_their_order() {
    let file = OneFile::default();
    let large = "x".repeat(100_000);
    let batches = [
        text("b", 0, &["1"]),
        text("a", 0, &["2"]),
        text("a", 1, &[large.as_str()]),
        text("b", 1, &["3"]),
        text("a", 5, &["4"]),
    ];
    let handle = file.fill("t", sorted(4), &batches).await;
    assert_eq!(
        runs(&file.parts(&handle).await.unwrap()),
        ["a0+2 a5+1 b0+1", "b1+1"]
    );
    let handle = file
        .fill(
            "t",
            PartRules {
                keeps_order: true,
                ..sorted(4)
            },
            &batches,
        )
        .await;
    assert_eq!(
        runs(&file.parts(&handle).await.unwrap()),
        ["b0+1 a0+2 b1+1", "a5+1"]
    );
}

#[tokio::test]
async fn a_spool_keeps_its_schemas_and_they_change_no_part_or_key() {
    let file = OneFile::default();
    let bare = [
        text("a", 0, &["1"]),
        text("a", 1, &["2"]),
        text("a", 2, &["3", "4"]),
        text("a", 4, &["5"]),
    ];
    let [old, new] = [Type::Int, Type::Long]
        .map(|kind| Some(Arc::new(Schema::from(vec![Column::new("id", kind)]))));
    let typed = bare
        .iter()
        .zip([&old, &old, &new, &None])
        .map(|(batch, schema)| Batch {
            schema: schema.clone(),
            ..batch.clone()
        });
    let without = file
        .parts(&file.fill("t", sorted(3), &bare).await)
        .await
        .unwrap();
    let with = file
        .parts(&file.fill("t", sorted(3), &Vec::from_iter(typed)).await)
        .await
        .unwrap();
    assert_eq!(runs(&with), ["a0+2 a2+1", "a3+1 a4+1"]);
    assert_eq!(
        Vec::from_iter(with.iter().flatten().map(|batch| &batch.schema)),
        [&old, &new, &new, &None]
    );
    assert_eq!(
        Vec::from_iter(with.iter().map(|part| key(part))),
        Vec::from_iter(without.iter().map(|part| key(part)))
    );
}

/// Slices of one record come from 4,000 small files, or from a compacted topic.
#[tokio::test]
async fn four_thousand_slices_of_one_record_fill_four_parts() {
    let of_files: Vec<Batch> = (0..4_000)
        .map(|number| text(&format!("file{number}"), 0, &["x"]))
        .collect();
    let with_gaps: Vec<Batch> = (0..4_000)
        .map(|number| text("topic", 2 * number, &["x"]))
        .collect();
    for batches in [of_files, with_gaps] {
        let file = OneFile::default();
        let handle = file.fill("t", sorted(1_000), &batches).await;
        assert_eq!(
            file.parts(&handle)
                .await
                .unwrap()
                .iter()
                .map(Vec::len)
                .collect::<Vec<_>>(),
            [1_000; 4]
        );
    }
}

#[tokio::test]
async fn a_spool_keeps_every_column() {
    let headers = vec![
        [Some(&b"name"[..]), None],
        [Some(&b"n"[..]), Some(&b"v"[..])],
    ];
    let all = [
        Metadata {
            key: Some(&b"k"[..]),
            timestamp: -1,
            headers,
        },
        Metadata {
            key: None,
            timestamp: 9,
            headers: Vec::new(),
        },
    ];
    let file = OneFile::default();
    let mut batch = BatchBuilder::default();
    batch.push(None, Some(&all[0]));
    batch.push(Some(&b"a\nb"[..]), Some(&all[1]));
    let handle = file
        .fill("t", sorted(10), &[batch.finish(split("a"), 3)])
        .await;
    let parts = file.parts(&handle).await.unwrap();
    assert_eq!(runs(&parts), ["a3+2"]);
    assert_eq!(
        parts[0][0].values().collect::<Vec<_>>(),
        [None, Some(&b"a\nb"[..])]
    );
    assert_eq!(
        [0, 1].map(|index| parts[0][0].metadata(index).unwrap()),
        all
    );
}

#[tokio::test]
async fn any_changed_or_missing_byte_is_damage() {
    let file = OneFile::default();
    let handle = file
        .fill(
            "t",
            sorted(1),
            &[text("b", 0, &["1", "2"]), text("a", 0, &["3"])],
        )
        .await;
    let whole = file.0.lock().unwrap().clone();
    for at in 0..whole.len() {
        let mut changed = whole.clone();
        changed[at] ^= 1;
        for bytes in [changed, whole[..at].to_vec()] {
            *file.0.lock().unwrap() = bytes;
            assert!(
                matches!(file.parts(&handle).await, Err(SpoolError::Damaged)),
                "byte {at}"
            );
        }
    }
}

/// After a rewind, two spools have the same records under other keys.
#[tokio::test]
async fn a_torn_mark_and_that_of_another_spool_count_as_zero() {
    let file = OneFile::default();
    let records = [text("a", 0, &["1", "2", "3"])];
    let own = file.fill("e1", sorted(1), &records).await.checksum();
    let other = file.fill("e2", sorted(1), &records).await.checksum();
    let older = mark::encode(255, own);
    let newer = mark::encode(256, own);
    assert_eq!(
        [mark::decode(&newer, own), mark::decode(&newer, other)],
        [256, 0]
    );
    for at in 0..newer.len() {
        let mixed = [&newer[..at], &older[at..]].concat();
        assert_eq!(mark::decode(&newer[..at], own), 0);
        assert!(
            mixed == older[..] || mixed == newer[..] || mark::decode(&mixed, own) == 0,
            "byte {at}"
        );
    }
}

/// Later versions must read the handles that this version stores.
#[test]
fn the_handle_has_the_limits_and_the_checksum() {
    let stored = r#"{"cut":{"limits":{"records":5,"bytes":1048576},"keeps_order":false},"index":{"offset":1,"bytes":2,"checksum":3}}"#;
    let handle = SpoolHandle::read(stored.as_bytes()).unwrap();
    let rules = PartRules {
        has_first_rules: true,
        ..sorted(5)
    };
    assert_eq!((handle.cut, handle.checksum()), (rules, 3));
    assert_eq!(serde_json::to_string(&handle).unwrap(), stored);
}

#[test]
fn a_label_shows_its_generation() {
    let labels = Labels::new(LedgerId::from_random([0; 8]), "a-g7-e1".parse().unwrap());
    let transaction = labels
        .transaction(
            &"hook".parse().unwrap(),
            Generation(12),
            Epoch(3),
            Lane(4),
            Attempt(5),
        )
        .unwrap();
    assert_eq!(
        [
            generation_of(&transaction.label),
            generation_of(&label("notes"))
        ],
        [Some(Generation(12)), None]
    );
}
