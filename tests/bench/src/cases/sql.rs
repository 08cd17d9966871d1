//! What the cases of the SQL sinks share: a table that each run fills, and the server's CPU time.

use std::cell::RefCell;

use anyhow::{bail, ensure};
use serde_json::Value;
use weir_tests::paths;
use weir_tests::sql::{Database, Product};

use crate::against;
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

/// The table `orders`.
pub(super) struct Table<P> {
    pub(super) db: Database<P>,
    records: u64,
    /// Empties it, and lets the server finish its earlier work.
    reset: &'static str,
    /// The query for its count and checksum, and the answer when it is full.
    content: (&'static str, Vec<String>),
    server_pid: u32,
    /// For each run: the client's name, and the server's CPU-seconds.
    server_cpu: RefCell<Vec<(String, f64)>>,
}

/// A run of Weir.
pub(super) struct Load {
    pub(super) name: String,
    /// The contents of a YAML flow mapping.
    pub(super) source: String,
    pub(super) keys: Value,
    /// As multiples of the figures of the server's own client.
    pub(super) max_wall: Option<f64>,
    pub(super) max_server_cpu: Option<f64>,
}

impl<P: Product> Table<P> {
    /// The table must be full.
    pub(super) fn new(
        db: Database<P>,
        server_pid: u32,
        reset: &'static str,
        content: &'static str,
    ) -> Self {
        Self {
            records: db.count("orders"),
            content: (content, db.sql(content)),
            db,
            reset,
            server_pid,
            server_cpu: RefCell::default(),
        }
    }

    /// Compares each load with the server's own client.
    pub(super) fn compare(
        &self,
        (name, client): (&str, impl Fn() -> anyhow::Result<Usage>),
        loads: &[Load],
        project: &Runner,
        runs: usize,
    ) -> anyhow::Result<Vec<Row>> {
        let mut contestants = vec![Contestant::new(name, self.records, || {
            self.fill(name, &client)
        })];
        contestants.extend(loads.iter().map(
            |Load {
                 name, source, keys, ..
             }| {
                let pipeline = format!(
                    "orders: {{ source: {{ {source} }}, lanes: 1, sinks: {{ db: {{ {} }} }} }}",
                    self.db.sink(keys)
                );
                Contestant::new(name, self.records, move || {
                    project.write(
                        "ledger: sqlite://weir.db",
                        &paths::plugins(),
                        &pipeline,
                        &[],
                    )?;
                    project.warm()?;
                    self.fill(name, || project.run(Host::Weir))
                })
            },
        ));
        rehearse(&mut contestants)?;
        self.server_cpu.take();
        self.rows(&rounds(runs, contestants)?, loads)
    }

    fn rows(&self, series: &[Runs], loads: &[Load]) -> anyhow::Result<Vec<Row>> {
        let [client, again, others @ ..] = series else {
            bail!("two series of the server's client were expected")
        };
        let millions = self.records as f64 / 1e6;
        let rate = |runs: &Runs| {
            Row::value(
                &runs.what,
                runs.usages.iter().map(|usage| millions * 1e3 / usage.wall),
                "thousand rows a second",
            )
        };
        let cpu = |runs: &Runs| {
            Row::value(
                &runs.what,
                runs.usages.iter().map(|usage| usage.cpu),
                "CPU-seconds",
            )
        };
        let base = self.server_runs(client);
        let mut rows = vec![
            Row::of(client),
            rate(client),
            cpu(&base),
            Row::of(again).against(again, client, Figure::Wall, None),
        ];
        for (runs, load) in others.iter().zip(loads) {
            let server = self.server_runs(runs);
            rows.extend([
                Row::of(runs),
                rate(runs).against(runs, client, Figure::Wall, load.max_wall.map(Goal::AtMost)),
                cpu(&server).against(
                    &server,
                    &base,
                    Figure::Cpu,
                    load.max_server_cpu.map(Goal::AtMost),
                ),
            ]);
        }
        Ok(rows)
    }

    /// Empties the table, runs a client, and counts and compares the rows.
    fn fill(
        &self,
        name: &str,
        client: impl FnOnce() -> anyhow::Result<Usage>,
    ) -> anyhow::Result<Usage> {
        self.db.admin(self.reset);
        let before = measure::family_cpu_seconds(self.server_pid)?;
        let usage = client()?;
        if against::other().is_none() {
            self.server_cpu.borrow_mut().push((
                name.into(),
                measure::family_cpu_seconds(self.server_pid)? - before,
            ));
        }
        let (found, expected) = (self.db.sql(self.content.0), &self.content.1);
        ensure!(
            found == *expected,
            "after {name}, the table's count and checksum are {found:?} instead of {expected:?}"
        );
        Ok(usage)
    }

    /// The server's side of a client's runs.
    fn server_runs(&self, client: &Runs) -> Runs {
        let mut all = self.server_cpu.borrow().clone();
        // The first client runs twice in each round, and with `--against` the others do.
        all.dedup_by(|(one, _), (other, _)| one == other);
        let usages = all
            .iter()
            .filter(|(name, _)| *name == client.what)
            .map(|&(_, cpu)| Usage {
                cpu,
                ..Usage::default()
            })
            .collect();
        Runs {
            what: format!("{}: the server", client.what),
            records: client.records,
            usages,
        }
    }
}
