//! Bisects an epoch to find the records that a target refuses without naming them. This module is
//! pure, and `narrow` makes the calls. Records are numbered from 0 across all the lane's splits.

use std::collections::BTreeSet;
use std::ops::Range;

/// The state of a bisection for the records that a target refuses.
#[derive(Debug)]
pub(super) struct Bisection {
    all: Range<u64>,
    /// Records excluded from further attempts.
    out: BTreeSet<u64>,
    /// The ranges that remain to be examined, as a stack, each with what is known about it.
    pending: Vec<(Range<u64>, RangeState)>,
    /// The attempt whose result is awaited.
    asked: Option<BisectionAttempt>,
    /// Whether all remaining records were already tried together after the first refused record was
    /// found. Often there is only one, and that attempt ends the search early.
    tried_early: bool,
    try_early: bool,
    /// The number of refused records found since the last final attempt with all records.
    found: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum RangeState {
    Nothing,
    /// The range must hold a refused record, because the other half of its parent was accepted.
    Bad,
    /// The target has refused the range, with this message.
    Refused(String),
}

#[derive(Debug)]
enum BisectionAttempt {
    Range(Range<u64>),
    /// An attempt with the first half of a refused range. The second field is the other half.
    Half(Range<u64>, Range<u64>),
    /// An attempt with all remaining records, before all ranges have been examined.
    AllEarly,
    All,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BisectionStep {
    /// Try the remaining records of a range, then abort the transaction.
    Probe(Range<u64>),
    /// Try all remaining records. If the target accepts them, the search ends.
    All,
    /// The range's only remaining record was refused alone, with this message.
    Isolate(Range<u64>, String),
    /// No record is left, so the search ends.
    Nothing,
}

impl Bisection {
    /// Starts a search among `records` records. `out` lists records that are already excluded. The
    /// target refused the first `among` records with the message `target_message`.
    pub(super) fn new(
        records: u64,
        out: BTreeSet<u64>,
        among: u64,
        target_message: String,
    ) -> Self {
        let among = among.min(records);
        let pending = vec![
            (among..records, RangeState::Nothing),
            (0..among, RangeState::Refused(target_message)),
        ];
        Self {
            all: 0..records,
            out,
            pending,
            asked: None,
            tried_early: false,
            try_early: false,
            found: 0,
        }
    }

    /// Whether a record is excluded from further attempts.
    pub(super) fn is_out(&self, record: u64) -> bool {
        self.out.contains(&record)
    }

    /// Returns the next step of the search. Report the result of the previous step first.
    pub(super) fn next(&mut self) -> BisectionStep {
        if std::mem::take(&mut self.try_early) && self.left(&self.all) > 0 {
            self.asked = Some(BisectionAttempt::AllEarly);
            return BisectionStep::All;
        }
        while let Some((range, known)) = self.pending.pop() {
            match (self.left(&range), known) {
                (0, _) => {}
                (1, RangeState::Refused(target_message)) => {
                    return BisectionStep::Isolate(range, target_message);
                }
                (1, _) | (_, RangeState::Nothing) => {
                    self.asked = Some(BisectionAttempt::Range(range.clone()));
                    return BisectionStep::Probe(range);
                }
                (left, RangeState::Bad | RangeState::Refused(_)) => {
                    let middle = self.cut(&range, left / 2);
                    let first = range.start..middle;
                    self.asked = Some(BisectionAttempt::Half(first.clone(), middle..range.end));
                    return BisectionStep::Probe(first);
                }
            }
        }
        if self.left(&self.all) == 0 {
            return BisectionStep::Nothing;
        }
        self.asked = Some(BisectionAttempt::All);
        BisectionStep::All
    }

    /// Reports that the target has accepted the last attempt.
    pub(super) fn taken(&mut self) {
        match self.asked.take() {
            // The first half was accepted, so a refused record must be in the second half.
            Some(BisectionAttempt::Half(_, second)) => self.pending.push((second, RangeState::Bad)),
            Some(
                BisectionAttempt::Range(_) | BisectionAttempt::AllEarly | BisectionAttempt::All,
            )
            | None => {}
        }
    }

    /// Reports that the target has refused the last attempt. Returns the message if the search
    /// fails, because the target accepts the parts but refuses the whole.
    pub(super) fn refused(&mut self, target_message: String) -> Option<String> {
        match self.asked.take() {
            Some(BisectionAttempt::Range(range)) => self
                .pending
                .push((range, RangeState::Refused(target_message))),
            Some(BisectionAttempt::Half(first, second)) => self.pending.extend([
                (second, RangeState::Nothing),
                (first, RangeState::Refused(target_message)),
            ]),
            Some(BisectionAttempt::AllEarly) | None => {}
            Some(BisectionAttempt::All) if self.found == 0 => return Some(target_message),
            Some(BisectionAttempt::All) => {
                self.found = 0;
                self.pending
                    .push((self.all.clone(), RangeState::Refused(target_message)));
            }
        }
        None
    }

    /// Reports that the search has isolated a refused record, which is now excluded.
    pub(super) fn isolated(&mut self, record: u64) {
        self.rejected(record);
        let more = self.pending.iter().any(|(range, _)| self.left(range) > 0);
        self.try_early = more && !self.tried_early;
        self.tried_early |= self.try_early;
    }

    /// Excludes a record that the target has rejected by name.
    pub(super) fn rejected(&mut self, record: u64) {
        self.out.insert(record);
        self.found += 1;
    }

    /// The number of records in a range that are not excluded.
    fn left(&self, range: &Range<u64>) -> u64 {
        range.end - range.start - self.out.range(range.clone()).count() as u64
    }

    /// The split point that has `wanted` remaining records of the range before it.
    fn cut(&self, range: &Range<u64>, wanted: u64) -> u64 {
        let mut from = range.start;
        let mut to = range.end;
        while from < to {
            let middle = from + (to - from) / 2;
            if self.left(&(range.start..middle)) < wanted {
                from = middle + 1
            } else {
                to = middle
            }
        }
        from
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    #[derive(Debug, Default)]
    struct SearchResult {
        isolated: BTreeSet<u64>,
        /// The number of transactions that were tried. `sent` counts the records in them.
        tries: u64,
        sent: u64,
    }

    /// Searches with a target that refuses these records.
    fn search(records: u64, bad: &BTreeSet<u64>, among: u64) -> SearchResult {
        let target_message = |held: &[u64]| format!("{held:?}");
        let first: Vec<u64> = (0..among.min(records)).collect();
        let mut search = Bisection::new(records, BTreeSet::new(), among, target_message(&first));
        let mut found = SearchResult::default();
        loop {
            let (range, is_all) = match search.next() {
                BisectionStep::Probe(range) => (range, false),
                BisectionStep::All => (0..records, true),
                BisectionStep::Nothing => return found,
                BisectionStep::Isolate(range, said) => {
                    let left: Vec<u64> = range.filter(|record| !search.is_out(*record)).collect();
                    assert_eq!(left.len(), 1);
                    assert_eq!(
                        said,
                        target_message(&left),
                        "the words are about another record"
                    );
                    assert!(found.isolated.insert(left[0]), "condemned twice");
                    search.isolated(left[0]);
                    continue;
                }
            };
            let held: Vec<u64> = range.filter(|record| !search.is_out(*record)).collect();
            assert!(!held.is_empty(), "a transaction without records");
            found.tries += 1;
            found.sent += held.len() as u64;
            match (held.iter().any(|record| bad.contains(record)), is_all) {
                (true, _) => assert_eq!(search.refused(target_message(&held)), None),
                (false, true) => return found,
                (false, false) => search.taken(),
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(500))]

        #[test]
        fn exactly_the_refused_records_are_condemned_whatever_they_are(
            records in 1..300u64,
            bad in prop::collection::btree_set(0..300u64, 1..40),
            late in 0..300u64,
        ) {
            let bad: BTreeSet<u64> = bad.into_iter().map(|record| record % records).collect();
            // The target refuses the transaction once it has seen the first bad record, or later.
            let among = bad.first().unwrap() + 1 + late;
            let found = search(records, &bad, among);
            prop_assert_eq!(&found.isolated, &bad);
            let levels = u64::from(records.ilog2()) + 2;
            prop_assert!(found.tries <= 2 * levels * bad.len() as u64 + 3, "{} tries", found.tries);
        }
    }

    #[test]
    fn one_record_in_a_million_costs_about_two_million() {
        for bad in [0, 1, 333_333, 999_999] {
            let found = search(1_000_000, &[bad].into(), u64::MAX);
            assert!(
                found.tries <= 22 && found.sent <= 2_000_001,
                "{bad}: {} tries, {} sent",
                found.tries,
                found.sent
            );
        }
        let found = search(1_000_000, &[0, 500_000, 999_999].into(), u64::MAX);
        assert!(
            found.tries <= 100 && found.sent <= 6_000_000,
            "{} tries, {} sent",
            found.tries,
            found.sent
        );
    }

    #[test]
    fn what_was_refused_once_and_is_taken_now_condemns_nobody() {
        let mut search = Bisection::new(100, BTreeSet::new(), 100, "no".to_owned());
        while let BisectionStep::Probe(_) = search.next() {
            search.taken();
        }
        assert!(matches!(search.asked, Some(BisectionAttempt::All)));
        assert_eq!(search.refused("never".to_owned()), Some("never".to_owned()));
    }

    #[test]
    fn records_that_the_target_names_by_itself_are_left_out_from_then_on() {
        let mut search = Bisection::new(4, [3].into(), 4, "no".to_owned());
        assert_eq!(search.next(), BisectionStep::Probe(0..1));
        search.rejected(0);
        search.taken();
        // Records 1 and 2 are left of the refused range.
        assert_eq!(search.next(), BisectionStep::Probe(1..2));
        search.refused("one".to_owned());
        assert_eq!(
            search.next(),
            BisectionStep::Isolate(1..2, "one".to_owned())
        );
        search.isolated(1);
        assert_eq!(search.next(), BisectionStep::All);
        search.taken();
    }
}
