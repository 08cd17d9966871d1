//! Recognises deferred sinks and their transactions in the ledger's facts.

use weir_protocol::{PreparedHandle, SinkManifest};
use weir_records::sink::PARTS_FORMAT;

/// Whether a sink of a manifest is deferred.
pub fn is_deferred(sink: &SinkManifest) -> bool {
    sink.is_deferred()
}

/// Whether a transaction's records are in a spool, and not at its target.
pub(crate) fn is_spooled(handle: &PreparedHandle) -> bool {
    handle.format == PARTS_FORMAT
}
