//! The target of `faithless-copy`: rows under keys. It refuses a row with a negative quantity.
//!
//! A connection carries one line: a verb, and a tab before each item. An item is
//! `ACTION KEY VERSION ROW`.
//!
//! | verb | answer |
//! | --- | --- |
//! | `bulk` | the status of each item |
//! | `task` | the number of a task, which applies all items or none |
//! | `await` | how the task with that number has ended |
//! | `all` | the rows, one on each line |

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// After this many reads without a write, the suite is waiting for rows that are wrong.
const READS_OF_A_WAIT: u32 = 8;

/// The requests that get no answer, from the first write after the suite has found wrong rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outage {
    OfWrites,
    OfAllRequests,
}

/// Serves until it is dropped.
pub(crate) struct Documents {
    pub(crate) address: SocketAddr,
    accepting: JoinHandle<()>,
}

#[derive(Default)]
struct Store {
    /// The version and the row of each key.
    rows: BTreeMap<String, (u64, String)>,
    put_once: BTreeSet<String>,
    /// Whether each task has succeeded.
    tasks: Vec<bool>,
    outage: Option<Outage>,
    reads_since_a_write: u32,
    is_down: bool,
}

impl Documents {
    pub(crate) async fn start() -> Self {
        Self::start_with(None).await
    }

    pub(crate) async fn start_with(outage: Option<Outage>) -> Self {
        let store = Arc::new(Mutex::new(Store {
            outage,
            ..Store::default()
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

    /// The option `read` for `verify.yaml`: a command that prints all rows, and fails if this server
    /// does not respond.
    pub(crate) fn read(&self) -> String {
        format!(
            "read: [bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/{} && echo all >&3 && grep -a ^ <&3']",
            self.address.port()
        )
    }
}

impl Drop for Documents {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// A request that is cut off has no effect.
async fn serve(client: TcpStream, store: Arc<Mutex<Store>>) -> Option<()> {
    let (mut client, mut line) = (BufReader::new(client), String::new());
    client.read_line(&mut line).await.ok()?;
    let words: Vec<&str> = line.strip_suffix('\n')?.split('\t').collect();
    let is_served = store.lock().unwrap().serves(words[0] == "all");
    is_served.then_some(())?;
    let answer = store.lock().unwrap().answer(words[0], &words[1..]);
    client
        .write_all(format!("{answer}\n").as_bytes())
        .await
        .ok()
}

impl Store {
    fn serves(&mut self, is_read: bool) -> bool {
        if is_read {
            self.reads_since_a_write += 1;
        } else {
            self.is_down |= std::mem::take(&mut self.reads_since_a_write) >= READS_OF_A_WAIT;
        }
        match self.outage.filter(|_| self.is_down) {
            Some(Outage::OfWrites) => is_read,
            Some(Outage::OfAllRequests) => false,
            None => true,
        }
    }

    fn answer(&mut self, verb: &str, items: &[&str]) -> String {
        match verb {
            "bulk" => Vec::from_iter(items.iter().map(|item| self.apply(item))).join(" "),
            "task" => {
                let succeeds = !items.iter().any(|item| is_refused(item));
                for item in items.iter().filter(|_| succeeds) {
                    self.apply(item);
                }
                self.tasks.push(succeeds);
                (self.tasks.len() - 1).to_string()
            }
            "await" => if self.tasks[items[0].parse::<usize>().unwrap()] {
                "succeeded"
            } else {
                "failed"
            }
            .to_owned(),
            _ => Vec::from_iter(self.rows.values().map(|(_, row)| row.as_str())).join("\n"),
        }
    }

    fn apply(&mut self, item: &str) -> &'static str {
        let [action, key, version, row] = item.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{item}")
        };
        let (version, stored) = (
            version.parse().unwrap(),
            self.rows.get(key).map(|(version, _)| *version),
        );
        match action {
            _ if is_refused(item) => return "refused",
            _ if stored.is_some_and(|stored| stored > version) => {}
            "delete" => drop(self.rows.remove(key)),
            "insert" if stored.is_some() => {}
            "put-once" if !self.put_once.insert(row.to_owned()) => {}
            _ => drop(self.rows.insert(key.to_owned(), (version, row.to_owned()))),
        }
        "ok"
    }
}

fn is_refused(item: &str) -> bool {
    item.contains(r#""quantity":-1,"#)
}
