//! File handling of the SQLite ledger: bad paths, damage, copies, and concurrent readers.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{ConnectOptions, Connection, query};
use tempfile::TempDir;
use weir_ledger::{Decided, Holder, LeaseAnswer, Ledger, LedgerError, LedgerReader, SqliteLedger};
use weir_protocol::{Decision, Epoch, Generation, PipelineFacts};

use crate::support::*;

fn folder() -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("weir.db");
    (folder, path)
}

async fn open(path: &Path) -> SqliteLedger {
    SqliteLedger::open(path, true).await.unwrap().0
}

async fn start(path: &Path) -> Host {
    Host::start(Arc::new(open(path).await)).await
}

/// The message of a ledger that cannot be opened.
async fn refused(path: &Path, create: bool) -> String {
    match SqliteLedger::open(path, create).await {
        Err(error @ LedgerError::CannotOpen { .. }) => {
            assert!(
                error.to_string().contains(&path.display().to_string()),
                "{error}"
            );
            error.to_string()
        }
        other => panic!("expected to be refused, got {other:?}"),
    }
}

/// A connection of some other program.
async fn raw(path: &Path) -> SqliteConnection {
    SqliteConnectOptions::new()
        .filename(path)
        .foreign_keys(false)
        .create_if_missing(true)
        .connect()
        .await
        .unwrap()
}

async fn change(path: &Path, sql: &'static str) {
    let mut conn = raw(path).await;
    let changed = query(sql).execute(&mut conn).await.unwrap().rows_affected();
    assert!(
        changed > 0 || sql.starts_with("PRAGMA") || sql.starts_with("CREATE"),
        "{sql} changed nothing"
    );
    conn.close().await.unwrap();
}

fn names(folder: &Path) -> BTreeSet<String> {
    fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

/// Copies a ledger that this process has open. Uses another process, because closing the file here
/// would drop SQLite's locks on it.
fn copy(from: &Path, to: &Path) {
    for end in ["", "-wal"] {
        let from = format!("{}{end}", from.display());
        let to = format!("{}{end}", to.display());
        if Path::new(&from).exists() {
            assert!(
                Command::new("cp")
                    .arg(from)
                    .arg(to)
                    .status()
                    .unwrap()
                    .success()
            );
        }
    }
}

#[tokio::test]
async fn a_ledger_is_created_only_if_that_is_wanted_and_keeps_its_id() {
    let (folder, path) = folder();
    assert!(refused(&path, false).await.contains("no such file"));
    assert!(names(folder.path()).is_empty());
    let (ledger, created) = SqliteLedger::open(&path, true).await.unwrap();
    assert!(created);
    for create in [true, false] {
        let (again, created) = SqliteLedger::open(&path, create).await.unwrap();
        assert_eq!((again.id(), created), (ledger.id(), false));
    }
    let other = open(&folder.path().join("other.db")).await;
    assert_ne!(other.id(), ledger.id());
}

#[tokio::test]
async fn a_path_that_cannot_be_a_ledger_is_refused_by_what_is_wrong_with_it() {
    let (folder, path) = folder();
    assert!(
        refused(folder.path(), true)
            .await
            .contains("it is a folder")
    );
    assert!(
        refused(&folder.path().join("none/weir.db"), true)
            .await
            .contains("none does not exist")
    );
    assert!(
        refused(Path::new("/dev/null"), true)
            .await
            .contains("neither a file nor a folder")
    );
    fs::write(&path, "orders:\n  source: data\n".repeat(100)).unwrap();
    assert!(refused(&path, true).await.contains("not a SQLite database"));
    assert!(
        refused(&path.join("weir.db"), true)
            .await
            .contains("cannot open")
    );
    let before = fs::read(&path).unwrap();
    assert!(
        SqliteLedger::open_read_only(&path)
            .await
            .unwrap_err()
            .to_string()
            .contains("not a SQLite database")
    );
    assert_eq!(fs::read(&path).unwrap(), before);
}

#[tokio::test]
async fn somebody_elses_database_is_refused_and_stays_as_it_is() {
    let (_folder, path) = folder();
    change(&path, "CREATE TABLE orders (id INTEGER)").await;
    let before = fs::read(&path).unwrap();
    assert!(refused(&path, true).await.contains("not a ledger"));
    assert!(
        SqliteLedger::open_read_only(&path)
            .await
            .unwrap_err()
            .to_string()
            .contains("not a ledger")
    );
    assert_eq!(fs::read(&path).unwrap(), before);
}

#[tokio::test]
async fn a_ledger_of_a_newer_program_is_refused_and_stays_as_it_is() {
    let (_folder, path) = folder();
    drop(open(&path).await);
    change(&path, "PRAGMA user_version = 99").await;
    assert!(refused(&path, true).await.contains("schema version 99"));
    assert!(
        SqliteLedger::open_read_only(&path)
            .await
            .unwrap_err()
            .to_string()
            .contains("schema version 99")
    );
}

#[tokio::test]
async fn a_file_with_nothing_in_it_is_a_ledger_that_was_cut_and_not_a_new_one() {
    let (folder, path) = folder();
    let mut host = start(&path).await;
    host.run(3).await;
    let log = fs::read(format!("{}-wal", path.display())).unwrap();
    fs::write(&path, "").unwrap();
    for create in [false, true] {
        assert!(refused(&path, create).await.contains("empty"));
        assert_eq!(fs::metadata(&path).unwrap().len(), 0);
        assert_eq!(
            fs::read(format!("{}-wal", path.display())).unwrap(),
            log,
            "its log is left alone"
        );
    }
    let no_tables = folder.path().join("no-tables.db");
    change(&no_tables, "PRAGMA journal_mode = WAL").await;
    assert!(fs::metadata(&no_tables).unwrap().len() > 0);
    assert!(refused(&no_tables, true).await.contains("empty"));
}

#[tokio::test]
async fn what_a_killed_creation_left_is_in_nobodys_way() {
    let (folder, path) = folder();
    fs::write(
        folder.path().join(".weir.db.0123456789abcdef.new"),
        "half a ledger",
    )
    .unwrap();
    assert!(SqliteLedger::open(&path, true).await.unwrap().1);
    assert!(!SqliteLedger::open(&path, true).await.unwrap().1);
    let left: Vec<_> = names(folder.path())
        .into_iter()
        .filter(|name| name.ends_with(".new"))
        .collect();
    assert_eq!(left, [".weir.db.0123456789abcdef.new"]);
}

#[tokio::test]
async fn a_file_that_is_cut_under_a_running_host_stops_it() {
    let (_folder, path) = folder();
    let mut host = start(&path).await;
    host.run(2).await;
    let size = fs::metadata(&path).unwrap().len();
    for length in [size - 1, 0] {
        fs::File::options()
            .write(true)
            .open(&path)
            .unwrap()
            .set_len(length)
            .unwrap();
        for answer in [
            host.ledger.decide(&host.draft(), &[]).await.map(|_| ()),
            host.ledger
                .heartbeat(&Holder::this_process().unwrap())
                .await,
            host.ledger.peek(&pipeline()).await.map(|_| ()),
        ] {
            let Err(LedgerError::Corrupt { message }) = answer else {
                panic!("{answer:?}")
            };
            assert!(message.contains("was truncated"), "{message}");
        }
    }
}

#[tokio::test]
async fn a_name_that_looks_like_a_url_is_a_name() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["file:weir.db", "weir.db?mode=memory", "50% weir#1.db"] {
        let path = folder.path().join(name);
        start(&path).await.run(1).await;
        assert!(names(folder.path()).contains(name));
        assert!(
            SqliteLedger::open_read_only(&path)
                .await
                .unwrap()
                .peek(&pipeline())
                .await
                .unwrap()
                .is_some()
        );
    }
}

#[tokio::test]
async fn a_reader_sees_every_decision_while_a_host_writes() {
    let (_folder, path) = folder();
    let mut host = start(&path).await;
    let reader = SqliteLedger::open_read_only(&path).await.unwrap();
    assert_eq!(reader.id(), host.ledger.id());
    for _ in 0..20 {
        host.run(1).await;
        assert_eq!(
            reader.peek(&pipeline()).await.unwrap().unwrap(),
            host.facts().await
        );
    }
    let other = SqliteLedger::open_read_only(&path).await.unwrap();
    let reading = tokio::spawn(async move {
        let mut seen = Epoch::GENESIS;
        while seen < Epoch(100) {
            let facts = other.history(&pipeline()).await.unwrap().unwrap();
            assert!(facts.head.epoch >= seen);
            seen = facts.head.epoch;
        }
    });
    host.run(80).await;
    reading.await.unwrap();
    assert_eq!(
        reader.pipelines().await.unwrap(),
        host.ledger.pipelines().await.unwrap()
    );
}

#[tokio::test]
async fn a_reader_leaves_no_trace_without_a_host_and_after_a_killed_one() {
    let (folder, path) = folder();
    let mut host = start(&path).await;
    host.run(3).await;
    let facts = host.facts().await;
    // A kill would leave the file and its log in this state.
    let killed = folder.path().join("killed");
    fs::create_dir(&killed).unwrap();
    copy(&path, &killed.join("weir.db"));
    assert!(
        Command::new("cp")
            .arg(format!("{}-shm", path.display()))
            .arg(killed.join("weir.db-shm"))
            .status()
            .unwrap()
            .success()
    );
    let clean = folder.path().join("clean");
    fs::create_dir(&clean).unwrap();
    copy(&path, &clean.join("weir.db"));
    change(&clean.join("weir.db"), "PRAGMA wal_checkpoint(TRUNCATE)").await;
    for place in [killed, clean] {
        let before = names(&place);
        let bytes = fs::read(place.join("weir.db")).unwrap();
        let reader = SqliteLedger::open_read_only(&place.join("weir.db"))
            .await
            .unwrap();
        assert_eq!(reader.peek(&pipeline()).await.unwrap(), Some(facts.clone()));
        assert_eq!(names(&place), before);
        assert_eq!(fs::read(place.join("weir.db")).unwrap(), bytes);
    }
    let missing = SqliteLedger::open_read_only(&folder.path().join("none.db"))
        .await
        .unwrap_err();
    assert!(missing.to_string().contains("no such file"), "{missing}");
}

#[tokio::test]
async fn history_goes_back_further_than_a_start_needs() {
    let (_folder, path) = folder();
    let mut host = start(&path).await;
    let decisions = host.run(250).await;
    let reader = SqliteLedger::open_read_only(&path).await.unwrap();
    let facts = reader.history(&pipeline()).await.unwrap().unwrap();
    assert_eq!(
        facts.decisions,
        decisions[250 - weir_ledger::DECISIONS_KEPT as usize..]
    );
    assert_eq!(facts.confirmations.len(), facts.decisions.len() - 1);
}

#[tokio::test]
async fn a_file_put_in_the_ledgers_place_under_a_running_host_stops_it() {
    let (folder, path) = folder();
    let mut host = start(&path).await;
    host.run(2).await;
    let backup = folder.path().join("backup.db");
    copy(&path, &backup);
    host.run(2).await;
    fs::rename(&backup, &path).unwrap();
    for answer in [
        host.ledger.decide(&host.draft(), &[]).await.map(|_| ()),
        host.ledger
            .heartbeat(&Holder::this_process().unwrap())
            .await,
        host.ledger.peek(&pipeline()).await.map(|_| ()),
    ] {
        let Err(LedgerError::Corrupt { message }) = answer else {
            panic!("{answer:?}")
        };
        assert!(message.contains("replaced"), "{message}");
    }
}

#[tokio::test]
async fn a_restored_older_copy_fences_what_was_decided_after_it() {
    let (_folder, path) = folder();
    let mut host = start(&path).await;
    let decisions = host.run(2).await;
    // No witness records the ledger's progress.
    let elsewhere = tempfile::tempdir().unwrap();
    let backup = elsewhere.path().join("backup.db");
    copy(&path, &backup);
    let lost = host.run(3).await;
    let restored = start(&backup).await;
    // The copy is a valid ledger. Only the targets know about the missing epochs, and the runtime
    // checks their answers.
    assert_eq!(restored.ledger.id(), host.ledger.id());
    assert_eq!(restored.facts().await.decisions, decisions);
    for decision in &lost {
        assert!(matches!(
            restored.ledger.decide(decision, &[]).await.unwrap(),
            Decided::Refused {
                generation: Generation(2),
                ..
            }
        ));
    }
    let debts = restored.facts().await.debts;
    assert_eq!(
        (debts.len(), debts[0].base),
        (1, Epoch(2)),
        "what the copy does not know is swept, and found committed"
    );
}

#[tokio::test]
async fn damage_is_named_by_what_does_not_fit() {
    for (sql, words) in [
        (
            "UPDATE decision SET body = CAST(replace(CAST(body AS TEXT), 'a.jsonl', 'b.jsonl') AS \
             BLOB) WHERE epoch = 2",
            "hash",
        ),
        (
            "UPDATE decision SET body = (SELECT body FROM decision WHERE epoch = 1), hash = \
             (SELECT hash FROM decision WHERE epoch = 1) WHERE epoch = 2",
            "does not match its row",
        ),
        ("DELETE FROM decision WHERE epoch = 2", "is out of order"),
        ("DELETE FROM decision WHERE epoch = 3", "EO-4"),
        ("DELETE FROM decision WHERE epoch = 1", "snapshot"),
        ("UPDATE pipeline SET head_epoch = 2", "EO-4"),
        ("UPDATE pipeline SET head_hash = 'x'", "hash"),
        (
            "UPDATE generation SET manifest = CAST(replace(CAST(manifest AS TEXT), '/out', \
             '/tmp') AS BLOB)",
            "manifest",
        ),
        ("DELETE FROM generation", "manifest is missing"),
        ("UPDATE handle SET epoch = 1 WHERE epoch = 2", "EO-1"),
        ("UPDATE lease SET holder = x'7b7d'", "lease"),
    ] {
        let (_folder, path) = folder();
        let mut host = start(&path).await;
        host.ledger
            .take_lease(&Holder::this_process().unwrap(), None)
            .await
            .unwrap();
        host.run(3).await;
        drop(host);
        change(&path, sql).await;
        let ledger = open(&path).await;
        let answers = [
            ledger.peek(&pipeline()).await.map(|_| ()),
            ledger
                .take_lease(&Holder::this_process().unwrap(), None)
                .await
                .map(|_| ()),
        ];
        let messages: Vec<_> = answers
            .iter()
            .filter_map(|answer| answer.as_ref().err())
            .map(ToString::to_string)
            .collect();
        assert!(
            answers
                .iter()
                .all(|answer| matches!(answer, Ok(()) | Err(LedgerError::Corrupt { .. }))),
            "{sql}: {answers:?}"
        );
        assert!(
            messages.iter().any(|message| message.contains(words)),
            "{sql}: {answers:?}"
        );
    }
}

/// A ledger of 40 decisions with all of them in its log, and the facts after each.
async fn logged(path: &Path) -> (Vec<Decision>, Vec<PipelineFacts>) {
    let ledger = open(&path.with_extension("origin")).await;
    let mut host = Host::start(Arc::new(ledger)).await;
    let mut decisions = Vec::new();
    let mut facts = vec![host.facts().await];
    for _ in 0..40 {
        decisions.extend(host.run(1).await);
        facts.push(host.facts().await);
    }
    copy(&path.with_extension("origin"), path);
    (decisions, facts)
}

#[tokio::test]
async fn a_torn_log_is_a_shorter_chain_and_never_half_a_decision() {
    let (folder, path) = folder();
    let (_, facts) = logged(&path).await;
    let file = fs::read(&path).unwrap();
    let log = fs::read(format!("{}-wal", path.display())).unwrap();
    assert!(log.len() > 100_000, "{}", log.len());
    let mut lengths = BTreeSet::new();
    let mut cases = TestRunner::deterministic();
    for _ in 0..400 {
        let (cut, flip) = (
            any::<prop::sample::Index>(),
            any::<Option<(prop::sample::Index, u8)>>(),
        )
            .new_tree(&mut cases)
            .unwrap()
            .current();
        let mut bytes = log[..=cut.index(log.len())].to_vec();
        if let Some((at, bits)) = flip {
            let at = at.index(bytes.len());
            bytes[at] ^= bits.max(1);
        }
        let place = tempfile::tempdir_in(folder.path()).unwrap();
        let torn = place.path().join("weir.db");
        fs::write(&torn, &file).unwrap();
        fs::write(place.path().join("weir.db-wal"), &bytes).unwrap();
        match SqliteLedger::open(&torn, false).await {
            Ok((ledger, _)) => match ledger.peek(&pipeline()).await.unwrap() {
                Some(found) => {
                    let epoch = found.head.epoch.0;
                    assert_eq!(found, facts[usize::try_from(epoch).unwrap()]);
                    lengths.insert(epoch);
                }
                None => {
                    lengths.insert(0);
                }
            },
            Err(LedgerError::CannotOpen { message, .. }) => {
                assert!(
                    message.contains("empty"),
                    "the log was cut before the ledger: {message}"
                )
            }
            Err(error) => panic!("{error}"),
        }
    }
    assert!(lengths.len() > 20, "{lengths:?}");
}

#[tokio::test]
async fn a_flipped_byte_in_the_file_never_shows_a_decision_that_was_not_made() {
    let (folder, path) = folder();
    let (decisions, _) = logged(&path).await;
    change(&path, "PRAGMA wal_checkpoint(TRUNCATE)").await;
    let file = fs::read(&path).unwrap();
    let flipped = folder.path().join("flipped.db");
    let mut noticed = 0;
    let mut harmless = 0;
    let mut cases = TestRunner::deterministic();
    for _ in 0..500 {
        let (at, bits) = (any::<prop::sample::Index>(), 1_u8..=255)
            .new_tree(&mut cases)
            .unwrap()
            .current();
        let mut bytes = file.clone();
        bytes[at.index(file.len())] ^= bits;
        fs::write(&flipped, &bytes).unwrap();
        let facts = match SqliteLedger::open_read_only(&flipped).await {
            Ok(reader) => reader.peek(&pipeline()).await,
            Err(error) => Err(error),
        };
        match facts {
            Ok(Some(facts)) => {
                harmless += 1;
                assert!(
                    facts
                        .decisions
                        .iter()
                        .all(|decision| decisions.contains(decision))
                );
                assert_eq!(facts.head, decisions[39].head().unwrap());
            }
            Ok(None) => noticed += 1,
            Err(
                LedgerError::Corrupt { .. }
                | LedgerError::CannotOpen { .. }
                | LedgerError::Unavailable { .. },
            ) => noticed += 1,
            Err(error) => panic!("{error}"),
        }
    }
    assert!(
        noticed > 50 && harmless > 10,
        "{noticed} noticed, {harmless} harmless"
    );
}

#[tokio::test]
async fn a_frozen_process_that_keeps_the_lock_is_named_by_its_pid() {
    let (_folder, path) = folder();
    let ledger = open(&path).await;
    let frozen = Holder {
        pid: 1,
        process_start_ticks: 0,
        ..Holder::this_process().unwrap()
    };
    assert_eq!(
        ledger.take_lease(&frozen, None).await.unwrap(),
        LeaseAnswer::Taken
    );
    let mut conn = raw(&path).await;
    query("BEGIN IMMEDIATE").execute(&mut conn).await.unwrap();
    let other = open_beside(&path).await;
    let error = other
        .take_lease(&Holder::this_process().unwrap(), None)
        .await
        .unwrap_err();
    assert!(
        matches!(&error, LedgerError::CannotOpen { .. })
            && error.to_string().contains("process 1 on"),
        "{error}"
    );
    query("ROLLBACK").execute(&mut conn).await.unwrap();
    assert!(matches!(
        other
            .take_lease(&Holder::this_process().unwrap(), None)
            .await
            .unwrap(),
        LeaseAnswer::Held { .. }
    ));
}

/// Opens a ledger whose write lock is taken.
async fn open_beside(path: &Path) -> SqliteLedger {
    SqliteLedger::open(path, false).await.unwrap().0
}

mod restored {
    use super::*;

    /// Restores an older copy as users do, by replacing only these three files.
    fn restore(copy: &Path, path: &Path) {
        for end in ["", "-wal", "-shm"] {
            let _ = fs::remove_file(format!("{}{end}", path.display()));
        }
        fs::copy(copy, path).unwrap();
    }

    /// A ledger with two epochs, its copy, and then `later` more epochs, with its host gone.
    async fn older(path: &Path, later: u64) -> PathBuf {
        let mut host = start(path).await;
        host.run(2).await;
        let saved = path.with_extension("copy");
        SqliteLedger::backup(path, &saved).await.unwrap();
        host.run(later).await;
        saved
    }

    async fn refusal(path: &Path) -> String {
        let ledger = open(path).await;
        let seen = SqliteLedger::open_read_only(path)
            .await
            .unwrap()
            .peek(&pipeline())
            .await
            .unwrap()
            .unwrap()
            .generation;
        let raised = ledger
            .raise_generation(&pipeline(), seen, &manifest())
            .await
            .map(|_| ());
        let peeked = ledger.peek(&pipeline()).await.map(|_| ());
        let (Err(error @ LedgerError::Older { .. }), Err(LedgerError::Older { .. })) =
            (raised, peeked)
        else {
            panic!("it was not noticed")
        };
        assert_eq!(error.code(), weir_ledger::codes::LEDGER_IS_OLDER);
        error.to_string()
    }

    fn witness(folder: &Path) -> PathBuf {
        let found: Vec<_> = names(folder)
            .into_iter()
            .filter(|name| name.ends_with(".witness"))
            .collect();
        assert_eq!(found.len(), 1, "{found:?}");
        folder.join(&found[0])
    }

    #[tokio::test]
    async fn an_older_copy_in_the_ledgers_place_is_refused_with_what_it_lacks_until_its_witness_is_deleted()
     {
        let (folder, path) = folder();
        let copy = older(&path, 3).await;
        let newest = folder.path().join("newest");
        SqliteLedger::backup(&path, &newest).await.unwrap();
        restore(&copy, &path);
        for _ in 0..2 {
            let message = refusal(&path).await;
            assert!(
                message.contains("epochs 3 to 5 of pipeline orders"),
                "{message}"
            );
            assert!(
                message.contains(&witness(folder.path()).display().to_string()),
                "{message}"
            );
        }
        // Another pipeline in the ledger is up to date. Its writes keep this pipeline's mark in the
        // witness.
        open(&path)
            .await
            .raise_generation(&"other".parse().unwrap(), Generation(0), &manifest())
            .await
            .unwrap();
        refusal(&path).await;
        restore(&newest, &path);
        assert_eq!(start(&path).await.run(1).await[0].epoch, Epoch(6));
        restore(&copy, &path);
        fs::remove_file(witness(folder.path())).unwrap();
        assert_eq!(start(&path).await.run(1).await[0].epoch, Epoch(3));
        assert!(witness(folder.path()).exists());
    }

    #[tokio::test]
    async fn a_copy_that_has_gone_on_elsewhere_is_another_ledger() {
        let (_folder, path) = folder();
        let copy = older(&path, 1).await;
        let elsewhere = tempfile::tempdir().unwrap();
        let there = elsewhere.path().join("weir.db");
        fs::copy(&copy, &there).unwrap();
        start(&there).await.run(4).await;
        let back = elsewhere.path().join("back");
        SqliteLedger::backup(&there, &back).await.unwrap();
        restore(&back, &path);
        let message = refusal(&path).await;
        assert!(message.contains("its epoch 3 of"), "{message}");
    }

    #[tokio::test]
    async fn a_copy_that_does_not_know_how_a_lost_transaction_was_settled_is_refused() {
        let (_folder, path) = folder();
        let mut host = start(&path).await;
        let decided = host.decide(&[]).await;
        let copy = path.with_extension("copy");
        SqliteLedger::backup(&path, &copy).await.unwrap();
        host.ledger
            .replace(&pipeline(), Generation(1), &host.replacement(&decided, 2))
            .await
            .unwrap();
        drop(host);
        restore(&copy, &path);
        let message = refusal(&path).await;
        assert!(message.contains("lost transactions"), "{message}");
    }

    #[tokio::test]
    async fn a_copy_that_lacks_later_starts_alone_goes_on_after_their_generations_and_sweeps_them()
    {
        let (_folder, path) = folder();
        let copy = older(&path, 0).await;
        start(&path).await;
        start(&path).await;
        restore(&copy, &path);
        let host = start(&path).await;
        assert_eq!(host.generation, Generation(4));
        let owed: Vec<_> = host
            .facts()
            .await
            .debts
            .iter()
            .map(|debt| debt.generation.0)
            .collect();
        assert_eq!(owed, [1, 2, 3]);
    }

    #[tokio::test]
    async fn the_handle_for_a_paused_pipeline_reports_missing_and_foreign_witnesses() {
        let (folder, path) = folder();
        start(&path).await.run(1).await;
        let other = Arc::new(open(&folder.path().join("other.db")).await);
        let paused = other.clone().for_paused(&pipeline());
        assert!(paused.lacks_witness(&pipeline()));
        let earlier = paused.earlier_ledgers(&pipeline());
        assert_eq!(earlier, other.earlier_ledgers(&pipeline()));
        assert_eq!(earlier.len(), 1);
    }

    #[tokio::test]
    async fn the_witness_speaks_of_its_own_ledger_whatever_the_files_are_called() {
        let (folder, path) = folder();
        let copy = older(&path, 2).await;
        // A new ledger with the same name, and a second one in the same folder.
        for name in ["weir.db", "second.db"] {
            let path = folder.path().join(name);
            for end in ["", "-wal", "-shm"] {
                let _ = fs::remove_file(format!("{}{end}", path.display()));
            }
            assert_eq!(start(&path).await.run(1).await[0].epoch, Epoch(1));
        }
        // The first one's copy under another name, and through a link from elsewhere.
        let renamed = folder.path().join("renamed.db");
        fs::copy(&copy, &renamed).unwrap();
        assert!(refusal(&renamed).await.contains("epochs 3 to 4"));
        let elsewhere = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(&renamed, elsewhere.path().join("weir.db")).unwrap();
        assert!(
            refusal(&elsewhere.path().join("weir.db"))
                .await
                .contains("epochs 3 to 4")
        );
        // Moved with its folder.
        let moved = elsewhere.path().join("moved");
        fs::create_dir(&moved).unwrap();
        for name in names(folder.path())
            .iter()
            .filter(|name| name.ends_with(".witness") || *name == "renamed.db")
        {
            fs::copy(folder.path().join(name), moved.join(name)).unwrap();
        }
        assert!(
            refusal(&moved.join("renamed.db"))
                .await
                .contains("epochs 3 to 4")
        );
    }

    #[tokio::test]
    async fn a_witness_that_cannot_be_written_stops_nothing() {
        let (folder, path) = folder();
        let id = open(&path).await.id();
        fs::create_dir(folder.path().join(format!(".weir-{id}.witness"))).unwrap();
        start(&path).await.run(2).await;
        assert_eq!(start(&path).await.run(1).await[0].epoch, Epoch(3));
    }

    #[tokio::test]
    async fn a_torn_witness_says_nothing_and_is_written_anew() {
        let (folder, path) = folder();
        let copy = older(&path, 2).await;
        let witness = witness(folder.path());
        let whole = fs::read(&witness).unwrap();
        for length in 0..whole.len() - 1 {
            fs::write(&witness, &whole[..length]).unwrap();
            restore(&copy, &path);
            assert!(
                open(&path).await.peek(&pipeline()).await.is_ok(),
                "{length} of {} bytes",
                whole.len()
            );
        }
        assert_eq!(start(&path).await.run(1).await[0].epoch, Epoch(3));
        restore(&copy, &path);
        assert!(refusal(&path).await.contains("lacks epoch 3"));
    }
}

mod copies {
    use super::*;

    #[tokio::test]
    async fn a_copy_made_beside_a_busy_host_is_whole_and_free() {
        let (folder, path) = folder();
        let mut host = start(&path).await;
        host.ledger
            .take_lease(&Holder::this_process().unwrap(), None)
            .await
            .unwrap();
        for number in 0..10 {
            let decided = host.run(3).await;
            let copy = folder.path().join(format!("copy {number}"));
            let before = host.facts().await;
            let (copied, _) = tokio::join!(SqliteLedger::backup(&path, &copy), host.run(2));
            copied.unwrap();
            let reader = SqliteLedger::open_read_only(&copy).await.unwrap();
            assert_eq!(reader.id(), host.ledger.id());
            let facts = reader.peek(&pipeline()).await.unwrap().unwrap();
            assert!(facts.head.epoch >= before.head.epoch && facts.head.epoch >= decided[2].epoch);
            assert_eq!(
                reader.holder().await.unwrap(),
                None,
                "no host uses the copy"
            );
            let elsewhere = tempfile::tempdir().unwrap();
            let there = elsewhere.path().join("weir.db");
            fs::copy(&copy, &there).unwrap();
            assert_eq!(
                start(&there).await.run(1).await[0].epoch,
                facts.head.epoch.next()
            );
        }
        assert!(
            names(folder.path())
                .iter()
                .all(|name| !name.ends_with(".new"))
        );
    }

    #[tokio::test]
    async fn a_copy_is_never_written_over_anything_and_a_failed_one_leaves_nothing() {
        let (folder, path) = folder();
        start(&path).await.run(1).await;
        fs::write(folder.path().join("there"), "a letter").unwrap();
        std::os::unix::fs::symlink("nowhere", folder.path().join("link")).unwrap();
        let before = names(folder.path());
        for (name, words) in [
            ("there", "never overwrites"),
            ("link", "never overwrites"),
            ("weir.db", "never overwrites"),
            ("none/copy", "none does not exist"),
        ] {
            let error = SqliteLedger::backup(&path, &folder.path().join(name))
                .await
                .unwrap_err();
            assert!(error.to_string().contains(words), "{error}");
        }
        let error = SqliteLedger::backup(&folder.path().join("there"), &folder.path().join("copy"))
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("not a SQLite database"),
            "{error}"
        );
        assert_eq!(
            fs::read_to_string(folder.path().join("there")).unwrap(),
            "a letter"
        );
        assert_eq!(
            names(folder.path()).difference(&before).collect::<Vec<_>>(),
            Vec::<&String>::new()
        );
    }

    /// Simulates `cp weir.db` while the host is idle.
    #[tokio::test]
    async fn the_file_alone_is_a_whole_copy_once_the_host_has_been_quiet() {
        let (folder, path) = folder();
        let mut host = start(&path).await;
        for _ in 0..2 {
            host.run(5).await;
            tokio::time::sleep(std::time::Duration::from_millis(1500)).await;
            let copy = folder.path().join("copy.db");
            assert!(
                Command::new("cp")
                    .arg(&path)
                    .arg(&copy)
                    .status()
                    .unwrap()
                    .success()
            );
            let facts = SqliteLedger::open_read_only(&copy)
                .await
                .unwrap()
                .peek(&pipeline())
                .await
                .unwrap();
            assert_eq!(facts, Some(host.facts().await));
        }
        // The copy is also complete as soon as the host stops.
        host.run(1).await;
        host.ledger
            .release_lease(&Holder::this_process().unwrap())
            .await
            .unwrap();
        let copy = folder.path().join("copy.db");
        assert!(
            Command::new("cp")
                .arg(&path)
                .arg(&copy)
                .status()
                .unwrap()
                .success()
        );
        assert_eq!(
            SqliteLedger::open_read_only(&copy)
                .await
                .unwrap()
                .peek(&pipeline())
                .await
                .unwrap(),
            Some(host.facts().await)
        );
    }
}

/// The writes of a killed process may be only in the page cache. They count only after a
/// checkpoint, which a reader of an older state blocks.
#[tokio::test]
async fn a_start_waits_for_a_reader_that_keeps_the_log_from_being_moved() {
    let (_folder, path) = folder();
    let mut host = start(&path).await;
    host.run(1).await;
    let mut reader = raw(&path).await;
    query("BEGIN").execute(&mut reader).await.unwrap();
    query("SELECT * FROM decision")
        .fetch_all(&mut reader)
        .await
        .unwrap();
    host.run(1).await;
    let other = open_beside(&path).await;
    let error = other
        .raise_generation(&pipeline(), Generation(1), &manifest())
        .await
        .unwrap_err();
    assert!(
        error.code().retry == weir_protocol::Retry::Later
            && error.to_string().contains("has been reading the ledger"),
        "{error}"
    );
    query("ROLLBACK").execute(&mut reader).await.unwrap();
    other
        .raise_generation(&pipeline(), Generation(1), &manifest())
        .await
        .unwrap();
}

#[tokio::test]
async fn the_dead_letters_of_version_0_5_0_keep_their_states_through_the_migration() {
    let (_folder, path) = folder();
    drop(start(&path).await);
    let options = SqliteConnectOptions::new().filename(&path);
    let mut connection = options.connect().await.unwrap();
    let back_to_0_5_0 = "PRAGMA user_version = 7; DELETE FROM _sqlx_migrations WHERE version > 7;
        DROP TABLE configurations; DROP TABLE pause; DROP TABLE pruned_letters;
        DROP TABLE schema_history; DROP TABLE question; DROP INDEX closed_letter;
        ALTER TABLE dead_letter DROP COLUMN source_record;
        ALTER TABLE dead_letter DROP COLUMN rewinds;
        ALTER TABLE dead_letter DROP COLUMN rewound_at;
        INSERT INTO dead_letter VALUES ('orders', 'a.jsonl 3', 'files', 1, 0, 0, 'bad', 'open'),
            ('orders', 'a.jsonl 4', 'files', 1, 0, 0, '', 'closed');";
    sqlx::raw_sql(back_to_0_5_0)
        .execute(&mut connection)
        .await
        .unwrap();
    connection.close().await.unwrap();

    let mut host = start(&path).await;
    let store = host.ledger.clone().queues().unwrap();
    assert_eq!(store.book(&pipeline()).await.unwrap().listed.len(), 2);
    // This reaches a snapshot after the first epoch is deleted, which prunes the closed row.
    host.run(130).await;
    let book = store.book(&pipeline()).await.unwrap();
    let open_letter = ("a.jsonl 3".to_owned(), Some(sink()));
    assert!(book.listed.keys().eq([&open_letter]), "{book:?}");
    assert!(book.is_pruned("a.jsonl", 4));
}
