//! The sink: an instance with its config, its folder and the transaction that is open.

use std::time::SystemTime;

use crate::batch::{self, Batch, Format, Rejection};
use crate::compression::Compression;
use crate::config::{Config, Naming};
use crate::error::Error;
use crate::folder::{Folder, steps};
use crate::handle::Handle;
use crate::name::{Label, Published};
use crate::roll::Roller;
use crate::route::Router;
use crate::settle::{self, Verdict};
use crate::staged::handle::StagedHandle;
use crate::staged::{self, Staged, history};
use crate::transaction::Transaction;
use crate::{marker, record};

/// The contract's `role`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Begins, invokes, precommits, aborts.
    Writer,
    /// Commits, aborts.
    Committer,
    /// Checks the folder and writes nothing.
    Probe,
}

/// Records that are ready to be committed.
#[derive(Debug, PartialEq, Eq)]
pub struct Prepared {
    /// For `commit`.
    pub handle: Vec<u8>,
    /// How many records the files have, if that fits the contract's number.
    pub records: Option<u32>,
}

/// The facts that an instance gets from its host.
pub struct Instance {
    /// Names the sink's queue. It stays the same across restarts.
    pub owner: String,
    /// The host ends a call that takes longer.
    pub call_limit_ms: u32,
    /// Must differ between instances: the names of rolls derive from it.
    pub random: [u8; 16],
    /// Returns the milliseconds since 1970.
    pub clock: fn() -> i64,
}

impl Instance {
    /// An instance on the system's clock.
    pub fn new(pipeline: &str, sink: &str, call_limit_ms: u32, random: [u8; 16]) -> Self {
        let clock = || SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
        Self { owner: format!("{pipeline}.{sink}"), call_limit_ms, random, clock }
    }
}

/// An opened sink.
pub struct Sink<F: Folder> {
    config: Config,
    format: Format,
    columns: Vec<String>,
    role: Role,
    folder: F,
    instance: Instance,
    transaction: Option<Open<F>>,
    roller: Roller<F>,
    /// Cleared when a plain sink finds no history, so that it looks only once.
    may_have_history: bool,
}

enum Open<F: Folder> {
    Plain(Transaction<F>),
    Staged(Staged<F>),
}

impl<F: Folder> Open<F> {
    fn label(&self) -> &Label {
        match self {
            Self::Plain(open) => open.label(),
            Self::Staged(open) => open.label(),
        }
    }
}

impl<F: Folder> Sink<F> {
    /// Checks the config against the input. Changes nothing in the folder.
    pub fn open(config: Config, format: Format, columns: &[String], role: Role, folder: F, instance: Instance) -> Result<Self, Error> {
        // An empty source has no CSV header yet. `begin` checks the fields then.
        let knows_input = role != Role::Committer && (format != Format::Csv || !columns.is_empty());
        if knows_input && let Naming::Template(template) = &config.prefix {
            Router::new(template, config.time_field.as_deref(), format, columns)?;
        }
        let roller = Roller::new(&instance, config.roll_interval_ms);
        let sink =
            Self { config, format, columns: columns.to_vec(), role, folder, instance, transaction: None, roller, may_have_history: true };
        if role == Role::Probe {
            sink.probe()?;
        }
        Ok(sink)
    }

    fn probe(&self) -> Result<(), Error> {
        let marker = marker::read(&self.folder)?.map(|_| marker::NAME);
        let absent = format!("{}.{}.probe", marker::NAME, marker::FolderId::new(self.instance.random).as_str());
        self.folder
            .check_changeable(&absent, marker)
            .map_err(|fault| Error::NotWritable { directory: self.config.directory.clone(), fault })
    }

    /// Begins a transaction; `random` becomes the folder's id if it has none.
    pub fn begin(&mut self, label: &str, random: [u8; 16]) -> Result<(), Error> {
        self.expect(Role::Writer, "begin")?;
        let label = parse(label)?;
        if let Some(open) = &self.transaction {
            return Err(Error::Contract(format!("begin of {label} while {} is open", open.label())));
        }
        self.check_unused(&label)?;
        let folder_id = marker::ensure(&self.folder, random)?;
        self.transaction = Some(match self.published().filter(|_| self.is_plain()) {
            Some(published) => {
                record::ensure(&self.folder)?;
                let header = self.config.header_for(self.format, &self.columns);
                Open::Plain(Transaction::begin(&self.folder, label, folder_id, published, header, self.config.roll_bytes)?)
            }
            None => Open::Staged(Staged::begin(&self.folder, label, folder_id, &self.config, self.format, &self.columns)?),
        });
        Ok(())
    }

    /// Takes the records of a batch and returns those that it cannot take.
    pub fn invoke(&mut self, label: &str, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let mut transaction = self.take(label, "invoke")?;
        let rejections = match &mut transaction {
            Open::Plain(open) => {
                let rejections = batch::write(batch, self.format, self.config.separator, |bytes| open.append(&self.folder, bytes))?;
                open.end_batch(u64::from(batch.count).saturating_sub(rejections.len() as u64))?;
                rejections
            }
            Open::Staged(open) => open.invoke(&self.folder, batch, self.format, self.config.separator, (self.instance.clock)())?,
        };
        // An error drops the transaction, because an unknown part of the batch was written.
        self.transaction = Some(transaction);
        Ok(rejections)
    }

    /// Makes the transaction durable, and frees its memory.
    pub fn precommit(&mut self, label: &str) -> Result<Prepared, Error> {
        let (handle, records) = match self.take(label, "precommit")? {
            Open::Plain(open) => open.precommit(&self.folder).and_then(|(handle, records)| Ok((handle.to_bytes()?, records)))?,
            Open::Staged(open) => open.precommit(&self.folder)?,
        };
        Ok(Prepared { handle, records: u32::try_from(records).ok() })
    }

    /// Makes a prepared transaction visible. With `roll_interval`, it queues it for `tick`.
    pub fn commit(&mut self, label: &str, handle: &[u8]) -> Result<Verdict, Error> {
        self.expect(Role::Committer, "commit")?;
        let (label, directory) = (parse(label)?, &self.config.directory);
        match Handle::parse(handle) {
            Ok(handle) => settle::commit(&self.folder, directory, &label, &handle),
            Err(error) => {
                let handle = StagedHandle::parse(handle).ok_or(error)?;
                staged::settle::commit(&self.folder, directory, self.roller.queue(), &label, &handle, (self.instance.clock)())
            }
        }
    }

    /// Publishes the committed records that are due, or all of them if `last` is set. Returns the
    /// milliseconds until the next call, if one is needed.
    pub fn tick(&mut self, last: bool) -> Result<Option<u32>, Error> {
        self.expect(Role::Committer, "tick")?;
        self.roller.tick(&self.folder, &self.instance, last)
    }

    /// Makes sure that a transaction never becomes visible.
    pub fn abort(&mut self, label: &str) -> Result<(), Error> {
        if self.role == Role::Probe {
            return Err(Error::Contract("abort in a probe".to_owned()));
        }
        let label = parse(label)?;
        self.transaction.take_if(|open| *open.label() == label);
        settle::abort(&self.folder, self.config.prefix.fixed(), &label)
    }

    /// Fails if the label was committed before, even if readers have taken its files.
    fn check_unused(&mut self, label: &Label) -> Result<(), Error> {
        if let Some(published) = self.published() {
            for numbered in [false, true] {
                let name = Published { numbered, ..published.clone() }.name(label, 0);
                if steps::size(&self.folder, &name)?.is_some() {
                    return Err(Error::Taken { label: label.clone(), name });
                }
            }
        }
        if self.may_have_history && self.is_plain() {
            self.may_have_history = steps::size(&self.folder, history::NAME)?.is_some();
        }
        if self.may_have_history && history::has(&self.folder, label)? {
            return Err(Error::Taken { label: label.clone(), name: history::EVIDENCE.to_owned() });
        }
        if record::has(&self.folder, label)? {
            return Err(Error::Taken { label: label.clone(), name: record::EVIDENCE.to_owned() });
        }
        Ok(())
    }

    /// Whether transactions need no stage.
    fn is_plain(&self) -> bool {
        self.config.prefix.fixed().is_some() && self.config.compression == Compression::None && self.config.roll_interval_ms.is_none()
    }

    /// The names of plain transactions with this prefix.
    fn published(&self) -> Option<Published> {
        let prefix = self.config.prefix.fixed()?.clone();
        Some(Published { prefix, extension: self.config.extension_for(self.format), numbered: self.config.roll_bytes.is_some() })
    }

    fn take(&mut self, label: &str, call: &str) -> Result<Open<F>, Error> {
        self.expect(Role::Writer, call)?;
        self.transaction
            .take_if(|open| parse(label).is_ok_and(|label| *open.label() == label))
            .ok_or_else(|| Error::Contract(format!("{call} of {label:?}, which is not open here")))
    }

    fn expect(&self, role: Role, call: &str) -> Result<(), Error> {
        if self.role == role { Ok(()) } else { Err(Error::Contract(format!("{call} in a {:?}", self.role))) }
    }
}

fn parse(label: &str) -> Result<Label, Error> {
    Label::parse(label).ok_or_else(|| Error::Contract(format!("{label:?} is not a valid label")))
}
