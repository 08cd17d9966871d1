//! Creates the files that only Weir's user may read.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt as _;

/// The options for writing one of Weir's own files. Such a file can hold records or quote their
/// values, so a new one gets the mode 600.
pub fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).mode(0o600);
    options
}
