//! Random schedules of writers, committers, sweeps, readers and expiry, with faults at any request.
//!
//! Each instance has a thread, but only one runs at a time. So a seed repeats its schedule.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use weir_sdk::{Error, ErrorKind, Verdict};

use super::line::{Fate, World};
use super::store::failure;
use super::{LABEL, Opened, prepare, records};

/// What an instance has told its host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Told {
    Prepared(Vec<u8>),
    Committed,
    /// An abort found it committed.
    Conflict,
    /// An abort succeeded, or a commit returned `lost`.
    Gone,
    Unknown,
    Failure,
}

type Actor<'a> = &'a (dyn Fn(&mut Opened) -> Told + Sync);

struct Dice {
    random: fastrand::Rng,
    /// The instances that have not ended, and the one that runs.
    alive: Vec<usize>,
    turn: usize,
    /// `faults`, `reads` and `expiries` are probabilities in percent, at each request.
    faults: u32,
    reads: u32,
    expiries: u32,
    has_taken: bool,
    has_expired: bool,
}

struct Schedule {
    world: World,
    dice: Mutex<Dice>,
    turn_changed: Condvar,
}

impl Schedule {
    fn dice(&self) -> MutexGuard<'_, Dice> {
        self.dice.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pass_turn(&self, dice: &mut Dice) {
        dice.turn = dice.random.choice(&dice.alive).copied().unwrap_or_default();
        self.turn_changed.notify_all();
    }

    fn await_turn<'a>(&self, dice: MutexGuard<'a, Dice>, actor: usize) -> MutexGuard<'a, Dice> {
        self.turn_changed
            .wait_while(dice, |dice| dice.turn != actor)
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets the others and the surroundings act, and then draws the request's fate.
    fn before_request(&self, actor: usize) -> Fate {
        let mut dice = self.dice();
        if dice.random.u32(..3) == 0 {
            self.pass_turn(&mut dice);
            dice = self.await_turn(dice, actor);
        }
        self.world.deliver(usize::from(dice.random.u32(..8) == 0));
        if dice.random.u32(..100) < dice.reads {
            dice.has_taken |= self.world.store().take_files() > 0;
        }
        if dice.random.u32(..100) < dice.expiries {
            dice.has_expired |= self.world.store().uploads.pop_first().is_some();
        }
        let fates = [
            Fate::Dropped,
            Fate::Unanswered,
            Fate::Late,
            Fate::Answered(failure(503, "SlowDown")),
            Fate::Crashed,
        ];
        if dice.random.u32(..100) < dice.faults {
            dice.random.choice(fates).unwrap()
        } else {
            Fate::Served
        }
    }

    fn run_together(self: &Arc<Self>, actors: &[Actor<'_>]) -> Vec<Told> {
        self.dice().alive = (0..actors.len()).collect();
        self.pass_turn(&mut self.dice());
        let run = |index: usize, actor: Actor<'_>| {
            let _ending = Ending(self, index);
            let schedule = self.clone();
            drop(self.await_turn(self.dice(), index));
            let mut sink = self.world.hooked(move |_| schedule.before_request(index));
            actor(&mut sink)
        };
        std::thread::scope(|scope| {
            let threads: Vec<_> = actors
                .iter()
                .enumerate()
                .map(|(index, actor)| scope.spawn(move || run(index, *actor)))
                .collect();
            threads
                .into_iter()
                .map(|thread| thread.join().unwrap())
                .collect()
        })
    }
}

/// Passes the turn on, also after a panic.
struct Ending<'a>(&'a Schedule, usize);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        let mut dice = self.0.dice();
        dice.alive.retain(|actor| *actor != self.1);
        self.0.pass_turn(&mut dice);
    }
}

fn abort(sink: &mut Opened) -> Told {
    match sink.abort(LABEL) {
        Ok(()) => Told::Gone,
        Err(Error {
            kind: ErrorKind::Conflict,
            ..
        }) => Told::Conflict,
        Err(_) => Told::Failure,
    }
}

fn commit(sink: &mut Opened, handle: &[u8]) -> Told {
    match sink.commit(LABEL, handle) {
        Ok(Verdict::Committed | Verdict::AlreadyCommitted) => Told::Committed,
        Ok(Verdict::Lost) => Told::Gone,
        Ok(Verdict::Unknown) => Told::Unknown,
        Err(_) => Told::Failure,
    }
}

/// Plays one transaction to its end, checks it, and names that end.
fn play(seed: u64) -> &'static str {
    let world = World::default();
    let mut random = fastrand::Rng::with_seed(seed);
    world.store().lists_dead_uploads = random.bool();
    let records = records(random.usize(1..4), random.usize(1..6));
    // Only under `at-most-once` can an abort meet a commit.
    let is_swept = random.u32(..5) == 0;
    let is_at_most_once = random.u32(..5) == 0;
    let committers = random.usize(1..4);
    let [faults, reads, expiries] =
        [[0, 5, 20], [0, 0, 20], [0, 0, 4]].map(|chances| random.choice(chances).unwrap());
    let dice = Dice {
        random,
        alive: Vec::new(),
        turn: 0,
        faults,
        reads,
        expiries,
        has_taken: false,
        has_expired: false,
    };
    let schedule = Arc::new(Schedule {
        world: world.clone(),
        dice: dice.into(),
        turn_changed: Condvar::new(),
    });

    let write = |sink: &mut Opened| prepare(sink, &records).map_or(Told::Failure, Told::Prepared);
    let mut told = schedule.run_together(&[&write as Actor<'_>, &abort][..=usize::from(is_swept)]);
    let is_decided = if let [Told::Prepared(handle)] = &told.clone()[..] {
        let commit = |sink: &mut Opened| commit(sink, handle);
        let mut actors = vec![&commit as Actor<'_>; committers];
        actors.extend(is_at_most_once.then_some(&abort as Actor<'_>));
        told = schedule.run_together(&actors);
        told.push(commit(&mut world.sink()));
        true
    } else {
        told.push(abort(&mut world.sink()));
        false
    };
    world.deliver(usize::MAX);

    let dice = schedule.dice();
    let shown = world.store().records();
    let check =
        |holds: bool, rule: &str| assert!(holds, "seed {seed}: {rule}: {told:?}, {shown:?}");
    check(world.store().parts() == 0, "no part is left");
    check(
        shown.windows(2).all(|pair| pair[0] != pair[1]),
        "no record is doubled",
    );
    check(
        !told.contains(&Told::Committed) || shown == records,
        "a commit shows every record",
    );
    check(
        !told.contains(&Told::Conflict) || shown == records || dice.has_expired,
        "a conflict shows every record that is left",
    );
    check(
        !told.contains(&Told::Gone) || shown.is_empty(),
        "a lost or aborted transaction never shows a record",
    );
    check(
        !told.contains(&Told::Unknown) || dice.has_taken || dice.has_expired,
        "only a reader or an expiry makes it unknown",
    );
    match told.last().unwrap() {
        Told::Committed => "committed",
        Told::Unknown if is_decided => "unknown",
        Told::Gone if !is_decided => "aborted",
        Told::Gone if dice.has_expired || is_at_most_once => "lost",
        _ => panic!("seed {seed}: an undisturbed instance did not settle it: {told:?}"),
    }
}

#[test]
fn no_schedule_doubles_a_record_or_loses_one_silently() {
    let seeds = if std::env::var_os("WEIR_SOAK").is_some() {
        60_000
    } else {
        200
    };
    let mut ends = BTreeMap::<_, u64>::new();
    (0..seeds).for_each(|seed| *ends.entry(play(seed)).or_default() += 1);
    println!("{ends:?}");
    assert!(
        ends.len() == 4 && ends.values().all(|count| *count >= seeds / 100),
        "the schedules miss an end: {ends:?}"
    );
}
