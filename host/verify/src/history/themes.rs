//! What a history can vary, and the combinations that a run tries.
//!
//! One history with every variation would miss mistakes, because variations hide each other: a
//! repeated epoch repairs a lost row, for example. So each history has a theme, which guarantees a
//! few variations, and the seed adds others.

use Dimension::{
    Deletes, Faults, Fields, Keys, NewColumn, NullRecords, Overlap, Refusals, Replays, Splits,
    Updates, Versions, Writers,
};

/// Something that a history can vary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Dimension {
    /// Several changes of one primary key. For a sink that only appends, equal records.
    Updates,
    Deletes,
    /// Fields that are missing, are null, have unusual values, or come in another order.
    Fields,
    /// Primary keys that are easy to confuse.
    Keys,
    /// Changes whose version is not newer than that of the stored row.
    Versions,
    /// Records that the target rejects.
    Refusals,
    /// Records without a value, which shift the positions of the others if a sink skips them.
    NullRecords,
    /// New instances, and turns of another writer.
    Writers,
    /// A second split, and records without line feeds.
    Splits,
    NewColumn,
    /// An epoch that is written while the previous one ends.
    Overlap,
    /// Records that are written again, after an abort or after their commit.
    Replays,
    /// Requests that fail as a whole.
    Faults,
    /// Single items that fail, as the config's `failures` describes them.
    Failures,
}

/// The outline of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// A few epochs with small batches.
    Mixed,
    /// Each unusual field once, in an update of a stored row.
    EachField,
    /// Each kind of fault once.
    EachFault,
    /// Each entry of the config's `failures`, for upserts and for deletes.
    EachFailure,
    /// Batches that a sink has to cut into several requests.
    Large,
}

/// A kind of history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Theme {
    pub(super) shape: Shape,
    /// What the history varies. The theme is skipped if the first dimension cannot be varied.
    pub(super) dimensions: &'static [Dimension],
}

const fn theme(shape: Shape, dimensions: &'static [Dimension]) -> Theme {
    Theme { shape, dimensions }
}

pub(crate) const FIELDS: Theme = theme(Shape::EachField, &[Updates, Fields]);
pub(crate) const DELETES: Theme = theme(Shape::Mixed, &[Deletes, Updates]);
pub(crate) const ORDER: Theme = theme(Shape::Mixed, &[Updates, Deletes, Writers]);
pub(crate) const KEYS: Theme = theme(Shape::Mixed, &[Keys, Updates, Deletes]);
pub(crate) const VERSIONS: Theme = theme(Shape::Mixed, &[Versions, Updates, Deletes]);
pub(crate) const OVERLAP: Theme = theme(Shape::Mixed, &[Overlap, Updates, Deletes]);
pub(crate) const REPLAYS: Theme = theme(Shape::Mixed, &[Replays, Updates, Deletes]);
pub(crate) const REFUSALS: Theme = theme(Shape::Mixed, &[Refusals, NullRecords, Updates, Deletes]);
pub(crate) const LARGE_REFUSALS: Theme = theme(Shape::Large, &[Refusals, Deletes]);

/// The themes of a whole run. The large ones come last, because each later `read` prints their
/// records again.
pub(crate) const ALL: &[Theme] = &[
    FIELDS,
    DELETES,
    ORDER,
    KEYS,
    VERSIONS,
    OVERLAP,
    REPLAYS,
    REFUSALS,
    theme(
        Shape::Mixed,
        &[Splits, NewColumn, NullRecords, Fields, Updates],
    ),
    theme(Shape::EachFault, &[Faults, Deletes]),
    theme(
        Shape::EachFailure,
        &[Dimension::Failures, Deletes, Refusals],
    ),
    LARGE_REFUSALS,
    theme(Shape::Large, &[Updates, Deletes, Fields, Faults]),
];

/// The dimensions that the seed may add to any theme.
pub(super) const OPTIONAL: &[Dimension] = &[
    Updates,
    Deletes,
    Fields,
    Keys,
    Versions,
    Refusals,
    NullRecords,
    Writers,
    Splits,
    NewColumn,
    Replays,
    Faults,
];
