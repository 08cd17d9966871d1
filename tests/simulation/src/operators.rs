//! Two operators who pause, rewind and resume the pipeline at the same time, while its hosts keep
//! running. Each command is a process that can be killed or frozen.

use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::task::JoinSet;
use weir_ledger::{Ledger as _, codes as ledger_codes};
use weir_pipeline::pause::{self, HeldPipeline};

use crate::host::Host;
use crate::kinds::Kind;
use crate::time::Millis;
use crate::world::{By, World};

/// The operators' machines have numbers from this one on, so that they differ from the hosts'.
const FIRST_MACHINE: usize = 10;
/// Longer than a write to the ledger can be late.
const LATE_WRITES: Millis = 20_000;

/// What an operator runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Command {
    Pause,
    Rewind,
    Resume,
}

/// Runs commands until the calm, and leaves the pipeline resumed.
pub(crate) async fn operate(world: Arc<World>) {
    let mut operators = JoinSet::new();
    for machine in [FIRST_MACHINE, FIRST_MACHINE + 1] {
        operators.spawn(operator(world.clone(), machine));
    }
    operators.join_all().await;
    world.clock.sleep(LATE_WRITES).await;
    let mut incarnation = 0;
    while is_paused(&world) {
        incarnation += 1;
        run(&world, FIRST_MACHINE + 2, incarnation, Command::Resume).await;
    }
    world.has_operators.set(false);
}

async fn operator(world: Arc<World>, machine: usize) {
    let commands = [Command::Pause, Command::Rewind, Command::Resume];
    for (incarnation, command) in (1..).zip(commands.into_iter().cycle()) {
        let longest = match command {
            Command::Pause => 20_000,
            Command::Rewind | Command::Resume => world.dice.one_of([100, 3_000, 10_000]),
        };
        world.clock.sleep(world.dice.between(1..=longest)).await;
        if world.calm.get() {
            return;
        }
        run(&world, machine, incarnation, command).await;
    }
}

fn is_paused(world: &World) -> bool {
    !world
        .ledger
        .pauses()
        .now_or_never()
        .unwrap()
        .unwrap()
        .is_empty()
}

async fn run(world: &Arc<World>, machine: usize, incarnation: u32, command: Command) {
    let process = Host::new(world, machine, incarnation);
    world.note(&process.name, || format!("runs {command:?}"));
    let ended = process.spawn(perform(process.clone(), command)).await;
    if let Err(Ok(panic)) = ended.map_err(|error| error.try_into_panic()) {
        world.panicked(panic.as_ref());
    }
    process.end();
}

async fn perform(process: Arc<Host>, command: Command) {
    let world = &process.world;
    let id = &world.pipeline;
    let claim = process.claim();
    let result = match command {
        Command::Pause => {
            if claim.ledger.pause(id).await.is_ok() {
                world.count(Kind::Paused);
            }
            Ok(())
        }
        Command::Rewind => match HeldPipeline::for_command(&claim, id).await {
            Ok(Some(held)) => {
                rewind(&process, &held).await;
                held.release().await;
                Ok(())
            }
            other => other.map(drop),
        },
        Command::Resume => pause::resume(&claim, id)
            .await
            .map(|()| world.count(Kind::Resumed)),
    };
    if let Err(stop) = result {
        world.note(&process.name, || format!("ends: {stop}"));
        world.stopped_with(stop.code.text, &stop.message);
    }
}

async fn rewind(process: &Arc<Host>, held: &HeldPipeline) {
    let world = &process.world;
    if world.rewinds_left.get() == 0 {
        return;
    }
    match process.rewind(&held.ledger, &held.lease, None).await {
        Ok(true) => world.count(Kind::RewoundInPause),
        Ok(false) => {}
        Err(code) if code == ledger_codes::LEASE_LOST => world.count(Kind::CommandReplaced),
        Err(code) if code == ledger_codes::FENCED => world.fail(
            None,
            By::Protocol,
            "another process has changed the paused pipeline in the middle of a command",
        ),
        Err(_) => {}
    }
}
