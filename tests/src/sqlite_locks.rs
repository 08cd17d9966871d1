//! Asks the kernel who has locked a SQLite ledger that is in use. The locks are bytes of the
//! write-ahead log's index: <https://sqlite.org/walformat.html>. `/proc/locks` would not do,
//! because it can skip a line while other locks change.

use std::fs::File;
use std::ops::Range;
use std::path::Path;

use rustix::process::{Flock, FlockType, fcntl_getlk};

const WRITE: Range<u64> = 120..121;
/// The locks for writing, checkpoints and recovery, and the five read locks.
const ALL: Range<u64> = 120..128;

/// The id of the process that holds the write lock.
pub fn writer(ledger: &Path) -> Option<u32> {
    lock_in(WRITE, ledger)?
        .pid
        .map(|pid| pid.as_raw_pid().cast_unsigned())
}

/// Whether another process holds any lock. Each of them can stall a host that takes over.
pub fn any(ledger: &Path) -> bool {
    lock_in(ALL, ledger).is_some()
}

fn lock_in(bytes: Range<u64>, ledger: &Path) -> Option<Flock> {
    let index = File::open(format!("{}-shm", ledger.display())).unwrap();
    fcntl_getlk(
        index,
        &Flock {
            start: bytes.start,
            length: bytes.end - bytes.start,
            ..FlockType::WriteLock.into()
        },
    )
    .unwrap()
}
