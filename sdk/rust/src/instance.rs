//! Holds the open transaction between calls, and refuses calls that the contract forbids.

use crate::error::broken;
use crate::migration::{Migrate, Outcome, Request};
use crate::schema::table::Fit;
use crate::{
    Batch, Error, Plugin, Prepared, Profile, Rejection, Role, Setup, Sink, Timer, Transaction,
    Verdict, Wishes,
};

/// Drives a [`Sink`] as the host does: it holds the open transaction between calls, and refuses
/// calls that the contract forbids. Native tests can call it in the same way as the host.
pub struct Instance<S: Sink> {
    /// The open transaction, with its label. This field and `failed` come before `sink`, so that
    /// they are dropped first.
    open: Option<(String, S::Open)>,
    /// The label and the error of the last transaction whose `invoke` failed.
    failed: Option<(String, S::Error)>,
    pub(crate) sink: S,
    role: Role,
}

impl<P: Plugin> Instance<P> {
    /// Parses the configuration in `setup`, and opens the sink with it.
    pub fn open(setup: &Setup) -> Result<(Self, Profile), P::Error> {
        let (sink, profile) = P::open(P::read_config(&setup.config)?, setup)?;
        Ok((Self::new(sink, setup.role), profile))
    }
}

impl<S: Sink> Instance<S> {
    /// Wraps a sink that is already open, for an instance with this role. No transaction is open
    /// yet.
    pub fn new(sink: S, role: Role) -> Self {
        Self {
            open: None,
            failed: None,
            sink,
            role,
        }
    }

    /// Begins a transaction. Fails unless the instance is a writer without an open transaction.
    pub fn begin(&mut self, transaction: impl Into<Transaction>) -> Result<(), S::Error> {
        let transaction = transaction.into();
        self.allow("begin", &[Role::Writer])?;
        if let Some((open, _)) = &self.open {
            return Err(broken(format!(
                "begin of {} while {open} is open",
                transaction.label
            ))
            .into());
        }
        let open = self.sink.begin(&transaction)?;
        self.open = Some((transaction.label, open));
        Ok(())
    }

    /// Writes a batch to the open transaction, and returns the rejected records. An error ends the
    /// transaction, because an unknown part of the batch was written.
    pub fn invoke<'a>(
        &mut self,
        label: &str,
        batch: impl Into<Batch<'a>>,
    ) -> Result<Vec<Rejection>, S::Error> {
        self.add_to(label, |sink, open| sink.invoke(open, batch.into()))
    }

    /// Runs `write` on the open transaction, which ends if `write` fails.
    pub(crate) fn add_to(
        &mut self,
        label: &str,
        write: impl FnOnce(&mut S, S::Open) -> Result<(S::Open, Vec<Rejection>), S::Error>,
    ) -> Result<Vec<Rejection>, S::Error> {
        let (label, open) = self.take("invoke", label)?;
        let (open, rejections) = write(&mut self.sink, open)
            .inspect_err(|error| self.failed = Some((label.clone(), error.clone())))?;
        self.open = Some((label, open));
        Ok(rejections)
    }

    /// Prepares the open transaction for its commit. If an `invoke` of the transaction has failed,
    /// this returns that error again.
    pub fn precommit(&mut self, label: &str) -> Result<Prepared, S::Error> {
        let (_, open) = self.take("precommit", label)?;
        self.sink.precommit(open)
    }

    /// Commits a prepared transaction. This works in any role, so that a test needs only one
    /// instance.
    pub fn commit(
        &mut self,
        transaction: impl Into<Transaction>,
        handle: &[u8],
    ) -> Result<Verdict, S::Error> {
        self.sink.commit(&transaction.into(), handle)
    }

    /// Commits several transactions of one epoch. See [`Sink::commit_all`].
    pub fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, S::Error> {
        self.sink.commit_all(all)
    }

    /// Returns the sink's options. See [`Sink::wishes`].
    pub fn wishes(&self) -> Wishes {
        self.sink.wishes()
    }

    /// Aborts a transaction, after dropping it if it is open in this instance. Fails unless the
    /// instance is a writer or a committer.
    pub fn abort(&mut self, transaction: impl Into<Transaction>) -> Result<(), S::Error> {
        let transaction = transaction.into();
        self.allow("abort", &[Role::Writer, Role::Committer])?;
        self.open.take_if(|(label, _)| *label == transaction.label);
        self.sink.abort(&transaction)
    }

    fn take(&mut self, call: &str, label: &str) -> Result<(String, S::Open), S::Error> {
        self.open
            .take_if(|(open, _)| open == label)
            .ok_or_else(|| match &self.failed {
                Some((failed, error)) if failed == label => error.clone(),
                _ => broken(format!("{call} of {label}, which is not open")).into(),
            })
    }

    fn allow(&self, call: &str, roles: &[Role]) -> Result<(), Error> {
        if roles.contains(&self.role) {
            Ok(())
        } else {
            Err(broken(format!(
                "{call} in an instance with {:?}",
                self.role
            )))
        }
    }
}

impl<S: crate::Look> Instance<S> {
    /// Asks the sink whether its table fits the current schema. Records without a schema always
    /// fit.
    pub fn look(&self) -> Fit {
        crate::schema::of_batch().map_or(Fit::Fits, |schema| self.sink.look(&schema))
    }
}

impl<S: Sink + Migrate> Migrate for Instance<S> {
    fn keeps_copy(&self) -> bool {
        self.sink.keeps_copy()
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        self.sink.migrate(request)
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        self.sink.move_aside(suffix)
    }

    fn stored(&mut self) -> Result<crate::migration::stored::StoredTable, Error> {
        self.sink.stored()
    }

    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error> {
        self.sink.read_page(columns, page)
    }
}

impl<S: Timer> Instance<S> {
    /// Calls the sink's [`Timer::tick`]. Fails unless the instance is a committer.
    pub fn tick(&mut self, last: bool) -> Result<Option<u32>, S::Error> {
        self.allow("tick", &[Role::Committer])?;
        self.sink.tick(last)
    }
}

/// Lets a test name a transaction by its label alone. The epoch is 0.
impl<L: AsRef<str> + ?Sized> From<&L> for Transaction {
    fn from(label: &L) -> Self {
        Self {
            label: label.as_ref().to_owned(),
            epoch: 0,
        }
    }
}
