//! Holds the open transaction between calls, and refuses calls that the contract forbids.

use crate::error::broken;
use crate::schema::table::Fit;
use crate::{
    Batch, Error, Plugin, Prepared, Profile, Rejection, Role, Setup, Sink, Timer, Transaction,
    Verdict, Wishes,
};

/// A sink as the host calls it. Native tests can call it in the same way.
pub struct Instance<S: Sink> {
    /// Each has its label. They come first, so that they are dropped before the sink.
    open: Option<(String, S::Open)>,
    failed: Option<(String, S::Error)>,
    sink: S,
    role: Role,
}

impl<P: Plugin> Instance<P> {
    /// Reads the config, and opens the sink with it.
    pub fn open(setup: &Setup) -> Result<(Self, Profile), P::Error> {
        let (sink, profile) = P::open(P::read_config(&setup.config)?, setup)?;
        Ok((Self::new(sink, setup.role), profile))
    }
}

impl<S: Sink> Instance<S> {
    /// Starts without a transaction.
    pub fn new(sink: S, role: Role) -> Self {
        Self {
            open: None,
            failed: None,
            sink,
            role,
        }
    }

    /// Needs a writer without an open transaction.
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

    /// An error ends the transaction, because an unknown part of the batch was written.
    pub fn invoke<'a>(
        &mut self,
        label: &str,
        batch: impl Into<Batch<'a>>,
    ) -> Result<Vec<Rejection>, S::Error> {
        let (label, open) = self.take("invoke", label)?;
        let (open, rejections) = self
            .sink
            .invoke(open, batch.into())
            .inspect_err(|error| self.failed = Some((label.clone(), error.clone())))?;
        self.open = Some((label, open));
        Ok(rejections)
    }

    /// Repeats the error of a failed `invoke`.
    pub fn precommit(&mut self, label: &str) -> Result<Prepared, S::Error> {
        let (_, open) = self.take("precommit", label)?;
        self.sink.precommit(open)
    }

    /// Works in any role, so that a test needs only one instance.
    pub fn commit(
        &mut self,
        transaction: impl Into<Transaction>,
        handle: &[u8],
    ) -> Result<Verdict, S::Error> {
        self.sink.commit(&transaction.into(), handle)
    }

    /// See [`Sink::commit_all`].
    pub fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, S::Error> {
        self.sink.commit_all(all)
    }

    /// See [`Sink::wishes`].
    pub fn wishes(&self) -> Wishes {
        self.sink.wishes()
    }

    /// Drops the transaction first, if it is open here.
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
    /// Looks at the schema in hand.
    pub fn look(&self) -> Fit {
        crate::schema::of_batch().map_or(Fit::Fits, |schema| self.sink.look(&schema))
    }
}

impl<S: Timer> Instance<S> {
    /// Needs a committer.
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
