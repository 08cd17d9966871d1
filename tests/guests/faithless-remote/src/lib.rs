//! A sink that keeps its transactions at a server, and breaks the one promise that its
//! configuration names. With no breach configured, the sink is correct.
//!
//! `tests/tests/conformance/server.rs` is the server, and describes the requests.

#![allow(
    clippy::indexing_slicing,
    clippy::string_slice,
    reason = "a test plugin may panic"
)]

use std::cell::OnceCell;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};

use contract::Guest;
use contract::error;
use contract::types::{
    Description, Error, ErrorKind, Framing, Prepared, Profile, RecordBatch, Rejection, Setup,
    Transaction, Verdict,
};
use serde::Deserialize;

struct Component;

#[allow(unsafe_code, reason = "generated code has its own ways")]
mod exports {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
struct Config {
    server: SocketAddr,
    breach: Option<Breach>,
    /// Writes and reads one byte at a time, which is slow but correct.
    #[serde(default)]
    bytewise: bool,
}

/// The README says what happens.
#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    CommitsInTwoRequests,
    Resends,
    RejectsOnErrors,
    LostOnErrors,
    ConflictOnErrors,
    IgnoresSilence,
    IgnoresBrokenWrites,
}

thread_local! {
    static CONFIG: OnceCell<Config> = const { OnceCell::new() };
}

impl Guest for Component {
    fn describe() -> Description {
        contract::description("faithless-remote")
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let config: Config = serde_json::from_str(&setup.config)
            .map_err(|found| error(ErrorKind::Refused, &found))?;
        CONFIG.with(|cell| cell.get_or_init(|| config).ask(b"state nothing"))?;
        Ok(Profile {
            ends: true,
            ..contract::profile(format!("server {}", config.server))
        })
    }

    fn begin(Transaction { label, .. }: Transaction, _repair: bool) -> Result<(), Error> {
        match config()?.tell("state", &label)?.as_str() {
            "unknown" => Ok(()),
            _ => Err(error(ErrorKind::Conflict, "the label is taken")),
        }
    }

    fn invoke(label: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        let (config, mut request, mut start) =
            (config()?, format!("stage {label}").into_bytes(), 0);
        for end in batch.values.ends.iter().map(|end| *end as usize) {
            request.push(b'\t');
            request.extend(
                &batch.values.bytes[std::mem::replace(&mut start, end)
                    ..end - usize::from(batch.framing == Framing::LineFeed)],
            );
        }
        match (config.ask(&request), config.breach) {
            (Err(_), Some(Breach::Resends)) => config.ask(&request).map(|_| Vec::new()),
            (Err(failed), Some(Breach::RejectsOnErrors)) => {
                config.tell("abort", &label)?;
                Ok((0..batch.count)
                    .map(|index| Rejection {
                        index,
                        reason: failed.message.clone(),
                    })
                    .collect())
            }
            (answer, _) => answer.map(|_| Vec::new()),
        }
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        Ok(Prepared {
            handle: Vec::new(),
            records: None,
        })
    }

    fn commit(Transaction { label, .. }: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        let config = config()?;
        match (config.commit(&label), config.breach) {
            (Err(_), Some(Breach::LostOnErrors)) => Ok(Verdict::Lost),
            (answer, _) => answer,
        }
    }

    fn abort(Transaction { label, .. }: Transaction) -> Result<(), Error> {
        let config = config()?;
        match (config.tell("abort", &label), config.breach) {
            (Ok(state), _) if state == "committed" => {
                Err(error(ErrorKind::Conflict, "it is committed"))
            }
            (Err(failed), Some(Breach::ConflictOnErrors)) => Err(Error {
                kind: ErrorKind::Conflict,
                ..failed
            }),
            (answer, _) => answer.map(drop),
        }
    }
}

impl Config {
    fn commit(self, label: &str) -> Result<Verdict, Error> {
        let before = if self.breach == Some(Breach::CommitsInTwoRequests)
            && self.tell("state", label)? == "staged"
        {
            self.tell("show", label)?;
            self.tell("note", label)?
        } else {
            self.tell("commit", label)?
        };
        Ok(match before.as_str() {
            "staged" => Verdict::Committed,
            "committed" => Verdict::AlreadyCommitted,
            "aborted" => Verdict::Lost,
            _ => Verdict::Unknown,
        })
    }

    fn tell(self, verb: &str, label: &str) -> Result<String, Error> {
        self.ask(format!("{verb} {label}").as_bytes())
    }

    /// One request, on a connection of its own.
    fn ask(self, request: &[u8]) -> Result<String, Error> {
        let exchange = || {
            let (mut server, mut answer) = (TcpStream::connect(self.server)?, String::new());
            let piece = if self.bytewise { 1 } else { 1 << 16 };
            let written = [request, b"\n"]
                .concat()
                .chunks(piece)
                .try_for_each(|piece| server.write_all(piece));
            if written.is_err() && self.breach == Some(Breach::IgnoresBrokenWrites) {
                return Ok("staged".to_owned());
            }
            written?;
            if BufReader::with_capacity(piece, server).read_line(&mut answer)? == 0
                && self.breach == Some(Breach::IgnoresSilence)
            {
                return Ok("staged".to_owned());
            }
            answer
                .strip_suffix('\n')
                .map(str::to_owned)
                .ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))
        };
        exchange().map_err(|found| error(ErrorKind::Unavailable, &found))
    }
}

fn config() -> Result<Config, Error> {
    CONFIG
        .with(|config| config.get().copied())
        .ok_or_else(|| error(ErrorKind::Broken, "called before open"))
}
