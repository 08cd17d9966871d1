//! Restarts hosts, and injects faults into hosts, targets, the ledger and the source.

use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::task::JoinSet;
use weir_ledger::Ledger as _;
use weir_pipeline::codes;
use weir_protocol::{Answer, Code, PipelineState, Resolution, Transaction};

use crate::host::Host;
use crate::kinds::Kind;
use crate::plan::Act;
use crate::records::record_at;
use crate::target::Target;
use crate::time::{Millis, NEVER};
use crate::world::World;

/// How long a target stops committing before it drops its prepared transactions.
const LAGS_BEFORE: Millis = 6_000;

/// Starts the tasks of a run. Each machine ends when one of its hosts has seen the end of the
/// input.
pub(crate) fn unleash(world: &Arc<World>) -> JoinSet<()> {
    tokio::spawn(acts(world.clone()));
    if let Some(limit) = world.limit.get() {
        tokio::spawn(crate::limited::person(world.clone(), limit));
    }
    if world.plan.has_pauses {
        tokio::spawn(crate::operators::operate(world.clone()));
    }
    let mut machines = JoinSet::new();
    for number in 0..world.machines.len() {
        machines.spawn(machine(world.clone(), number));
    }
    machines
}

/// Keeps one host running on a machine until one has seen the end of the input.
async fn machine(world: Arc<World>, number: usize) {
    let Some(machine) = world.machines.get(number) else {
        return;
    };
    loop {
        let first = machine.starts.get() == 0;
        let longest = if world.calm.get() {
            2_000
        } else {
            world.dice.one_of([100, 1_000, 8_000, 30_000])
        };
        world
            .clock
            .sleep(if first {
                number as Millis * 300
            } else {
                world.dice.between(10..=longest)
            })
            .await;
        machine.starts.set(machine.starts.get() + 1);
        let host = Host::new(&world, number, machine.starts.get());
        machine.host.set(Some(host.clone()));
        // An operator may rewind the pipeline after this host has finished.
        let may_be_last = !world.has_operators.get();
        let ended = host.start(sets_back(&world)).await;
        if let Err(panic) = ended.map_err(|error| error.try_into_panic())
            && let Ok(panic) = panic
        {
            world.panicked(panic.as_ref());
        }
        host.end();
        machine.host.set(None);
        // Sometimes it is started again although there is nothing left to do.
        if may_be_last && host.finished.get() && (world.calm.get() || world.dice.percent(70)) {
            return;
        }
    }
}

/// A pipeline has stopped, and a person does what the code's page says.
pub(crate) fn help(world: &World, code: Code) {
    if code == codes::DEAD_LETTER_THRESHOLD || code == codes::NARROW_LIMIT {
        world.any_letters.set(true);
    }
    if code == codes::SINK_GAP {
        world.answer("skip", None);
    }
    if code == codes::TRANSACTION_UNKNOWN {
        let Some(Ok(Some(facts))) = world.ledger.peek(&world.pipeline).now_or_never() else {
            return;
        };
        let state = PipelineState::from_facts(&facts).unwrap();
        state
            .unconfirmed()
            .for_each(|handle| resolve(world, &handle.transaction));
    }
}

/// Whether the next host rewinds the pipeline instead of running it.
fn sets_back(world: &World) -> bool {
    world.rewinds_left.get() > 0 && !world.calm.get() && world.dice.percent(30)
}

/// A person looks at a target that no longer remembers a transaction. One that only lags behind is
/// waited for.
fn resolve(world: &World, transaction: &Transaction) {
    let Some(target) = world
        .targets
        .get(&transaction.sink)
        .map(|target| target.borrow())
    else {
        return;
    };
    let label = &transaction.label;
    if target.transactions.contains_key(label) {
        return;
    }
    // Of a transaction without records nothing is missing.
    let visible = world.books.borrow().shows(label) || world.is_confirmed(label);
    let answer = if visible {
        Answer::Committed
    } else {
        Answer::Lost
    };
    world.note("person", || format!("{label}: {answer:?}"));
    let resolution = Resolution {
        label: label.clone(),
        answer,
    };
    match world
        .ledger
        .resolve(&world.pipeline, &resolution)
        .now_or_never()
    {
        Some(Ok(())) if visible => {
            world.count(Kind::ResolvedCommitted);
            world.confirmed(label);
        }
        Some(Ok(())) => world.count(Kind::ResolvedLost),
        // It was confirmed or replaced by another host meanwhile.
        Some(Err(_)) | None => {}
    }
}

/// Lets things go wrong until the calm.
async fn acts(world: Arc<World>) {
    loop {
        let next = world.now() + world.dice.between(50..=world.plan.act_every);
        if next >= world.plan.chaos_ends {
            break;
        }
        world.clock.sleep_until(next).await;
        if let Some(act) = world.dice.pick(&world.plan.acts).copied() {
            perform(&world, act);
        }
    }
    world.clock.sleep_until(world.plan.chaos_ends).await;
    calm(&world);
}

/// Clears all faults and stops injecting new ones.
fn calm(world: &Arc<World>) {
    world.note("nemesis", || "calm".to_owned());
    world.calm.set(true);
    world.ledger_down_until.set(0);
    world.records.borrow_mut().restore();
    for target in world.targets.values() {
        let mut target = target.borrow_mut();
        (target.down_until, target.lags_until) = (0, 0);
        // The target accepts the records that it accepted before, so that a lost transaction can be
        // repaired.
        if target.lenient_until > 0 {
            target.lenient_until = NEVER;
        }
    }
    for host in hosts(world) {
        host.apart_until.set(0);
        host.thaw();
    }
}

pub(crate) fn hosts(world: &World) -> Vec<Arc<Host>> {
    world
        .machines
        .iter()
        .filter_map(|machine| machine.host.get())
        .filter(|host| !host.is_dead())
        .collect()
}

fn perform(world: &Arc<World>, act: Act) {
    world.note("nemesis", || format!("{act:?}"));
    let lasting = |most: Millis| world.now() + world.dice.between(100..=most);
    match act {
        Act::Crash => to_a_host(world, |host| host.kill(Kind::Crash)),
        Act::Freeze => to_a_host(world, |host| {
            host.freeze(100..=world.dice.one_of([2_000, 40_000]))
        }),
        Act::Shutdown => to_a_host(world, |host| {
            world.count(Kind::ShutdownAsked);
            host.stopper.ask();
        }),
        Act::Reload => to_a_host(world, Host::reload),
        Act::LedgerDown => {
            world.count(Kind::LedgerDown);
            world.ledger_down_until.set(lasting(25_000));
        }
        Act::LedgerApart => to_a_host(world, |host| {
            world.count(Kind::LedgerApart);
            host.apart_until.set(lasting(25_000));
        }),
        Act::TargetDown => to_a_target(world, Kind::TargetDown, |target| {
            target.down_until = lasting(30_000)
        }),
        Act::TargetLags => to_a_target(world, Kind::TargetLags, |target| {
            target.lags_until = lasting(6_000)
        }),
        Act::TargetForgets => to_a_target(world, Kind::TargetForgets, Target::give_up_everything),
        // A rewrite trusts the profile, which says that labels stay.
        Act::TargetForgetsLabels if world.limit.get().is_some() => {}
        Act::TargetForgetsLabels => to_a_target(world, Kind::TargetForgetsLabels, |target| {
            if world.dice.percent(50) {
                target.give_up_everything();
            }
            target.forget_what_has_ended();
        }),
        Act::TargetIsLenient => be_lenient(world, lasting(15_000)),
        Act::ChangeSource => change_source(world),
        Act::ForgetAndChange => {
            change_source(world);
            to_a_target(world, Kind::TargetForgets, Target::give_up_everything);
        }
    }
}

fn to_a_host(world: &World, act: impl FnOnce(&Arc<Host>)) {
    if let Some(host) = world.dice.pick(&hosts(world)) {
        act(host);
    }
}

fn to_a_target(world: &World, kind: Kind, act: impl FnOnce(&mut Target)) {
    let targets: Vec<_> = world.targets.values().collect();
    if let Some(target) = world.dice.pick(&targets) {
        world.count(kind);
        act(&mut target.borrow_mut());
    }
}

/// Makes a target accept every record until then. Often it also stops committing, and then drops
/// its prepared transactions.
fn be_lenient(world: &Arc<World>, until: Millis) {
    to_a_target(world, Kind::TargetIsLenient, |target| {
        target.lenient_until = until
    });
    if world.dice.percent(80) {
        let takes_until = move |target: &Target| target.lenient_until == until;
        world.at(until.saturating_sub(LAGS_BEFORE), move |world| {
            for target in world
                .targets
                .values()
                .filter(|target| takes_until(&target.borrow()))
            {
                target.borrow_mut().lags_until = until;
            }
        });
        world.at(until, move |world| {
            for target in world
                .targets
                .values()
                .filter(|target| takes_until(&target.borrow()))
            {
                target.borrow_mut().give_up_everything();
            }
        });
    }
}

/// Changes some decided records for a while. A change to undecided records would not matter,
/// because they are not visible yet.
fn change_source(world: &Arc<World>) {
    let facts = world.ledger.peek(&world.pipeline).now_or_never();
    let Some(Ok(Some(facts))) = facts else { return };
    let decided: Vec<_> = facts
        .decisions
        .iter()
        .flat_map(|decision| &decision.positions)
        .collect();
    let Some((split, to)) = world
        .dice
        .pick(&decided)
        .map(|(split, position)| ((*split).clone(), record_at(position)))
    else {
        return;
    };
    if to == 0 {
        return;
    }
    world.count(Kind::SourceChanged);
    let from = world.dice.between(0..=to - 1).max(to.saturating_sub(30));
    world.note("nemesis", || {
        format!("records {from}-{} of {split} change", to - 1)
    });
    world.records.borrow_mut().change(split, from, to);
    world.at(world.now() + world.dice.between(2_000..=20_000), |world| {
        world.records.borrow_mut().restore()
    });
}

/// May kill or freeze a host at an external call.
pub(crate) fn strike(host: &Arc<Host>) {
    let world = &host.world;
    if world.calm.get() || host.is_dead() || host.is_frozen() {
        return;
    }
    let rates = &world.plan.rates;
    if world.dice.happens(rates.crash) {
        host.kill(Kind::CrashAtStep);
    } else if world.dice.happens(rates.freeze) {
        host.freeze(100..=world.dice.one_of([2_000, 40_000]));
    }
}
