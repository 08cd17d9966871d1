//! File observations that the ledger stores in addition to positions, so that they survive a
//! restart.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;
use weir_records::source::MAX_SIGHTING_BYTES;

use super::discover::Decided;
use super::history::History;
use crate::file::place::Place;

const VERSION: u32 = 1;

/// Observations that the decided positions do not contain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sighting {
    v: u32,
    /// Changes at or after this time, in nanoseconds since 1970, may be unseen.
    pub(super) looked: Option<u64>,
    /// The farthest positions, if they differ from the decided ones.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) files: BTreeMap<SplitId, Place>,
    /// Splits whose files were not found.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) gone: BTreeSet<SplitId>,
    /// Files that have no whole line yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) partial: Vec<Partial>,
}

/// A file that has no whole line yet, and so no split.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Partial {
    pub(super) inode: u64,
    pub(super) size: u64,
    pub(super) path: String,
}

impl Sighting {
    /// Collects the undecided state. Omits less important entries if space runs out; those files
    /// are then identified by their older metadata.
    pub(super) fn of(history: &History, decided: &Decided) -> Self {
        let mut sighting = Self {
            v: VERSION,
            looked: history.looked,
            partial: history.partial.values().cloned().collect(),
            ..Self::default()
        };
        let mut room = MAX_SIGHTING_BYTES / 2;
        let mut lesser = Vec::new();
        for (split, state) in &history.files {
            match decided.get(split).map(|decided| &*decided.place) {
                Some(place)
                    if place.progress() >= state.place.progress()
                        && place.seen >= state.place.seen =>
                {
                    if state.place.gone && !place.gone {
                        sighting.gone.insert(split.clone());
                    } else if *state.place != *place && !state.place.gone {
                        lesser.push((split, &state.place));
                    }
                }
                Some(_) | None => {
                    room = room.saturating_sub(Self::bytes(split, &state.place));
                    sighting
                        .files
                        .insert(split.clone(), Place::clone(&state.place));
                }
            }
        }
        for (split, place) in lesser {
            let bytes = Self::bytes(split, place);
            if bytes <= room {
                room -= bytes;
                sighting.files.insert(split.clone(), Place::clone(place));
            }
        }
        sighting
    }

    /// Estimates the encoded size of an entry.
    fn bytes(split: &SplitId, place: &Place) -> usize {
        split.as_str().len() + place.path.len() + 400
    }

    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        serde_json::to_vec(self)
            .ok()
            .filter(|bytes| bytes.len() <= MAX_SIGHTING_BYTES)
    }

    /// Returns `None` for another version or invalid data. A sighting is only evidence, so the
    /// source continues without it.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes)
            .ok()
            .filter(|sighting: &Self| sighting.v == VERSION)
    }
}
