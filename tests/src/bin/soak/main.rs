//! A long run in which the host is killed a thousand times, now and then with another one standing
//! by, and a comparison by content.
//!
//! `make soak`. `WEIR_SOAK_KILLS` makes it shorter or longer, `WEIR_TEST_SEED` draws the moments of
//! an earlier run again.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a soak that cannot go on must say so and end"
)]

mod phases;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::Host;
use weir_tests::moments::Moments;
use weir_tests::paths;
use weir_tests::pipeline::{Orders, PIPELINE};
use weir_tests::project::Project;

use phases::Phases;

/// Where at Doris the table is.
const DATABASE: &str = "soak";
/// How often the host is killed, where `WEIR_SOAK_KILLS` does not say.
const KILLS: u64 = 1_000;
/// Most hosts are killed within this time, before the previous host's leftovers can settle.
const SHORT_LIFE: Duration = Duration::from_millis(800);
/// Some hosts live up to this long, so that they finish the sweeps. Otherwise debts pile up, and
/// each host sweeps longer before it reads.
const LONG_LIFE: Duration = Duration::from_secs(4);
/// One host in this many may live that long.
const LONG_LIFE_ONE_IN: u32 = 5;
/// One host in this many is killed just after a prepare. The time from prepare to visible is
/// milliseconds, so a random kill rarely hits it.
const PREPARED_ONE_IN: u32 = 4;
/// The longest wait for that prepare, since the host may be busy.
const PREPARED_WITHIN: Duration = Duration::from_secs(2);
/// The kill follows within this time, about the time from prepare to visible.
const PREPARED_TO_VISIBLE: Duration = Duration::from_millis(8);
/// One kill in this many happens while another host stands by.
const STANDBY_ONE_IN: u32 = 10;
/// Records a second, so that the source outlasts the kills.
const RATE: u64 = 10_000;
/// Records that a host reads on the way to a kill, on average and with some to spare.
const RECORDS_PER_KILL: u64 = RATE;
/// A run with at least this many kills must hit every phase of a host's life.
const ENOUGH_FOR_EVERY_PHASE: u64 = 200;
/// Kills between progress reports.
const TELL_EVERY: u64 = 100;

/// What was done to the hosts.
#[derive(Debug, Default)]
struct Done {
    kills: u64,
    takeovers: u64,
    longest_takeover: Duration,
    phases: Phases,
}

#[tokio::main]
async fn main() -> ExitCode {
    let kills = std::env::var("WEIR_SOAK_KILLS").map_or(KILLS, |kills| {
        kills.parse().expect("WEIR_SOAK_KILLS is a number")
    });
    let mut moments = Moments::new("soak");
    let began = Instant::now();
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table(DATABASE, PIPELINE, ORDERS_COLUMNS)
        .await;
    let records = (kills + 1) * RECORDS_PER_KILL;
    project.folder("out");
    let config = project.config(&paths::plugins(), &pipeline(&emulator, records, RATE));
    let done = kill(&config, kills, &mut moments, &emulator).await;
    let visible = emulator.visible_rows(DATABASE, PIPELINE).await;
    eprintln!(
        "soak: {} kills, {visible} records are visible; reading the rest",
        done.kills
    );
    // The rest without a pause, to the end.
    project.config(&paths::plugins(), &pipeline(&emulator, records, 1_000_000));
    let end = Host::start(&config, &[]).wait().await;
    if end.code != Some(0) {
        eprintln!(
            "soak: the last host ended with {:?}:\n{}",
            end.code, end.log
        );
        return ExitCode::FAILURE;
    }
    let [doris, files] = compare(records, &project, &emulator).await;
    let unfinished = emulator.unfinished().await;
    let temporary = temporary_files(&project.join("out")).len();
    let exact = Comparison {
        found: records,
        missing: 0,
        duplicated: 0,
    };
    println!(
        "soak: seed {}, {:.0} s, {} kills, {} of them with a host standing by",
        moments.seed(),
        began.elapsed().as_secs_f64(),
        done.kills,
        done.takeovers
    );
    println!(
        "soak: the longest takeover took {:?}; {visible} of {records} records were visible after \
         the last kill",
        done.longest_takeover
    );
    println!("soak: {}", done.phases);
    println!(
        "soak: doris: {} found, {} missing, {} duplicated; {unfinished} transactions unfinished",
        doris.found, doris.missing, doris.duplicated
    );
    println!(
        "soak: files: {} found, {} missing, {} duplicated; {temporary} temporary files",
        files.found, files.missing, files.duplicated
    );
    let missed = if kills < ENOUGH_FOR_EVERY_PHASE {
        Vec::new()
    } else {
        done.phases.missed()
    };
    if !missed.is_empty() {
        println!(
            "soak: no host was killed {}; the plan of the lives has to change",
            missed.join(", nor ")
        );
    }
    let right = doris == exact && files == exact && unfinished == 0 && temporary == 0;
    if right && missed.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn pipeline(emulator: &Emulator, records: u64, rate: u64) -> String {
    let source = format!("generate: {{ records: {records}, rate: {rate} }}");
    Orders {
        database: DATABASE,
        ..Orders::new(&source, "interval: 50ms")
    }
    .yaml(emulator)
}

/// Starts hosts and kills them, each at a moment of its life.
async fn kill(config: &Path, kills: u64, moments: &mut Moments, emulator: &Emulator) -> Done {
    let mut done = Done::default();
    let mut active = start(config, 0);
    while done.kills < kills {
        let standby = match moments.once_in(STANDBY_ONE_IN) {
            true => Some(stand_by(config, done.kills + 1, &active).await),
            false => None,
        };
        let longest = if moments.once_in(LONG_LIFE_ONE_IN) {
            LONG_LIFE
        } else {
            SHORT_LIFE
        };
        tokio::time::sleep(moments.within(longest)).await;
        let open = if moments.once_in(PREPARED_ONE_IN) {
            await_prepared(emulator).await;
            tokio::time::sleep(moments.within(PREPARED_TO_VISIBLE)).await;
            // The query would take longer than the phase that the kill must hit.
            Vec::new()
        } else {
            emulator.open_labels().await
        };
        assert!(
            active.kill().await,
            "the source ended after {} kills",
            done.kills
        );
        done.kills += 1;
        if standby.is_none() {
            done.phases.killed(config, emulator, &open).await;
            done.phases.started(emulator).await;
        } else {
            done.phases.taken_over(emulator).await;
        }
        active = match standby {
            Some(standby) => {
                let killed = Instant::now();
                standby.says("taking over").await;
                done.takeovers += 1;
                done.longest_takeover = done.longest_takeover.max(killed.elapsed());
                standby
            }
            None => start(config, done.kills),
        };
        if done.kills % TELL_EVERY == 0 {
            let visible = emulator.visible_rows(DATABASE, PIPELINE).await;
            eprintln!(
                "soak: {} of {kills} kills, {visible} records visible; {}",
                done.kills, done.phases
            );
        }
    }
    active.kill().await;
    done
}

/// Waits until a host prepares something more.
async fn await_prepared(emulator: &Emulator) {
    let (since, before) = (Instant::now(), emulator.traffic().await.loads_precommitted);
    while since.elapsed() < PREPARED_WITHIN && emulator.traffic().await.loads_precommitted == before
    {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Starts a host with a separate log, which shows its state.
fn start(config: &Path, number: u64) -> Host {
    Host::start_as(&number.to_string(), config, &[], &[])
}

/// A host that has seen that another one holds the ledger.
async fn stand_by(config: &Path, number: u64, active: &Host) -> Host {
    active.says("generation raised").await;
    let standby = start(config, number);
    standby.says("standing by").await;
    standby
}

/// Compares both targets with the input: Doris, then files.
async fn compare(records: u64, project: &Project, emulator: &Emulator) -> [Comparison; 2] {
    let mut read = Records::default();
    weir_tests::orders::each(records, |line| read.add(line)).await;
    let mut doris = read.same_hashes();
    emulator.add_visible(DATABASE, PIPELINE, &mut doris).await;
    let mut files = read.same_hashes();
    files.add_folder(&project.join("out"), None);
    [read.compare(&doris), read.compare(&files)]
}
