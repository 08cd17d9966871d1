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
/// Byte 121 of the log's index is the checkpoint lock: <https://sqlite.org/walformat.html>.
const CHECKPOINT_LOCK: &str = "
import fcntl, sys
index = open(sys.argv[1] + '-shm', 'r+b')
fcntl.lockf(index, fcntl.LOCK_EX, 1, 121)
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
const RUN: &str = "
import sqlite3, sys
sqlite3.connect(sys.argv[1], isolation_level=None).execute(sys.argv[2])
";

/// Holds a lock of a ledger until it is dropped.
#[derive(Debug)]
pub struct Lock {
    program: Child,
}

impl Lock {
    /// Takes the write lock, and returns when it has it.
    pub fn write(ledger: &Path) -> Self {
        Self::take(python(LOCK, ledger).arg("BEGIN IMMEDIATE"))
    }

    /// Takes a read lock. Others can still write, but no checkpoint can move their writes into the
    /// main file.
    pub fn read(ledger: &Path) -> Self {
        Self::take(python(LOCK, ledger).arg("BEGIN"))
    }

    /// Takes only the checkpoint lock. Others can still read and write, but cannot run a
    /// checkpoint.
    pub fn checkpoint(ledger: &Path) -> Self {
        Self::take(&mut python(CHECKPOINT_LOCK, ledger))
    }

    fn take(command: &mut Command) -> Self {
        let mut program = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut said = String::new();
        BufReader::new(program.stdout.take().unwrap())
            .read_line(&mut said)
            .unwrap();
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
    assert!(
        python(CHECKPOINT, ledger).status().unwrap().success(),
        "the log of {} cannot be moved",
        ledger.display()
    );
}

/// Runs one statement in an idle ledger.
pub fn run(ledger: &Path, sql: &str) {
    assert!(
        python(RUN, ledger).arg(sql).status().unwrap().success(),
        "{sql}"
    );
}

fn python(program: &str, ledger: &Path) -> Command {
    let mut command = Command::new("python3");
    command.arg("-c").arg(program).arg(ledger);
    command
}
