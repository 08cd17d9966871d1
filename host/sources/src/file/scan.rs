//! Finds out which file on disk belongs to which split, through rotations, restores and edits.
//!
//! A *known* file has at least one split. A *found* file is one that the current scan sees on disk.
//! A scan matches the two, and then acts on the result. Each module uses only those that follow it.
//!
//! | modules | task |
//! | --- | --- |
//! | `tracker` | finds a split's file for its reader, and records the reader's progress |
//! | `discover` | runs one scan, and lists the splits to read |
//! | `forget` | finds the splits whose positions the ledger no longer needs |
//! | `replacements` | handles a file that comes again under a known name |
//! | `corrections`, `relocate` | continue a half-read file after a user has edited it |
//! | `known_files` | continues, awaits or reports each known file |
//! | `held_files` | keeps followed files open, in case they are unlinked |
//! | `new_files`, `copies`, `restores` | decide which found files are really new |
//! | `new_splits` | creates the splits of a new file |
//! | `reconciler`, `lookup` | hold the state that those steps share |
//! | `recheck` | postpones the files that were rotated during the scan |
//! | `matching`, `candidates`, `compare` | pair the found files with the known ones |
//! | `finished` | confirms the match of a finished file by its checksums |
//! | `known`, `found` | describe the known files, and collect the found ones |
//! | `scanner` | holds what the scans and the readers of one generation share |
//! | `history`, `state` | remember files across generations, and in the ledger |
//! | `cache`, `decided` | remember the previous scan, and the ledger's positions |
//! | `contents`, `rank`, `names` | compare one found file with one split |
//! | `ranges` | divides a large file among the lanes |
//! | `watch`, `timeouts` | say when to scan again, and how long to wait |

mod cache;
mod candidates;
mod compare;
mod contents;
mod copies;
mod corrections;
pub(super) mod decided;
mod discover;
mod finished;
mod forget;
mod found;
mod held_files;
pub(super) mod history;
mod known;
mod known_files;
mod lookup;
mod matching;
mod names;
mod new_files;
mod new_splits;
pub(super) mod ranges;
mod rank;
mod recheck;
pub(super) mod reconciler;
mod relocate;
mod replacements;
mod restores;
pub(super) mod scanner;
mod state;
pub(super) mod timeouts;
pub(super) mod tracker;
pub(super) mod watch;
