//! The encoding of a batch in a spool: a header, and then the bytes of the batch's columns, which
//! are not copied.

use std::io;

use bytes::{Buf as _, Bytes};
use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;
use weir_records::{Batch, Column, Framing, HeaderColumns};

#[derive(Serialize, Deserialize)]
struct BatchHeader {
    first: u64,
    has_line_feeds: bool,
    values: ColumnLayout,
    keys: Option<ColumnLayout>,
    timestamps: Option<Vec<i64>>,
    /// The records' headers: where the headers of each record end, their names, and their values.
    headers: Option<(Vec<u32>, ColumnLayout, ColumnLayout)>,
}

/// The layout of a column, without its bytes.
#[derive(Serialize, Deserialize)]
struct ColumnLayout {
    bytes: usize,
    ends: Vec<u32>,
    absent: Vec<u32>,
}

impl ColumnLayout {
    fn of(column: &Column) -> Self {
        Self {
            bytes: column.bytes.len(),
            ends: column.ends.to_vec(),
            absent: column.absent.to_vec(),
        }
    }

    /// Rebuilds the column, and takes its bytes from the beginning of `rest`.
    fn fill(self, rest: &mut Bytes) -> Option<Column> {
        let bytes = (self.bytes <= rest.len()).then(|| rest.split_to(self.bytes))?;
        Some(Column {
            bytes,
            ends: self.ends.into(),
            absent: self.absent.into(),
        })
    }
}

pub(super) fn encode(batch: &Batch) -> io::Result<Vec<Bytes>> {
    let ends = batch
        .ends
        .clone()
        .ok_or_else(|| io::Error::other("a batch does not say where its records end"))?;
    let values = Column {
        bytes: batch.bytes.clone(),
        ends,
        absent: batch.absent.clone().unwrap_or_default(),
    };
    let head = BatchHeader {
        first: batch.first,
        has_line_feeds: batch.framing == Framing::LineFeed,
        values: ColumnLayout::of(&values),
        keys: batch.keys.as_ref().map(ColumnLayout::of),
        timestamps: batch.timestamps.as_deref().map(<[i64]>::to_vec),
        headers: batch.headers.as_ref().map(|headers| {
            (
                headers.ends.to_vec(),
                ColumnLayout::of(&headers.names),
                ColumnLayout::of(&headers.values),
            )
        }),
    };
    let mut pieces = vec![
        Bytes::from(postcard::to_vec(&head).map_err(io::Error::other)?),
        values.bytes,
    ];
    let headers = batch
        .headers
        .iter()
        .flat_map(|headers| [&headers.names, &headers.values]);
    pieces.extend(
        batch
            .keys
            .iter()
            .chain(headers)
            .map(|column| column.bytes.clone()),
    );
    Ok(pieces)
}

/// Takes one batch from the beginning of `rest`.
pub(super) fn decode(split: &SplitId, rest: &mut Bytes) -> Option<Batch> {
    let (head, left) = postcard::take_from_bytes::<BatchHeader>(&rest[..])
        .map(|(head, left)| (head, left.len()))
        .ok()?;
    let head_bytes = rest.len() - left;
    rest.advance(head_bytes);
    let values = head.values.fill(rest)?;
    let framing = if head.has_line_feeds {
        Framing::LineFeed
    } else {
        Framing::Bare
    };
    let mut batch = Batch::new(
        split.clone(),
        head.first,
        values.count(),
        framing,
        values.bytes,
        Some(values.ends),
    );
    batch.absent = Some(values.absent).filter(|absent| !absent.is_empty());
    batch.timestamps = head.timestamps.map(Into::into);
    if let Some(keys) = head.keys {
        batch.keys = Some(keys.fill(rest)?);
    }
    if let Some((ends, names, values)) = head.headers {
        batch.headers = Some(HeaderColumns {
            ends: ends.into(),
            names: names.fill(rest)?,
            values: values.fill(rest)?,
        });
    }
    Some(batch)
}
