//! Counts the changes that leave a table as it was, and warns if that looks like a mistake.
//!
//! Some are normal. A tombstone repeats its delete, and a late change should lose. So only a
//! majority gives a warning.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// So many changes of one transaction count by themselves, whatever came before.
const MANY: u64 = 10;
const WARN_EVERY: Duration = Duration::from_secs(60);

thread_local! {
    /// This instance's sums, and the time of its last warning.
    static SO_FAR: Cell<(Effects, Option<Instant>)> = Cell::default();
}

/// Of one transaction. A key's deletes count once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// All deletes.
    pub deletes: u64,
    /// The deletes whose key is neither in the table nor among the transaction's rows.
    pub missed_deletes: u64,
    /// The deletes that met a greater version.
    pub old_deletes: u64,
    /// The other changes, if they have versions.
    pub rows: u64,
    /// Those that met a greater version.
    pub old_rows: u64,
}

impl Effects {
    /// Reads five numbers, in the order of the fields.
    pub fn of(numbers: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut numbers = numbers
            .into_iter()
            .map(|number| number.as_ref().parse().unwrap_or_default());
        let [deletes, missed_deletes, old_deletes, rows, old_rows] =
            std::array::from_fn(|_| numbers.next().unwrap_or_default());
        Self {
            deletes,
            missed_deletes,
            old_deletes,
            rows,
            old_rows,
        }
    }

    /// Logs the counts. Call it after the commit.
    pub fn report(self, relation: &str) {
        let (earlier, warned) = SO_FAR.get();
        let (all, old) = (self.plus(earlier), self.old_deletes + self.old_rows);
        let advice = self
            .advice(all)
            .filter(|_| warned.is_none_or(|warned| warned.elapsed() >= WARN_EVERY));
        SO_FAR.set((all, advice.map(|_| Instant::now()).or(warned)));
        let counts = format!(
            "in {relation}, {} of {} deletes met no row, and {old} of {} changes met a greater \
             version",
            self.missed_deletes,
            self.deletes,
            self.deletes + self.rows
        );
        match advice {
            Some(advice) => crate::warn!(
                "{counts}. {advice}. From PostgreSQL, Debezium invents the old values outside of \
                 the primary key, unless the table has REPLICA IDENTITY FULL"
            ),
            None if self.missed_deletes + old > 0 => crate::info!("{counts}"),
            None => {}
        }
    }

    fn plus(self, other: Self) -> Self {
        Self {
            deletes: self.deletes + other.deletes,
            missed_deletes: self.missed_deletes + other.missed_deletes,
            old_deletes: self.old_deletes + other.old_deletes,
            rows: self.rows + other.rows,
            old_rows: self.old_rows + other.old_rows,
        }
    }

    fn advice(self, all: Self) -> Option<&'static str> {
        let is_odd = |share: fn(Self) -> (u64, u64)| {
            let ((part, whole), (all_parts, all)) = (share(self), share(all));
            part > 0 && 2 * all_parts > all || part >= MANY && 2 * part > whole
        };
        if is_odd(|it| (it.missed_deletes, it.deletes)) {
            return Some("Check that each delete has the key of its row");
        }
        (is_odd(|it| (it.old_deletes, it.deletes)) || is_odd(|it| (it.old_rows, it.rows)))
            .then_some("Check that `version` rises with each change")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_is_a_mistake() {
        for (now, earlier, word) in [
            ("1 1", "", "key"),
            ("1 1", "1", ""),
            ("20 11", "9000", "key"),
            ("1 0 1 900", "", "`version`"),
            ("0 0 0 3 1", "", ""),
            ("0 0 0 3 2", "", "`version`"),
            ("0 0 0 3", "5 5", ""),
        ] {
            let [now, earlier] = [now, earlier].map(|numbers| Effects::of(numbers.split(' ')));
            let advice = now.advice(now.plus(earlier)).unwrap_or_default();
            assert!(
                advice.contains(word) && advice.is_empty() == word.is_empty(),
                "{now:?}: {advice}"
            );
        }
    }
}
