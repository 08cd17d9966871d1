//! Orders into three tables, one for each mode, while the host is killed and the server is stopped.
//! The soak and a test run it.

use std::time::Duration;

use super::{Database, MODES, ORDERS, PREPARED_SLOTS};
use crate::host::{Host, eventually};
use crate::moments::Moments;
use crate::paths;
use crate::postgres::Server;
use crate::project::Project;

/// Longer than an epoch, and than a recovery.
const KILL_WITHIN: Duration = Duration::from_millis(400);

/// How large the job is.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// Orders in all. They must outlast the kills, at 2,000 a second.
    pub orders: u64,
    /// How often the host is killed.
    pub host_kills: usize,
    /// How often the server is stopped in immediate mode.
    pub server_stops: usize,
}

impl Job {
    /// Panics unless each table has each order once, and nothing is left open. Returns a line for
    /// people.
    pub async fn run(self) -> String {
        let Self { orders, host_kills, server_stops } = self;
        let mut server = Server::start_with(&[PREPARED_SLOTS]);
        let (db, project, mut moments) = (Database::on(&server), Project::default(), Moments::new("postgres"));
        let sinks = create_tables(&db);
        let configure = |rate: &str, interval: &str| {
            let pipeline = format!(
                "orders: {{ source: {{ generate: {{ records: {orders}, splits: 2, {rate} }} }}, lanes: 2, sinks: {{ {sinks} }}, \
                 checkpoint: {{ interval: {interval} }}, restart: {{ backoff: 100ms, max_backoff: 500ms }} }}"
            );
            project.config(&paths::plugins(), &pipeline)
        };
        let config = configure("rate: 2000", "50ms");
        let mut host = Host::start(&config, &[]);
        host.runs_until("the first commit", async || db.count("prepared") > 0).await;
        let (mut stops, mut interrupted) = (0, 0);
        for kill in 1..=host_kills {
            if stops * host_kills < kill * server_stops {
                await_new_commit(&db, &mut host).await;
                tokio::time::sleep(moments.within(KILL_WITHIN)).await;
                server.crash();
                db.recover(&mut server);
                stops += 1;
            }
            // The other kills hit a host that is still recovering.
            if kill % 4 != 0 {
                await_new_commit(&db, &mut host).await;
            }
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            if kill == 1 {
                freeze_before_a_commit(&db, &host).await;
            }
            assert!(host.kill().await, "the orders did not outlast the kills");
            interrupted += usize::from(db.unfinished() > 0);
            if kill == host_kills {
                configure("", "2s");
            }
            host = Host::start(&config, &[]);
        }
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        for table in MODES {
            db.assert_exactly_once(table, orders).await;
        }
        // This binds only the soak. A few random kills may all miss, so the first one is aimed.
        assert!(interrupted >= host_kills / 10, "only {interrupted} kills came between a precommit and its commit");
        format!(
            "{orders} orders once in each of the modes {}; {host_kills} kills of the host ({interrupted} left a prepared or staged \
             transaction), {stops} immediate stops of PostgreSQL; no transaction left open",
            MODES.join(", ")
        )
    }
}

/// Returns their sinks. A table and its sink are named after their mode.
fn create_tables(db: &Database) -> String {
    let sinks = MODES.map(|mode| {
        let mut keys = db.table(mode, ORDERS, mode);
        keys["trust_triggers"] = true.into();
        format!("{mode}: {{ {} }}", db.sink(&keys))
    });
    // Otherwise a repeated upsert would leave no trace.
    db.trigger("before update", "upsert", "new.product = 'written twice'");
    sinks.join(", ")
}

async fn await_new_commit(db: &Database, host: &mut Host) {
    let new = format!("weir.labels where state = 'committed' and began_at > '{}'", db.admin("select now()")[0]);
    host.runs_until("a new transaction is committed", async || db.count(&new) > 0).await;
}

/// Leaves the host frozen at a moment when a transaction is prepared or staged.
async fn freeze_before_a_commit(db: &Database, host: &Host) {
    let is_caught = async || {
        host.freeze().await;
        let is_caught = db.unfinished() > 0;
        if !is_caught {
            host.wake();
        }
        is_caught
    };
    eventually("the host is frozen between a precommit and its commit", is_caught).await;
}
