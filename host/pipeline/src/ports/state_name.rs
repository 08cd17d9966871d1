//! The names of a window's files.

use std::fmt;

use weir_protocol::{Epoch, Generation, SplitId};

/// The prefix of the id of a split that is a window's output file.
pub(crate) const SPLIT_PREFIX: &str = "window:";

/// What a window's file holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// The open windows, or a change to them.
    State,
    /// The rows of the windows that closed in one epoch.
    Rows,
    /// The late records of one epoch.
    Late,
}

impl FileKind {
    fn extension(self) -> &'static str {
        match self {
            Self::State => "state",
            Self::Rows => "rows",
            Self::Late => "late",
        }
    }
}

/// The name of a window's file, such as `e12-g3-5f0c9a1be2d47788.state`, or for a change file
/// `e12-g3-5f0c9a1be2d47788-on7.state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileName {
    /// The epoch that wrote the file.
    pub epoch: Epoch,
    /// The generation that wrote the file.
    pub generation: Generation,
    /// What the file holds.
    pub kind: FileKind,
    /// For a change file, the epoch of the previous file in its chain.
    pub builds_on: Option<Epoch>,
    /// A random number that keeps names unique, because a restored ledger repeats epochs and
    /// generations.
    pub(crate) random: u64,
}

impl FileName {
    /// Parses a file's name. Returns `None` for a name that Weir did not make.
    pub fn parse(name: &str) -> Option<Self> {
        let (stem, extension) = name.strip_prefix('e')?.split_once('.')?;
        let (epoch, rest) = stem.split_once("-g")?;
        let (generation, random) = rest.split_once('-')?;
        let (random, builds_on) = match random.split_once("-on") {
            Some((random, epoch)) => (random, Some(Epoch(epoch.parse().ok()?))),
            None => (random, None),
        };
        Some(Self {
            epoch: Epoch(epoch.parse().ok()?),
            generation: Generation(generation.parse().ok()?),
            kind: [FileKind::State, FileKind::Rows, FileKind::Late]
                .into_iter()
                .find(|kind| kind.extension() == extension)?,
            builds_on,
            random: u64::from_str_radix(random, 16).ok()?,
        })
    }

    /// The file that a split reads, if the split is a window's output.
    pub fn of_split(split: &SplitId) -> Option<Self> {
        Self::parse(split.as_str().strip_prefix(SPLIT_PREFIX)?)
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "e{}-g{}-{:016x}",
            self.epoch, self.generation, self.random
        )?;
        if let Some(epoch) = self.builds_on {
            write!(f, "-on{epoch}")?;
        }
        write!(f, ".{}", self.kind.extension())
    }
}
