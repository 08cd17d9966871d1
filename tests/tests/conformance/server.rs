//! The target of `faithless-remote`.
//!
//! A connection carries one line: a verb, a space, a label, and for `stage` a tab before each
//! record. The answer is the label's state before the request.
//!
//! | verb | effect on a label that has not ended |
//! | --- | --- |
//! | `state` | none |
//! | `stage` | adds hidden records |
//! | `abort` | drops them, for ever |
//! | `commit` | `show` and `note` in one step |
//! | `show` | appends the hidden records to the file |
//! | `note` | marks the label as committed |

use std::collections::HashMap;
use std::fs::File;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// Serves until it is dropped.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    accepting: JoinHandle<()>,
}

struct Store {
    labels: HashMap<String, State>,
    visible: File,
}

enum State {
    Staged(String),
    Committed,
    Aborted,
}

impl Server {
    /// The file gets the visible records, one on each line.
    pub(crate) async fn start(file: &Path) -> Self {
        let store = Arc::new(Mutex::new(Store {
            labels: HashMap::new(),
            visible: File::create(file).unwrap(),
        }));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, store.clone()));
            }
        });
        Self { address, accepting }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// A request that is cut off has no effect.
async fn serve(client: TcpStream, store: Arc<Mutex<Store>>) -> Option<()> {
    let (mut client, mut line) = (BufReader::new(client), String::new());
    client.read_line(&mut line).await.ok()?;
    let (verb, rest) = line.strip_suffix('\n')?.split_once(' ')?;
    let (label, records) = rest.split_once('\t').unwrap_or((rest, ""));
    let before = store.lock().unwrap().apply(verb, label, records);
    client
        .write_all(format!("{before}\n").as_bytes())
        .await
        .ok()
}

impl Store {
    fn apply(&mut self, verb: &str, label: &str, records: &str) -> &'static str {
        let (before, hidden) = match self.labels.get(label) {
            Some(State::Committed) => return "committed",
            Some(State::Aborted) => return "aborted",
            Some(State::Staged(hidden)) => ("staged", Some(hidden)),
            None => ("unknown", None),
        };
        if let ("show" | "commit", Some(hidden)) = (verb, hidden) {
            self.visible.write_all(hidden.as_bytes()).unwrap();
        }
        let next = match (verb, hidden) {
            ("stage", _) => State::Staged(format!(
                "{}{}\n",
                hidden.map_or("", String::as_str),
                records.replace('\t', "\n")
            )),
            ("note" | "commit", Some(_)) => State::Committed,
            ("abort", _) => State::Aborted,
            _ => return before,
        };
        self.labels.insert(label.to_owned(), next);
        before
    }
}
