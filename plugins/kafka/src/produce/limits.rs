//! What a topic is known to take. The sink may hold a record back only if the broker will not
//! refuse it, because a rejection must be the answer to the record's own call.
//!
//! A broker refuses a record for its size, for its timestamp, or for its [`Shape`]. Reading the
//! topic's settings would need another right, so the sink learns from the acknowledged records.

use std::collections::BTreeSet;

use weir_kafka::batch::Codec;

use crate::records::Records;

/// Bounds the memory for binary keys, which can look like many schema ids.
const MAX_SHAPES: usize = 1024;

/// What one transaction has learned about one topic.
#[derive(Debug, Default)]
pub(super) struct Limits {
    /// The largest acknowledged batch, before and after compression. A broker may check both.
    plain_bytes: usize,
    wire_bytes: usize,
    /// The oldest acknowledged timestamp, and the newest one or the time of writing.
    times_ms: Option<(i64, i64)>,
    /// Whether the topic has refused a timestamp.
    pub(super) has_time_limit: bool,
    shapes: BTreeSet<Shape>,
}

/// The kinds of a record's key and value. A compacted topic needs a key, and some brokers check the
/// ids of a schema registry.
type Shape = [Kind; 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Null,
    Plain,
    Schema(u32),
}

fn shape(records: &Records<'_>, index: u32) -> Shape {
    [records.key(index), records.batch.value(index)].map(|bytes| match bytes {
        None => Kind::Null,
        Some(&[0, a, b, c, d, ..]) => Kind::Schema(u32::from_be_bytes([a, b, c, d])),
        Some(_) => Kind::Plain,
    })
}

impl Limits {
    /// Notes the sizes of an acknowledged batch.
    pub(super) fn took_batch(&mut self, plain_bytes: usize, wire_bytes: usize) {
        (self.plain_bytes, self.wire_bytes) = (
            self.plain_bytes.max(plain_bytes),
            self.wire_bytes.max(wire_bytes),
        );
    }

    /// Notes acknowledged records.
    pub(super) fn took(&mut self, records: &Records<'_>, indexes: &[u32]) {
        for &index in indexes {
            let time = records.timestamp_ms(index);
            let (oldest, newest) = self.times_ms.unwrap_or((time, time));
            self.times_ms = Some((oldest.min(time), newest.max(time).max(records.now_ms())));
            if self.shapes.len() < MAX_SHAPES {
                self.shapes.insert(shape(records, index));
            }
        }
    }

    /// Whether the topic will take a record that is held for up to `hold_ms`, and ages meanwhile.
    pub(super) fn cover(&self, records: &Records<'_>, index: u32, hold_ms: i32) -> bool {
        let margin_ms = if self.has_time_limit {
            i64::from(hold_ms)
        } else {
            0
        };
        let time = records.timestamp_ms(index);
        let is_in_time = |(oldest, newest): (i64, i64)| {
            time - margin_ms >= oldest && (time <= newest || time <= records.now_ms())
        };
        self.times_ms.is_some_and(is_in_time)
            && self.shapes.contains(&shape(records, index))
            && self.fit(records, index)
    }

    fn fit(&self, records: &Records<'_>, index: u32) -> bool {
        // No codec adds more than a quarter.
        if records.most_bytes(index) / 4 * 5 + 64 <= self.plain_bytes.min(self.wire_bytes) {
            return true;
        }
        let (alone, _) = records.build(&[index], 0);
        alone.size() <= self.plain_bytes
            && (records.codec == Codec::None
                || alone
                    .finish(records.codec, None)
                    .is_ok_and(|batch| batch.len() <= self.wire_bytes))
    }
}
