//! The lifecycle of an instance.

use std::time::{Duration, Instant};

use weir_sdk::{Batch, Error, Input, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict};

use crate::config::{Config, Mode};
use crate::connection::Connection;
use crate::copy::Loader;
use crate::handle::Handle;
use crate::session::Sessions;
use crate::sql::text;
use crate::stage::sequences;
use crate::{labels, locks, probe, settle, stage, table};

/// A bad record costs a round trip or more, and a batch of them must fit into one call. Within
/// that limit, large batches are best: each COPY has a fixed cost in the server.
const MS_PER_BAD_RECORD: u32 = 2;
/// Each batch is one COPY, which costs the server about 2 ms besides its rows.
const BATCH_BYTES: u32 = 4 << 20;
/// The longest time between two cleanings of the labels by a busy writer.
const CLEAN_EVERY_S: u32 = 60;

pub(crate) struct Sink {
    config: Config,
    input: Input,
    lanes: u32,
    sessions: Sessions,
    next_cleaning: Instant,
}

impl Sink {
    pub(crate) fn new(config: Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let sessions = Sessions::open(&config, Duration::from_millis(setup.call_limit_ms.into()))?;
        let target = format!("postgres://{}/{}/{}.{}", sessions.cluster, config.database, config.schema(), config.table);
        // `settle_ms` stays 0, because an abort leaves a row that stops every late request.
        let profile = Profile {
            ends: true,
            max_batch_bytes: BATCH_BYTES,
            max_batch_records: setup.call_limit_ms.div_ceil(MS_PER_BAD_RECORD),
            labels_kept_s: Some(config.labels_kept_s),
            ..Profile::new(target)
        };
        let mut sink = Self { config, input: setup.input.clone(), lanes: setup.lanes, sessions, next_cleaning: Instant::now() };
        // A committer settles debts regardless of the input and the state of the table.
        if setup.role != Role::Committer {
            let patience = sink.sessions.patience();
            sink.in_session(|db, config| probe::check(db, config, setup, patience))?;
        }
        Ok((sink, profile))
    }

    fn end_staging(&self, mut loader: Loader, handle: &Handle) -> Result<Connection, Error> {
        let (db, target) = loader.session()?;
        // Each lane can have two epochs in flight, which take their numbers first.
        sequences::check(db, &self.config, target, handle.rows * 2 * u64::from(self.lanes))?;
        let (closing, may_change) = (stage::closing(target, &handle.label), locks::is_awaited(db, &self.config)?);
        let mut db = loader.end(&closing)?;
        if may_change {
            stage::rehearse(&mut db, &self.config, handle, self.sessions.patience())?;
        }
        Ok(db)
    }

    fn in_session<T>(&mut self, work: impl FnOnce(&mut Connection, &Config) -> Result<T, Error>) -> Result<T, Error> {
        let mut db = self.sessions.take(&self.config)?;
        work(&mut db, &self.config).inspect(|_| self.sessions.put_back(db))
    }
}

impl weir_sdk::Sink for Sink {
    type Open = (Loader, Handle);
    type Error = Error;

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        let config = &self.config;
        let mut db = self.sessions.take(config)?;
        labels::create_if_missing(&mut db, config)?;
        if Instant::now() >= self.next_cleaning {
            labels::clean(&mut db)?;
            self.next_cleaning = Instant::now() + Duration::from_secs(CLEAN_EVERY_S.min(config.labels_kept_s).into());
        }
        let began_at = labels::begin(&mut db, config, label)?;
        locks::hold(&mut db, config, self.sessions.patience())?;
        let target = table::inspect(&mut db, config, &self.input)?;
        if config.mode != Mode::Prepared {
            stage::create(&mut db, config, &target, label)?;
        }
        let loader = Loader::new(db, target, config, label);
        Ok((loader, Handle { label: label.clone(), began_at, rows: 0, mode: config.mode, key: config.key.clone() }))
    }

    fn invoke(&mut self, (mut loader, handle): Self::Open, batch: Batch<'_>) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let rejections = loader.write(batch)?;
        Ok(((loader, handle), rejections))
    }

    fn precommit(&mut self, (mut loader, handle): Self::Open) -> Result<Prepared, Error> {
        let handle = Handle { rows: loader.flush()?, ..handle };
        let db = match handle.mode {
            Mode::Prepared => loader.end(&format!("prepare transaction {}", text(&handle.label)))?,
            Mode::Staged | Mode::Upsert => self.end_staging(loader, &handle)?,
        };
        self.sessions.put_back(db);
        Ok(Prepared { handle: handle.encode()?, records: u32::try_from(handle.rows).ok() })
    }

    fn commit(&mut self, Transaction { label, .. }: &Transaction, handle: &[u8]) -> Result<Verdict, Error> {
        let (handle, patience) = (Handle::decode(handle, label)?, self.sessions.patience());
        self.in_session(|db, config| settle::commit(db, config, &handle, patience))
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        let patience = self.sessions.patience();
        self.in_session(|db, config| settle::abort(db, config, label, patience))
    }
}
