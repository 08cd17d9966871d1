//! Ranks how certainly a file on disk is a split's file. This is a pure decision table, and the
//! tests cover it row by row.
//!
//! Contents alone are not enough: two logs may begin with the same banner, and a nightly job may
//! write the same data again. So the table also uses the inode, the creation time, the name, and
//! the modification time, which copies and compressed files keep.

use std::path::{Path, PathBuf};

use super::names::{family, is_derived, same_end};
use crate::common::config::Identity;
use crate::common::identity::FileId;
use crate::common::position::FilePosition;

/// The number of matching bytes before a position that proves identical contents.
const ENOUGH_BYTES: u64 = 256;

/// Archives round times to one second, and some to two seconds.
const TIMES_KEPT_WITHIN_NANOS: u64 = 2_000_000_000;

/// The metadata of a found file, as the ranking compares it with a position.
#[derive(Clone, Copy, Debug)]
pub(super) struct FileFacts<'a> {
    pub(super) path: &'a Path,
    pub(super) inode: u64,
    pub(super) created_nanos: Option<u64>,
    /// The modification time in nanoseconds since 1970.
    pub(super) modified_nanos: u64,
    /// The decompressed size in bytes.
    pub(super) length: u64,
    pub(super) compressed: bool,
    pub(super) location: FileLocation,
    /// The number of trailing path components that identify the file. The rest may differ on
    /// another machine.
    pub(super) names: usize,
}

/// A file's location relative to the pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileLocation {
    /// The file matches the pattern.
    Named,
    /// The file is in a folder that the pattern searches, or directly below one.
    Beside,
    /// The file is in a folder that the pattern no longer reaches.
    Beyond,
}

/// Which of a position's hashes match a file's contents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct HashMatches {
    /// Whether the file's first line matches.
    pub(super) begins: bool,
    /// Whether the bytes before the read offset match.
    pub(super) tail: bool,
    /// Whether the bytes before the position's mark, in the first half of the data read, match.
    pub(super) mark: bool,
}

/// The configuration and the circumstances that influence a ranking.
#[derive(Clone, Copy, Debug)]
pub(super) struct RankContext<'a> {
    pub(super) identity: Identity,
    /// This is the first scan of this process.
    pub(super) first_scan: bool,
    /// The split's original file now has different contents.
    pub(super) cut_short: bool,
    /// Whether creation times are reliable. Overlayfs changes them when it copies a file up.
    pub(super) has_creation_times: bool,
    /// The link targets of the position's path.
    pub(super) leads_to: &'a [PathBuf],
}

/// Kinds of match, from the least to the most certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MatchRank {
    /// The split's original file, which has lost unread data.
    Shrunk,
    /// The split's original file in a folder that the pattern no longer reaches.
    Beyond,
    /// The split's original file, which has lost already read data at its end, as in a power cut.
    EndLost,
    /// A rotated copy of the split's file that is shorter than the part already read.
    ReadAlready,
    /// A new file under the old name that continues where the split's file ended.
    Successor,
    /// A copy of the split's file that a rotation has made.
    Rotated,
    /// A copy of the split's file with the same modification time.
    Kept,
    /// The split's original file under a name that does not match the pattern.
    Beside,
    /// A copy of the split's file with the same name and modification time.
    Restored,
    /// The split's original file.
    Itself,
}

/// Cases that contents and names cannot resolve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ambiguity {
    /// A new file has the old name and the same contents.
    SameContents,
    /// The file was modified but has the same contents.
    Rewritten,
    /// A new file under the old name begins with the few bytes that are known of the old one.
    SameBanner,
    /// An older and shorter state of the file is back.
    OlderState,
    /// The file begins as before, but is shorter or differs at the read position. It was edited, or
    /// appended to after a power cut.
    Edited,
}

/// The result of comparing a file with a split.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MatchVerdict {
    /// How certain it is that this is the split's file. `None` means that it is not.
    pub(super) rank: Option<MatchRank>,
    /// Whether this was the split's file, but now holds other contents.
    pub(super) was_overwritten: bool,
    pub(super) ambiguity: Option<Ambiguity>,
}

impl MatchVerdict {
    fn matched(rank: MatchRank) -> Self {
        Self {
            rank: Some(rank),
            ..Self::default()
        }
    }

    fn ambiguous(ambiguity: Ambiguity) -> Self {
        Self {
            ambiguity: Some(ambiguity),
            ..Self::default()
        }
    }

    /// All ranges of a file move together, so the least certain verdict applies to all.
    pub(super) fn worse(self, other: Self) -> Self {
        Self {
            rank: self.rank.min(other.rank),
            was_overwritten: self.was_overwritten || other.was_overwritten,
            ambiguity: self.ambiguity.or(other.ambiguity),
        }
    }
}

/// Compares a found file with the split that was read up to `position`.
pub(super) fn rank(
    id: &FileId,
    position: &FilePosition,
    seen: &FileFacts<'_>,
    proof: HashMatches,
    context: &RankContext<'_>,
) -> MatchVerdict {
    let pair = MatchPair {
        id,
        position,
        seen,
        context,
    };
    // For an unread file, the only evidence is that it has not become shorter.
    let known = if position.is_unread() && !position.evidence.compressed {
        position.evidence.largest_size
    } else {
        position.cursor.offset
    };
    if proof.begins && proof.tail && seen.length >= known {
        return pair.holds();
    }
    let begins_alike =
        proof.begins && (proof.mark || position.evidence.has_grown) && !position.is_unread();
    let is_shorter =
        proof.begins && proof.mark && seen.length < position.cursor.offset && seen.length > 0;
    if let Some(verdict) = is_shorter.then(|| pair.is_shorter()).flatten() {
        return verdict;
    }
    let is_alike = begins_alike
        && (pair.is_namesake() || (pair.is_related() && is_derived(seen.path)))
        && !position.evidence.is_gone;
    let ambiguity = is_alike.then_some(Ambiguity::Edited);
    MatchVerdict {
        rank: None,
        was_overwritten: pair.is_own(),
        ambiguity,
    }
}

struct MatchPair<'a> {
    id: &'a FileId,
    position: &'a FilePosition,
    seen: &'a FileFacts<'a>,
    context: &'a RankContext<'a>,
}

impl MatchPair<'_> {
    /// The verdict for a file that contains all the data read.
    fn holds(&self) -> MatchVerdict {
        let Self {
            position,
            seen,
            context,
            ..
        } = self;
        let equal = seen.length == position.cursor.offset;
        let newer = position
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.modified_nanos > then);
        if self.is_own() {
            let rank = match seen.location {
                _ if seen.length < position.evidence.largest_size
                    && !position.evidence.compressed =>
                {
                    MatchRank::Shrunk
                }
                FileLocation::Named => MatchRank::Itself,
                FileLocation::Beside => MatchRank::Beside,
                FileLocation::Beyond => MatchRank::Beyond,
            };
            let rewritten = equal
                && newer
                && !position.evidence.has_grown
                && !position.is_unread()
                && !position.evidence.compressed;
            return MatchVerdict {
                ambiguity: rewritten.then_some(Ambiguity::Rewritten),
                ..MatchVerdict::matched(rank)
            };
        }
        let namesake = self.is_namesake();
        let same_times = self.has_same_times();
        let is_enough = position
            .cursor
            .offset
            .saturating_sub(position.range.leading_nuls)
            >= ENOUGH_BYTES
            || position.evidence.has_grown;
        let copies_count = context.identity != Identity::File || seen.compressed;
        if copies_count && namesake && same_times {
            return MatchVerdict::matched(MatchRank::Restored);
        }
        if copies_count
            && same_times
            && (self.is_related() || (seen.location == FileLocation::Named && is_enough))
        {
            return MatchVerdict::matched(MatchRank::Kept);
        }
        let older = position
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.modified_nanos < then);
        if older || position.evidence.is_gone {
            return MatchVerdict::default();
        }
        if self.is_related() && is_derived(seen.path) {
            return MatchVerdict::matched(MatchRank::Rotated);
        }
        if !namesake || !copies_count {
            return MatchVerdict::default();
        }
        let ambiguity = match equal {
            true if position.evidence.has_grown || position.is_unread() => {
                return MatchVerdict::matched(MatchRank::Successor);
            }
            true => Ambiguity::SameContents,
            false if is_enough || seen.inode != self.inode() => {
                return MatchVerdict::matched(MatchRank::Successor);
            }
            false => Ambiguity::SameBanner,
        };
        match context.identity {
            Identity::Content => MatchVerdict::matched(MatchRank::Successor),
            Identity::Auto | Identity::File => MatchVerdict::ambiguous(ambiguity),
        }
    }

    /// The verdict for a file that contains only a prefix of the data read.
    fn is_shorter(&self) -> Option<MatchVerdict> {
        let Self {
            position,
            seen,
            context,
            ..
        } = self;
        if self.is_own() {
            return context
                .first_scan
                .then_some(MatchVerdict::matched(MatchRank::EndLost));
        }
        let was_cut = seen.compressed || context.cut_short;
        if self.is_related() && is_derived(seen.path) && was_cut && !position.evidence.is_gone {
            return Some(MatchVerdict::matched(MatchRank::ReadAlready));
        }
        let older = position
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.modified_nanos < then);
        (self.is_namesake() && older).then_some(MatchVerdict::ambiguous(Ambiguity::OlderState))
    }

    fn inode(&self) -> u64 {
        self.position.evidence.inode.unwrap_or(self.id.inode)
    }

    /// Whether this is the original inode, rather than a reuse of its number.
    fn is_own(&self) -> bool {
        let Self {
            position,
            seen,
            context,
            ..
        } = self;
        if seen.inode != self.inode() || seen.compressed != position.evidence.compressed {
            return false;
        }
        match (position.evidence.created_nanos, seen.created_nanos) {
            (Some(then), Some(now)) if context.has_creation_times => then == now,
            _ => {
                same_end(seen.path, position.path(), seen.names)
                    || self.has_same_times()
                    || seen.length > position.cursor.offset
            }
        }
    }

    fn has_same_times(&self) -> bool {
        let now = self.seen.modified_nanos;
        match self.position.evidence.modified_nanos {
            Some(then) => {
                let was_rounded_down = now.is_multiple_of(1_000_000_000)
                    && then >= now
                    && then - now < TIMES_KEPT_WITHIN_NANOS;
                now == then || was_rounded_down
            }
            // Version 1 did not store the time.
            None => same_end(self.seen.path, self.position.path(), self.seen.names),
        }
    }

    /// Whether the file matches the pattern under the same name as the split's file.
    fn is_namesake(&self) -> bool {
        self.seen.location == FileLocation::Named
            && same_end(self.seen.path, self.position.path(), self.seen.names)
    }

    fn is_related(&self) -> bool {
        let found = family(self.seen.path);
        family(self.position.path()) == found
            || self
                .context
                .leads_to
                .iter()
                .any(|path| family(path) == found)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    const HOLDS: HashMatches = HashMatches {
        begins: true,
        tail: true,
        mark: true,
    };
    const SHORTER: HashMatches = HashMatches {
        begins: true,
        tail: false,
        mark: true,
    };
    const OTHER: HashMatches = HashMatches {
        begins: false,
        tail: false,
        mark: false,
    };

    /// The file `app.log` with inode 7, made and changed at second 10, of which 1000 bytes were
    /// read.
    fn position() -> FilePosition {
        let beginning =
            FilePosition::beginning("/in/app.log".to_owned(), 1000, Some(10_000_000_001), false);
        beginning.with(|position| {
            position.cursor.offset = 1000;
            position.cursor.record = 9;
            position.evidence.modified_nanos = Some(10_000_000_005);
        })
    }

    fn seen(path: &str) -> FileFacts<'_> {
        let created_nanos = Some(10_000_000_001);
        let modified_nanos = 10_000_000_005;
        FileFacts {
            path: Path::new(path),
            inode: 7,
            created_nanos,
            modified_nanos,
            length: 1000,
            compressed: false,
            location: FileLocation::Named,
            names: 1,
        }
    }

    /// A file that was made later.
    fn copy(path: &str) -> FileFacts<'_> {
        FileFacts {
            inode: 8,
            created_nanos: Some(20_000_000_001),
            ..seen(path)
        }
    }

    const NEWER: u64 = 20_000_000_001;
    const OLDER: u64 = 5_000_000_001;

    fn context() -> RankContext<'static> {
        RankContext {
            identity: Identity::Auto,
            first_scan: false,
            cut_short: false,
            has_creation_times: true,
            leads_to: &[],
        }
    }

    fn ask(
        position: &FilePosition,
        seen: &FileFacts<'_>,
        proof: HashMatches,
        context: &RankContext<'_>,
    ) -> MatchVerdict {
        rank(
            &"file:7:3:0123456789abcdef".parse().unwrap(),
            position,
            seen,
            proof,
            context,
        )
    }

    #[track_caller]
    fn is(
        position: &FilePosition,
        seen: &FileFacts<'_>,
        proof: HashMatches,
        expected: Option<MatchRank>,
    ) {
        assert_eq!(
            ask(position, seen, proof, &context()).rank,
            expected,
            "{seen:?}"
        );
    }

    #[test]
    fn the_same_inode_is_the_same_file_wherever_it_lies() {
        for modified_nanos in [10_000_000_005, NEWER, OLDER] {
            for length in [1000, 2000] {
                for path in ["/in/app.log", "/in/app.log.1", "/in/other"] {
                    let found = FileFacts {
                        modified_nanos,
                        length,
                        ..seen(path)
                    };
                    is(&position(), &found, HOLDS, Some(MatchRank::Itself));
                    is(
                        &position(),
                        &FileFacts {
                            location: FileLocation::Beside,
                            ..found
                        },
                        HOLDS,
                        Some(MatchRank::Beside),
                    );
                    is(
                        &position(),
                        &FileFacts {
                            location: FileLocation::Beyond,
                            ..found
                        },
                        HOLDS,
                        Some(MatchRank::Beyond),
                    );
                }
            }
        }
    }

    #[test]
    fn an_inode_that_is_used_again_is_another_file() {
        let again = FileFacts {
            created_nanos: Some(NEWER),
            modified_nanos: NEWER,
            ..seen("/in/new")
        };
        is(&position(), &again, HOLDS, None);
        assert!(!ask(&position(), &again, OTHER, &context()).was_overwritten);
        // Without creation times, a match needs the same name, the same modification time or more
        // bytes.
        let hidden = FileFacts {
            created_nanos: None,
            ..again
        };
        is(&position(), &hidden, HOLDS, None);
        is(
            &position(),
            &FileFacts {
                length: 1001,
                ..hidden
            },
            HOLDS,
            Some(MatchRank::Itself),
        );
        is(
            &position(),
            &FileFacts {
                path: Path::new("/in/app.log"),
                ..hidden
            },
            HOLDS,
            Some(MatchRank::Itself),
        );
        is(
            &position(),
            &FileFacts {
                modified_nanos: 10_000_000_005,
                ..hidden
            },
            HOLDS,
            Some(MatchRank::Itself),
        );
        let overlay = RankContext {
            has_creation_times: false,
            ..context()
        };
        assert_eq!(
            ask(
                &position(),
                &FileFacts {
                    created_nanos: Some(NEWER),
                    ..seen("/in/app.log")
                },
                HOLDS,
                &overlay
            )
            .rank,
            Some(MatchRank::Itself)
        );
    }

    #[test]
    fn a_copy_with_the_same_name_and_times_is_the_file_also_in_a_folder_that_moved() {
        for gone in [false, true] {
            let position = position().with(|position| position.evidence.is_gone = gone);
            is(
                &position,
                &copy("/in/app.log"),
                HOLDS,
                Some(MatchRank::Restored),
            );
            is(
                &position,
                &copy("/elsewhere/app.log"),
                HOLDS,
                Some(MatchRank::Restored),
            );
            is(
                &position,
                &FileFacts {
                    modified_nanos: 10_000_000_000,
                    ..copy("/in/app.log")
                },
                HOLDS,
                Some(MatchRank::Restored),
            );
            is(
                &position,
                &FileFacts {
                    modified_nanos: 9_000_000_000,
                    ..copy("/in/app.log")
                },
                HOLDS,
                Some(MatchRank::Restored),
            );
        }
        is(
            &position(),
            &FileFacts {
                modified_nanos: 8_000_000_000,
                ..copy("/in/app.log")
            },
            HOLDS,
            None,
        );
        is(
            &position(),
            &FileFacts {
                names: 2,
                ..copy("/elsewhere/app.log")
            },
            HOLDS,
            Some(MatchRank::Kept),
        );
        is(
            &position().with(|position| position.evidence.modified_nanos = None),
            &FileFacts {
                modified_nanos: NEWER,
                ..copy("/in/app.log")
            },
            HOLDS,
            Some(MatchRank::Restored),
        );
    }

    #[test]
    fn what_rotation_made_keeps_the_times_or_comes_later() {
        for path in ["/in/app.log.1.gz", "/in/old/app.log-20261224"] {
            let found = FileFacts {
                compressed: path.ends_with("gz"),
                location: FileLocation::Beside,
                ..copy(path)
            };
            is(&position(), &found, HOLDS, Some(MatchRank::Kept));
            is(
                &position().with(|position| position.evidence.is_gone = true),
                &found,
                HOLDS,
                Some(MatchRank::Kept),
            );
            is(
                &position(),
                &FileFacts {
                    modified_nanos: NEWER,
                    length: 1001,
                    ..found
                },
                HOLDS,
                Some(MatchRank::Rotated),
            );
            is(
                &position(),
                &FileFacts {
                    modified_nanos: OLDER,
                    ..found
                },
                HOLDS,
                None,
            );
            is(
                &position().with(|position| position.evidence.is_gone = true),
                &FileFacts {
                    modified_nanos: NEWER,
                    ..found
                },
                HOLDS,
                None,
            );
            is(&position(), &found, OTHER, None);
        }
        // A file of another family must match the pattern, and enough bytes must be known.
        is(
            &position(),
            &copy("/in/other.log"),
            HOLDS,
            Some(MatchRank::Kept),
        );
        is(
            &position(),
            &FileFacts {
                location: FileLocation::Beside,
                ..copy("/in/other.log")
            },
            HOLDS,
            None,
        );
        let little = position().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        is(&little, &copy("/in/other.log"), HOLDS, None);
        is(
            &little.with(|position| position.evidence.has_grown = true),
            &copy("/in/other.log"),
            HOLDS,
            Some(MatchRank::Kept),
        );
    }

    #[test]
    fn what_a_link_leads_to_has_its_family() {
        let leads_to = [PathBuf::from("/pods/0.log")];
        let context = RankContext {
            leads_to: &leads_to,
            ..context()
        };
        let rotated = FileFacts {
            compressed: true,
            location: FileLocation::Beside,
            ..copy("/pods/0.log.20261224-101010.gz")
        };
        assert_eq!(
            ask(&position(), &rotated, HOLDS, &context).rank,
            Some(MatchRank::Kept)
        );
    }

    #[test]
    fn a_newer_file_under_the_same_name_goes_on_if_it_is_surely_the_same() {
        let newer = FileFacts {
            modified_nanos: NEWER,
            length: 1001,
            ..copy("/in/app.log")
        };
        is(&position(), &newer, HOLDS, Some(MatchRank::Successor));
        is(
            &position().with(|position| position.evidence.is_gone = true),
            &newer,
            HOLDS,
            None,
        );
        is(
            &position().with(|position| position.evidence.has_grown = true),
            &FileFacts {
                length: 1000,
                ..newer
            },
            HOLDS,
            Some(MatchRank::Successor),
        );
        let little = position().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        is(&little, &newer, HOLDS, Some(MatchRank::Successor));
        is(&little, &FileFacts { inode: 7, ..newer }, HOLDS, None);
    }

    #[test]
    fn a_shorter_file_is_known_by_its_mark() {
        let shorter = FileFacts {
            length: 900,
            ..seen("/in/app.log")
        };
        let first = RankContext {
            first_scan: true,
            ..context()
        };
        assert_eq!(
            ask(&position(), &shorter, SHORTER, &first).rank,
            Some(MatchRank::EndLost)
        );
        assert_eq!(
            ask(&position(), &shorter, SHORTER, &context()),
            MatchVerdict {
                rank: None,
                was_overwritten: true,
                ambiguity: Some(Ambiguity::Edited)
            }
        );
        assert!(
            ask(
                &position(),
                &FileFacts {
                    length: 0,
                    ..shorter
                },
                HashMatches::default(),
                &first
            )
            .was_overwritten
        );
        let compressed = FileFacts {
            length: 900,
            compressed: true,
            ..copy("/in/app.log.1.gz")
        };
        is(
            &position(),
            &compressed,
            SHORTER,
            Some(MatchRank::ReadAlready),
        );
        let copied = FileFacts {
            compressed: false,
            ..compressed
        };
        is(&position(), &copied, SHORTER, None);
        let cut = RankContext {
            cut_short: true,
            ..context()
        };
        assert_eq!(
            ask(&position(), &copied, SHORTER, &cut).rank,
            Some(MatchRank::ReadAlready)
        );
    }

    #[test]
    fn a_copy_that_holds_all_is_surer_than_a_file_that_lost_what_was_not_read() {
        let position = position().with(|position| position.evidence.largest_size = 2000);
        is(
            &position,
            &seen("/in/app.log"),
            HOLDS,
            Some(MatchRank::Shrunk),
        );
        is(
            &position,
            &FileFacts {
                modified_nanos: NEWER,
                length: 2000,
                ..copy("/in/app.log.1")
            },
            HOLDS,
            Some(MatchRank::Rotated),
        );
        assert!(MatchRank::Rotated > MatchRank::Shrunk);
    }

    #[test]
    fn in_doubt_the_configuration_decides() {
        let newer = FileFacts {
            modified_nanos: NEWER,
            ..copy("/in/app.log")
        };
        let little = position().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        let banner = FileFacts {
            length: 200,
            inode: 7,
            ..newer
        };
        for (position, seen, ambiguity) in [
            (position(), newer, Ambiguity::SameContents),
            (little, banner, Ambiguity::SameBanner),
        ] {
            for (identity, expected) in [
                (Identity::Auto, MatchVerdict::ambiguous(ambiguity)),
                (
                    Identity::Content,
                    MatchVerdict::matched(MatchRank::Successor),
                ),
                (Identity::File, MatchVerdict::default()),
            ] {
                assert_eq!(
                    ask(
                        &position,
                        &seen,
                        HOLDS,
                        &RankContext {
                            identity,
                            ..context()
                        }
                    ),
                    expected,
                    "{ambiguity:?} {identity:?}"
                );
            }
        }
        let again = FileFacts {
            modified_nanos: NEWER,
            ..seen("/in/app.log")
        };
        assert_eq!(
            ask(&position(), &again, HOLDS, &context()),
            MatchVerdict {
                ambiguity: Some(Ambiguity::Rewritten),
                ..MatchVerdict::matched(MatchRank::Itself)
            }
        );
        assert_eq!(
            ask(
                &position().with(|position| position.evidence.has_grown = true),
                &again,
                HOLDS,
                &context()
            ),
            MatchVerdict::matched(MatchRank::Itself)
        );
        let older = FileFacts {
            modified_nanos: OLDER,
            length: 500,
            ..copy("/in/app.log")
        };
        assert_eq!(
            ask(&position(), &older, SHORTER, &context()),
            MatchVerdict::ambiguous(Ambiguity::OlderState)
        );
        let edited = FileFacts {
            modified_nanos: NEWER,
            ..copy("/in/app.log")
        };
        assert_eq!(
            ask(&position(), &edited, SHORTER, &context()),
            MatchVerdict::ambiguous(Ambiguity::Edited)
        );
        let rotated = FileFacts {
            modified_nanos: NEWER,
            location: FileLocation::Beside,
            ..copy("/in/app.log.1")
        };
        assert_eq!(
            ask(&position(), &rotated, SHORTER, &context()),
            MatchVerdict::ambiguous(Ambiguity::Edited)
        );
    }

    #[test]
    fn with_identity_file_each_copy_is_new() {
        let context = RankContext {
            identity: Identity::File,
            ..context()
        };
        assert_eq!(
            ask(&position(), &copy("/in/app.log"), HOLDS, &context).rank,
            None
        );
        assert_eq!(
            ask(&position(), &copy("/in/app.log.1"), HOLDS, &context).rank,
            Some(MatchRank::Rotated)
        );
        let compressed = FileFacts {
            compressed: true,
            ..copy("/in/app.log.1.gz")
        };
        assert_eq!(
            ask(&position(), &compressed, HOLDS, &context).rank,
            Some(MatchRank::Kept)
        );
        assert_eq!(
            ask(&position(), &seen("/in/app.log.1"), HOLDS, &context).rank,
            Some(MatchRank::Itself)
        );
    }

    #[test]
    fn a_file_of_which_nothing_was_read_is_known_by_its_first_line_and_size() {
        let unread = position().with(|position| {
            position.cursor.offset = 0;
            position.cursor.record = 0;
        });
        is(
            &unread,
            &copy("/in/app.log"),
            HOLDS,
            Some(MatchRank::Restored),
        );
        is(
            &unread,
            &FileFacts {
                modified_nanos: NEWER,
                length: 1001,
                ..copy("/in/app.log.1")
            },
            HOLDS,
            Some(MatchRank::Rotated),
        );
        is(
            &unread,
            &FileFacts {
                length: 999,
                ..copy("/in/app.log")
            },
            HOLDS,
            None,
        );
        assert!(
            ask(
                &unread,
                &FileFacts {
                    length: 999,
                    ..seen("/in/app.log")
                },
                HOLDS,
                &context()
            )
            .was_overwritten,
            "it was cut short"
        );
    }

    #[test]
    fn the_least_sure_range_speaks_for_the_file() {
        let sure = MatchVerdict::matched(MatchRank::Itself);
        let unsure = MatchVerdict::matched(MatchRank::Rotated);
        assert_eq!(sure.worse(unsure).rank, Some(MatchRank::Rotated));
        assert_eq!(sure.worse(MatchVerdict::default()).rank, None);
    }
}
