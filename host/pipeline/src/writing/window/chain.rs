//! The files of a window's state: a base snapshot, and change files on top of it.
//! docs/internals/design/windows.md has the reasons.

use weir_protocol::Epoch;
use weir_protocol::window::{StateFile, WindowState};
use weir_records::schema::Schema;
use weir_steps::window::Groups;

use super::merge::compute;
use super::watermark::SavedTimes;
use super::{FileKind, FileName, WindowSetup, files};
use crate::base::codes;
use crate::base::stop::Stop;

/// The most files in a chain. Each decision lists them, and a start reads them.
const MAX_FILES: usize = 16;

/// The state files that together give the open windows, oldest first.
#[derive(Default)]
pub(super) struct StateChain(Vec<ChainFile>);

struct ChainFile {
    file: StateFile,
    /// The memory that the file's groups take. Unlike the file's size, this can be compared with
    /// the open windows.
    weight: u64,
}

/// The contents of a state file, without its header. The order of its values is part of the stored
/// format.
pub(super) struct StateContents {
    bytes: Vec<u8>,
    weight: u64,
}

impl StateContents {
    pub(super) fn of(times: &SavedTimes, groups: &Groups) -> Result<Self, Stop> {
        let mut bytes = Vec::new();
        compute(|| files::append(&mut bytes, &(&times.seen, groups, &times.arrivals)))?;
        Ok(Self {
            bytes,
            weight: groups.memory(),
        })
    }
}

fn decode(bytes: &[u8]) -> Result<(SavedTimes, Groups, Schema), super::files::DecodeError> {
    let ((seen, groups), rest) = compute(|| postcard::take_from_bytes(bytes))?;
    // Files of version 0.2.0 end here.
    let (arrivals, rest) = if rest.is_empty() {
        Default::default()
    } else {
        postcard::take_from_bytes(rest)?
    };
    let schema = if rest.is_empty() {
        Schema::default()
    } else {
        postcard::from_bytes(rest)?
    };
    Ok((SavedTimes { seen, arrivals }, groups, schema))
}

/// The state that results from merging several files of a chain.
#[derive(Default)]
pub(super) struct LoadedState {
    pub(super) chain: StateChain,
    /// The event times from the newest of the files.
    pub(super) times: SavedTimes,
    pub(super) schema: Schema,
    pub(super) groups: Groups,
}

impl LoadedState {
    /// Reads a decided state, and checks that it has every record.
    pub(super) async fn load(setup: &WindowSetup, state: &WindowState) -> Result<Self, Stop> {
        let sum = Self::read(setup, state.files.clone(), state.closed_ms).await?;
        match (sum.groups.records(), state.files.last()) {
            (found, Some(newest)) if found != state.held => Err(setup.files.gone(
                &newest.name,
                &format!(
                    "brings the state to {found} records, but the checkpoint expects {}",
                    state.held
                ),
            )),
            _ => Ok(sum),
        }
    }

    /// Reads and merges state files. Leaves out the windows that start before `closed`.
    async fn read(
        setup: &WindowSetup,
        files: Vec<StateFile>,
        closed: Option<i64>,
    ) -> Result<Self, Stop> {
        let mut sum = Self::default();
        for file in files {
            let bytes = setup.files.read(&file.name, Some(file.hash)).await?;
            let (times, mut more, schema) =
                decode(&bytes).map_err(|error| setup.files.undecodable(&file.name, &error))?;
            sum.chain.0.push(ChainFile {
                file,
                weight: more.memory(),
            });
            sum.times = times;
            sum.schema = schema;
            compute(|| {
                more.take_before(closed.unwrap_or(i64::MIN));
                sum.groups.merge(&setup.step.window, more);
            });
        }
        Ok(sum)
    }
}

/// A window's whole state in memory, after an epoch.
pub(super) struct LatestState<'a> {
    pub(super) times: &'a SavedTimes,
    pub(super) groups: &'a Groups,
    pub(super) closed: Option<i64>,
    pub(super) schema: &'a Schema,
}

impl StateChain {
    pub(super) fn files(&self) -> Vec<StateFile> {
        self.0.iter().map(|link| link.file.clone()).collect()
    }

    /// Writes an epoch's one state file. `change` holds the epoch's records in open windows.
    pub(super) async fn extend(
        &mut self,
        setup: &WindowSetup,
        epoch: Epoch,
        change: StateContents,
        latest: LatestState<'_>,
    ) -> Result<(), Stop> {
        let weights: Vec<_> = self.0.iter().map(|link| link.weight).collect();
        let replaced =
            self.0
                .split_off(files_kept(&weights, change.weight, latest.groups.memory()));
        let change = match (self.0.is_empty(), replaced.is_empty()) {
            (true, _) => None,
            (false, true) => Some(change),
            (false, false) => fold(setup, replaced, change, &latest).await?,
        };
        let StateContents { mut bytes, weight } = match change {
            Some(change) => change,
            None => {
                self.0.clear();
                StateContents::of(latest.times, latest.groups)?
            }
        };
        if latest.schema.id() != 0 {
            files::append(&mut bytes, latest.schema)?;
        }
        let builds_on = self
            .0
            .last()
            .and_then(|link| FileName::parse(&link.file.name))
            .map(|file| file.epoch);
        self.0.push(ChainFile {
            file: setup
                .files
                .write(FileKind::State, epoch, builds_on, bytes)
                .await?,
            weight,
        });
        Ok(())
    }

    /// Checks that the store still lists every file of the chain. If one is missing, returns its
    /// name and clears the chain, so that the next file is a base.
    pub(super) fn take_missing(&mut self, listed: &[FileName]) -> Option<String> {
        let is_listed = |link: &&ChainFile| {
            FileName::parse(&link.file.name).is_some_and(|file| listed.contains(&file))
        };
        let missing = self
            .0
            .iter()
            .find(|link| !is_listed(link))?
            .file
            .name
            .clone();
        self.0.clear();
        Some(missing)
    }
}

/// Merges several change files and the epoch's change into one. Returns `None` if a file is lost,
/// in which case the caller writes a base from memory.
async fn fold(
    setup: &WindowSetup,
    replaced: Vec<ChainFile>,
    change: StateContents,
    latest: &LatestState<'_>,
) -> Result<Option<StateContents>, Stop> {
    let mut groups = match LoadedState::read(
        setup,
        replaced.into_iter().map(|link| link.file).collect(),
        latest.closed,
    )
    .await
    {
        Ok(sum) => sum.groups,
        Err(stop) if stop.code == codes::STATE_GONE => return Ok(None),
        Err(stop) => return Err(stop),
    };
    let (_, newest, _) = decode(&change.bytes)
        .map_err(|error| Stop::internal(format!("cannot decode a window's change: {error}")))?;
    compute(|| groups.merge(&setup.step.window, newest));
    StateContents::of(latest.times, &groups).map(Some)
}

/// The number of a chain's files that stay when an epoch's file is added. The new file replaces the
/// others, and is a base if none stays. All arguments are sizes in memory, and `open` is that of
/// the open windows.
fn files_kept(weights: &[u64], change: u64, open: u64) -> usize {
    if weights.iter().sum::<u64>() + change >= 2 * open {
        return 0;
    }
    let mut kept = weights.len();
    let mut folded = change;
    while weights.len() >= MAX_FILES
        && let Some(next) = kept.checked_sub(1).and_then(|last| weights.get(last))
        && (kept >= MAX_FILES || *next <= 2 * folded)
    {
        kept -= 1;
        folded += next;
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This is the worst case for merging change files: no two changes share a key.
    #[test]
    fn a_chain_stays_short_and_small_changes_cost_little() {
        const EPOCHS: u64 = 50_000;
        for (open, change) in [(1_000_000, 100), (1_000_000, 1), (1_000, 0)] {
            let mut weights = vec![open];
            let mut written = 0;
            for _ in 0..EPOCHS {
                let replaced: u64 = weights
                    .split_off(files_kept(&weights, change, open))
                    .iter()
                    .sum();
                let file = if weights.is_empty() {
                    open
                } else {
                    replaced + change
                };
                weights.push(file);
                written += file;
                assert!(
                    weights.len() <= MAX_FILES && weights.iter().sum::<u64>() < 2 * open,
                    "{weights:?}"
                );
            }
            assert!(written / EPOCHS <= 12 * change, "{written}");
        }
    }
}
