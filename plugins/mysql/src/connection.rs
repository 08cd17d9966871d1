//! Packets and text queries on one socket. The source is "Client/Server Protocol" in MySQL's
//! documentation of its source code.

use std::io::{BufReader, Read, Write};
use std::str::FromStr;

use weir_sdk::Error;
use weir_sdk::error::{broken, refused};
use weir_sdk::table::cut_off;
use weir_sdk::tcp::Socket;

use crate::error::ServerError;

pub(crate) const OK: u8 = 0;
pub(crate) const EOF: u8 = 0xfe;
pub(crate) const ERROR: u8 = 0xff;
const NULL: u8 = 0xfb;
const QUERY: u8 = 3;
const READ_BYTES: usize = 1 << 16;
const MORE_RESULTS: u64 = 8;
/// The largest payload of a packet. A longer message continues in the next packet, but no reply to
/// the sink's queries is that long.
const FULL_PACKET: usize = 0xff_ffff;

/// A connection to the server. Dropping it rolls back its open transaction, and releases its locks.
pub(crate) struct Connection {
    socket: BufReader<Socket>,
    /// Numbers the packets of one exchange.
    sequence: u8,
}

/// The answer to one or more statements.
#[derive(Default)]
pub(crate) struct Reply {
    /// The rows of all result sets. NULL becomes an empty string.
    pub(crate) rows: Vec<Vec<String>>,
    /// The number of rows that the statements inserted or matched.
    pub(crate) records: u64,
    /// The number of warnings, including those of the level `Note`.
    pub(crate) warnings: u64,
}

impl Connection {
    pub(crate) fn new(socket: Socket) -> Self {
        Self {
            socket: BufReader::with_capacity(READ_BYTES, socket),
            sequence: 0,
        }
    }

    /// Discards buffered input, so that no plain text can pass for an encrypted message after TLS
    /// starts.
    pub(crate) fn replace_socket(
        self,
        change: impl FnOnce(Socket) -> Result<Socket, Error>,
    ) -> Result<Self, Error> {
        Ok(Self {
            socket: BufReader::with_capacity(READ_BYTES, change(self.socket.into_inner())?),
            ..self
        })
    }

    pub(crate) fn socket(&mut self) -> &mut Socket {
        self.socket.get_mut()
    }

    /// Runs statements in one round trip. The server stops at the first one that fails.
    pub(crate) fn run(&mut self, sql: &str) -> Result<Reply, Error> {
        Ok(self.attempt(&[sql.as_bytes()])??)
    }

    /// Like `run`, but returns `None` if the server answers with one of these error numbers.
    pub(crate) fn run_unless(
        &mut self,
        numbers: &[u16],
        sql: &str,
    ) -> Result<Option<Reply>, Error> {
        match self.attempt(&[sql.as_bytes()])? {
            Err(error) if numbers.contains(&error.number) => Ok(None),
            reply => Ok(Some(reply?)),
        }
    }

    pub(crate) fn rows<const N: usize>(&mut self, query: &str) -> Result<Vec<[String; N]>, Error> {
        self.run(query)?
            .rows
            .into_iter()
            .map(|row| row.try_into().map_err(|_| foreign()))
            .collect()
    }

    /// Parses the first value of the first row, or an empty string if there is no row.
    pub(crate) fn value<T: FromStr>(&mut self, query: &str) -> Result<T, Error> {
        let value = self
            .run(query)?
            .rows
            .into_iter()
            .flatten()
            .next()
            .unwrap_or_default();
        value
            .parse()
            .map_err(|_| broken(format!("the server returned {value:?} for {query}")))
    }

    pub(crate) fn exists(&mut self, from: &str) -> Result<bool, Error> {
        Ok(!self
            .run(&format!("select 1 from {from} limit 1"))?
            .rows
            .is_empty())
    }

    /// Sends the pieces as one query. The inner error is the server's reply, and the connection
    /// stays usable if that error blames a row.
    pub(crate) fn attempt(
        &mut self,
        pieces: &[&[u8]],
    ) -> Result<Result<Reply, ServerError>, Error> {
        self.sequence = 0;
        self.send(&[&[&[QUERY][..]], pieces].concat())?;
        let mut reply = Reply::default();
        loop {
            let packet = self.receive()?;
            let status = match packet.split_first() {
                Some((&ERROR, body)) => return Ok(Err(ServerError::new(body))),
                Some((&OK, body)) => reply.add_ok(Fields(body)).ok_or_else(foreign)?,
                _ => match self.read_rows(&mut reply.rows)? {
                    Ok(status) => status,
                    Err(error) => return Ok(Err(error)),
                },
            };
            if status & MORE_RESULTS == 0 {
                return Ok(Ok(reply));
            }
        }
    }

    /// Skips the descriptions of the columns, reads the rows, and returns the session's status.
    fn read_rows(
        &mut self,
        rows: &mut Vec<Vec<String>>,
    ) -> Result<Result<u64, ServerError>, Error> {
        let mut has_columns = false;
        loop {
            match *self.receive()?.as_slice() {
                [ERROR, ref body @ ..] => return Ok(Err(ServerError::new(body))),
                [EOF, _, _, status, _] if has_columns => return Ok(Ok(status.into())),
                [EOF, _, _, _, _] => has_columns = true,
                ref row if has_columns => rows.push(Fields(row).texts().ok_or_else(foreign)?),
                _ => {}
            }
        }
    }

    /// Sends a query with one result set, whose rows [`Connection::next_row`] then reads.
    pub(crate) fn start_rows(&mut self, query: &str) -> Result<(), Error> {
        self.sequence = 0;
        self.send(&[&[QUERY], query.as_bytes()])?;
        // The descriptions of the columns end as the rows do.
        while self.next_row()?.is_some() {}
        Ok(())
    }

    pub(crate) fn next_row(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let packet = self.receive()?;
        match *packet {
            [ERROR, ref body @ ..] => Err(ServerError::new(body).into()),
            [EOF, _, _, _, _] => Ok(None),
            _ => Ok(Some(packet)),
        }
    }

    /// Sends a message in one write, because WASI cannot turn off Nagle's algorithm.
    pub(crate) fn send(&mut self, pieces: &[&[u8]]) -> Result<(), Error> {
        let bytes = frame(pieces, &mut self.sequence);
        let socket = self.socket();
        socket
            .write_all(&bytes)
            .and_then(|()| socket.flush())
            .map_err(cut_off)
    }

    pub(crate) fn receive(&mut self) -> Result<Vec<u8>, Error> {
        let mut header = [0; 4];
        self.socket.read_exact(&mut header).map_err(cut_off)?;
        let [a, b, c, sequence] = header;
        let length = u32::from_le_bytes([a, b, c, 0]) as usize;
        // A MySQL greeting is short and has the number 0. Later numbers are not checked, because a
        // server that ends the session may give its last packet any number.
        if length == FULL_PACKET || (self.sequence == 0 && (sequence != 0 || c != 0)) {
            return Err(foreign());
        }
        self.sequence = sequence.wrapping_add(1).max(1);
        let mut packet = vec![0; length];
        self.socket.read_exact(&mut packet).map_err(cut_off)?;
        Ok(packet)
    }
}

/// Cuts a message into packets. The last one is not full, and so may be empty.
fn frame(pieces: &[&[u8]], sequence: &mut u8) -> Vec<u8> {
    let length: usize = pieces.iter().map(|piece| piece.len()).sum();
    let mut bytes = Vec::with_capacity(length + 4 * (length / FULL_PACKET + 1));
    bytes.extend([0; 4]);
    pieces
        .iter()
        .for_each(|piece| bytes.extend_from_slice(piece));
    for number in 0..=length / FULL_PACKET {
        let [a, b, c, _] = ((length - number * FULL_PACKET).min(FULL_PACKET) as u32).to_le_bytes();
        let start = number * (FULL_PACKET + 4);
        bytes.splice(start..start.max(4), [a, b, c, *sequence]);
        *sequence = sequence.wrapping_add(1);
    }
    bytes
}

impl Reply {
    /// Adds the counts of an OK packet, and returns the session's status flags.
    fn add_ok(&mut self, mut fields: Fields<'_>) -> Option<u64> {
        let affected = fields.count()?;
        let _id = fields.count()?;
        let status = fields.number(2)?;
        let warnings = fields.number(2)?;
        // An upsert counts a changed row twice in `affected`. So prefer the summary of a statement
        // with several rows, which begins like "Records: 3".
        let summary = fields.text().unwrap_or_default();
        self.records += summary
            .split(' ')
            .find_map(|word| word.parse().ok())
            .unwrap_or(affected.min(1));
        self.warnings += warnings;
        Some(status)
    }
}

/// The unread rest of a packet.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    pub(crate) fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    pub(crate) fn number(&mut self, length: usize) -> Option<u64> {
        Some(
            self.bytes(length)?
                .iter()
                .rfold(0, |number, byte| number << 8 | u64::from(*byte)),
        )
    }

    /// Reads up to a NUL byte, or to the end of the packet.
    pub(crate) fn word(&mut self) -> &'a [u8] {
        let mut parts = self.0.splitn(2, |byte| *byte == 0);
        let word = parts.next().unwrap_or_default();
        self.0 = parts.next().unwrap_or_default();
        word
    }

    fn count(&mut self) -> Option<u64> {
        match *self.0.split_off_first()? {
            NULL => Some(0),
            0xfc => self.number(2),
            0xfd => self.number(3),
            0xfe => self.number(8),
            small => Some(small.into()),
        }
    }

    /// Reads a value of a row. The inner `None` is NULL.
    pub(crate) fn value(&mut self) -> Option<Option<&'a [u8]>> {
        let is_null = self.0.first() == Some(&NULL);
        let length = self.count()?.try_into().ok()?;
        let bytes = self.bytes(length)?;
        Some((!is_null).then_some(bytes))
    }

    fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.value()?.unwrap_or_default()).into_owned())
    }

    fn texts(mut self) -> Option<Vec<String>> {
        std::iter::from_fn(|| (!self.0.is_empty()).then(|| self.text())).collect()
    }
}

pub(crate) fn foreign() -> Error {
    refused("the server does not speak MySQL's protocol; check `host` and `port`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_fills_a_packet_ends_with_another() {
        assert_eq!(frame(&[b"a", b"bc"], &mut 2), b"\x03\0\0\x02abc");
        for (more, tail) in [(&b""[..], &b"x\0\0\0\x01"[..]), (b"y", b"x\x01\0\0\x01y")] {
            let bytes = frame(&[&vec![b'x'; FULL_PACKET], more], &mut 0);
            assert!(
                bytes.starts_with(b"\xff\xff\xff\0x")
                    && bytes.ends_with(tail)
                    && bytes.len() == FULL_PACKET + 8 + more.len()
            );
        }
    }
}
