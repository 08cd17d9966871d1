//! [`Transport`] over wasi:http. It blocks, sends one request at a time, and every wait has a
//! timeout.

use std::time::Duration;

use wasip2::io::poll::poll;

use super::exchange::{Exchange, Taken, now_ms, timer};
use super::{Limits, REPLY_LIMIT, Request, Response, Transport, TransportError, Upload, Written};

/// More writes than the host queues for a body.
const EMPTY_WRITES: usize = 16;

/// The [`Transport`] for plugins, which uses the host's wasi:http and clock.
pub struct WasiHttp;

impl Transport for WasiHttp {
    type Upload = WasiUpload;

    fn now_ms(&self) -> u64 {
        now_ms()
    }

    fn pause(&self, ms: u64) {
        std::thread::sleep(Duration::from_millis(ms));
    }

    fn exchange(&self, request: &Request, limits: Limits) -> Result<Response, TransportError> {
        let sent_ms = now_ms();
        await_response(
            Exchange::start(request, None, false, limits)?,
            REPLY_LIMIT,
            sent_ms,
            sent_ms.saturating_add(limits.total_ms),
        )
    }

    fn upload(&self, request: &Request, limits: Limits) -> Result<WasiUpload, TransportError> {
        Ok(WasiUpload {
            exchange: Exchange::start(request, None, true, limits)?,
            sent_ms: now_ms(),
            reply_limit: REPLY_LIMIT,
        })
    }
}

/// A request of [`WasiHttp`] whose body is still being written.
pub struct WasiUpload {
    exchange: Exchange,
    sent_ms: u64,
    reply_limit: usize,
}

impl WasiUpload {
    /// Waits until the host accepts a write, and returns how many bytes it took.
    fn write_some(&self, bytes: &[u8], until_ms: u64) -> Result<usize, Written> {
        loop {
            let writable = match (self.exchange.write(bytes), self.exchange.writable()) {
                (Taken::Bytes(taken), _) => return Ok(taken),
                (Taken::Later, Some(writable)) => writable,
                (Taken::Closed, _) | (_, None) => return Err(Written::Ended),
            };
            let left = until_ms.saturating_sub(now_ms());
            if left == 0 {
                return Err(Written::Stalled);
            }
            poll(&[writable, self.exchange.readable(), &timer(left)]);
            if self.ended() {
                return Err(Written::Ended);
            }
        }
    }
}

impl Upload for WasiUpload {
    /// wasi:http does not report `100 Continue`, but the host accepts only a few empty writes
    /// before it arrives. This method therefore waits until the host has accepted more than that.
    /// Empty writes send nothing to the server.
    fn accepted(&self, until_ms: u64) -> bool {
        (0..EMPTY_WRITES).all(|_| self.write_some(&[], until_ms).is_ok()) && !self.ended()
    }

    fn ended(&self) -> bool {
        self.exchange.readable().ready()
    }

    fn write(&mut self, mut bytes: &[u8], until_ms: u64) -> Written {
        while !bytes.is_empty() {
            match self.write_some(bytes, until_ms) {
                Ok(taken) => bytes = bytes.split_at(taken).1,
                Err(end) => return end,
            }
        }
        Written::All
    }

    fn set_reply_limit(&mut self, bytes: usize) {
        self.reply_limit = bytes;
    }

    fn finish(mut self, until_ms: u64) -> Result<Response, TransportError> {
        self.exchange.finish_body()?;
        await_response(self.exchange, self.reply_limit, self.sent_ms, until_ms)
    }

    fn early_response(self, until_ms: u64) -> Result<Response, TransportError> {
        await_response(self.exchange, self.reply_limit, self.sent_ms, until_ms)
    }
}

fn await_response(
    mut exchange: Exchange,
    limit: usize,
    sent_ms: u64,
    until_ms: u64,
) -> Result<Response, TransportError> {
    loop {
        if let Some(answer) = exchange.read(limit)? {
            return Ok(Response {
                status: answer.status,
                location: answer.header("location").map(str::to_owned),
                body: answer.body,
            });
        }
        poll(&[
            exchange.readable(),
            &timer(until_ms.saturating_sub(now_ms())),
        ]);
        if !exchange.readable().ready() {
            return Err(TransportError::TimedOut {
                authority: exchange.authority,
                after_ms: now_ms().saturating_sub(sent_ms),
            });
        }
    }
}
