//! One process's attempt to join the segments of a roll into files.
//!
//! An attempt writes only to files of its own, so a frozen process cannot change another's files
//! when it wakes up. It wins by renaming the roll.

use std::collections::BTreeMap;

use super::queue::{Queue, Roll, Segment, State, manifest_of};
use crate::error::{During, Error};
use crate::folder::{Folder, if_present, steps};
use crate::staged::FILES;
use crate::staged::files::{Files, Layout};
use crate::staged::segment::Reader;

/// The most segments of a roll. The others go into the next roll.
const SEGMENTS: usize = 20_000;

pub(super) struct Attempt<F: Folder> {
    queue: Queue,
    roll: Roll,
    id: u128,
    /// Ordered by epoch, so that a file keeps the order of reading.
    waiting: BTreeMap<(u64, String), Segment>,
    reading: Option<(Segment, Reader, Layout)>,
    copied: Vec<String>,
    files: Files<F>,
}

enum Progress {
    More,
    Complete,
    /// A segment ended early, and the files hold a part of it.
    Spoiled,
}

impl<F: Folder> Attempt<F> {
    /// Plans to join the segments that are in the roll already, and those in `queued`.
    pub(super) fn new(
        folder: &F,
        queue: &Queue,
        roll: Roll,
        id: u128,
        queued: Vec<Segment>,
    ) -> Result<Self, Error> {
        let path = queue.at(&roll);
        let mut waiting = BTreeMap::new();
        for segment in steps::list(folder, &path)?
            .iter()
            .filter_map(|name| Segment::parse(name))
            .chain(queued)
        {
            waiting.insert(
                (
                    segment
                        .label
                        .around_epoch()
                        .map_or(0, |(_, epoch, _)| epoch),
                    segment.to_string(),
                ),
                segment,
            );
        }
        Ok(Self {
            queue: queue.clone(),
            roll,
            id,
            waiting,
            reading: None,
            copied: Vec::new(),
            files: Files::new(manifest_of(&path, id)),
        })
    }

    pub(super) fn queue(&self) -> &Queue {
        &self.queue
    }

    /// Does a short piece of work. Returns the attempt if it has more to do.
    pub(super) fn advance(mut self, folder: &F) -> Result<Option<Self>, Error> {
        let path = self.queue.at(&self.roll);
        let failure = match self.step(folder, &path) {
            Ok(Progress::More) => return Ok(Some(self)),
            Ok(Progress::Complete) => match self.files.finish(folder, self.copied) {
                Ok(_) => {
                    // The files stay even if this fails: the rename may have happened.
                    steps::rename(
                        folder,
                        &path,
                        &self.queue.at(&Roll {
                            state: State::Joined { attempt: self.id },
                            ..self.roll
                        }),
                    )?;
                    return Ok(None);
                }
                Err(error) => Some(error),
            },
            Ok(Progress::Spoiled) => None,
            Err(error) => Some(error),
        };
        // Frees the space now, or each retry on a full disk would leave another copy.
        let own = manifest_of(&path, self.id);
        let copies = steps::list(folder, &path)?
            .into_iter()
            .filter(|name| Segment::parse(name).is_none());
        let (own, others): (Vec<_>, Vec<_>) = copies
            .map(|name| format!("{path}/{name}"))
            .partition(|file| file.starts_with(&own));
        for file in own {
            steps::remove(folder, &file)?;
        }
        match failure {
            // If the roll is gone, the step failed only because another attempt has won.
            Some(error) if steps::size(folder, &path)?.is_some() => {
                // The copies of cut-off attempts may fill the disk. They can be removed only when
                // no attempt can win, so this gives the roll up.
                if !others.is_empty() {
                    steps::rename(
                        folder,
                        &path,
                        &self.queue.at(&Roll {
                            state: State::Done,
                            ..self.roll
                        }),
                    )?;
                }
                Err(error)
            }
            _ => Ok(None),
        }
    }

    fn step(&mut self, folder: &F, path: &str) -> Result<Progress, Error> {
        if let Some((segment, reader, layout)) = &mut self.reading {
            if reader.at_end() {
                self.copied.push(segment.to_string());
                self.reading = None;
            } else if let Some((stem, chunk)) = reader.frame(folder)? {
                self.files
                    .append(folder, &segment.label, layout, stem, chunk)?;
            } else {
                self.queue
                    .set_aside(folder, &format!("{path}/{segment}"), segment)?;
                return Ok(Progress::Spoiled);
            }
        } else if self.copied.len() < SEGMENTS
            && self.files.count() < FILES.into()
            && let Some((_, segment)) = self.waiting.pop_first()
        {
            self.claim(folder, path, segment)?;
        } else if !self.files.sync_next(folder)? {
            return Ok(Progress::Complete);
        }
        Ok(Progress::More)
    }

    /// Moves a segment into the roll and opens it there. Skips it if another roll has it.
    fn claim(&mut self, folder: &F, path: &str, segment: Segment) -> Result<(), Error> {
        let claimed = format!("{path}/{segment}");
        if_present(folder.rename(&self.queue.at(&segment), &claimed))
            .during(|| format!("move {segment} into {path}"))?;
        if steps::size(folder, &claimed)?.is_some() {
            match Reader::open(folder, &claimed, segment.bytes)? {
                Some((reader, layout)) => self.reading = Some((segment, reader, layout)),
                None => self.queue.set_aside(folder, &claimed, &segment)?,
            }
        }
        Ok(())
    }
}
