//! An opened sink, and the calls of the contract.

use weir_s3_link::{Files, Limits, Link, Platform};
use weir_sdk::files::{Settings, Writer};
use weir_sdk::schema::table::look_for_earlier_run;
use weir_sdk::{
    Batch, Error, Input, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict, Wishes,
    warn,
};

use crate::bucket::Bucket;
use crate::config::{Config, Raw};
use crate::note::{self, Handle};
use crate::probe;
use crate::settle::Settling;
use crate::transaction::Open;

/// How long a prepared transaction is expected to survive. MinIO drops an incomplete upload after a
/// day, and R2 after a week.
const PREPARED_LIFETIME_S: u32 = 24 * 60 * 60;

pub(crate) struct Sink<P> {
    bucket: Bucket<P>,
    config: Config,
    input: Input,
    /// How long a commit waits for the object of a file whose upload is gone.
    patience_ms: u64,
    /// A probe may not write, so the first `begin` checks the store.
    has_checked_store: bool,
}

impl<P: Platform> Sink<P> {
    /// Opens the sink. A committer sends no request here, unless the host asks it to search for an
    /// earlier run.
    pub(crate) fn new(
        raw: Raw,
        setup: &Setup,
        platform: P,
        limits: Limits,
    ) -> Result<(Self, Profile), Error> {
        let config = raw.check(limits)?;
        config.files.ask_for_headers();
        config.files.check_input(&setup.input, setup.role)?;
        if setup.role != Role::Committer {
            config
                .place
                .warnings()
                .iter()
                .for_each(|warning| warn!("{warning}"));
        }
        let bucket = Bucket::new(
            config.place.clone(),
            Link::new(platform, setup.call_limit_ms),
        );
        match setup.role {
            Role::Probe => probe::run(&bucket)?,
            Role::Writer => probe::reach(&bucket)?,
            Role::Committer => look_for_earlier_run(|mark| probe::find_earlier_run(&bucket, mark))?,
        }
        let profile = Profile {
            ends: config.files.wants_ends(),
            timestamps: config.files.wants_timestamps(),
            max_batch_bytes: Settings::LARGE_BATCH_BYTES,
            prepared_lifetime_s: Some(config.labels_kept_s.map_or(PREPARED_LIFETIME_S, |kept_s| {
                kept_s.min(PREPARED_LIFETIME_S)
            })),
            settle_ms: config.settle_ms,
            labels_kept_s: config.labels_kept_s,
            ..Profile::new(config.place.target())
        };
        let patience_ms = config.settle_ms.min(setup.call_limit_ms / 2).into();
        Ok((
            Self {
                bucket,
                config,
                input: setup.input.clone(),
                patience_ms,
                has_checked_store: false,
            },
            profile,
        ))
    }

    fn settling<'a>(&'a mut self, label: &'a str) -> Settling<'a, P> {
        self.bucket.link.start_call();
        Settling {
            bucket: &self.bucket,
            label,
            patience_ms: self.patience_ms,
        }
    }
}

impl<P: Platform> weir_sdk::Sink for Sink<P> {
    type Open = Open<P>;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Open<P>, Error> {
        self.bucket.link.start_call();
        let Config {
            files,
            limits,
            labels_kept_s,
            ..
        } = &self.config;
        let writer = Writer::new(files, &self.input)?;
        let stored = note::create(
            &self.bucket,
            label,
            format!("{:032x}", self.bucket.link.platform.random()?),
        )?;
        if !self.has_checked_store {
            note::check_conditions(&self.bucket, label, &stored)?;
            self.bucket.warn_about_store();
            if stored.expires && labels_kept_s.is_none() {
                let notes = self.bucket.name_of(note::FOLDER);
                warn!(
                    "a lifecycle rule deletes the marker objects in {notes}; set `labels_kept` to \
                     the rule's retention time, which must exceed the longest outage"
                );
            }
            self.has_checked_store = true;
        }
        Ok(Open::new(
            label,
            stored,
            Files::new(writer, *limits),
            files.extension(self.input.format),
        ))
    }

    fn invoke(
        &mut self,
        mut open: Open<P>,
        batch: Batch<'_>,
    ) -> Result<(Open<P>, Vec<Rejection>), Error> {
        self.bucket.link.start_call();
        let rejections = open.invoke(&self.bucket, batch)?;
        Ok((open, rejections))
    }

    fn precommit(&mut self, open: Open<P>) -> Result<Prepared, Error> {
        self.bucket.link.start_call();
        open.precommit(&self.bucket)
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let handle = Handle::read(handle, label)?;
        self.settling(label).commit(&handle.id)
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        self.settling(label).abort()
    }
}
