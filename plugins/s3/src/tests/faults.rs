//! A fault at each request of a transaction.

use std::cell::Cell;
use std::rc::Rc;

use weir_sdk::Verdict::{AlreadyCommitted, Committed};
use weir_sdk::{Error, ErrorKind, Verdict};

use super::line::{Fate, World};
use super::store::Request;
use super::{LABEL, Opened, number, once, prepare, records};

/// Each test repeats the transaction for each of its requests, so its time grows with the square.
fn some_records() -> Vec<String> {
    if std::env::var_os("WEIR_SOAK").is_some() {
        records(50, 3)
    } else {
        records(4, 7)
    }
}

/// Counts the requests of an undisturbed piece of work.
fn count(world: &World, work: impl FnOnce(&mut Opened)) -> usize {
    let count = Rc::new(Cell::new(0));
    let counted = count.clone();
    work(&mut world.hooked(move |_| {
        counted.set(counted.get() + 1);
        Fate::Served
    }));
    count.get()
}

fn transaction(
    sink: &mut Opened,
    records: &[String],
) -> Result<Result<Verdict, (Vec<u8>, Error)>, Error> {
    let handle = prepare(sink, records)?;
    Ok(sink.commit(LABEL, &handle).map_err(|error| (handle, error)))
}

#[test]
fn a_transaction_costs_five_requests_and_four_for_each_small_file() {
    // The first transaction of an instance also checks both conditions.
    assert_eq!(
        count(&World::default(), |sink| super::deliver(
            sink,
            &records(3, 1)
        )),
        2 + 5 + 3 * 4
    );
}

#[test]
fn one_failed_request_is_repeated_whether_it_took_effect_or_not() {
    let records = some_records();
    for index in 0..count(&World::default(), |sink| super::deliver(sink, &records)) {
        for fate in [Fate::Dropped, Fate::Unanswered, Fate::Late] {
            let world = World::default();
            let outcome = transaction(&mut world.hooked(once(number(index), || fate)), &records);
            assert_eq!(outcome, Ok(Ok(Committed)), "request {index}");
            world.deliver(usize::MAX);
            world.shows(&records);
        }
    }
}

#[test]
fn after_a_crash_at_any_request_another_instance_settles_the_transaction() {
    let records = some_records();
    let mut ends = [0, 0];
    for index in 0..count(&World::default(), |sink| super::deliver(sink, &records)) {
        for has_effect in [false, true] {
            let world = World::default();
            let mut indexes = 0..;
            let hook = move |_: &Request| match indexes.next().unwrap() {
                next if next < index => Fate::Served,
                next if next == index && has_effect => Fate::Unanswered,
                _ => Fate::Crashed,
            };
            let outcome = transaction(&mut world.hooked(hook), &records);
            if let Ok(Err((handle, _))) = &outcome {
                assert!(
                    matches!(
                        world.sink().commit(LABEL, handle),
                        Ok(Committed | AlreadyCommitted)
                    ),
                    "request {index}"
                );
            } else {
                assert!(
                    outcome.is_err() && world.sink().abort(LABEL).is_ok(),
                    "request {index}"
                );
            }
            world.deliver(usize::MAX);
            world.shows(if outcome.is_ok() { &records } else { &[] });
            ends[usize::from(outcome.is_ok())] += 1;
        }
    }
    assert!(ends.iter().all(|count| *count >= 10), "{ends:?}");
}

#[test]
fn a_writer_that_wakes_after_a_sweep_leaves_no_part() {
    let records = some_records();
    for index in 0..count(&World::default(), |sink| drop(prepare(sink, &records))) {
        let world = World::default();
        let other = world.clone();
        let sweep = move || other.sink().abort(LABEL).map(|()| Fate::Served).unwrap();
        let error = prepare(&mut world.hooked(once(number(index), sweep)), &records).unwrap_err();
        assert_eq!(
            error.kind,
            if index == 0 {
                ErrorKind::Conflict
            } else {
                ErrorKind::Unavailable
            },
            "request {index}: {error:?}"
        );
        world.deliver(usize::MAX);
        world.shows(&[]);
        assert_eq!(world.store().uploads.len(), 0, "request {index}");
    }
}

#[test]
fn a_committer_that_wakes_after_a_compaction_brings_nothing_back() {
    let records = records(3, 3);
    let (world, handle) = World::prepared(&records);
    for index in 0..count(&world, |sink| drop(sink.commit(LABEL, &handle))) {
        for lists_dead_uploads in [false, true] {
            let (world, handle) = World::prepared(&records);
            world.store().lists_dead_uploads = lists_dead_uploads;
            let other = world.clone();
            let same = handle.clone();
            let overtake = move || {
                assert_eq!(other.sink().commit(LABEL, &same), Ok(Committed));
                assert_eq!(other.store().take_files(), 3);
                Fate::Served
            };
            let verdict = world
                .hooked(once(number(index), overtake))
                .commit(LABEL, &handle);
            assert!(
                matches!(verdict, Ok(Committed | AlreadyCommitted)),
                "request {index}: {verdict:?}"
            );
            assert_eq!(world.store().take_files(), 0);
            world.shows(&records);
        }
    }
}
