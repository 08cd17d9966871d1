//! An at-least-once sink that posts each batch. It takes the one failure that its configuration
//! names for a success. With no breach configured, the sink is correct for records with line feeds.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::http::{Body, Call, Client as _, Endpoint, Limits, WasiClient};
use weir_sdk::{Batch, Error, Rejection, Setup, SimpleSink, error};

weir_sdk::export!(Faithless);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Faithless {
    server: String,
    /// Speaks HTTP on a socket, as many libraries do.
    #[serde(default)]
    sockets: bool,
    /// `ignores-silence`, or `ignores-` and a status.
    breach: Option<String>,
}

impl SimpleSink for Faithless {
    const NAME: &str = "faithless-http";
    type Config = Self;

    fn open(config: Self, _: &Setup) -> Result<Self, Error> {
        Ok(config)
    }

    fn write(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let body = batch.bytes.to_vec();
        let status = if self.sockets {
            self.post_on_socket(&body).ok().flatten()
        } else {
            self.post(body)
        };
        let answer = status.unwrap_or_else(|| "silence".to_owned());
        if answer == "200" || self.breach == Some(format!("ignores-{answer}")) {
            Ok(Vec::new())
        } else {
            Err(error::unavailable(answer))
        }
    }
}

impl Faithless {
    fn post(&self, body: Vec<u8>) -> Option<String> {
        let server = Endpoint {
            https: false,
            authority: self.server.clone(),
            prefix: String::new(),
        };
        let call = Call::new(
            "POST",
            server,
            "/",
            Limits {
                connect_ms: 30_000,
                total_ms: 30_000,
            },
        );
        Some(
            WasiClient
                .send(&Call {
                    body: Body::Sized(body.into()),
                    ..call
                })
                .ok()?
                .status
                .to_string(),
        )
    }

    fn post_on_socket(&self, body: &[u8]) -> io::Result<Option<String>> {
        let (mut server, mut line) = (TcpStream::connect(&self.server)?, String::new());
        server.write_all(
            format!(
                "POST / HTTP/1.1\r\nHost: {}\r\nContent-Length: {}\r\n\r\n",
                self.server,
                body.len()
            )
            .as_bytes(),
        )?;
        server.write_all(body)?;
        BufReader::new(server).read_line(&mut line)?;
        Ok(line.split(' ').nth(1).map(str::to_owned))
    }
}
