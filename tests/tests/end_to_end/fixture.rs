//! A project with both sinks, and the records that it must show.

use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{Host, eventually};
use weir_tests::project::Project;
use weir_tests::{paths, pipeline, postgres};

/// The lease period of hosts that are taken over from.
pub(crate) const SHORT_LEASE: Duration = Duration::from_secs(2);

/// The longest call of their sinks.
pub(crate) const SHORT_CALL: Duration = Duration::from_secs(5);

/// What keeps a ledger.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Database {
    Sqlite,
    Postgres,
}

impl Database {
    /// The URL of a ledger that does not exist yet.
    pub(crate) fn url(self) -> String {
        match self {
            Database::Sqlite => SQLITE.to_owned(),
            Database::Postgres => postgres::url_of_new_schema(),
        }
    }
}

/// The ledger of a project that says nothing else.
const SQLITE: &str = "sqlite://weir.db";

/// Makes two tests of each scenario, which is told the database.
macro_rules! on_both_databases {
    ($($scenario:ident),+ $(,)?) => {
        mod on_sqlite {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $scenario() {
                super::$scenario($crate::end_to_end::fixture::Database::Sqlite).await;
            })+
        }
        mod on_postgres {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $scenario() {
                super::$scenario($crate::end_to_end::fixture::Database::Postgres).await;
            })+
        }
    };
}
pub(crate) use on_both_databases;

/// A pipeline of generated orders into Doris and into files.
pub(crate) struct Orders {
    pub(crate) project: Project,
    pub(crate) emulator: Emulator,
    pub(crate) config: PathBuf,
    /// The ledger's URL.
    pub(crate) ledger: String,
    records: u64,
}

impl Orders {
    /// Ready to run. `source` and `checkpoint` are YAML flow mappings' contents.
    pub(crate) async fn new(records: u64, source: &str, checkpoint: &str) -> Self {
        let project = Project::default();
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_table("shop", "orders", ORDERS_COLUMNS)
            .await;
        let config = orders_config(
            &project,
            &emulator,
            &format!("generate: {{ records: {records}{source} }}"),
            checkpoint,
        );
        Self {
            project,
            emulator,
            config,
            ledger: SQLITE.to_owned(),
            records,
        }
    }

    /// One with a ledger in a database, and with any source.
    pub(crate) async fn on(
        database: Database,
        records: u64,
        source: &str,
        checkpoint: &str,
    ) -> Self {
        let orders = Self {
            ledger: database.url(),
            ..Self::new(records, "", checkpoint).await
        };
        let yaml = pipeline::Orders::new(source, checkpoint).yaml(&orders.emulator);
        orders.project.config_with(
            &format!("ledger: {}", orders.ledger),
            &paths::plugins(),
            &yaml,
        );
        orders
    }

    /// The same with hosts that hold their lease for two seconds. A host that takes over from a
    /// silent one waits for the longest call before it has swept what that one left, so that is
    /// short, too.
    pub(crate) async fn with_short_lease(
        database: Database,
        records: u64,
        source: &str,
        checkpoint: &str,
    ) -> Self {
        Self::with_short_lease_at(&database.url(), records, source, checkpoint).await
    }

    /// The same with a ledger at a URL.
    pub(crate) async fn with_short_lease_at(
        ledger: &str,
        records: u64,
        source: &str,
        checkpoint: &str,
    ) -> Self {
        let orders = Self {
            ledger: ledger.to_owned(),
            ..Self::new(records, "", checkpoint).await
        };
        let head = format!(
            "ledger: {ledger}\nlease: {{ period: {}s }}",
            SHORT_LEASE.as_secs()
        );
        let yaml = pipeline::Orders::new(source, checkpoint).yaml(&orders.emulator);
        let limited = format!(
            "      limits: {{ call: {}s }}\n      plugin:",
            SHORT_CALL.as_secs()
        );
        let yaml = yaml.replace("      plugin:", &limited);
        orders.project.config_with(&head, &paths::plugins(), &yaml);
        orders
    }

    /// Starts a host that has made more than `rows` rows visible, and a standby.
    pub(crate) async fn two_hosts(&self, rows: u64) -> (Host, Host) {
        let first = Host::start_as("first", &self.config, &[], &[]);
        eventually("the first host has shown some rows", async || {
            self.visible().await > rows
        })
        .await;
        let second = Host::start_as("second", &self.config, &[], &[]);
        second
            .says(&format!("standing by: process {}", first.pid()))
            .await;
        (first, second)
    }

    /// How many rows Doris shows.
    pub(crate) async fn visible(&self) -> u64 {
        self.emulator.visible_rows("shop", "orders").await
    }

    /// What the pipeline promises from the next start on.
    pub(crate) fn deliver(&self, delivery: &str) {
        pipeline::deliver(&self.config, delivery);
    }

    /// How many lanes the pipeline has from the next start on.
    pub(crate) fn lanes(&self, lanes: u32) {
        pipeline::set_lanes(&self.config, lanes);
    }

    /// Where the file sink writes.
    pub(crate) fn out(&self) -> PathBuf {
        self.project.join("out")
    }

    /// Checks by content that both targets show every record once, that no transaction is left at
    /// Doris, and no temporary file.
    pub(crate) async fn assert_exactly_once(&self) {
        let read = generated_orders(self.records).await;
        assert_shown_once(&read, &self.emulator, &self.out()).await;
    }

    /// Like [`Self::assert_exactly_once`], but each sink may keep one invisible transaction of
    /// generation 1. A frozen host with one lane leaves it if it wakes after the last sweep and
    /// finishes its call. See "Transactions that can stay prepared" in
    /// docs/reference/guarantees.md.
    pub(crate) async fn assert_exactly_once_after_a_late_wake(&self) {
        assert_contents(
            &generated_orders(self.records).await,
            &self.emulator,
            &self.out(),
        )
        .await;
        let at_doris = [
            self.emulator.open_labels().await,
            self.emulator.prepared_labels().await,
        ]
        .concat();
        for left in [at_doris, temporary_files(&self.out())] {
            assert!(
                left.len() <= 1 && left.iter().all(|name| name.contains("-g1-")),
                "{left:?}"
            );
        }
    }
}

/// The YAML of a pipeline `orders` into the table `shop.orders` and the folder `out`.
pub(crate) fn orders_config(
    project: &Project,
    emulator: &Emulator,
    source: &str,
    checkpoint: &str,
) -> PathBuf {
    project.folder("out");
    project.config(
        &paths::plugins(),
        &pipeline::Orders::new(source, checkpoint).yaml(emulator),
    )
}

/// The same into the folder alone, with short epochs.
pub(crate) fn files_config(project: &Project, source: &str) -> PathBuf {
    project.folder("out");
    project.config(
        &paths::plugins(),
        &pipeline::Orders::new(source, "interval: 100ms").yaml_of_files(),
    )
}

/// Waits until the folder `out` shows this many records.
pub(crate) async fn files_show(project: &Project, records: u64) {
    eventually(&format!("the files show {records} records"), async || {
        let mut shown = Records::default();
        shown.add_folder(&project.join("out"), None);
        shown.len() == records
    })
    .await;
}

/// The orders that the source generates, as it promises them.
pub(crate) async fn generated_orders(records: u64) -> Records {
    let mut read = Records::default();
    weir_tests::orders::each(records, |line| read.add(line)).await;
    read
}

/// Compares both targets with the input, and checks that no transaction is left.
pub(crate) async fn assert_shown_once(read: &Records, emulator: &Emulator, out: &Path) {
    assert_contents(read, emulator, out).await;
    assert_eq!(
        emulator.unfinished().await,
        0,
        "transactions are left PREPARE or PRECOMMITTED"
    );
    assert_eq!(
        temporary_files(out),
        Vec::<String>::new(),
        "temporary files are left"
    );
}

async fn assert_contents(read: &Records, emulator: &Emulator, out: &Path) {
    let exact = Comparison {
        found: read.len(),
        missing: 0,
        duplicated: 0,
    };
    let mut doris = read.same_hashes();
    emulator.add_visible("shop", "orders", &mut doris).await;
    assert_eq!(read.compare(&doris), exact, "in doris");
    assert_files_show_once(read, out);
}

/// Compares the files of a folder with the input.
pub(crate) fn assert_files_show_once(read: &Records, out: &Path) {
    let mut files = read.same_hashes();
    files.add_folder(out, None);
    assert_eq!(
        read.compare(&files),
        Comparison {
            found: read.len(),
            missing: 0,
            duplicated: 0
        },
        "in files"
    );
}
