//! The sizes that bound a transaction. Tests make them small.

/// Requests in flight, of the host's 64.
pub(crate) const REQUESTS: usize = 32;
/// Parts of one file in flight.
pub(crate) const PARTS_OF_A_FILE: usize = 2;
/// MinIO drops an upload after a day, and R2 after a week.
pub(crate) const PREPARED_LIFETIME_S: u32 = 24 * 60 * 60;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Of each part but the last. R2 demands parts of one size.
    pub(crate) part_bytes: usize,
    /// A file ends at this size. So its parts fit on one page of a listing, which has 1,000.
    pub(crate) file_bytes: u64,
    /// Files of a transaction.
    pub(crate) files: usize,
    /// All buffers, and the parts in flight.
    pub(crate) buffer_bytes: usize,
}

impl Limits {
    pub(crate) const DEFAULT: Self = Self { part_bytes: 8 << 20, file_bytes: 4 << 30, files: 5_000, buffer_bytes: 96 << 20 };
}
