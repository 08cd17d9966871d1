//! A host that was frozen in the middle of a write to the ledger, and holds its locks; and how to
//! freeze one that is not.

use std::time::{Duration, Instant};

use weir_tests::host::{Host, eventually};
use weir_tests::postgres::Session;

use crate::fixture::{Database, Orders};

/// Orders that take some ten seconds.
async fn long(database: Database, checkpoint: &str) -> Orders {
    Orders::with_short_lease(database, 300_000, "generate: { records: 300_000, rate: 30_000 }", checkpoint).await
}

#[tokio::test(flavor = "multi_thread")]
async fn on_sqlite_it_keeps_the_files_lock_and_is_named_by_who_wants_to_take_over() {
    let orders = long(Database::Sqlite, "interval: 20ms").await;
    let first = Host::start_as("first", &orders.config, &[], &[]);
    eventually("the first host has decided an epoch", async || orders.visible().await > 0).await;
    eventually("it is frozen while it holds the write lock", async || {
        first.freeze().await;
        let locked = may_hold_locks(&first, &orders).await;
        if !locked {
            first.wake();
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
        locked
    })
    .await;

    let second = Host::start_as("second", &orders.config, &[], &[]).wait().await;
    assert_eq!(second.code, Some(4), "{}", second.log);
    assert!(second.log.contains("ledger-cannot-open"), "{}", second.log);
    assert!(second.log.contains(&format!("process {}", first.pid())), "{}", second.log);

    first.wake();
    let end = first.wait().await;
    assert_eq!(end.code, Some(0), "no other host took over, so the first host continues: {}", end.log);
    orders.assert_exactly_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_postgres_within_a_decision_it_loses_its_locks_and_its_place_and_the_decision_was_never_made() {
    loses_its_locks("pipeline").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_postgres_within_a_heartbeat_it_loses_its_locks_and_its_place() {
    loses_its_locks("lease").await;
}

/// How long PostgreSQL lets a transaction of Weir wait for its next statement: docs/ledger.md.
const IDLE_IN_TRANSACTION: Duration = Duration::from_secs(4);
/// What a busy machine may need for everything else.
const SLACK: Duration = Duration::from_secs(20);

/// Freezes a host within a transaction that has locked the row of a table, lets another one take
/// over, and wakes it.
async fn loses_its_locks(table: &str) {
    let orders = long(Database::Postgres, "interval: 100ms").await;
    let (first, second) = orders.two_hosts(0).await;
    let frozen = freeze_with_row_of(table, &first, &orders).await;

    second.says("taking over").await;
    let before = orders.visible().await;
    eventually("the second host goes on", async || orders.visible().await > before).await;
    let waited = frozen.elapsed();
    assert!(waited < IDLE_IN_TRANSACTION + SLACK, "it waited for the lock of a row for {waited:?}:\n{}", second.read_log());
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;

    first.wake();
    let end = first.wait().await;
    assert_eq!(end.code, Some(4), "{}", end.log);
    assert!(end.log.contains("error[lease-lost]") || end.log.contains("error[fenced]"), "{}", end.log);
    orders.assert_exactly_once().await;
}

/// Locks the row until the host waits for it, freezes the host, and releases the row. The frozen
/// host then holds the lock. Returns the time at which that began.
async fn freeze_with_row_of(table: &str, host: &Host, orders: &Orders) -> Instant {
    let mut other = Session::new(&orders.ledger);
    let mut watch = Session::new(&orders.ledger);
    other.run("BEGIN");
    other.run(&format!("SELECT 1 FROM {table} FOR UPDATE"));
    // Only the active host locks a pipeline or writes the lease. A standby also locks the lease to
    // read it, and may be ahead in the queue.
    let (_, schema) = orders.ledger.rsplit_once("schema=").unwrap();
    let waits = format!(
        "SELECT pid FROM pg_stat_activity \
         WHERE application_name = 'weir {schema}' AND wait_event_type = 'Lock' AND query NOT LIKE 'SELECT one FROM %'"
    );
    let mut waiting = Vec::new();
    eventually("the host waits for the row", async || {
        waiting = watch.run(&waits);
        !waiting.is_empty()
    })
    .await;
    host.freeze().await;
    other.run("ROLLBACK");
    let idle = format!("SELECT state FROM pg_stat_activity WHERE pid = {}", waiting[0]);
    eventually("the row is the host's", async || watch.run(&idle) == ["idle in transaction"]).await;
    Instant::now()
}

/// Freezes a host that holds no lock in the ledger, so that another one can take over when the
/// lease has run out, and no later.
pub(crate) async fn freeze_between_writes(host: &Host, orders: &Orders) {
    eventually("the host is frozen between two writes", async || {
        host.freeze().await;
        let locked = may_hold_locks(host, orders).await;
        if locked {
            host.wake();
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
        !locked
    })
    .await;
}

/// Is a frozen host within a transaction that has locked something? In PostgreSQL it can also be
/// another host.
async fn may_hold_locks(host: &Host, orders: &Orders) -> bool {
    match orders.ledger.rsplit_once("schema=") {
        None => holds_write_lock(host.pid(), &orders.project.join("weir.db-shm")),
        Some((_, schema)) => {
            let open = format!("SELECT 1 FROM pg_stat_activity WHERE application_name = 'weir {schema}' AND xact_start IS NOT NULL");
            !Session::new(&orders.ledger).run(&open).is_empty()
        }
    }
}

/// SQLite's lock on writing to a write-ahead log: the byte after the header and the checkpoint's
/// lock bytes of its index, see <https://sqlite.org/walformat.html>. Which process holds it, the
/// kernel tells.
fn holds_write_lock(pid: u32, index: &std::path::Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    const WRITE_LOCK: &str = "120";
    let inode = format!(":{}", std::fs::metadata(index).unwrap().ino());
    let locks = std::fs::read_to_string("/proc/locks").unwrap();
    locks.lines().any(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        matches!(fields[..], [_, "POSIX", _, "WRITE", holder, file, from, ..]
            if holder == pid.to_string() && file.ends_with(&inode) && from == WRITE_LOCK)
    })
}
