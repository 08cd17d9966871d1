//! Opens an instance of the sink, and implements the calls of its transactions.

use std::time::Duration;

use weir_sdk::error::broken;
use weir_sdk::migration::stored::StoredTable;
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::schema::table::Fit;
use weir_sdk::schema::{self, Schema};
use weir_sdk::table::Mode;
use weir_sdk::table::labels::{Cleaning, read_handle};
use weir_sdk::table::search::{Deadline, careful_ms};
use weir_sdk::table::sessions::Sessions;
use weir_sdk::{
    Batch, Error, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict, Wishes,
};
use weir_table::model::Keeper;

use crate::config::Config;
use crate::connection::Connection;
use crate::copy::Loader;
use crate::handle::Handle;
use crate::read_back::{self, Scan};
use crate::session::{Primary, server_zone};
use crate::sql::text;
use crate::stage::sequences;
use crate::{ddl, labels, locks, probe, settle, stage, table};

/// Each batch is one COPY, which costs the server about 2 ms besides its rows.
const BATCH_BYTES: u32 = 4 << 20;
/// The estimated time to find one bad record, which takes a round trip or more.
const MS_PER_BAD_RECORD: u32 = 2;

pub(crate) struct Sink {
    config: Config,
    setup: Setup,
    sessions: Sessions<Primary>,
    cleaning: Cleaning,
    keeper: Keeper,
    scan: Option<Scan>,
}

impl Sink {
    pub(crate) fn new(mut config: Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let mut sessions =
            Primary::open(&config, Duration::from_millis(setup.call_limit_ms.into()))?;
        config.zone = config
            .options
            .time_zone
            .at_server(sessions.run(&config, server_zone)?.as_deref());
        let at = |server: &str| {
            format!(
                "postgres://{server}/{}/{}.{}",
                config.server.database,
                config.schema(),
                config.sql.table
            )
        };
        let target = at(&sessions.server.cluster);
        schema::table::show_as(&at(&format!(
            "{}:{}",
            config.server.host,
            config.server.port()
        )));
        schema::table::ask_for_headers();
        let read_table = || sessions.run(&config, |db| ddl::read(db, &config));
        config.options.keys.version = weir_sdk::table::SqlKeys::choose_version(
            &config.options.keys,
            config.options.ddl.create,
            read_table,
        )?;
        let keeper = ddl::keeper(&config, setup);
        let mut sink = Self {
            config,
            setup: setup.clone(),
            sessions,
            keeper,
            scan: None,
            cleaning: Cleaning::default(),
        };
        // A committer must finish pending transactions whatever the input and the table are, so it
        // checks neither.
        if setup.role != Role::Committer {
            if sink.in_session(|db, _| probe::can_only_stage(db))? {
                sink.config
                    .sql
                    .stage_by_default(setup, "the server's max_prepared_transactions is 0");
            }
            let mut db = sink.sessions.take(&sink.config)?;
            probe::check(
                &mut db,
                &sink.config,
                &mut sink.keeper,
                setup,
                sink.sessions.server.patience(),
            )?;
            sink.sessions.put_back(db);
        }
        schema::table::look_for_earlier_run(|mark| {
            sink.in_session(|db, config| labels::find_earlier_run(db, config, mark))
        })?;
        let ms_per_bad_record = sink.in_session(|db, config| {
            let is_careful = labels::exists(db)? && labels::is_careful(db, &config.relation())?;
            if is_careful {
                careful_ms(MS_PER_BAD_RECORD, || db.run("").map(drop))
            } else {
                Ok(MS_PER_BAD_RECORD)
            }
        });
        // The host takes the limits from a committer's profile. A committer must open even if this
        // query fails.
        let profile = sink.config.sql.profile(
            target,
            BATCH_BYTES,
            ms_per_bad_record.unwrap_or(MS_PER_BAD_RECORD),
            setup,
        );
        sink.sessions.share();
        Ok((sink, profile))
    }

    fn end_staging(&self, mut loader: Loader, handle: &Handle) -> Result<Connection, Error> {
        let (db, target) = loader.session()?;
        // Each lane can have two epochs in progress, whose rows may take sequence values first.
        sequences::check(
            db,
            &self.config,
            target,
            handle.rows * 2 * u64::from(self.setup.lanes),
        )?;
        let closing = stage::closing(target, &handle.label);
        let may_change = locks::is_awaited(db, &self.config)?;
        let mut db = loader.end(&closing)?;
        if may_change {
            stage::rehearse(
                &mut db,
                &self.config,
                handle,
                self.sessions.server.patience(),
            )?;
        }
        Ok(db)
    }

    fn in_session<T>(
        &mut self,
        work: impl FnOnce(&mut Connection, &Config) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.sessions.run(&self.config, |db| work(db, &self.config))
    }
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
        let config = &self.config;
        let mut db = self.sessions.take(config)?;
        labels::create_if_missing(&mut db, config)?;
        self.cleaning
            .run(config.sql.labels_kept_s, || labels::clean(&mut db))?;
        let began_at = labels::begin(&mut db, config, label)?;
        locks::hold(&mut db, config, self.sessions.server.patience())?;
        let target = table::inspect(&mut db, config, &self.setup.input)?;
        self.keeper.see(target.model.clone());
        if config.stages() {
            stage::create(&mut db, config, &target, label)?;
        }
        let handle = Handle {
            label: label.clone(),
            began_at,
            rows: 0,
            mode: config.sql.mode,
            key: target.mapping.key.clone(),
            deletes: target.mapping.deletes.clone(),
            version: config.options.keys.version.clone(),
        };
        Ok((Loader::new(db, target, config, label), handle))
    }

    fn invoke(
        &mut self,
        (mut loader, handle): Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let schema = schema::of_batch();
        let deadline = Deadline::of_call(self.sessions.server.call_limit);
        let rejections = self.keeper.pass(schema.as_deref(), batch, |batch| {
            loader.write(batch, schema.as_deref(), deadline)
        })?;
        Ok(((loader, handle), rejections))
    }

    fn precommit(&mut self, (mut loader, handle): Self::Open) -> Result<Prepared, Error> {
        let handle = Handle {
            rows: loader.flush()?,
            ..handle
        };
        let db = match handle.mode {
            Mode::Prepared => {
                loader.end(&format!("prepare transaction {}", text(&handle.label)))?
            }
            Mode::Staged | Mode::Upsert => self.end_staging(loader, &handle)?,
        };
        self.sessions.put_back(db);
        Ok(Prepared {
            handle: serde_json::to_vec(&handle).map_err(broken)?,
            records: u32::try_from(handle.rows).ok(),
        })
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let handle = read_handle(handle, label, |handle: &Handle| &handle.label)?;
        let patience = self.sessions.server.patience();
        self.in_session(|db, config| {
            let verdict = settle::commit(db, config, &handle, patience)?;
            let is_visible = matches!(verdict, Verdict::Committed | Verdict::AlreadyCommitted);
            if is_visible && handle.mode != Mode::Prepared {
                stage::refused::report(db, label)?;
            }
            Ok(verdict)
        })
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        let patience = self.sessions.server.patience();
        self.in_session(|db, config| settle::abort(db, config, label, patience))
    }
}
