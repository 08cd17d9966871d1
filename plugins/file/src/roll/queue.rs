//! A sink's queue: the hidden folder with its committed segments and unfinished rolls.
//!
//! Each entry is a folder, and its name holds its state. So one rename changes a state, and of two
//! processes that try it, only one succeeds.

use std::fmt;

use crate::error::Error;
use crate::folder::{Folder, steps};
use crate::name::Label;
use weir_sdk::files::escape;

/// The folder with the queues of all sinks.
pub(crate) const NAME: &str = ".weir-queue";
const DAMAGED: &str = ".damaged";

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Queue(String);

/// The entries of a queue.
pub(super) struct Listing {
    pub(super) segments: Vec<Segment>,
    pub(super) rolls: Vec<Roll>,
    pub(super) damaged: Vec<String>,
}

impl Queue {
    pub(crate) fn of(owner: &str) -> Self {
        let mut path = format!("{NAME}/");
        escape(owner.as_bytes(), &mut path);
        Self(path)
    }

    pub(super) fn all(folder: &impl Folder) -> Result<Vec<Self>, Error> {
        Ok(steps::list(folder, NAME)?
            .iter()
            .filter(|name| !name.starts_with('.'))
            .map(|name| Self(format!("{NAME}/{name}")))
            .collect())
    }

    pub(crate) fn path(&self) -> &str {
        &self.0
    }

    /// The path of an entry.
    pub(crate) fn at(&self, entry: &dyn fmt::Display) -> String {
        format!("{}/{entry}", self.0)
    }

    pub(super) fn list(&self, folder: &impl Folder) -> Result<Listing, Error> {
        let names = steps::list(folder, &self.0)?;
        Ok(Listing {
            segments: names
                .iter()
                .filter_map(|name| Segment::parse(name))
                .collect(),
            rolls: names.iter().filter_map(|name| Roll::parse(name)).collect(),
            damaged: names
                .iter()
                .filter(|name| name.ends_with(DAMAGED))
                .map(|name| self.at(name))
                .collect(),
        })
    }

    /// Keeps an unreadable entry for the operator. Does nothing if another process has moved it.
    pub(super) fn set_aside(
        &self,
        folder: &impl Folder,
        path: &str,
        entry: &dyn fmt::Display,
    ) -> Result<(), Error> {
        if steps::rename(folder, path, &(self.at(entry) + DAMAGED))? {
            steps::sync(folder, &self.0)?;
        }
        Ok(())
    }
}

/// The name of a committed segment.
pub(crate) struct Segment {
    /// When its records should become visible, since 1970.
    pub(crate) due_ms: i64,
    pub(crate) bytes: u64,
    pub(crate) label: Label,
}

impl Segment {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let [label, due_ms, bytes, "segment"] = *name.split('.').collect::<Vec<_>>() else {
            return None;
        };
        Some(Self {
            due_ms: due_ms.parse().ok()?,
            bytes: bytes.parse().ok()?,
            label: Label::parse(label)?,
        })
    }
}

impl fmt::Display for Segment {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}.{}.segment", self.label, self.due_ms, self.bytes)
    }
}

/// The name of a roll. Its id is random and its state only advances, so no name is used twice.
#[derive(Clone, Copy)]
pub(super) struct Roll {
    pub(super) id: u128,
    pub(super) due_ms: i64,
    pub(super) state: State,
}

#[derive(Clone, Copy)]
pub(super) enum State {
    /// The segments hold the records. Any number of attempts copy them.
    Joining,
    /// The files of this attempt replace the segments in its manifest.
    Joined { attempt: u128 },
    /// The files are published, and their segments are removed. Or the roll was given up, and it
    /// still has all its segments.
    Done,
}

impl Roll {
    fn parse(name: &str) -> Option<Self> {
        let hex = |text| u128::from_str_radix(text, 16).ok();
        let (id, due_ms, state) = match *name.split('.').collect::<Vec<_>>() {
            [id, due_ms, "joining"] => (id, due_ms, State::Joining),
            [id, due_ms, attempt, "joined"] => (
                id,
                due_ms,
                State::Joined {
                    attempt: hex(attempt)?,
                },
            ),
            [id, due_ms, "done"] => (id, due_ms, State::Done),
            _ => return None,
        };
        Some(Self {
            id: hex(id)?,
            due_ms: due_ms.parse().ok()?,
            state,
        })
    }
}

impl fmt::Display for Roll {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:x}.{}.", self.id, self.due_ms)?;
        match self.state {
            State::Joining => out.write_str("joining"),
            State::Joined { attempt } => write!(out, "{attempt:x}.joined"),
            State::Done => out.write_str("done"),
        }
    }
}

/// The path of an attempt's manifest in the folder of a roll.
pub(super) fn manifest_of(roll: &str, attempt: u128) -> String {
    format!("{roll}/.{attempt:032x}")
}
