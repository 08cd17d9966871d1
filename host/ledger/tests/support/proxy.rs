//! A PostgreSQL proxy that forwards requests one by one, and fails at the request that a test
//! chooses.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use url::Url;

/// How a request fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The connection is cut before the server sees it.
    Before,
    /// The server has answered it, and the connection is cut before the client sees that.
    After,
    /// The connection stays open, but goes silent in both directions. The server does not see the
    /// request.
    Silence,
}

/// Which request fails.
#[derive(Clone, Copy, Debug)]
pub enum At {
    /// The one with this number, from 1, over all connections.
    Number(u64),
    /// The next one that contains this text.
    Saying(&'static str),
}

/// Counts the requests to the server.
#[derive(Clone, Copy, Debug, Default)]
pub struct Asked {
    /// The total.
    pub all: u64,
    /// The number of the newest request that began a transaction.
    pub begin: u64,
}

#[derive(Debug, Default)]
struct Plan {
    asked: Asked,
    fault: Option<(At, Fault)>,
    happened: bool,
    drops_settings: bool,
}

impl Plan {
    fn next(&mut self, question: &[u8]) -> Option<Fault> {
        let says = |text: &str| {
            question
                .windows(text.len())
                .any(|part| part == text.as_bytes())
        };
        self.asked.all += 1;
        if says("BEGIN ISOLATION") {
            self.asked.begin = self.asked.all;
        }
        let (at, fault) = self.fault?;
        let reached = match at {
            At::Number(number) => self.asked.all == number,
            At::Saying(text) => says(text),
        };
        if !reached {
            return None;
        }
        (self.fault, self.happened) = (None, true);
        Some(fault)
    }
}

/// A proxy that runs until it is dropped.
#[derive(Debug)]
pub struct Proxy {
    url: String,
    plan: Arc<Mutex<Plan>>,
    accepting: JoinHandle<()>,
}

impl Proxy {
    /// Starts a proxy in front of the server at a URL.
    pub async fn before(url: &str) -> Self {
        let mut url = Url::parse(url).unwrap();
        let server = format!("{}:{}", url.host_str().unwrap(), url.port().unwrap_or(5432));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let SocketAddr::V4(address) = listener.local_addr().unwrap() else {
            panic!("bound to IPv4")
        };
        url.set_ip_host((*address.ip()).into()).unwrap();
        url.set_port(Some(address.port())).unwrap();
        let plan = Arc::new(Mutex::new(Plan::default()));
        let shared = plan.clone();
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = server.clone();
                let plan = shared.clone();
                tokio::spawn(async move {
                    if let Ok(server) = TcpStream::connect(&server).await {
                        // Otherwise each small message would wait for the acknowledgement of the
                        // previous one.
                        client.set_nodelay(true).unwrap();
                        server.set_nodelay(true).unwrap();
                        // When one side closes, the other is closed too.
                        let _ = Relay {
                            client,
                            server,
                            plan,
                            started: false,
                        }
                        .run()
                        .await;
                    }
                });
            }
        });
        Self {
            url: url.to_string(),
            plan,
            accepting,
        }
    }

    /// The URL of the same database, through this proxy.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Restarts the count at 1, and fails once at that request.
    pub fn fail(&self, at: At, fault: Fault) {
        *self.plan.lock().unwrap() = Plan {
            fault: Some((at, fault)),
            ..Plan::default()
        };
    }

    /// Removes the settings from the startup message of every new connection, like a pooler that is
    /// configured to ignore them.
    pub fn drop_settings(&self) {
        self.plan.lock().unwrap().drops_settings = true;
    }

    /// The requests since the proxy started, or since a fault was last set.
    pub fn asked(&self) -> Asked {
        self.plan.lock().unwrap().asked
    }

    /// Has the fault happened?
    pub fn has_failed(&self) -> bool {
        self.plan.lock().unwrap().happened
    }

    /// Cancels a pending fault. Returns whether the fault had already happened.
    pub fn heal(&self) -> bool {
        let mut plan = self.plan.lock().unwrap();
        plan.fault = None;
        plan.happened
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

struct Relay {
    client: TcpStream,
    server: TcpStream,
    plan: Arc<Mutex<Plan>>,
    /// The first message of a connection has no type.
    started: bool,
}

impl Relay {
    async fn run(mut self) -> std::io::Result<()> {
        loop {
            let mut left_there = [0];
            tokio::select! {
                asked = self.client.peek(&mut left_there) => drop(asked?),
                // The server sends an unsolicited message when it ends the session.
                said = self.server.read_u8() => {
                    self.client.write_u8(said?).await?;
                    tokio::io::copy(&mut self.server, &mut self.client).await?;
                    return Ok(());
                }
            }
            let is_first = !self.started;
            let mut question = self.question().await?;
            if is_first && self.plan.lock().unwrap().drops_settings {
                question = without_settings(&question);
            }
            let fault = self.plan.lock().unwrap().next(&question);
            match fault {
                None => {
                    self.server.write_all(&question).await?;
                    self.answer(true).await?;
                }
                Some(Fault::Before) => return Ok(()),
                Some(Fault::After) => {
                    self.server.write_all(&question).await?;
                    return self.answer(false).await;
                }
                Some(Fault::Silence) => std::future::pending().await,
            }
        }
    }

    /// Reads the client's messages up to one that the server answers: a simple query, a sync, a
    /// password, or the first.
    async fn question(&mut self) -> std::io::Result<Vec<u8>> {
        let mut question = Vec::new();
        loop {
            let kind = if self.started {
                Some(self.client.read_u8().await?)
            } else {
                None
            };
            question.extend(kind);
            read_body(&mut self.client, &mut question).await?;
            self.started = true;
            if matches!(kind, None | Some(b'Q' | b'S' | b'p')) {
                return Ok(question);
            }
        }
    }

    /// Reads the server's messages until it waits for the client again, and passes them on or keeps
    /// them.
    async fn answer(&mut self, pass_on: bool) -> std::io::Result<()> {
        loop {
            let kind = self.server.read_u8().await?;
            let mut message = vec![kind];
            read_body(&mut self.server, &mut message).await?;
            if pass_on {
                self.client.write_all(&message).await?;
            }
            // Ready, or a request for one more message of the password's exchange.
            let asks_back = kind == b'R' && matches!(message.get(8), Some(3 | 5 | 10 | 11));
            if kind == b'Z' || asks_back {
                return Ok(());
            }
        }
    }
}

/// A startup message without its parameter `options`: a length, a version, and names and values
/// that each end with a zero.
fn without_settings(message: &[u8]) -> Vec<u8> {
    let (head, parameters) = message.split_at(8);
    let words: Vec<&[u8]> = parameters.split(|byte| *byte == 0).collect();
    let kept = words
        .chunks(2)
        .filter(|pair| pair.len() == 2 && !pair[0].is_empty() && pair[0] != b"options");
    let mut body: Vec<u8> = kept
        .flat_map(|pair| [pair[0], b"\0", pair[1], b"\0"].concat())
        .collect();
    body.push(0);
    let length = u32::try_from(8 + body.len()).unwrap();
    [&length.to_be_bytes(), &head[4..], &body].concat()
}

/// Appends a message's length and body.
async fn read_body(from: &mut TcpStream, message: &mut Vec<u8>) -> std::io::Result<()> {
    let length = from.read_u32().await?;
    message.extend(length.to_be_bytes());
    let mut body = vec![0; usize::try_from(length).unwrap() - 4];
    from.read_exact(&mut body).await?;
    message.extend(body);
    Ok(())
}
