//! [`Client`] over wasi:http.

use wasip2::io::poll::{Pollable, poll};

use super::exchange::{Exchange, Taken, now_ms, timer};
use super::{Answer, Body, Call, Client, Flight, Method, Request, TransportError};

/// The [`Client`] for plugins, which uses the host's wasi:http and clock.
#[derive(Debug, Clone, Copy)]
pub struct WasiClient;

impl WasiClient {
    /// Like [`Client::send`], for a retry that the server may recognize by its idempotency key.
    /// Such a server need not read the body, so an early success response is accepted.
    pub fn repeat(&self, call: &Call) -> Result<Answer, TransportError> {
        super::client::finish(
            self,
            WasiFlight {
                is_repeat: true,
                ..self.start(call)?
            },
        )
    }
}

impl Client for WasiClient {
    type Flight = WasiFlight;

    fn now_ms(&self) -> u64 {
        now_ms()
    }

    fn start(&self, call: &Call) -> Result<WasiFlight, TransportError> {
        let mut head = Request {
            method: Method::Get,
            server: call.server.clone(),
            path: call.path.clone(),
            headers: call.headers.clone(),
        };
        let has_length = match call.body {
            Body::Sized(_) | Body::Held(_) => true,
            // Strict servers respond with 411 to these methods if the length is missing.
            Body::None => ["POST", "PUT", "PATCH"].contains(&call.method.as_str()),
            Body::Chunked(_) => false,
        };
        if has_length {
            head.headers
                .push(("content-length".into(), call.body.bytes().len().to_string()));
        }
        let has_body = !call.body.bytes().is_empty() || matches!(call.body, Body::Chunked(_));
        let exchange = Exchange::start(&head, Some(&call.method), has_body, call.limits)?;
        let body = has_body.then(|| call.body.clone());
        let total_ms = call.limits.total_ms;
        let answer_limit = call.answer_limit;
        Ok(WasiFlight {
            exchange,
            body,
            written: 0,
            total_ms,
            left_ms: total_ms,
            answer_limit,
            is_repeat: false,
        })
    }

    fn wait(&self, flights: &mut [&mut WasiFlight], until_ms: u64) {
        let began_ms = self.now_ms();
        let longest_ms = flights
            .iter()
            .map(|flight| flight.left_ms)
            .fold(until_ms.saturating_sub(began_ms), u64::min);
        let alarm = timer(longest_ms);
        poll(
            &flights
                .iter()
                .flat_map(|flight| flight.events())
                .chain([&alarm])
                .collect::<Vec<_>>(),
        );
        let waited_ms = self.now_ms().saturating_sub(began_ms);
        for flight in flights {
            flight.left_ms = flight.left_ms.saturating_sub(waited_ms);
        }
    }
}

/// An in-flight request of a [`WasiClient`].
pub struct WasiFlight {
    exchange: Exchange,
    /// The request body, until the host has taken all of it or accepts no more.
    body: Option<Body>,
    written: usize,
    total_ms: u64,
    left_ms: u64,
    answer_limit: usize,
    is_repeat: bool,
}

impl Flight for WasiFlight {
    fn poll(&mut self) -> Option<Result<Answer, TransportError>> {
        match self.advance() {
            Ok(None) if self.left_ms == 0 => Some(Err(self.too_late())),
            outcome => outcome.transpose(),
        }
    }

    fn is_sending(&self) -> bool {
        self.body.is_some()
    }
}

impl WasiFlight {
    fn events(&self) -> impl Iterator<Item = &Pollable> {
        let writable = if self.is_sending() {
            self.exchange.writable()
        } else {
            None
        };
        writable.into_iter().chain([self.exchange.readable()])
    }

    fn too_late(&self) -> TransportError {
        let authority = self.exchange.authority.clone();
        let after_ms = self.total_ms;
        self.exchange
            .unfinished(&format!("{after_ms} ms have passed"))
            .unwrap_or(TransportError::TimedOut {
                authority,
                after_ms,
            })
    }

    fn advance(&mut self) -> Result<Option<Answer>, TransportError> {
        self.send()?;
        match self.exchange.read(self.answer_limit)? {
            Some(answer)
                if answer.status < 300 && !self.is_repeat && self.exchange.writable().is_some() =>
            {
                Err(self.exchange.early_answer())
            }
            answer => Ok(answer),
        }
    }

    /// Writes what the host takes now, and ends the body after its last byte.
    fn send(&mut self) -> Result<(), TransportError> {
        while let Some(body) = &self.body {
            let rest = body.bytes().get(self.written..).unwrap_or_default();
            if rest.is_empty() {
                self.body = None;
                return self.exchange.finish_body();
            }
            match self.exchange.write(rest) {
                Taken::Bytes(taken) => self.written += taken,
                Taken::Later => break,
                Taken::Closed => self.body = None,
            }
        }
        Ok(())
    }
}
