//! The binary `weir`. All of its code is in the library, which the test and benchmark binaries
//! share.

use std::process::ExitCode;

fn main() -> ExitCode {
    weir::cli::start()
}
