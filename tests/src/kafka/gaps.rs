//! Topics whose offsets have gaps.

use std::time::{Duration, Instant};

use super::{Kafka, Record, unique_name};

/// A topic of some million records takes about a minute.
const COMPACTION_LIMIT: Duration = Duration::from_secs(600);

impl Kafka {
    /// A compacted topic with one partition and `count` records, at least two. A gap follows each
    /// `run` of them. Each record has its own key.
    pub fn with_gaps(&self, count: u64, run: u64, value: impl Fn(u64) -> String) -> String {
        let topic = self.create(
            &unique_name(),
            1,
            &[
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0"),
            ],
        );
        let record = |key: String, number| Record {
            key: Some(key),
            ..Record::of(value(number))
        };
        let filler = |number| record("filler".to_owned(), number);
        let with_filler = |number: u64| {
            [
                Some(record(number.to_string(), number)),
                (number + 1).is_multiple_of(run).then(|| filler(number)),
            ]
        };
        // The last filler stays, as a record. A much later timestamp closes the segment for the
        // cleaner.
        self.write(
            &topic,
            (0..count - 2)
                .flat_map(with_filler)
                .flatten()
                .chain([filler(count - 2)]),
        );
        let last = record("last".to_owned(), count - 1);
        self.write(
            &topic,
            [Record {
                timestamp: last.timestamp + 30 * 24 * 3_600_000,
                ..last
            }],
        );
        let began = Instant::now();
        loop {
            let mut found = 0;
            self.scan(&topic, |_, _| found += 1);
            if found == count {
                return topic;
            }
            assert!(
                began.elapsed() < COMPACTION_LIMIT,
                "{topic} still has {found} records, and should have {count}"
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}
