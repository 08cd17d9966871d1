//! Opens an instance of the sink, and implements the calls of its transactions.

use std::rc::Rc;
use std::time::Duration;

use weir_sdk::error::{broken, unavailable};
use weir_sdk::migration::stored::StoredTable;
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::schema::table::Fit;
use weir_sdk::schema::{self, Schema};
use weir_sdk::table::labels::{Cleaning, read_handle};
use weir_sdk::table::search::{Deadline, careful_ms};
use weir_sdk::table::sessions::Sessions;
use weir_sdk::{
    Batch, Error, ErrorKind, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict,
    Wishes,
};
use weir_table::model::Keeper;

use crate::config::Config;
use crate::error::{self, LOCK_TIMEOUT, READ_ONLY};
use crate::handle::Handle;
use crate::load::Loader;
use crate::read_back::{self, Scan};
use crate::session::{Primary, Session};
use crate::sql::text;
use crate::table::catalogue::Definition;
use crate::table::{Table, hazards};
use crate::{ddl, labels, probe, settle, stage};

const BATCH_BYTES: u32 = 1 << 20;
/// The estimated time to find one bad record. That takes two round trips or more, because the server
/// does not name the row, and reading a warning needs a query of its own.
const MS_PER_BAD_RECORD: u32 = 30;
/// How long `begin` waits for the table's lock. `ALTER TABLE` waits for a lane that has begun the
/// epoch. Another lane then waits behind it, and the epoch waits for that lane. The server cannot
/// see this deadlock, so the second lane gives up soon.
const MIGRATION_WAIT: Duration = Duration::from_secs(2);
const MIGRATION: &str = "another session, such as a migration, waits to lock the table; the sink \
                         releases its lock and writes the epoch again";

pub(crate) struct Sink {
    config: Config,
    setup: Setup,
    /// The `GRANT` statement that the user lacks to create permanent staging tables, if any.
    missing_grant: Option<String>,
    sessions: Sessions<Primary>,
    cleaning: Cleaning,
    keeper: Keeper,
    scan: Option<Scan>,
    /// The target table as the last `begin` has found it.
    table: Option<Rc<Table>>,
}

impl Sink {
    pub(crate) fn new(mut config: Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let mut sessions =
            Primary::open(&config, Duration::from_millis(setup.call_limit_ms.into()))?;
        config.zone = config
            .options
            .time_zone
            .at_server(sessions.server.zone.as_deref());
        schema::table::ask_for_headers();
        let read_table = || sessions.run(&config, |db| ddl::read(db, &config));
        config.options.keys.version = weir_sdk::table::SqlKeys::choose_version(
            &config.options.keys,
            config.options.ddl.create,
            read_table,
        )?;
        let keeper = ddl::keeper(&config, sessions.server.is_mariadb, setup);
        let mut sink = Self {
            config,
            setup: setup.clone(),
            missing_grant: None,
            sessions,
            keeper,
            scan: None,
            cleaning: Cleaning::default(),
            table: None,
        };
        // A committer must finish pending transactions whatever the input, the server's settings and
        // the table are, so it checks none of them.
        if setup.role != Role::Committer {
            if let Some(hazard) = sink.in_session(|db, _| Ok(db.server.against_xa()))? {
                sink.config.sql.stage_by_default(setup, &hazard.cause);
            }
            // A running pipeline waits at a read-only server, because a fail-over may be under way.
            let made_final = |mut error: Error| {
                if setup.role == Role::Probe && error::is(&error, &[READ_ONLY]) {
                    error.kind = ErrorKind::Refused;
                }
                error
            };
            let mut db = sink.sessions.take(&sink.config).map_err(made_final)?;
            sink.missing_grant =
                probe::check(&mut db, &sink.config, &mut sink.keeper, setup).map_err(made_final)?;
            sink.sessions.put_back(db);
        }
        schema::table::look_for_earlier_run(|mark| {
            sink.in_session(|db, config| labels::find_earlier_run(db, config, mark))
        })?;
        // The host takes the limits from a committer's profile. A committer must open even if this
        // query fails.
        let ms_per_bad_record = sink
            .in_session(ms_per_bad_record)
            .unwrap_or(MS_PER_BAD_RECORD);
        let profile =
            sink.config
                .sql
                .profile(sink.config.target(), BATCH_BYTES, ms_per_bad_record, setup);
        sink.sessions.share();
        Ok((sink, profile))
    }

    fn in_session<T>(
        &mut self,
        work: impl FnOnce(&mut Session, &Config) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.sessions.run(&self.config, |db| work(db, &self.config))
    }

    /// Prepares the target, or its staging tables, for the rows of a label that has begun.
    fn open_table(
        &mut self,
        db: &mut Session,
        label: &str,
    ) -> Result<(Rc<Table>, Option<stage::Names>), Error> {
        let config = &self.config;
        if !config.stages() {
            // The query takes a metadata lock, which blocks DDL until the transaction ends.
            db.run_within(
                MIGRATION_WAIT,
                &format!("select 1 from {} limit 0", config.relation()),
            )
            .map_err(|error| {
                if error::is(&error, &[LOCK_TIMEOUT]) {
                    unavailable(MIGRATION).with_code(LOCK_TIMEOUT)
                } else {
                    error
                }
            })?;
        }
        let definition = Definition::read(db, &config.sql.table)?;
        let known = self
            .table
            .take()
            .filter(|table| table.definition.text == definition.text && table.offset == db.offset);
        let is_new = known.is_none();
        let table = match known {
            Some(table) => table,
            None => {
                let grant = self.missing_grant.as_deref();
                Table::inspect(db, config, &self.setup.input, definition, grant)?.into()
            }
        };
        hazards::check_triggers(db, config, &table)?;
        let stage = stage::begin(db, config, &table, label, self.setup.lane, is_new)?;
        Ok((self.table.insert(table).clone(), stage))
    }

    /// Ends the writer's session after an error.
    fn give_up(&mut self, loader: Loader, error: Error) -> Error {
        let needs_care = loader.needs_care || Deadline::has_caused(&error);
        drop(loader);
        if needs_care {
            self.in_session(|db, config| labels::become_careful(db, config))
                .err()
                .unwrap_or(error)
        } else {
            error
        }
    }
}

fn ms_per_bad_record(db: &mut Session, config: &Config) -> Result<u32, Error> {
    let is_careful = labels::is_visible(db)? && labels::is_careful(db, config)?;
    if is_careful {
        careful_ms(MS_PER_BAD_RECORD, || db.run("do 0").map(drop))
    } else {
        Ok(MS_PER_BAD_RECORD)
    }
}

/// Other sessions can end only a transaction that is detached from its session. MySQL detaches it
/// by default. MariaDB does that in `pseudo_slave_mode`, which needs no privilege.
fn prepare_xa(db: &mut Session, config: &Config, table: &Table, label: &str) -> Result<(), Error> {
    if let Some(counter) = &table.counter {
        counter.check(&Definition::read(db, &config.sql.table)?, 0)?;
    }
    let prepare = format!("xa prepare {}", text(label));
    let prepare = if db.server.is_mariadb() {
        format!("set pseudo_slave_mode = 1; {prepare}; set pseudo_slave_mode = 0")
    } else {
        prepare
    };
    db.run(&format!(
        "xa end {}; {prepare}; {}",
        text(label),
        labels::release(label)
    ))
    .map(drop)
}

impl weir_sdk::Look for Sink {
    fn look(&self, schema: &Schema) -> Fit {
        self.keeper.look(schema)
    }
}

impl Migrate for Sink {
    fn keeps_copy(&self) -> bool {
        self.keeper.keeps_copy()
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        let db = self.sessions.take(&self.config)?;
        ddl::migrate(db, &self.config, &mut self.keeper, request)
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        ddl::move_aside(&mut self.sessions.take(&self.config)?, &self.config, suffix)
    }

    fn stored(&mut self) -> Result<StoredTable, Error> {
        self.in_session(read_back::definition)
    }

    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error> {
        if page == 0 {
            let db = self.sessions.take(&self.config)?;
            self.scan = Some(Scan::start(db, &self.config, columns)?);
        }
        self.scan.as_mut().map_or(Ok(Vec::new()), Scan::next_page)
    }
}

impl weir_sdk::Sink for Sink {
    type Open = (Loader, Handle);
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        if !self.keeper.is_ready(&schema::all_in_hand()) {
            ddl::apply(
                self.sessions.take(&self.config)?,
                &self.config,
                &mut self.keeper,
            )?;
        }
        let mut db = self.sessions.take(&self.config)?;
        db.server.check(&self.config)?;
        labels::create_if_missing(&mut db)?;
        self.cleaning
            .run(self.config.sql.labels_kept_s, || labels::clean(&mut db))?;
        let began_at = labels::begin(&mut db, &self.config, label)?;
        let (table, stage) = self.open_table(&mut db, label)?;
        self.keeper.see(ddl::model(&table.columns, &table.uniques));
        Ok((
            Loader::new(db, table, &self.config, stage),
            Handle {
                label: label.clone(),
                began_at,
                staged: None,
            },
        ))
    }

    fn invoke(
        &mut self,
        (mut loader, handle): Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let schema = schema::of_batch();
        let deadline = Deadline::of_call(self.sessions.server.call_limit);
        match self.keeper.pass(schema.as_deref(), batch, |batch| {
            loader.write(&self.config, batch, schema.as_deref(), deadline)
        }) {
            Ok(rejections) => Ok(((loader, handle), rejections)),
            Err(error) => Err(self.give_up(loader, error)),
        }
    }

    fn precommit(&mut self, (mut loader, mut handle): Self::Open) -> Result<Prepared, Error> {
        if let Err(error) = loader.flush() {
            return Err(self.give_up(loader, error));
        }
        let table = loader.target.clone();
        let names = loader.stage.take();
        let taken = loader.taken;
        let mut db = loader.into_session();
        match table.layout.as_ref().zip(names) {
            // Each lane can have two epochs in progress, whose rows may be committed before these.
            Some((layout, names)) => {
                handle.staged = Some(stage::precommit(
                    &mut db,
                    &self.config,
                    &table,
                    layout,
                    &names,
                    &handle.label,
                    taken * 2 * u64::from(self.setup.lanes),
                )?)
            }
            None => prepare_xa(&mut db, &self.config, &table, &handle.label)?,
        }
        self.sessions.put_back(db);
        Ok(Prepared {
            handle: serde_json::to_vec(&handle).map_err(broken)?,
            records: u32::try_from(taken).ok(),
        })
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let handle = read_handle(handle, label, |handle: &Handle| &handle.label)?;
        self.in_session(|db, config| settle::commit(db, config, &handle))
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        self.in_session(|db, config| settle::abort(db, config, label))
    }
}
