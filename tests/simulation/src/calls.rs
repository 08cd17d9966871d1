//! Calls of a host to its plugins, and what the network and the plugin do to them.
//!
//! A request that has left takes effect at most the target's settle time later, whatever becomes of
//! its sender. Commits and aborts may take longer, and arrive twice: both are harmless at any time,
//! which is what a run shows.

use std::sync::Arc;

use tokio::sync::mpsc;
use weir_protocol::invariants::Event;
use weir_protocol::{Attempt, Label, SinkId, Transaction, Verdict};

use crate::deferred::HOOK;
use crate::host::Host;
use crate::kinds::Kind;
use crate::records::Record;
use crate::target::{Leftover, Prepared, Target, Trouble};
use crate::time::Millis;
use crate::world::World;

/// How long a call may take before it is ended, and its instance with it.
pub(crate) const CALL_LIMIT: Millis = 20_000;
/// For how long a host loses its ledger in the middle of a call: longer than a lease lasts.
const APART: Millis = 25_000;
/// The longest that a commit or an abort can be on its way.
const LONGEST_WAY: Millis = 30_000;

/// What a call does to its target when it arrives.
type Effect<T> = Arc<dyn Fn(&World, &mut Target) -> Result<T, Trouble> + Send + Sync>;

/// What becomes of a call.
struct Fate {
    /// When it arrives, each time that it does.
    arrives: Vec<Millis>,
    /// When the caller gets a failure instead of the first arrival's result.
    fails: Option<(Millis, Trouble)>,
}

/// Whether a call is harmless whenever it arrives, and however often.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeat {
    Harmless,
    Never,
}

/// Opens an instance. Changes nothing at the target.
pub(crate) async fn open(host: &Arc<Host>, sink: &SinkId) -> Result<(), Trouble> {
    call(
        host,
        sink,
        "open".to_owned(),
        Repeat::Never,
        Arc::new(|_, _| Ok(())),
    )
    .await
}

pub(crate) async fn begin(host: &Arc<Host>, transaction: &Transaction) -> Result<(), Trouble> {
    let world = &host.world;
    let (generation, attempt) = (
        host.generation.get(),
        world
            .attempts
            .borrow()
            .get(&transaction.label)
            .copied()
            .unwrap_or(Attempt::FIRST),
    );
    if attempt != Attempt::FIRST && world.books.borrow().is_decided(transaction.epoch) {
        host.repairs(Kind::KilledBeforeBegin).await;
    }
    if world.books.borrow_mut().begins(transaction) {
        world.count(Kind::FilledBeside);
    }
    world.observe(&Event::Begin {
        transaction,
        generation,
        attempt,
    });
    world
        .books
        .borrow_mut()
        .begun(&transaction.label, generation);
    let label = transaction.label.clone();
    let effect =
        Arc::new(move |world: &World, target: &mut Target| target.begin(&label, world.now()));
    call(
        host,
        &transaction.sink,
        format!("begin {}", transaction.label),
        Repeat::Never,
        effect,
    )
    .await
}

pub(crate) async fn invoke(
    host: &Arc<Host>,
    transaction: &Transaction,
    batch: Vec<Record>,
) -> Result<Vec<usize>, Trouble> {
    let label = transaction.label.clone();
    let numbers = batch
        .first()
        .zip(batch.last())
        .map(|(first, last)| format!("{} {}-{}", first.split, first.number, last.number));
    let what = format!("invoke {label} {}", numbers.unwrap_or_default());
    let effect = Arc::new(move |world: &World, target: &mut Target| {
        let rejected = target.invoke(&label, &batch, world.now())?;
        for record in rejected.iter().filter_map(|index| batch.get(*index)) {
            world.count(Kind::Rejected);
            world.books.borrow_mut().refused(&target.sink, record);
        }
        if target.plan.shows_at_once {
            let taken = batch
                .iter()
                .enumerate()
                .filter(|(index, _)| !rejected.contains(index))
                .map(|(_, record)| record.clone());
            world.became_visible(&target.sink, &label, &taken.collect::<Vec<_>>());
        }
        Ok(rejected)
    });
    call(host, &transaction.sink, what, Repeat::Never, effect).await
}

pub(crate) async fn precommit(
    host: &Arc<Host>,
    transaction: &Transaction,
) -> Result<Prepared, Trouble> {
    let label = transaction.label.clone();
    let effect = Arc::new(move |world: &World, target: &mut Target| {
        let prepared = target.precommit(&label, world.now());
        if prepared == Err(Trouble::BadData) {
            world.count(Kind::Refused);
            target
                .refused
                .iter()
                .for_each(|record| world.books.borrow_mut().refused(&target.sink, record));
        }
        prepared
    });
    call(
        host,
        &transaction.sink,
        format!("precommit {}", transaction.label),
        Repeat::Never,
        effect,
    )
    .await
}

pub(crate) async fn commit(
    host: &Arc<Host>,
    transaction: &Transaction,
) -> Result<Verdict, Trouble> {
    host.world.observe(&Event::Commit(&transaction.label));
    let label = transaction.label.clone();
    let effect = Arc::new(move |world: &World, target: &mut Target| {
        // While the simulation injects faults, a transaction above the target's size limit
        // sometimes commits anyway. That commit can race with the abort that begins a rewrite.
        let is_too_large = world.is_too_large(target, &label);
        if is_too_large && (world.calm.get() || world.dice.percent(80)) {
            return Err(Trouble::TooLarge);
        }
        let (verdict, records) = target.commit(&label, world.now());
        world.note(target.sink.as_str(), || format!("{label}: {verdict:?}"));
        world.count(match verdict {
            Verdict::Committed => Kind::Committed,
            Verdict::AlreadyCommitted => Kind::AlreadyCommitted,
            Verdict::Lost => Kind::Lost,
            Verdict::Unknown => Kind::Unknown,
        });
        world.became_visible(&target.sink, &label, &records);
        if verdict == Verdict::Committed {
            world.shows(&label);
        }
        // A large commit is slow, so its response is often lost. A host may then try to rewrite a
        // transaction that is committed.
        if is_too_large && world.dice.percent(50) {
            return Err(Trouble::Unavailable);
        }
        Ok(verdict)
    });
    call(
        host,
        &transaction.sink,
        format!("commit {}", transaction.label),
        Repeat::Harmless,
        effect,
    )
    .await
}

pub(crate) async fn abort(
    host: &Arc<Host>,
    transaction: &Transaction,
) -> Result<Leftover, Trouble> {
    host.world.observe(&Event::Abort(&transaction.label));
    let label: Label = transaction.label.clone();
    let effect = Arc::new(move |world: &World, target: &mut Target| {
        let found = target.abort(&label).inspect_err(|trouble| {
            if *trouble == Trouble::Conflict {
                world.aborted(&label, true);
            }
        })?;
        if found == Leftover::Something {
            world.count(Kind::Swept);
            world.note(target.sink.as_str(), || format!("{label}: aborted"));
        }
        world.aborted(&label, false);
        Ok(found)
    });
    call(
        host,
        &transaction.sink,
        format!("abort {}", transaction.label),
        Repeat::Harmless,
        effect,
    )
    .await
}

/// A call of the deferred sink. Its target lies behind the same network as that of the first sink.
pub(crate) async fn of_deferred(
    host: &Arc<Host>,
    what: String,
    effect: impl Fn(&World) -> Result<(), Trouble> + Send + Sync + 'static,
) -> Result<(), Trouble> {
    let beside = host.world.targets.keys().next().expect("a run has a sink");
    let effect = Arc::new(move |world: &World, _: &mut Target| effect(world));
    call(
        host,
        beside,
        format!("for {HOOK}: {what}"),
        Repeat::Harmless,
        effect,
    )
    .await
}

async fn call<T: Send + 'static>(
    host: &Arc<Host>,
    sink: &SinkId,
    what: String,
    repeat: Repeat,
    effect: Effect<T>,
) -> Result<T, Trouble> {
    host.crosses().await;
    let world = &host.world;
    world.note(&host.name, || format!("{sink} {what}"));
    let limit = world.now() + CALL_LIMIT;
    // A plugin may be busy for as long as its call may take, and send only then, also from a host
    // that lost its lease meanwhile.
    if world.goes_wrong(world.plan.rates.call_busy) {
        world.count(Kind::CallBusy);
        let mut shortest = 1;
        // Often the host loses its ledger meanwhile, so that another one takes over in the middle
        // of the call.
        if world.dice.percent(60) {
            world.count(Kind::LedgerApart);
            host.apart_until.set(world.now() + APART);
            shortest = CALL_LIMIT / 2;
        }
        world
            .clock
            .sleep(world.dice.between(shortest..=CALL_LIMIT))
            .await;
        host.crosses().await;
        if world.now() >= limit {
            world.count(Kind::CallTimedOut);
            return Err(Trouble::TimedOut);
        }
    }
    let settle = world
        .targets
        .get(sink)
        .map_or(0, |target| target.borrow().plan.settle);
    let fate = draw(world, settle, repeat);
    // The first answer counts.
    let (answer, mut answered) = mpsc::unbounded_channel();
    let silent = fate.fails.is_some();
    for (number, arrives) in fate.arrives.into_iter().enumerate() {
        let (host, sink, effect, answer, what) = (
            host.clone(),
            sink.clone(),
            effect.clone(),
            answer.clone(),
            what.clone(),
        );
        let mute = silent || number > 0;
        world.at(arrives, move |world| {
            let result = arrive(&host, &sink, &effect);
            if let Err(trouble) = &result {
                world.note(sink.as_str(), || format!("{what}: {trouble:?}"));
            }
            if !mute {
                let back = world.now() + world.dice.between(1..=10);
                world.at(back, move |_| drop(answer.send(result)));
            }
        });
    }
    let (at, trouble) = fate
        .fails
        .filter(|(at, _)| *at < limit)
        .unwrap_or((limit, Trouble::TimedOut));
    let result = tokio::select! {
        biased;
        Some(result) = answered.recv() => result,
        () = world.clock.sleep_until(at) => Err(trouble),
    };
    host.crosses().await;
    if let Err(trouble) = &result {
        if *trouble == Trouble::TimedOut {
            world.count(Kind::CallTimedOut);
        }
        world.note(&host.name, || format!("{sink} {what}: {trouble:?}"));
    }
    result
}

fn arrive<T>(host: &Host, sink: &SinkId, effect: &Effect<T>) -> Result<T, Trouble> {
    let world = &host.world;
    let Some(target) = world.targets.get(sink) else {
        return Err(Trouble::Unavailable);
    };
    let mut target = target.borrow_mut();
    if world.now() < target.down_until {
        return Err(Trouble::Unavailable);
    }
    if host.is_dead() {
        world.count(Kind::CallOfDead);
    }
    let result = effect(world, &mut target);
    for kind in std::mem::take(&mut target.news) {
        world.count(kind);
    }
    result
}

fn draw(world: &World, settle: Millis, repeat: Repeat) -> Fate {
    let (dice, rates, now) = (&world.dice, &world.plan.rates, world.now());
    let longest = if repeat == Repeat::Harmless {
        LONGEST_WAY
    } else {
        settle
    };
    let soon = now + dice.between(1..=20);
    // A failure is reported at once, or only when the call times out.
    let told = || {
        if dice.percent(80) {
            now + dice.between(1..=500)
        } else {
            now + CALL_LIMIT
        }
    };
    let happens = |rate: u32, kind: Kind| {
        let happens = world.goes_wrong(rate);
        if happens {
            world.count(kind);
        }
        happens
    };
    if happens(rates.trap, Kind::Trap) {
        return Fate {
            arrives: Vec::new(),
            fails: Some((now + 1, Trouble::Trap)),
        };
    }
    if happens(rates.call_lost, Kind::CallLost) {
        return Fate {
            arrives: Vec::new(),
            fails: Some((told(), Trouble::Unavailable)),
        };
    }
    if happens(rates.reply_lost, Kind::ReplyLost) {
        return Fate {
            arrives: vec![soon],
            fails: Some((told().max(soon), Trouble::Unavailable)),
        };
    }
    if happens(rates.call_late, Kind::CallLate) {
        let told = now + dice.between(1..=50);
        return Fate {
            arrives: vec![dice.between(told..=now + longest.max(60))],
            fails: Some((told, Trouble::Unavailable)),
        };
    }
    if happens(rates.call_slow, Kind::CallSlow) {
        return Fate {
            arrives: vec![now + dice.between(1..=longest)],
            fails: None,
        };
    }
    if repeat == Repeat::Harmless && happens(rates.call_twice, Kind::CallTwice) {
        return Fate {
            arrives: vec![soon, dice.between(soon..=now + longest)],
            fails: None,
        };
    }
    Fate {
        arrives: vec![soon],
        fails: None,
    }
}
