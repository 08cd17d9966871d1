//! Prints the visible rows of a table of an emulated Doris: the `read` of a verification.
//!
//!     read_rows CONTROL-ADDRESS DATABASE TABLE

use anyhow::{Context as _, bail};
use doris_emulator::Client;

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [control, database, table] = arguments.as_slice() else {
        bail!("usage: read_rows CONTROL-ADDRESS DATABASE TABLE")
    };
    let client = Client::new(
        control
            .parse()
            .with_context(|| format!("{control} is not an address"))?,
    );
    let mut rows = client
        .row_stream(database, table)
        .with_context(|| format!("read {database}.{table}"))?;
    std::io::copy(&mut rows, &mut std::io::stdout().lock())?;
    Ok(())
}
