//! As much of Valkey's protocol, RESP, as the sink needs.

use std::io::{BufRead, Read};

use weir_sdk::error::{refused, unavailable};
use weir_sdk::net::Client;
use weir_sdk::{Error, Setup};

/// The sink asks only for numbers and words.
const MAX_LINE_BYTES: u64 = 4096;
/// The server's errors that only the operator can end. Others, such as `LOADING` and `OOM`, can
/// pass.
const REFUSALS: [&str; 4] = ["DENIED", "NOAUTH", "NOPERM", "WRONGTYPE"];

pub(crate) struct Connection {
    client: Client,
    /// Keeps its capacity, so that a batch needs no allocation.
    request: Vec<u8>,
}

impl Connection {
    pub(crate) fn open(server: &str, setup: &Setup) -> Result<Self, Error> {
        let mut connection = Self {
            client: Client::new(server, setup)?,
            request: Vec::new(),
        };
        connection.call(&["PING"])?;
        Ok(connection)
    }

    pub(crate) fn number(&mut self, command: &[&str]) -> Result<u64, Error> {
        self.call(command)?
            .and_then(|text| text.parse().ok())
            .ok_or_else(|| unavailable("the server's answer is not a number"))
    }

    /// Returns the answer as text. `None` is nil.
    pub(crate) fn call(&mut self, command: &[&str]) -> Result<Option<String>, Error> {
        self.call_with(command, std::iter::empty())
    }

    /// Like [`Connection::call`], with more arguments.
    pub(crate) fn call_with<'a>(
        &mut self,
        command: &[&str],
        values: impl ExactSizeIterator<Item = &'a [u8]>,
    ) -> Result<Option<String>, Error> {
        self.request.clear();
        write_length(&mut self.request, b'*', command.len() + values.len());
        command
            .iter()
            .for_each(|word| write_string(&mut self.request, word.as_bytes()));
        values.for_each(|value| write_string(&mut self.request, value));
        self.client.exchange(&self.request, read_answer)
    }
}

fn write_length(request: &mut Vec<u8>, kind: u8, length: usize) {
    request.push(kind);
    request.extend_from_slice(itoa::Buffer::new().format(length).as_bytes());
    request.extend_from_slice(b"\r\n");
}

fn write_string(request: &mut Vec<u8>, bytes: &[u8]) {
    write_length(request, b'$', bytes.len());
    request.extend_from_slice(bytes);
    request.extend_from_slice(b"\r\n");
}

fn read_answer(answer: &mut dyn BufRead) -> Result<Option<String>, Error> {
    match read_line(answer)?.split_at_checked(1) {
        Some(("+" | ":", text)) => Ok(Some(text.into())),
        Some(("$", "-1")) => Ok(None),
        Some(("$", length)) => match read_line(answer)? {
            text if length.parse() == Ok(text.len()) => Ok(Some(text)),
            _ => Err(unavailable("the server's answer is not one line of text")),
        },
        Some(("-", message)) => {
            let code = message.split(' ').next().unwrap_or_default();
            Err(if REFUSALS.contains(&code) {
                refused(message)
            } else {
                unavailable(message)
            }
            .with_code(code))
        }
        _ => Err(refused("the server is not Valkey or Redis; check `server`")),
    }
}

fn read_line(answer: &mut dyn BufRead) -> Result<String, Error> {
    let mut line = String::new();
    Read::take(answer, MAX_LINE_BYTES).read_line(&mut line)?;
    line.strip_suffix("\r\n")
        .map(String::from)
        .ok_or_else(|| unavailable("the server's answer is incomplete"))
}

#[cfg(test)]
mod tests {
    use weir_sdk::ErrorKind::{Refused, Unavailable};

    use super::*;

    #[test]
    fn a_string_keeps_all_its_bytes() {
        let mut request = Vec::new();
        write_string(&mut request, b"");
        write_string(&mut request, b"\xff\r\n");
        assert_eq!(request, b"$0\r\n\r\n$3\r\n\xff\r\n\r\n");
    }

    #[test]
    fn an_answer_counts_only_if_it_is_whole() {
        for (answer, expected) in [
            (":12\r\n", Ok(Some("12"))),
            ("$6\r\ncommit\r\n", Ok(Some("commit"))),
            ("$-1\r\n", Ok(None)),
            (":1", Err(Unavailable)),
            ("$6\r\n", Err(Unavailable)),
            ("$8\r\ncommit\r\n\r\n", Err(Unavailable)),
            ("-LOADING the dataset\r\n", Err(Unavailable)),
            ("-NOAUTH Authentication required.\r\n", Err(Refused)),
            ("HTTP/1.1 400 Bad Request\r\n", Err(Refused)),
        ] {
            let read = read_answer(&mut answer.as_bytes());
            assert_eq!(
                read.as_ref()
                    .map(Option::as_deref)
                    .map_err(|error| error.kind),
                expected,
                "{answer}"
            );
        }
    }
}
