//! The mark is a small file with the number of parts that the target has accepted. It only avoids
//! sending parts again, so it is not synced, and an invalid one counts as zero.

use bytes::Bytes;
use twox_hash::XxHash3_64;
use weir_protocol::Label;

use super::Folder;
use crate::effects::spools::mark_name;

/// The size of a mark: the number of parts, and a hash that ties the mark to one spool.
const BYTES: usize = 16;

/// Encodes the mark for `parts` accepted parts. `checksum` is the spool's checksum.
pub(super) fn encode(parts: u64, checksum: u64) -> Bytes {
    let guard = XxHash3_64::oneshot(&[parts.to_le_bytes(), checksum.to_le_bytes()].concat());
    [parts.to_le_bytes(), guard.to_le_bytes()].concat().into()
}

pub(super) fn decode(mark: &[u8], checksum: u64) -> u64 {
    let parts = mark
        .first_chunk()
        .map_or(0, |bytes| u64::from_le_bytes(*bytes));
    if encode(parts, checksum).as_ref() == mark {
        parts
    } else {
        0
    }
}

/// Reads how many parts of the spool with this checksum need not be sent again.
pub(super) async fn read(folder: &dyn Folder, label: &Label, checksum: u64) -> u64 {
    let Ok(Some(mut file)) = folder.open(&mark_name(label)).await else {
        return 0;
    };
    file.read(0, BYTES)
        .await
        .map_or(0, |mark| decode(&mark, checksum))
}
