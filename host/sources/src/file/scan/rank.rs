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
use crate::common::position::Place;

/// The number of matching bytes before a position that proves identical contents.
const ENOUGH_BYTES: u64 = 256;

/// Archives round times to one second, and some to two seconds.
const TIMES_KEPT_WITHIN_NANOS: u64 = 2_000_000_000;

/// A file found by a scan.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen<'a> {
    pub(super) path: &'a Path,
    pub(super) inode: u64,
    pub(super) born: Option<u64>,
    /// The modification time in nanoseconds since 1970.
    pub(super) changed: u64,
    /// The decompressed size in bytes.
    pub(super) length: u64,
    pub(super) compressed: bool,
    pub(super) location: Location,
    /// The number of trailing path components that identify the file. The rest may differ on
    /// another machine.
    pub(super) names: usize,
}

/// A file's location relative to the pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    /// The file matches the pattern.
    Named,
    /// In a folder that the pattern searches, or directly below one.
    Beside,
    /// In a folder that the pattern no longer reaches.
    Beyond,
}

/// Which of a position's hashes match a file's contents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Proof {
    /// The first line matches.
    pub(super) begins: bool,
    /// The bytes before the position match.
    pub(super) tail: bool,
    /// The bytes before the position's mark match.
    pub(super) mark: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Context<'a> {
    pub(super) identity: Identity,
    /// This is the first scan of this process.
    pub(super) first_scan: bool,
    /// The split's original file now has different contents.
    pub(super) cut_short: bool,
    /// Whether creation times are reliable. Overlayfs changes them when it copies a file up.
    pub(super) knows_birth: bool,
    /// The link targets of the position's path.
    pub(super) leads_to: &'a [PathBuf],
}

/// Kinds of match, from the least to the most certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The same file, which has lost unread data.
    Shrunk,
    /// The same file in a folder that the pattern no longer reaches.
    Beyond,
    /// The same file, which has lost already read data at its end, as in a power cut.
    EndLost,
    /// A copy that is shorter than the part already read.
    ReadAlready,
    /// A replacement that continues where the file ended.
    Successor,
    /// A copy made by rotation.
    Rotated,
    /// A copy with the same modification time.
    Kept,
    /// The same file under a name that does not match the pattern.
    Beside,
    /// A copy with the same name and modification time.
    Restored,
    /// The same file.
    Itself,
}

/// Cases that contents and names cannot resolve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// A new file has the old name and the same contents.
    SameWords,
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
pub(super) struct Verdict {
    /// It is the split's file.
    pub(super) is: Option<Rank>,
    /// It was the split's file and holds something else now.
    pub(super) was: bool,
    pub(super) doubt: Option<Doubt>,
}

impl Verdict {
    fn is(rank: Rank) -> Self {
        Self {
            is: Some(rank),
            ..Self::default()
        }
    }

    fn doubt(doubt: Doubt) -> Self {
        Self {
            doubt: Some(doubt),
            ..Self::default()
        }
    }

    /// All ranges of a file move together, so the least certain verdict applies to all.
    pub(super) fn worse(self, other: Self) -> Self {
        Self {
            is: self.is.min(other.is),
            was: self.was || other.was,
            doubt: self.doubt.or(other.doubt),
        }
    }
}

/// Compares a found file with the split that was read up to `place`.
pub(super) fn rank(
    id: &FileId,
    place: &Place,
    seen: &Seen<'_>,
    proof: Proof,
    context: &Context<'_>,
) -> Verdict {
    let pair = Pair {
        id,
        place,
        seen,
        context,
    };
    // For an unread file, the only evidence is that it has not become shorter.
    let known = if place.is_unread() && !place.evidence.compressed {
        place.evidence.largest_size
    } else {
        place.cursor.offset
    };
    if proof.begins && proof.tail && seen.length >= known {
        return pair.holds();
    }
    let begins_alike =
        proof.begins && (proof.mark || place.evidence.has_grown) && !place.is_unread();
    let is_shorter =
        proof.begins && proof.mark && seen.length < place.cursor.offset && seen.length > 0;
    if let Some(verdict) = is_shorter.then(|| pair.is_shorter()).flatten() {
        return verdict;
    }
    let is_alike = begins_alike
        && (pair.is_namesake() || (pair.is_related() && is_derived(seen.path)))
        && !place.evidence.is_gone;
    let doubt = is_alike.then_some(Doubt::Edited);
    Verdict {
        is: None,
        was: pair.is_own(),
        doubt,
    }
}

struct Pair<'a> {
    id: &'a FileId,
    place: &'a Place,
    seen: &'a Seen<'a>,
    context: &'a Context<'a>,
}

impl Pair<'_> {
    /// The verdict for a file that contains all the data read.
    fn holds(&self) -> Verdict {
        let Self {
            place,
            seen,
            context,
            ..
        } = self;
        let equal = seen.length == place.cursor.offset;
        let newer = place
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.changed > then);
        if self.is_own() {
            let rank = match seen.location {
                _ if seen.length < place.evidence.largest_size && !place.evidence.compressed => {
                    Rank::Shrunk
                }
                Location::Named => Rank::Itself,
                Location::Beside => Rank::Beside,
                Location::Beyond => Rank::Beyond,
            };
            let rewritten = equal
                && newer
                && !place.evidence.has_grown
                && !place.is_unread()
                && !place.evidence.compressed;
            return Verdict {
                doubt: rewritten.then_some(Doubt::Rewritten),
                ..Verdict::is(rank)
            };
        }
        let namesake = self.is_namesake();
        let same_times = self.has_same_times();
        let is_enough = place.cursor.offset.saturating_sub(place.range.leading_nuls)
            >= ENOUGH_BYTES
            || place.evidence.has_grown;
        let copies_count = context.identity != Identity::File || seen.compressed;
        if copies_count && namesake && same_times {
            return Verdict::is(Rank::Restored);
        }
        if copies_count
            && same_times
            && (self.is_related() || (seen.location == Location::Named && is_enough))
        {
            return Verdict::is(Rank::Kept);
        }
        let older = place
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.changed < then);
        if older || place.evidence.is_gone {
            return Verdict::default();
        }
        if self.is_related() && is_derived(seen.path) {
            return Verdict::is(Rank::Rotated);
        }
        if !namesake || !copies_count {
            return Verdict::default();
        }
        let doubt = match equal {
            true if place.evidence.has_grown || place.is_unread() => {
                return Verdict::is(Rank::Successor);
            }
            true => Doubt::SameWords,
            false if is_enough || seen.inode != self.inode() => {
                return Verdict::is(Rank::Successor);
            }
            false => Doubt::SameBanner,
        };
        match context.identity {
            Identity::Content => Verdict::is(Rank::Successor),
            Identity::Auto | Identity::File => Verdict::doubt(doubt),
        }
    }

    /// The verdict for a file that contains only a prefix of the data read.
    fn is_shorter(&self) -> Option<Verdict> {
        let Self {
            place,
            seen,
            context,
            ..
        } = self;
        if self.is_own() {
            return context.first_scan.then_some(Verdict::is(Rank::EndLost));
        }
        let was_cut = seen.compressed || context.cut_short;
        if self.is_related() && is_derived(seen.path) && was_cut && !place.evidence.is_gone {
            return Some(Verdict::is(Rank::ReadAlready));
        }
        let older = place
            .evidence
            .modified_nanos
            .is_some_and(|then| seen.changed < then);
        (self.is_namesake() && older).then_some(Verdict::doubt(Doubt::OlderState))
    }

    fn inode(&self) -> u64 {
        self.place.evidence.inode.unwrap_or(self.id.inode)
    }

    /// Whether this is the original inode, rather than a reuse of its number.
    fn is_own(&self) -> bool {
        let Self {
            place,
            seen,
            context,
            ..
        } = self;
        if seen.inode != self.inode() || seen.compressed != place.evidence.compressed {
            return false;
        }
        match (place.evidence.created_nanos, seen.born) {
            (Some(then), Some(now)) if context.knows_birth => then == now,
            _ => {
                same_end(seen.path, place.path(), seen.names)
                    || self.has_same_times()
                    || seen.length > place.cursor.offset
            }
        }
    }

    fn has_same_times(&self) -> bool {
        let now = self.seen.changed;
        match self.place.evidence.modified_nanos {
            Some(then) => {
                let was_rounded_down = now.is_multiple_of(1_000_000_000)
                    && then >= now
                    && then - now < TIMES_KEPT_WITHIN_NANOS;
                now == then || was_rounded_down
            }
            // Version 1 did not store the time.
            None => same_end(self.seen.path, self.place.path(), self.seen.names),
        }
    }

    /// Whether the file matches the pattern under the same name as the split's file.
    fn is_namesake(&self) -> bool {
        self.seen.location == Location::Named
            && same_end(self.seen.path, self.place.path(), self.seen.names)
    }

    fn is_related(&self) -> bool {
        let found = family(self.seen.path);
        family(self.place.path()) == found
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

    const HOLDS: Proof = Proof {
        begins: true,
        tail: true,
        mark: true,
    };
    const SHORTER: Proof = Proof {
        begins: true,
        tail: false,
        mark: true,
    };
    const OTHER: Proof = Proof {
        begins: false,
        tail: false,
        mark: false,
    };

    /// The file `app.log` with inode 7, made and changed at second 10, of which 1000 bytes were
    /// read.
    fn place() -> Place {
        let beginning =
            Place::beginning("/in/app.log".to_owned(), 1000, Some(10_000_000_001), false);
        beginning.with(|position| {
            position.cursor.offset = 1000;
            position.cursor.record = 9;
            position.evidence.modified_nanos = Some(10_000_000_005);
        })
    }

    fn seen(path: &str) -> Seen<'_> {
        let born = Some(10_000_000_001);
        let changed = 10_000_000_005;
        Seen {
            path: Path::new(path),
            inode: 7,
            born,
            changed,
            length: 1000,
            compressed: false,
            location: Location::Named,
            names: 1,
        }
    }

    /// A file that was made later.
    fn copy(path: &str) -> Seen<'_> {
        Seen {
            inode: 8,
            born: Some(20_000_000_001),
            ..seen(path)
        }
    }

    const NEWER: u64 = 20_000_000_001;
    const OLDER: u64 = 5_000_000_001;

    fn context() -> Context<'static> {
        Context {
            identity: Identity::Auto,
            first_scan: false,
            cut_short: false,
            knows_birth: true,
            leads_to: &[],
        }
    }

    fn ask(place: &Place, seen: &Seen<'_>, proof: Proof, context: &Context<'_>) -> Verdict {
        rank(
            &"file:7:3:0123456789abcdef".parse().unwrap(),
            place,
            seen,
            proof,
            context,
        )
    }

    #[track_caller]
    fn is(place: &Place, seen: &Seen<'_>, proof: Proof, expected: Option<Rank>) {
        assert_eq!(ask(place, seen, proof, &context()).is, expected, "{seen:?}");
    }

    #[test]
    fn the_same_inode_is_the_same_file_wherever_it_lies() {
        for changed in [10_000_000_005, NEWER, OLDER] {
            for length in [1000, 2000] {
                for path in ["/in/app.log", "/in/app.log.1", "/in/other"] {
                    let found = Seen {
                        changed,
                        length,
                        ..seen(path)
                    };
                    is(&place(), &found, HOLDS, Some(Rank::Itself));
                    is(
                        &place(),
                        &Seen {
                            location: Location::Beside,
                            ..found
                        },
                        HOLDS,
                        Some(Rank::Beside),
                    );
                    is(
                        &place(),
                        &Seen {
                            location: Location::Beyond,
                            ..found
                        },
                        HOLDS,
                        Some(Rank::Beyond),
                    );
                }
            }
        }
    }

    #[test]
    fn an_inode_that_is_used_again_is_another_file() {
        let again = Seen {
            born: Some(NEWER),
            changed: NEWER,
            ..seen("/in/new")
        };
        is(&place(), &again, HOLDS, None);
        assert!(!ask(&place(), &again, OTHER, &context()).was);
        // Without creation times, a match needs the same name, the same modification time or more
        // bytes.
        let hidden = Seen {
            born: None,
            ..again
        };
        is(&place(), &hidden, HOLDS, None);
        is(
            &place(),
            &Seen {
                length: 1001,
                ..hidden
            },
            HOLDS,
            Some(Rank::Itself),
        );
        is(
            &place(),
            &Seen {
                path: Path::new("/in/app.log"),
                ..hidden
            },
            HOLDS,
            Some(Rank::Itself),
        );
        is(
            &place(),
            &Seen {
                changed: 10_000_000_005,
                ..hidden
            },
            HOLDS,
            Some(Rank::Itself),
        );
        let overlay = Context {
            knows_birth: false,
            ..context()
        };
        assert_eq!(
            ask(
                &place(),
                &Seen {
                    born: Some(NEWER),
                    ..seen("/in/app.log")
                },
                HOLDS,
                &overlay
            )
            .is,
            Some(Rank::Itself)
        );
    }

    #[test]
    fn a_copy_with_the_same_name_and_times_is_the_file_also_in_a_folder_that_moved() {
        for gone in [false, true] {
            let place = place().with(|position| position.evidence.is_gone = gone);
            is(&place, &copy("/in/app.log"), HOLDS, Some(Rank::Restored));
            is(
                &place,
                &copy("/elsewhere/app.log"),
                HOLDS,
                Some(Rank::Restored),
            );
            is(
                &place,
                &Seen {
                    changed: 10_000_000_000,
                    ..copy("/in/app.log")
                },
                HOLDS,
                Some(Rank::Restored),
            );
            is(
                &place,
                &Seen {
                    changed: 9_000_000_000,
                    ..copy("/in/app.log")
                },
                HOLDS,
                Some(Rank::Restored),
            );
        }
        is(
            &place(),
            &Seen {
                changed: 8_000_000_000,
                ..copy("/in/app.log")
            },
            HOLDS,
            None,
        );
        is(
            &place(),
            &Seen {
                names: 2,
                ..copy("/elsewhere/app.log")
            },
            HOLDS,
            Some(Rank::Kept),
        );
        is(
            &place().with(|position| position.evidence.modified_nanos = None),
            &Seen {
                changed: NEWER,
                ..copy("/in/app.log")
            },
            HOLDS,
            Some(Rank::Restored),
        );
    }

    #[test]
    fn what_rotation_made_keeps_the_times_or_comes_later() {
        for path in ["/in/app.log.1.gz", "/in/old/app.log-20261224"] {
            let found = Seen {
                compressed: path.ends_with("gz"),
                location: Location::Beside,
                ..copy(path)
            };
            is(&place(), &found, HOLDS, Some(Rank::Kept));
            is(
                &place().with(|position| position.evidence.is_gone = true),
                &found,
                HOLDS,
                Some(Rank::Kept),
            );
            is(
                &place(),
                &Seen {
                    changed: NEWER,
                    length: 1001,
                    ..found
                },
                HOLDS,
                Some(Rank::Rotated),
            );
            is(
                &place(),
                &Seen {
                    changed: OLDER,
                    ..found
                },
                HOLDS,
                None,
            );
            is(
                &place().with(|position| position.evidence.is_gone = true),
                &Seen {
                    changed: NEWER,
                    ..found
                },
                HOLDS,
                None,
            );
            is(&place(), &found, OTHER, None);
        }
        // A file of another family must match the pattern, and enough bytes must be known.
        is(&place(), &copy("/in/other.log"), HOLDS, Some(Rank::Kept));
        is(
            &place(),
            &Seen {
                location: Location::Beside,
                ..copy("/in/other.log")
            },
            HOLDS,
            None,
        );
        let little = place().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        is(&little, &copy("/in/other.log"), HOLDS, None);
        is(
            &little.with(|position| position.evidence.has_grown = true),
            &copy("/in/other.log"),
            HOLDS,
            Some(Rank::Kept),
        );
    }

    #[test]
    fn what_a_link_leads_to_has_its_family() {
        let leads_to = [PathBuf::from("/pods/0.log")];
        let context = Context {
            leads_to: &leads_to,
            ..context()
        };
        let rotated = Seen {
            compressed: true,
            location: Location::Beside,
            ..copy("/pods/0.log.20261224-101010.gz")
        };
        assert_eq!(
            ask(&place(), &rotated, HOLDS, &context).is,
            Some(Rank::Kept)
        );
    }

    #[test]
    fn a_newer_file_under_the_same_name_goes_on_if_it_is_surely_the_same() {
        let newer = Seen {
            changed: NEWER,
            length: 1001,
            ..copy("/in/app.log")
        };
        is(&place(), &newer, HOLDS, Some(Rank::Successor));
        is(
            &place().with(|position| position.evidence.is_gone = true),
            &newer,
            HOLDS,
            None,
        );
        is(
            &place().with(|position| position.evidence.has_grown = true),
            &Seen {
                length: 1000,
                ..newer
            },
            HOLDS,
            Some(Rank::Successor),
        );
        let little = place().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        is(&little, &newer, HOLDS, Some(Rank::Successor));
        is(&little, &Seen { inode: 7, ..newer }, HOLDS, None);
    }

    #[test]
    fn a_shorter_file_is_known_by_its_mark() {
        let shorter = Seen {
            length: 900,
            ..seen("/in/app.log")
        };
        let first = Context {
            first_scan: true,
            ..context()
        };
        assert_eq!(
            ask(&place(), &shorter, SHORTER, &first).is,
            Some(Rank::EndLost)
        );
        assert_eq!(
            ask(&place(), &shorter, SHORTER, &context()),
            Verdict {
                is: None,
                was: true,
                doubt: Some(Doubt::Edited)
            }
        );
        assert!(
            ask(
                &place(),
                &Seen {
                    length: 0,
                    ..shorter
                },
                Proof::default(),
                &first
            )
            .was
        );
        let packed = Seen {
            length: 900,
            compressed: true,
            ..copy("/in/app.log.1.gz")
        };
        is(&place(), &packed, SHORTER, Some(Rank::ReadAlready));
        let copied = Seen {
            compressed: false,
            ..packed
        };
        is(&place(), &copied, SHORTER, None);
        let cut = Context {
            cut_short: true,
            ..context()
        };
        assert_eq!(
            ask(&place(), &copied, SHORTER, &cut).is,
            Some(Rank::ReadAlready)
        );
    }

    #[test]
    fn a_copy_that_holds_all_is_surer_than_a_file_that_lost_what_was_not_read() {
        let place = place().with(|position| position.evidence.largest_size = 2000);
        is(&place, &seen("/in/app.log"), HOLDS, Some(Rank::Shrunk));
        is(
            &place,
            &Seen {
                changed: NEWER,
                length: 2000,
                ..copy("/in/app.log.1")
            },
            HOLDS,
            Some(Rank::Rotated),
        );
        assert!(Rank::Rotated > Rank::Shrunk);
    }

    #[test]
    fn in_doubt_the_configuration_decides() {
        let newer = Seen {
            changed: NEWER,
            ..copy("/in/app.log")
        };
        let little = place().with(|position| {
            position.cursor.offset = 100;
            position.evidence.largest_size = 100;
        });
        let banner = Seen {
            length: 200,
            inode: 7,
            ..newer
        };
        for (place, seen, doubt) in [
            (place(), newer, Doubt::SameWords),
            (little, banner, Doubt::SameBanner),
        ] {
            for (identity, expected) in [
                (Identity::Auto, Verdict::doubt(doubt)),
                (Identity::Content, Verdict::is(Rank::Successor)),
                (Identity::File, Verdict::default()),
            ] {
                assert_eq!(
                    ask(
                        &place,
                        &seen,
                        HOLDS,
                        &Context {
                            identity,
                            ..context()
                        }
                    ),
                    expected,
                    "{doubt:?} {identity:?}"
                );
            }
        }
        let again = Seen {
            changed: NEWER,
            ..seen("/in/app.log")
        };
        assert_eq!(
            ask(&place(), &again, HOLDS, &context()),
            Verdict {
                doubt: Some(Doubt::Rewritten),
                ..Verdict::is(Rank::Itself)
            }
        );
        assert_eq!(
            ask(
                &place().with(|position| position.evidence.has_grown = true),
                &again,
                HOLDS,
                &context()
            ),
            Verdict::is(Rank::Itself)
        );
        let older = Seen {
            changed: OLDER,
            length: 500,
            ..copy("/in/app.log")
        };
        assert_eq!(
            ask(&place(), &older, SHORTER, &context()),
            Verdict::doubt(Doubt::OlderState)
        );
        let edited = Seen {
            changed: NEWER,
            ..copy("/in/app.log")
        };
        assert_eq!(
            ask(&place(), &edited, SHORTER, &context()),
            Verdict::doubt(Doubt::Edited)
        );
        let rotated = Seen {
            changed: NEWER,
            location: Location::Beside,
            ..copy("/in/app.log.1")
        };
        assert_eq!(
            ask(&place(), &rotated, SHORTER, &context()),
            Verdict::doubt(Doubt::Edited)
        );
    }

    #[test]
    fn with_identity_file_each_copy_is_new() {
        let context = Context {
            identity: Identity::File,
            ..context()
        };
        assert_eq!(
            ask(&place(), &copy("/in/app.log"), HOLDS, &context).is,
            None
        );
        assert_eq!(
            ask(&place(), &copy("/in/app.log.1"), HOLDS, &context).is,
            Some(Rank::Rotated)
        );
        let packed = Seen {
            compressed: true,
            ..copy("/in/app.log.1.gz")
        };
        assert_eq!(ask(&place(), &packed, HOLDS, &context).is, Some(Rank::Kept));
        assert_eq!(
            ask(&place(), &seen("/in/app.log.1"), HOLDS, &context).is,
            Some(Rank::Itself)
        );
    }

    #[test]
    fn a_file_of_which_nothing_was_read_is_known_by_its_first_line_and_size() {
        let unread = place().with(|position| {
            position.cursor.offset = 0;
            position.cursor.record = 0;
        });
        is(&unread, &copy("/in/app.log"), HOLDS, Some(Rank::Restored));
        is(
            &unread,
            &Seen {
                changed: NEWER,
                length: 1001,
                ..copy("/in/app.log.1")
            },
            HOLDS,
            Some(Rank::Rotated),
        );
        is(
            &unread,
            &Seen {
                length: 999,
                ..copy("/in/app.log")
            },
            HOLDS,
            None,
        );
        assert!(
            ask(
                &unread,
                &Seen {
                    length: 999,
                    ..seen("/in/app.log")
                },
                HOLDS,
                &context()
            )
            .was,
            "it was cut short"
        );
    }

    #[test]
    fn the_least_sure_range_speaks_for_the_file() {
        let sure = Verdict::is(Rank::Itself);
        let unsure = Verdict::is(Rank::Rotated);
        assert_eq!(sure.worse(unsure).is, Some(Rank::Rotated));
        assert_eq!(sure.worse(Verdict::default()).is, None);
    }
}
