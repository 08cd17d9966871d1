//! A host that was frozen while it held locks of the ledger; and how to freeze one that holds none.

use std::path::Path;
use std::time::{Duration, Instant};

use weir_tests::host::{Host, eventually};
use weir_tests::other_program::Lock;
use weir_tests::postgres::Session;
use weir_tests::project::Project;
use weir_tests::sqlite_locks;

use crate::end_to_end::fixture::{Database, Orders};
use crate::end_to_end::zombie::{done, wake};

/// Orders that take some ten seconds.
async fn long(database: Database, checkpoint: &str) -> Orders {
    Orders::with_short_lease(
        database,
        300_000,
        "generate: { records: 300_000, rate: 30_000 }",
        checkpoint,
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn on_sqlite_it_keeps_the_files_lock_and_is_named_by_who_wants_to_take_over() {
    let orders = long(Database::Sqlite, "interval: 20ms").await;
    let first = Host::start_as("first", &orders.config, &[], &[]);
    eventually("the first host has decided an epoch", async || {
        orders.visible().await > 0
    })
    .await;
    eventually("it is frozen while it holds the write lock", async || {
        first.freeze().await;
        let locked = sqlite_locks::writer(&orders.project.join("weir.db")) == Some(first.pid());
        if !locked {
            first.wake();
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
        locked
    })
    .await;

    let second = Host::start_as("second", &orders.config, &[], &[])
        .wait()
        .await;
    assert_eq!(second.code, Some(4), "{}", second.log);
    assert!(second.log.contains("ledger-cannot-open"), "{}", second.log);
    assert!(
        second.log.contains(&format!("process {}", first.pid())),
        "{}",
        second.log
    );

    first.wake();
    let end = first.wait().await;
    assert_eq!(
        end.code,
        Some(0),
        "no other host took over, so the first host continues: {}",
        end.log
    );
    orders.assert_exactly_once().await;
}

/// A writer takes a read lock first, and releases it last. A freeze rarely falls into these gaps,
/// so another program holds the read lock here.
#[tokio::test(flavor = "multi_thread")]
async fn on_sqlite_a_read_lock_stalls_the_host_that_takes_over_until_it_is_released() {
    stalls_the_takeover(Lock::read).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_sqlite_a_checkpoint_lock_alone_does_the_same() {
    stalls_the_takeover(Lock::checkpoint).await;
}

async fn stalls_the_takeover(take: fn(&Path) -> Lock) {
    let orders = long(Database::Sqlite, "interval: 100ms").await;
    let first = Host::start_as("first", &orders.config, &[], &[]);
    eventually("the first host has decided an epoch", async || {
        orders.visible().await > 0
    })
    .await;
    freeze_without_locks(&first, &orders).await;
    let lock = take(&orders.project.join("weir.db"));
    assert!(
        is_locked(&orders.project, &orders.ledger),
        "`freeze_without_locks` would miss this lock"
    );

    let second = Host::start_as("second", &orders.config, &[], &[]);
    second.says("taking over").await;
    second
        .says("kill that process, which may be a frozen host")
        .await;
    assert!(
        !second.read_log().contains("generation raised"),
        "it acted on decisions that may not be on the disk"
    );

    drop(lock);
    done(second, &orders).await;

    wake(first).await;
    orders.assert_exactly_once_after_a_late_wake().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_postgres_within_a_decision_it_loses_its_locks_and_its_place_and_the_decision_was_never_made()
 {
    loses_its_locks("pipeline").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_postgres_within_a_heartbeat_it_loses_its_locks_and_its_place() {
    loses_its_locks("lease").await;
}

/// How long PostgreSQL lets a transaction of Weir wait for its next statement:
/// docs/reference/ledger.md.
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
    eventually("the second host goes on", async || {
        orders.visible().await > before
    })
    .await;
    let waited = frozen.elapsed();
    assert!(
        waited < IDLE_IN_TRANSACTION + SLACK,
        "it waited for the lock of a row for {waited:?}:\n{}",
        second.read_log()
    );
    done(second, &orders).await;

    wake(first).await;
    orders.assert_exactly_once_after_a_late_wake().await;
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
        "SELECT pid FROM pg_stat_activity WHERE application_name = 'weir {schema}' AND \
         wait_event_type = 'Lock' AND query NOT LIKE 'SELECT one FROM %'"
    );
    let mut waiting = Vec::new();
    eventually("the host waits for the row", async || {
        waiting = watch.run(&waits);
        !waiting.is_empty()
    })
    .await;
    host.freeze().await;
    other.run("ROLLBACK");
    let idle = format!(
        "SELECT state FROM pg_stat_activity WHERE pid = {}",
        waiting[0]
    );
    eventually("the row is the host's", async || {
        watch.run(&idle) == ["idle in transaction"]
    })
    .await;
    Instant::now()
}

/// Freezes a host that holds no lock in the ledger, so that another one can take over when the
/// lease has run out, and no later.
pub(crate) async fn freeze_without_locks(host: &Host, orders: &Orders) {
    freeze_without_locks_in(host, &orders.project, &orders.ledger).await;
}

/// The same for any project, with the URL of its ledger.
pub(crate) async fn freeze_without_locks_in(host: &Host, project: &Project, ledger: &str) {
    eventually("the host is frozen without a lock", async || {
        host.freeze().await;
        let locked = is_locked(project, ledger);
        if locked {
            host.wake();
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
        !locked
    })
    .await;
}

/// Whether any process may hold a lock of the ledger. That includes a standby host.
fn is_locked(project: &Project, ledger: &str) -> bool {
    match ledger.rsplit_once("schema=") {
        None => sqlite_locks::any(&project.join("weir.db")),
        Some((_, schema)) => {
            let open = format!(
                "SELECT 1 FROM pg_stat_activity WHERE application_name = 'weir {schema}' AND \
                 xact_start IS NOT NULL"
            );
            !Session::new(ledger).run(&open).is_empty()
        }
    }
}
