//! Another program that uses a SQLite ledger: Python's SQLite, in a separate process.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

const LOCK: &str = "
import sqlite3, sys
ledger = sqlite3.connect(sys.argv[1], isolation_level=None)
ledger.execute(sys.argv[2])
ledger.execute('SELECT count(*) FROM sqlite_master').fetchall()
print('locked', flush=True)
sys.stdin.read()
";
const CHECKPOINT: &str = "
import sqlite3, sys
ledger = sqlite3.connect(sys.argv[1], isolation_level=None)
busy, _, _ = ledger.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchone()
ledger.close()
sys.exit(busy)
";

/// Keeps a transaction open in a ledger until it is dropped.
#[derive(Debug)]
pub struct Lock {
    program: Child,
}

impl Lock {
    /// Takes the write lock, and returns when it has it.
    pub fn hold(ledger: &Path) -> Self {
        Self::begin("BEGIN IMMEDIATE", ledger)
    }

    /// Takes a read lock on the present state. It blocks no writer, but a checkpoint of later writes.
    pub fn read(ledger: &Path) -> Self {
        Self::begin("BEGIN", ledger)
    }

    fn begin(statement: &str, ledger: &Path) -> Self {
        let mut program = python(LOCK, ledger).arg(statement).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut said = String::new();
        BufReader::new(program.stdout.take().unwrap()).read_line(&mut said).unwrap();
        assert_eq!(said.trim(), "locked");
        Self { program }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        let _ = self.program.kill();
        let _ = self.program.wait();
    }
}

/// Checkpoints an idle ledger's write-ahead log, so that the main file holds all the data.
pub fn into_one_file(ledger: &Path) {
    assert!(python(CHECKPOINT, ledger).status().unwrap().success(), "the log of {} cannot be moved", ledger.display());
}

fn python(program: &str, ledger: &Path) -> Command {
    let mut command = Command::new("python3");
    command.arg("-c").arg(program).arg(ledger);
    command
}
