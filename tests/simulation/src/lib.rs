//! Seeded runs of the shipped pipelines with everything that can go wrong, on one thread and
//! without a disk or a network.
//!
//! A run is one pipeline's life: a bounded source, one to three sinks, one ledger, and one or two
//! machines that want to run it. Hosts are `weir-pipeline` as it ships, on a clock that is set;
//! targets answer as the contract with plugins says. A seed decides what is run, how long
//! everything takes, and what goes wrong. After a while nothing goes wrong any more, and the run
//! must come to its end with every record visible once at every sink, or a dead letter because of
//! it; where less is promised, with what that delivery allows.
//!
//! In reading order: [`plan`] (a seed's initial choices), [`time`], [`shared`], [`world`] (shared
//! state and checks), [`books`] (decided and visible records), [`records`], [`target`], [`host`] (a
//! process), [`endpoints`] and [`sink`] (its source and sinks), [`calls`] and [`ledger`] (faults in
//! its requests), [`nemesis`] (external faults), [`sabotage`] (deliberate bugs in hosts). For steps
//! and windows: [`flow`] and [`step`] (the steps), [`folder`] (state files), [`sums`] (the model),
//! and `scripts` (tests that play chosen events in the same world). Some runs also have a
//! [`deferred`] sink, some are [`limited`], some have [`routing`], and some have [`operators`] who
//! pause the pipeline.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

mod books;
mod calls;
mod deferred;
mod dice;
mod endpoints;
mod flow;
mod folder;
mod host;
mod kinds;
mod ledger;
mod limited;
mod many;
mod nemesis;
mod operators;
mod plan;
mod records;
mod routing;
mod sabotage;
#[cfg(test)]
mod scripts;
mod shared;
mod sink;
mod step;
mod sums;
mod target;
mod time;
mod world;

pub use kinds::{Kind, Tally};
pub use many::{Summary, run_many};
pub use sabotage::Sabotage;
pub use world::{By, Failure};

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use deferred::Deferred;
use dice::Dice;
use plan::Plan;
use time::Millis;
use world::World;

/// How long after the chaos a run may take to come to its end.
const CALM_LIMIT: Millis = 30 * 60 * 1_000;
/// How long whatever was sent can still be on its way when every host has ended.
const LAST_CALLS: Millis = 60 * 1_000;

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The first failure, if any.
    pub failure: Option<Failure>,
    /// What happened, how often.
    pub tally: Tally,
    /// How many events.
    pub steps: u64,
    /// How long it took on its own clock, in milliseconds.
    pub took_ms: u64,
    /// What happened, a line each; empty unless asked for.
    pub log: String,
}

async fn play(world: Arc<World>) {
    let mut machines = nemesis::unleash(&world);
    let to_the_end = async {
        while machines.join_next().await.is_some() {}
        world.clock.sleep(LAST_CALLS).await;
    };
    tokio::select! {
        biased;
        () = world.has_failed() => return,
        () = to_the_end => {}
        () = world.clock.sleep_until(world.plan.chaos_ends + CALM_LIMIT) => {
            world.fail(None, By::Liveness, "the run does not come to its end");
        }
    }
    if world.failure().is_none() {
        world.judge_the_end();
    }
}

fn runtime(seed: u64) -> tokio::runtime::Runtime {
    // The pauses of a host and the names of its files are drawn, too.
    fastrand::seed(seed);
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
}

/// Plays one seed to its end, or to its first failure. A seed that ends in 7 has a deferred sink,
/// and one that ends in 3 has targets with a limit. In one that ends in 5 or 6, operators pause the
/// pipeline, and one that ends in 8 routes its records to tables.
pub fn run(seed: u64, log: bool, sabotage: Option<Sabotage>) -> Report {
    let runtime = runtime(seed);
    let _inside = runtime.enter();
    let dice = Dice::new(seed);
    let mut plan = Plan::draw(&dice, sabotage);
    let has_deferred = sabotage.map_or(seed % 10 == 7, Sabotage::needs_a_deferred_sink);
    let has_limit = sabotage.map_or(seed % 10 == 3, Sabotage::needs_a_limit);
    if has_deferred {
        plan.allow_any_letters(&dice);
    }
    if (has_deferred || has_limit) && sabotage.is_none() {
        plan.promise_exactly_once();
    }
    if sabotage.is_none() && seed % 10 == 8 {
        plan.route();
    }
    if sabotage.is_none() && matches!(seed % 10, 5 | 6) {
        plan.has_pauses = true;
        plan.rewinds += 2;
    }
    let world = World::new(plan, dice, log, sabotage);
    world
        .limit
        .set(has_limit.then(|| limited::Limit::draw(&world.dice)));
    if has_deferred {
        world.has_deferred.set(true);
        *world.deferred.borrow_mut() = Deferred::draw(&world.dice);
    }
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| runtime.block_on(play(world.clone())))) {
        world.panicked(panic.as_ref());
    }
    Report {
        failure: world.failure(),
        tally: world.tally(),
        steps: world.steps(),
        took_ms: world.now(),
        log: world.log(),
    }
}
