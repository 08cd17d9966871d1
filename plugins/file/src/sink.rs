//! The sink: an instance with its config and its folder.

use std::time::SystemTime;

use weir_sdk::files::{Compression, lines};
use weir_sdk::{
    Batch, Format, Input, Prepared, Rejection, Role, Timer, Transaction, Verdict, Wishes,
};

use crate::config::Config;
use crate::error::Error;
use crate::folder::{Folder, steps};
use crate::handle::Handle;
use crate::name::{Label, Published, is_visible};
use crate::roll::Roller;
use crate::settle;
use crate::staged::handle::StagedHandle;
use crate::staged::{self, Staged, history};
use crate::transaction::Transaction as Plain;
use crate::{marker, record};

/// The facts that an instance gets from its host.
pub struct Instance {
    /// Names the sink's queue. It stays the same across restarts.
    pub owner: String,
    /// The host ends a call that takes longer.
    pub call_limit_ms: u32,
    /// Must differ between instances: the names of rolls derive from it.
    pub random: [u8; 16],
    /// Returns new random bytes, for the id of a folder that has none.
    pub draw: fn() -> [u8; 16],
    /// Returns the milliseconds since 1970.
    pub clock: fn() -> i64,
}

impl Instance {
    /// An instance on the system's clock.
    pub fn new(pipeline: &str, sink: &str, call_limit_ms: u32, draw: fn() -> [u8; 16]) -> Self {
        let clock = || {
            SystemTime::UNIX_EPOCH
                .elapsed()
                .map_or(0, |since| since.as_millis() as i64)
        };
        Self {
            owner: format!("{pipeline}.{sink}"),
            call_limit_ms,
            random: draw(),
            draw,
            clock,
        }
    }
}

/// An opened sink.
pub struct Sink<F: Folder> {
    config: Config,
    input: Input,
    role: Role,
    folder: F,
    instance: Instance,
    roller: Roller<F>,
    /// Cleared when a plain sink finds no history, so that it looks only once.
    may_have_history: bool,
}

/// An open transaction.
pub struct Open<F: Folder>(Layout<F>);

enum Layout<F: Folder> {
    Plain(Box<Plain<F>>),
    Staged(Box<Staged<F>>),
}

impl<F: Folder> Sink<F> {
    /// Checks the config against the input. Changes nothing in the folder.
    pub fn new(
        config: Config,
        format: Format,
        columns: &[String],
        role: Role,
        folder: F,
        instance: Instance,
    ) -> Result<Self, Error> {
        let input = Input {
            format,
            columns: columns.to_vec(),
        };
        config.files.ask_for_headers();
        config.files.check_input(&input, role)?;
        let roller = Roller::new(&instance, config.roll_interval_ms);
        let sink = Self {
            config,
            input,
            role,
            folder,
            instance,
            roller,
            may_have_history: true,
        };
        if role == Role::Probe {
            sink.probe()?;
        }
        Ok(sink)
    }

    /// Finds a published file whose label contains `mark`. Files in subfolders and rolled files are
    /// known by their history, unless the folder has been emptied.
    pub fn find_earlier_run(&self, mark: &str) -> Option<String> {
        let visible = self.folder.names(&is_visible).ok()?;
        if let Some(name) = visible.iter().find(|name| name.contains(mark)) {
            return Some(format!("the folder has the file {name}"));
        }
        visible.first()?;
        let history = self.folder.names_in(history::NAME).ok()?;
        let name = history.iter().find(|name| name.contains(mark))?;
        Some(format!(
            "the folder has files, and {}/{name} lists its commits",
            history::NAME
        ))
    }

    fn probe(&self) -> Result<(), Error> {
        let marker = marker::read(&self.folder)?.map(|_| marker::NAME);
        let absent = format!(
            "{}.{}.probe",
            marker::NAME,
            marker::FolderId::new(self.instance.random).as_str()
        );
        self.folder
            .check_changeable(&absent, marker)
            .map_err(|fault| Error::NotWritable {
                directory: self.config.directory.clone(),
                fault,
            })
    }

    /// Fails if the label was committed before, even if readers have taken its files.
    fn check_unused(&mut self, label: &Label) -> Result<(), Error> {
        let taken = |name: &str| {
            Err(Error::Taken {
                label: label.clone(),
                name: name.to_owned(),
            })
        };
        if let Some(published) = self.published() {
            for numbered in [false, true] {
                let name = Published {
                    numbered,
                    ..published.clone()
                }
                .name(label, 0);
                if steps::size(&self.folder, &name)?.is_some() {
                    return taken(&name);
                }
            }
        }
        if self.may_have_history && self.is_plain() {
            self.may_have_history = steps::size(&self.folder, history::NAME)?.is_some();
        }
        if self.may_have_history && history::has(&self.folder, label)? {
            return taken(history::EVIDENCE);
        }
        if record::has(&self.folder, label)? {
            return taken(record::EVIDENCE);
        }
        Ok(())
    }

    /// Whether transactions need no stage.
    fn is_plain(&self) -> bool {
        let Config {
            prefix,
            files,
            roll_interval_ms,
            ..
        } = &self.config;
        prefix.is_some()
            && files.compression == Compression::None
            && !files.is_parquet()
            && roll_interval_ms.is_none()
    }

    /// The names of plain transactions with this prefix.
    fn published(&self) -> Option<Published> {
        let prefix = self.config.prefix.clone()?;
        let files = &self.config.files;
        Some(Published {
            prefix,
            extension: files.plain_extension(self.input.format),
            numbered: files.roll_bytes.is_some(),
        })
    }
}

impl<F: Folder> weir_sdk::Sink for Sink<F> {
    type Open = Open<F>;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        let label = parse(&transaction.label)?;
        self.check_unused(&label)?;
        let folder_id = marker::ensure(&self.folder, (self.instance.draw)())?;
        Ok(Open(match self.published().filter(|_| self.is_plain()) {
            Some(published) => {
                record::ensure(&self.folder)?;
                let header = self.config.files.header_line(&self.input);
                Layout::Plain(Box::new(Plain::begin(
                    &self.folder,
                    label,
                    folder_id,
                    published,
                    header,
                    self.config.files.roll_bytes,
                )?))
            }
            None => Layout::Staged(Box::new(Staged::begin(
                &self.folder,
                label,
                folder_id,
                &self.config,
                &self.input,
            )?)),
        }))
    }

    fn invoke(
        &mut self,
        mut transaction: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let rejections = match &mut transaction.0 {
            Layout::Plain(open) => {
                let rejections = lines::write(
                    batch,
                    self.input.format,
                    self.config.files.separator,
                    |bytes| open.append(&self.folder, bytes),
                )?;
                open.end_batch(u64::from(batch.count).saturating_sub(rejections.len() as u64))?;
                rejections
            }
            Layout::Staged(open) => open.invoke(&self.folder, batch, (self.instance.clock)())?,
        };
        Ok((transaction, rejections))
    }

    fn precommit(&mut self, transaction: Self::Open) -> Result<Prepared, Error> {
        let (handle, records) = match transaction.0 {
            Layout::Plain(open) => open.precommit(&self.folder)?,
            Layout::Staged(open) => open.precommit(&self.folder)?,
        };
        Ok(Prepared {
            handle,
            records: u32::try_from(records).ok(),
        })
    }

    /// Makes a prepared transaction visible. With `roll_interval`, it queues it for `tick`.
    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        if self.role != Role::Committer {
            return Err(Error::Contract(format!(
                "commit in an instance with {:?}",
                self.role
            )));
        }
        let label = parse(label)?;
        let directory = &self.config.directory;
        match Handle::parse(handle) {
            Ok(handle) => settle::commit(&self.folder, directory, &label, &handle),
            Err(error) => {
                let handle = StagedHandle::parse(handle).ok_or(error)?;
                staged::settle::commit(
                    &self.folder,
                    directory,
                    self.roller.queue(),
                    &label,
                    &handle,
                    (self.instance.clock)(),
                )
            }
        }
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        settle::abort(&self.folder, self.config.prefix.as_ref(), &parse(label)?)
    }
}

impl<F: Folder> Timer for Sink<F> {
    /// Publishes the committed records that are due.
    fn tick(&mut self, last: bool) -> Result<Option<u32>, Error> {
        self.roller.tick(&self.folder, &self.instance, last)
    }
}

fn parse(label: &str) -> Result<Label, Error> {
    Label::parse(label).ok_or_else(|| Error::Contract(format!("{label:?} is not a valid label")))
}
