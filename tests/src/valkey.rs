//! A private Valkey or Redis server, which `scripts/valkey.sh` runs, and the example sinks that
//! write to it.

use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use crate::compare::Records;
use crate::paths;

/// The list that the sinks fill.
pub const LIST: &str = "orders";
/// The hash in which the sinks note the outcome of each transaction.
const LABELS: &str = "weir:labels";
/// Records that one request reads.
const PAGE: u64 = 100_000;

/// The server ends when this is dropped.
#[derive(Debug)]
pub struct Valkey {
    script: Child,
    /// `host:port`.
    pub address: String,
}

impl Valkey {
    /// Starts an empty one.
    pub fn start() -> Self {
        let mut command = Command::new(paths::root().join("scripts/valkey.sh"));
        let mut script = command
            .arg("serve")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut address = String::new();
        BufReader::new(script.stdout.take().unwrap())
            .read_line(&mut address)
            .unwrap();
        let valkey = Self {
            script,
            address: address.trim_end().to_owned(),
        };
        assert!(
            !valkey.address.is_empty(),
            "scripts/valkey.sh has failed; its message above says why"
        );
        valkey
    }

    /// The `config` and the `grant` of an example sink, as the contents of a YAML flow mapping.
    pub fn sink(&self) -> String {
        format!(
            "config: {{ server: '{0}', list: {LIST} }}, grant: {{ tcp: ['{0}'] }}",
            self.address
        )
    }

    /// The number of visible records.
    pub fn count(&self) -> u64 {
        let mut count = 0;
        self.call(&["LLEN", LIST], |number| {
            count = str::from_utf8(number).unwrap().parse().unwrap()
        });
        count
    }

    /// Hands over each visible record.
    pub fn each(&self, mut take: impl FnMut(&[u8])) {
        for first in (0..self.count()).step_by(PAGE as usize) {
            self.call(
                &[
                    "LRANGE",
                    LIST,
                    &first.to_string(),
                    &(first + PAGE - 1).to_string(),
                ],
                &mut take,
            );
        }
    }

    /// The visible records, for a comparison with `read`.
    pub fn visible(&self, read: &Records) -> Records {
        let mut shown = read.same_hashes();
        self.each(|record| shown.add(record));
        shown
    }

    /// The keys of transactions that are neither committed nor aborted.
    pub fn staged(&self) -> Vec<String> {
        let mut keys = Vec::new();
        self.call(&["KEYS", "*"], |key| {
            keys.push(String::from_utf8_lossy(key).into_owned())
        });
        keys.retain(|key| key != LIST && key != LABELS);
        keys
    }

    /// Sends a command, and hands over each number or string of the answer. Panics at an error.
    pub fn call(&self, words: &[&str], mut take: impl FnMut(&[u8])) {
        let mut request = format!("*{}\r\n", words.len());
        request.extend(
            words
                .iter()
                .map(|word| format!("${}\r\n{word}\r\n", word.len())),
        );
        let mut socket = TcpStream::connect(&self.address).unwrap();
        socket.write_all(request.as_bytes()).unwrap();
        let (mut answer, mut line, mut string) = (
            BufReader::with_capacity(1 << 16, socket),
            String::new(),
            Vec::new(),
        );
        let mut expected = 1;
        while expected > 0 {
            expected -= 1;
            line.clear();
            answer.read_line(&mut line).unwrap();
            match line.trim_end().split_at_checked(1) {
                Some(("+" | ":", text)) => take(text.as_bytes()),
                Some(("*", count)) => expected += count.parse::<usize>().unwrap(),
                Some(("$", length)) => {
                    let length: usize = length.parse().unwrap();
                    string.resize(length + 2, 0);
                    answer.read_exact(&mut string).unwrap();
                    take(&string[..length]);
                }
                _ => panic!("{words:?} gave {line:?}"),
            }
        }
    }
}

impl Drop for Valkey {
    fn drop(&mut self) {
        // This closes the script's input first, which stops the server.
        let _ = self.script.wait();
    }
}
