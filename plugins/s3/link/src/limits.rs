//! The sizes that bound a transaction. Tests make them small.

/// The most requests in flight. The host allows 64.
pub const REQUESTS: usize = 32;
/// The most parts of one file in flight.
pub const PARTS_OF_A_FILE: usize = 2;

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The size of each part but the last. R2 demands parts of one size.
    pub part_bytes: usize,
    /// A file is closed at this size, so that its parts fit on one page of a listing, which has
    /// 1,000.
    pub file_bytes: u64,
    /// The most files in one transaction.
    pub files: usize,
    /// The memory for all buffers and the parts in flight together.
    pub buffer_bytes: usize,
}

impl Limits {
    pub const DEFAULT: Self = Self {
        part_bytes: 8 << 20,
        file_bytes: 4 << 30,
        files: 5_000,
        buffer_bytes: 96 << 20,
    };
}
