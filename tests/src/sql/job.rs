//! Orders into one table for each mode, while the host is killed and the server is stopped.
//! The soaks and tests run it.

use std::time::Duration;

use super::{Database, Product};
use crate::host::{Host, eventually};
use crate::moments::Moments;
use crate::paths;
use crate::project::Project;
use crate::script::Served;

/// Longer than an epoch, and than a recovery.
const KILL_WITHIN: Duration = Duration::from_millis(400);

/// How large the job is.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// Orders in all. They must outlast the kills.
    pub orders: u64,
    /// Orders a second, until the last kill.
    pub rate: u64,
    /// How often the host is killed.
    pub host_kills: usize,
    /// How often the server is stopped as in a crash.
    pub server_stops: usize,
}

impl Job {
    /// Panics unless each table has each order once, and nothing is left open. Returns a line for
    /// people.
    pub async fn run<P: Product>(
        self,
        db: &Database<P>,
        server: &mut Served,
        modes: &[&str],
    ) -> String {
        let Self {
            orders,
            rate,
            host_kills,
            server_stops,
        } = self;
        let (project, mut moments) = (Project::default(), Moments::new(P::PLUGIN));
        let sinks = create_tables(db, modes);
        let configure = |rate: &str, interval: &str| {
            let pipeline = format!(
                "orders: {{ source: {{ generate: {{ records: {orders}, splits: 2, {rate} }} }}, \
                 lanes: 2, sinks: {{ {sinks} }}, checkpoint: {{ interval: {interval} }}, restart: \
                 {{ backoff: 100ms, max_backoff: 500ms }} }}"
            );
            project.config(&paths::plugins(), &pipeline)
        };
        let config = configure(&format!("rate: {rate}"), "50ms");
        let mut host = Host::start(&config, &[]);
        host.runs_until("the first commit", async || db.count(modes[0]) > 0)
            .await;
        let (mut stops, mut interrupted) = (0, 0);
        for kill in 1..=host_kills {
            if stops * host_kills < kill * server_stops {
                await_new_commit(db, &mut host).await;
                tokio::time::sleep(moments.within(KILL_WITHIN)).await;
                server.crash();
                server.recover();
                db.reconnect();
                stops += 1;
            }
            // The other kills hit a host that is still recovering.
            if kill % 4 != 0 {
                await_new_commit(db, &mut host).await;
            }
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            if kill == 1 {
                freeze_before_a_commit(db, &host).await;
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
        for table in modes {
            db.assert_exactly_once(table, orders).await;
        }
        // This binds only the soak. A few random kills may all miss, so the first one is aimed.
        assert!(
            interrupted >= host_kills / 10,
            "only {interrupted} kills came between a precommit and its commit"
        );
        format!(
            "{orders} orders once in each of the modes {}; {host_kills} kills of the host \
             ({interrupted} left a prepared or staged transaction), {stops} crashes of {:?}; no \
             transaction left open",
            modes.join(", "),
            db.product
        )
    }
}

/// Returns their sinks. A table and its sink are named after their mode.
fn create_tables<P: Product>(db: &Database<P>, modes: &[&str]) -> String {
    let sinks: Vec<_> = modes
        .iter()
        .map(|mode| {
            let mut keys = db.table(mode, P::ORDERS, mode);
            keys["trust_triggers"] = true.into();
            format!("{mode}: {{ {} }}", db.sink(&keys))
        })
        .collect();
    // Otherwise a repeated upsert would leave no trace.
    P::spoil_updates(db, "upsert");
    sinks.join(", ")
}

async fn await_new_commit<P: Product>(db: &Database<P>, host: &mut Host) {
    let new = format!(
        "{} where state = 'committed' and began_at > '{}'",
        P::LABELS,
        db.admin("select current_timestamp(6)")[0]
    );
    host.runs_until("a new transaction is committed", async || {
        db.count(&new) > 0
    })
    .await;
}

/// Leaves the host frozen at a moment when a transaction is prepared or staged.
async fn freeze_before_a_commit(db: &Database<impl Product>, host: &Host) {
    let is_caught = async || {
        host.freeze().await;
        let is_caught = db.unfinished() > 0;
        if !is_caught {
            host.wake();
        }
        is_caught
    };
    eventually(
        "the host is frozen between a precommit and its commit",
        is_caught,
    )
    .await;
}
