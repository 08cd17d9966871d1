//! A caller of `weir worker`, written from docs/internals/design/worker-protocol.md.

use std::fs;
use std::io::ErrorKind;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The kind of the frame that is no answer.
pub const BUSY: u8 = 254;
const ERROR: u8 = 255;
const FILE: u8 = 253;
const FILE_RESULT: u8 = 10;

/// The fields of an answer, or an error as `code (call): message`.
pub type Answer = Result<Fields, String>;

/// A running worker. Killed when dropped.
#[derive(Debug)]
pub struct Worker {
    /// Its process.
    pub child: Child,
    /// The folder of the worker's file operations.
    spools: PathBuf,
}

/// A prepared transaction.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "as the protocol names them")]
pub struct Prepared {
    pub part: u8,
    pub format: String,
    pub handle: Vec<u8>,
    pub records: u64,
}

/// The unread fields of a frame.
#[derive(Debug, PartialEq, Eq)]
pub struct Fields(Vec<u8>);

impl Fields {
    /// An unsigned number of this many bytes.
    pub fn number(&mut self, bytes: usize) -> u64 {
        self.0
            .drain(..bytes)
            .rev()
            .fold(0, |number, byte| number << 8 | u64::from(byte))
    }

    fn bytes(&mut self) -> Vec<u8> {
        let length = self.number(4) as usize;
        self.0.drain(..length).collect()
    }

    fn text(&mut self) -> String {
        String::from_utf8(self.bytes()).unwrap()
    }
}

impl Worker {
    /// Starts one in a folder. Its log goes to `worker.log` there.
    pub fn start(folder: &Path) -> Self {
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(folder.join("worker.log"))
            .unwrap();
        let mut command = Command::new(crate::paths::binary("weir"));
        command
            .arg("worker")
            .current_dir(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log);
        Self {
            child: command.spawn().unwrap(),
            spools: folder.join("spools"),
        }
    }

    /// Greets it, and opens lane 0 of the sink `out` in the pipeline `orders`.
    pub fn open(&mut self, is_committer: bool, options: &[(&str, &str)]) -> Answer {
        self.ask(1, &numbers([1]))?;
        let pairs = options
            .iter()
            .flat_map(|(key, value)| [text(key), text(value)].concat())
            .collect();
        self.ask(
            2,
            &[
                vec![is_committer.into()],
                text("orders"),
                text("out"),
                numbers([0, 1]),
                vec![0],
                numbers([options.len()]),
                pairs,
                vec![1],
            ]
            .concat(),
        )
    }

    /// Names the transactions of an epoch.
    pub fn begin(&mut self, epoch: u64) -> Answer {
        self.ask(
            3,
            &[
                epoch.to_le_bytes().to_vec(),
                text(label(0, epoch)),
                text(label(1, epoch)),
            ]
            .concat(),
        )
    }

    /// Writes values with appended line feeds, and without ids unless `offset` is that of a Kafka
    /// record. Returns how many records and dead letters were written.
    pub fn write(
        &mut self,
        offset: Option<u64>,
        values: &[Option<&str>],
    ) -> Result<(u64, u64), String> {
        let (mut lines, mut ends) = (String::new(), vec![values.len()]);
        for value in values {
            lines.extend([value.unwrap_or_default(), "\n"]);
            ends.push(lines.len());
        }
        let absent: Vec<_> = (0..values.len())
            .filter(|index| values[*index].is_none())
            .collect();
        let names = if offset.is_some() {
            ["kafka:id:3", "topic shop, partition 3"]
        } else {
            [""; 2]
        };
        let head = [
            text(names[0]),
            text(names[1]),
            offset.unwrap_or(0).to_le_bytes().to_vec(),
            vec![8],
        ]
        .concat();
        let mut answer = self.ask(
            4,
            &[
                head,
                text(lines),
                numbers(ends),
                numbers([absent.len()]),
                numbers(absent),
            ]
            .concat(),
        )?;
        let (records, _bytes, letters) = (answer.number(4), answer.number(8), answer.number(4));
        Ok((records, letters))
    }

    /// Prepares the parts that have begun.
    pub fn precommit(&mut self) -> Result<Vec<Prepared>, String> {
        let mut fields = self.ask(5, &[])?;
        let parts = 0..fields.number(4);
        Ok(parts
            .map(|_| Prepared {
                part: fields.number(1) as u8,
                format: fields.text(),
                handle: fields.bytes(),
                records: fields.number(8),
            })
            .collect())
    }

    /// Returns the verdict's number.
    pub fn commit(&mut self, epoch: u64, prepared: &Prepared) -> Result<u64, String> {
        Ok(self
            .ask(
                6,
                &[
                    named(prepared.part, epoch),
                    text(&prepared.format),
                    text(&prepared.handle),
                ]
                .concat(),
            )?
            .number(1))
    }

    /// Aborts the sink's transaction of an epoch.
    pub fn abort(&mut self, epoch: u64) -> Answer {
        self.ask(7, &named(0, epoch))
    }

    /// Sends a frame, and waits for its answer.
    pub fn ask(&mut self, kind: u8, fields: &[u8]) -> Answer {
        self.send(kind, fields);
        let (answered, mut fields) = loop {
            match self.receive() {
                (BUSY, _) => {}
                (FILE, operation) => self.run_file_operation(operation),
                answer => break answer,
            }
        };
        if answered == ERROR {
            let (code, call, _retry, message) = (
                fields.text(),
                fields.text(),
                fields.number(5),
                fields.text(),
            );
            return Err(format!("{code} ({call}): {message}"));
        }
        assert_eq!(answered, kind + 128);
        Ok(fields)
    }

    fn run_file_operation(&mut self, mut fields: Fields) {
        let operation = fields.number(1);
        let path = self.spools.join(fields.text());
        let mut result = Vec::new();
        let done = match operation {
            0 => fs::write(path, ""),
            1 => fs::read(&path).and_then(|old| fs::write(path, [old, fields.bytes()].concat())),
            2 => Ok(()),
            3 => fs::read(path).map(|all| {
                let rest = all.into_iter().skip(fields.number(8) as usize);
                result.extend(rest.take(fields.number(4) as usize));
            }),
            4 => fs::read_dir(&self.spools).map(|entries| {
                for entry in entries {
                    result.extend(entry.unwrap().file_name().as_encoded_bytes());
                    result.push(b'\n');
                }
            }),
            _ => fs::remove_file(path),
        };
        match done {
            Ok(()) => self.send(FILE_RESULT, &[vec![0], text(result)].concat()),
            Err(error) if error.kind() == ErrorKind::NotFound => self.send(FILE_RESULT, &[1]),
            Err(error) => panic!("{error}"),
        }
    }

    /// Sends a frame.
    pub fn send(&mut self, kind: u8, fields: &[u8]) {
        self.child
            .stdin
            .as_mut()
            .unwrap()
            .write_all(&text([&[kind], fields].concat()))
            .unwrap();
    }

    /// The next frame's kind and fields.
    pub fn receive(&mut self) -> (u8, Fields) {
        let mut read = |bytes| {
            let mut fields = Fields(vec![0; bytes]);
            self.child
                .stdout
                .as_mut()
                .unwrap()
                .read_exact(&mut fields.0)
                .expect("the worker has ended");
            fields
        };
        let length = read(4).number(4) as usize;
        let mut fields = read(length);
        let kind = fields.number(1) as u8;
        (kind, fields)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}

fn label(part: u8, epoch: u64) -> String {
    format!(
        "orders-writer-e{epoch}-l0{}",
        if part == 1 { "-d" } else { "" }
    )
}

fn named(part: u8, epoch: u64) -> Vec<u8> {
    [
        vec![part],
        epoch.to_le_bytes().to_vec(),
        text(label(part, epoch)),
    ]
    .concat()
}

fn numbers(all: impl IntoIterator<Item = usize>) -> Vec<u8> {
    all.into_iter()
        .flat_map(|number| (number as u32).to_le_bytes())
        .collect()
}

fn text(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    [&numbers([bytes.as_ref().len()]), bytes.as_ref()].concat()
}
