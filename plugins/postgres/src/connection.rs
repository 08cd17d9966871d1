//! Messages and simple queries on one socket.

use std::collections::VecDeque;
use std::io::{self, Read};

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use serde::de::DeserializeOwned;
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};
use weir_sdk::table::cut_off;
use weir_sdk::tcp::Socket;

use crate::error::ServerError;

/// A connection to the server. Dropping it rolls back its open transaction.
pub(crate) struct Connection {
    socket: Socket,
    received: BytesMut,
    /// Messages that arrived during a write.
    early: VecDeque<Message>,
    queued: BytesMut,
}

/// The answer to one or more statements.
#[derive(Default)]
pub(crate) struct Reply {
    /// The first column of all rows, without NULLs.
    pub(crate) values: Vec<String>,
    /// The last statement's command tag.
    pub(crate) tag: String,
    pub(crate) warned: bool,
}

impl Reply {
    /// The number of rows that the last statement wrote.
    pub(crate) fn count(&self) -> Result<u64, Error> {
        self.tag
            .rsplit(' ')
            .next()
            .and_then(|count| count.parse().ok())
            .ok_or_else(|| broken(format!("{:?} has no count", self.tag)))
    }
}

impl Connection {
    pub(crate) fn new(socket: Socket) -> Self {
        Self {
            socket,
            received: BytesMut::new(),
            early: VecDeque::new(),
            queued: BytesMut::new(),
        }
    }

    /// Runs statements in one round trip. Outside a transaction block, they form one transaction.
    pub(crate) fn run(&mut self, sql: &str) -> Result<Reply, Error> {
        Ok(self.attempt(sql)??)
    }

    /// Like `run`, but the inner error is the server's. After it, the connection is still usable.
    pub(crate) fn attempt(&mut self, sql: &str) -> Result<Result<Reply, ServerError>, Error> {
        self.queue_query(sql)?;
        self.reply()
    }

    pub(crate) fn queue_query(&mut self, sql: &str) -> Result<(), Error> {
        self.queue(|out| frontend::query(sql, out))
    }

    pub(crate) fn rows<T: DeserializeOwned>(&mut self, query: &str) -> Result<Vec<T>, Error> {
        self.parse_each(&format!("select to_json(answer) from ({query}) answer"))
    }

    /// The values of a query with one column. `query` is the text after `select`.
    pub(crate) fn list<T: DeserializeOwned>(&mut self, query: &str) -> Result<Vec<T>, Error> {
        self.parse_each(&format!(
            "select coalesce(to_json(value), 'null') from (select {query}) answer(value)"
        ))
    }

    /// Runs a query whose rows are JSON, and parses them.
    fn parse_each<T: DeserializeOwned>(&mut self, query: &str) -> Result<Vec<T>, Error> {
        let parse = |row: &String| serde_json::from_str(row).map_err(broken);
        self.run(query)?.values.iter().map(parse).collect()
    }

    pub(crate) fn value<T: DeserializeOwned>(&mut self, expression: &str) -> Result<T, Error> {
        let reply = self.run(&format!("select to_json(({expression}))"))?;
        serde_json::from_str(reply.values.first().map_or("null", String::as_str)).map_err(broken)
    }

    /// Queues a message. The queue is sent in one write, because WASI cannot turn off Nagle's
    /// algorithm.
    pub(crate) fn queue(
        &mut self,
        encode: impl FnOnce(&mut BytesMut) -> io::Result<()>,
    ) -> Result<(), Error> {
        encode(&mut self.queued).map_err(refused)
    }

    /// Sends the queued messages, and discards the notices that arrive meanwhile. A trigger can
    /// send one for each row of a COPY, and no setting turns off `RAISE INFO`.
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        let Self {
            socket,
            received,
            early,
            queued,
        } = self;
        let take = |bytes: &[u8]| {
            received.extend_from_slice(bytes);
            while !is_foreign(received)
                && let Some(message) = Message::parse(received)?
            {
                early.extend((!matches!(message, Message::NoticeResponse(_))).then_some(message));
            }
            Ok(())
        };
        if !queued.is_empty() {
            socket.send(queued, take).map_err(cut_off)?;
            queued.clear();
        }
        Ok(())
    }

    /// Reads until the server is ready again. After the inner error, the connection is still
    /// usable.
    pub(crate) fn reply(&mut self) -> Result<Result<Reply, ServerError>, Error> {
        let mut reply = Reply::default();
        let mut failure = None;
        loop {
            match self.receive()? {
                Message::DataRow(row) => {
                    let value = row
                        .ranges()
                        .next()
                        .map_err(cut_off)?
                        .flatten()
                        .and_then(|range| row.buffer().get(range));
                    reply
                        .values
                        .extend(value.map(|value| String::from_utf8_lossy(value).into_owned()));
                }
                Message::CommandComplete(done) => {
                    reply.tag = done.tag().map_err(cut_off)?.to_owned()
                }
                Message::NoticeResponse(notice) => {
                    reply.warned |= ServerError::new(notice.fields()).code.starts_with("01")
                }
                Message::ErrorResponse(body) => match ServerError::new(body.fields()) {
                    error if error.fatal => return Err(error.into()),
                    error => failure = Some(error),
                },
                Message::ReadyForQuery(_) => return Ok(failure.map_or(Ok(reply), Err)),
                _ => {}
            }
        }
    }

    /// Sends the queued messages, and then returns the server's next message.
    pub(crate) fn receive(&mut self) -> Result<Message, Error> {
        self.flush()?;
        if let Some(message) = self.early.pop_front() {
            return Ok(message);
        }
        loop {
            if is_foreign(&self.received) {
                return Err(foreign());
            }
            if let Some(message) = Message::parse(&mut self.received).map_err(cut_off)? {
                return Ok(message);
            }
            let mut buffer = [0; 1 << 16];
            let length = self.socket.read(&mut buffer).map_err(cut_off)?;
            self.received.extend_from_slice(buffer.split_at(length).0);
        }
    }
}

pub(crate) fn foreign() -> Error {
    refused("the server does not speak PostgreSQL's protocol; check `host` and `port`")
}

/// Whether the bytes cannot be from PostgreSQL: every message type is a letter or digit, and no
/// response here nears 128 MiB. Without this check, the parser would reserve memory for any length.
fn is_foreign(received: &[u8]) -> bool {
    matches!(*received, [kind, length, ..] if !kind.is_ascii_alphanumeric() || length >= 8)
}
