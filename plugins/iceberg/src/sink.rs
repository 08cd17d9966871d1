//! An opened sink, and the calls of the contract.

use weir_s3_link::{Link, Platform};
use weir_sdk::error::broken;
use weir_sdk::schema::Schema;
use weir_sdk::schema::table::{Fit, look_for_earlier_run, take_version};
use weir_sdk::{
    Batch, Error, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict, Wishes,
};
use weir_table::model::Keeper;

use crate::config::{Config, Raw};
use crate::handle::Handle;
use crate::lake::Lake;
use crate::probe;
use crate::session::Delegation;
use crate::settle::{self, Committer};
use crate::transaction::Open;

pub(crate) struct Sink<P> {
    lake: Lake<P>,
    config: Config,
    keeper: Keeper,
    committer: Committer,
}

impl<P: Platform> Sink<P> {
    /// A committer sends no request here, unless the host asks for signs of an earlier run.
    pub(crate) fn new(raw: Raw, setup: &Setup, platform: P) -> Result<(Self, Profile), Error> {
        let (config, mut catalog, store, profile) = raw.check(setup)?;
        catalog.session.delegation = store.wants_keys().then_some(Delegation::Keys);
        let marks_key = format!("weir.marks.{}.{}", setup.pipeline, setup.sink);
        let mut lake = Lake {
            link: Link::new(platform, setup.call_limit_ms),
            catalog,
            store,
            marks_key,
        };
        // A table keeps no order of rows, so a log of changes needs a column for it.
        take_version(|field| {
            let table = crate::model::of(lake.find(&[])?.as_ref());
            Ok::<_, Error>(table.wants_version(field, config.ddl.create))
        })?;
        let (mut keeper, has_types) = config.keeper(&lake.catalog, setup);
        if setup.role != Role::Committer {
            probe::run(&mut lake, &config, &mut keeper, setup, has_types)?;
        }
        look_for_earlier_run(|mark| find_earlier_run(&mut lake, mark))?;
        Ok((
            Self {
                lake,
                config,
                keeper,
                committer: Committer::default(),
            },
            profile,
        ))
    }
}

/// Finds the marks of this pipeline and sink in a table that has rows.
fn find_earlier_run(lake: &mut Lake<impl Platform>, mark: &str) -> Result<Option<String>, Error> {
    let has_run = lake.find(&[])?.is_some_and(|table| {
        let has_rows = table.head.is_some_and(|head| head.totals[0] != Some(0));
        has_rows && table.marks.is_some()
    });
    let key = &lake.marks_key;
    Ok(has_run.then(|| format!("the table's property {key} lists commits of labels with {mark}")))
}

impl<P: Platform> weir_sdk::Look for Sink<P> {
    fn look(&self, _: &Schema) -> Fit {
        self.config
            .in_hand()
            .first()
            .map_or(Fit::Fits, |schema| self.keeper.look(schema))
    }
}

impl<P: Platform> weir_sdk::Sink for Sink<P> {
    type Open = Open;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps().joint_commit()
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Open, Error> {
        self.lake.link.start_call();
        Open::begin(
            &mut self.lake,
            &self.config,
            &mut self.keeper,
            &transaction.label,
        )
    }

    fn invoke(
        &mut self,
        mut open: Open,
        batch: Batch<'_>,
    ) -> Result<(Open, Vec<Rejection>), Error> {
        self.lake.link.start_call();
        open.invoke(&mut self.lake, &self.config, &mut self.keeper, batch)
            .map(|rejections| (open, rejections))
    }

    fn precommit(&mut self, open: Open) -> Result<Prepared, Error> {
        self.lake.link.start_call();
        open.precommit(&mut self.lake)
    }

    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Error> {
        self.commit_all(&[(transaction.clone(), handle.to_vec())])?
            .pop()
            .ok_or_else(|| broken("a commit returned no result"))
    }

    fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, Error> {
        self.lake.link.start_call();
        let read = all.iter().map(|(transaction, handle)| {
            Ok((transaction, Handle::read(handle, &transaction.label)?))
        });
        self.committer
            .commit(&mut self.lake, &read.collect::<Result<Vec<_>, Error>>()?)
    }

    fn abort(&mut self, transaction: &Transaction) -> Result<(), Error> {
        self.lake.link.start_call();
        settle::abort(&mut self.lake, transaction)
    }
}
