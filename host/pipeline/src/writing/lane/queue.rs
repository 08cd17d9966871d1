//! Chooses the split that a lane reads next, and keeps a bounded number of readers open.

use std::collections::{BTreeMap, HashSet, VecDeque};

use weir_protocol::SplitId;
use weir_records::source::SplitReader;

use super::LaneOutput;

/// The limit on readers open in the middle of a split. At the limit, a reader is closed before
/// another one opens.
const MAX_OPEN_READERS: usize = 64;
/// The most readers that stay open while their splits have nothing new. Other idle splits are
/// opened again at their position.
const MAX_IDLE_READERS: usize = 128;

#[derive(Default)]
pub(super) struct SplitQueue {
    /// Whether the first split is read until it has no more records. Otherwise splits take turns.
    keeps_order: bool,
    /// Splits that may have something to read.
    waiting: VecDeque<SplitId>,
    /// Open readers of waiting splits.
    readers: BTreeMap<SplitId, Box<dyn SplitReader>>,
    /// Open readers of splits that had nothing new.
    idle: BTreeMap<SplitId, Box<dyn SplitReader>>,
}

impl SplitQueue {
    pub(super) fn new(keeps_order: bool) -> Self {
        Self {
            keeps_order,
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = &SplitId> {
        self.waiting.iter()
    }

    /// Adds splits, which are in reading order. If the lane keeps that order, splits that are
    /// already waiting are reordered too, as they would be after a restart.
    pub(super) fn add(&mut self, mut splits: Vec<SplitId>) {
        self.readers.extend(
            splits
                .iter()
                .filter_map(|split| self.idle.remove_entry(split)),
        );
        if self.keeps_order {
            let listed: HashSet<&SplitId> = splits.iter().collect();
            self.waiting.retain(|split| !listed.contains(split));
        } else {
            let waiting: HashSet<&SplitId> = self.waiting.iter().collect();
            splits.retain(|split| !waiting.contains(split));
        }
        self.waiting.extend(splits);
    }

    /// The split whose turn it is, and its reader if that is open.
    pub(super) fn pop(&mut self) -> Option<(SplitId, Option<Box<dyn SplitReader>>)> {
        let split = self.waiting.pop_front()?;
        let reader = self.readers.remove(&split);
        Some((split, reader))
    }

    /// Takes back a split that has more records, and chooses the next one.
    pub(super) fn put_back(
        &mut self,
        split: SplitId,
        reader: Box<dyn SplitReader>,
        output: &LaneOutput,
    ) {
        let same = self.waiting.len();
        self.waiting.push_back(split.clone());
        let (next, is_urgent) = output
            .most_urgent(self.waiting.iter())
            .unwrap_or((if self.keeps_order { same } else { 0 }, false));
        let must_open = next != same
            && self
                .waiting
                .get(next)
                .is_some_and(|next| !self.readers.contains_key(next));
        let needs_room = must_open && self.readers.len() + 1 >= MAX_OPEN_READERS;
        // Closing a compressed file in each round would decompress its beginning again and again.
        let stays = needs_room && reader.is_costly_to_reopen() && !is_urgent;
        if stays || !needs_room {
            self.readers.insert(split, reader);
        }
        self.waiting.rotate_left(if stays { same } else { next });
    }

    /// Keeps the reader of an idle split open for its next turn, unless [`MAX_IDLE_READERS`] are
    /// open.
    pub(super) fn rest(&mut self, split: SplitId, reader: Box<dyn SplitReader>) {
        if self.idle.len() < MAX_IDLE_READERS {
            self.idle.insert(split, reader);
        }
    }
}
