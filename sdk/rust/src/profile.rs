//! What an opened sink tells the host. [`Wishes`](crate::Wishes) has the optional settings.

/// The capabilities of an opened sink: which data it asks the host for, and what it promises about
/// its target. Start from [`Profile::new`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// A permanent name for the place that the sink writes to, without credentials.
    pub target: String,
    /// Asks for the end offset of each value, even if line feeds separate the values.
    pub ends: bool,
    /// Asks for the keys of records.
    pub keys: bool,
    /// Asks for the timestamps of records.
    pub timestamps: bool,
    /// Asks for the headers of records.
    pub headers: bool,
    /// The most bytes in one batch, or 0 to let the host choose. A larger record comes in a batch
    /// of its own.
    pub max_batch_bytes: u32,
    /// The most records in one batch, or 0 to let the host choose.
    pub max_batch_records: u32,
    /// For how many seconds the target keeps a prepared transaction. `None` means forever.
    pub prepared_lifetime_s: Option<u32>,
    /// For how many milliseconds a request can still take effect after its sender is gone.
    pub settle_ms: u32,
    /// Other names for the place that `target` names.
    pub also_known_as: Vec<String>,
    /// For how many seconds, at least, the target remembers the label of a finished transaction.
    /// `None` means forever.
    pub labels_kept_s: Option<u32>,
}

impl Profile {
    /// Creates the default profile for a target. It asks for no optional column, and leaves the
    /// batch size to the host.
    ///
    /// It promises that the target keeps prepared transactions and labels forever, and that no
    /// request outlives its sender. A sink that uses a network must therefore set `settle_ms`,
    /// unless its abort stops every late request.
    pub fn new(target: String) -> Self {
        Self {
            target,
            ends: false,
            keys: false,
            timestamps: false,
            headers: false,
            max_batch_bytes: 0,
            max_batch_records: 0,
            prepared_lifetime_s: None,
            settle_ms: 0,
            also_known_as: Vec::new(),
            labels_kept_s: None,
        }
    }
}
