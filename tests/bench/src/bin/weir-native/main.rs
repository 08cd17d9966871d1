//! The host with the sink `null` compiled in. Comparing it with `weir` gives the cost
//! of the sandbox. It reads the same configurations and looks for the same plugin files.

mod null;

use std::process::ExitCode;

use weir_engine::Natives;

fn main() -> ExitCode {
    weir::cli::start_with(Natives::default().with("null", null::make))
}
