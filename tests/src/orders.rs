//! The orders that the source `generate` makes, read from the source itself without a host.

use std::collections::BTreeMap;

use weir_records::source::{BatchLimits, Read, Source};
use weir_sources::generate::{GenerateFormat, GenerateSource, GenerateSourceConfig};

use crate::compare::Records;

/// Hands over each of the first `records` orders as a JSON line without its line feed.
pub async fn each(records: u64, mut take: impl FnMut(&[u8])) {
    let mut source = GenerateSource::new(GenerateSourceConfig::new(
        Some(records),
        GenerateFormat::Json,
    ));
    source.prepare().await.unwrap();
    let limits = BatchLimits {
        bytes: 1 << 20,
        record_bytes: 1 << 20,
        records: 65_536,
        ends: false,
    };
    for split in source
        .discover(&weir_protocol::Positions::new())
        .await
        .unwrap()
    {
        let mut reader = source.open(&split, None).await.unwrap();
        while let Read::Batch(batch) = reader.read(&limits).await.unwrap() {
            batch
                .bytes
                .split(|byte| *byte == b'\n')
                .filter(|line| !line.is_empty())
                .for_each(&mut take);
        }
    }
}

/// The same with other lines among them, each in front of the order of that number, or after the
/// last one.
pub async fn each_with(records: u64, others: &BTreeMap<u64, Vec<u8>>, mut take: impl FnMut(&[u8])) {
    let mut number = 0;
    each(records, |order| {
        others
            .get(&number)
            .into_iter()
            .for_each(|other| take(other));
        take(order);
        number += 1;
    })
    .await;
    others.range(records..).for_each(|(_, other)| take(other));
}

/// The first `records` orders, for a comparison with a target.
pub async fn first(records: u64) -> Records {
    let mut read = Records::default();
    each(records, |order| read.add(order)).await;
    read
}

/// The first `records` orders, each with its line feed: what a file of them holds.
pub async fn lines(records: u64) -> Vec<u8> {
    let mut text = Vec::new();
    each(records, |line| {
        text.extend_from_slice(line);
        text.push(b'\n');
    })
    .await;
    text
}
