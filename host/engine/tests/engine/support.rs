//! Shared test helpers: component paths, one engine per test binary, and transactions with their
//! permits.
use std::path::PathBuf;

use bytes::Bytes;
use tempfile::TempDir;
use tokio::sync::OnceCell;
use weir_engine::{Engine, EngineOptions, Folder, Grants, Plugin};
use weir_ledger::{Claim, Rights};
use weir_protocol::{AbortPermit, CommitPermit, Lane, LedgerId, SinkId, SplitId, Transaction};
use weir_records::{
    Batch, CommitFailure, CommitProblem, Format, Framing, Input, OpenRequest, PluginError,
};

/// The file of a built component, such as `test-guests/unruly.wasm`.
pub(crate) fn component(path: &str) -> PathBuf {
    crate::built::built(path, "make plugins guests")
}

/// One engine for all tests. It uses the host's cache of compiled plugins, which `make test` fills.
pub(crate) async fn engine() -> Engine {
    static ENGINE: OnceCell<Engine> = OnceCell::const_new();
    let folder = |variable| std::env::var_os(variable).map(PathBuf::from);
    let cache = folder("XDG_CACHE_HOME")
        .or_else(|| Some(folder("HOME")?.join(".cache")))
        .unwrap()
        .join("weir/compiled");
    ENGINE
        .get_or_init(|| async {
            Engine::new(EngineOptions {
                cache: Some(cache),
                ..EngineOptions::default()
            })
            .unwrap()
        })
        .await
        .clone()
}

pub(crate) async fn plugin(path: &str) -> Plugin {
    engine()
        .await
        .load(&component(path))
        .await
        .unwrap_or_else(|error| panic!("{error}"))
}

pub(crate) fn request(config: serde_json::Value) -> OpenRequest {
    OpenRequest {
        pipeline: "orders".parse().unwrap(),
        sink: sink(),
        lane: Lane(0),
        lanes: 1,
        input: Input {
            format: Format::Lines,
            columns: Vec::new(),
        },
        arrival: Default::default(),
        config_json: config.to_string(),
    }
}

pub(crate) fn sink() -> SinkId {
    "out".parse().unwrap()
}

/// A folder granted as `/out`.
pub(crate) fn folder() -> (TempDir, Grants) {
    let folder = tempfile::tempdir().unwrap();
    let granted = Folder {
        guest: "/out".to_owned(),
        host: folder.path().to_owned(),
        write: true,
    };
    (
        folder,
        Grants {
            folders: vec![granted],
            ..Grants::default()
        },
    )
}

fn claim(epoch: u64) -> Claim {
    let mut rights = Rights::new(
        LedgerId::from_random([7; 8]),
        "orders".parse().unwrap(),
        Rights::manifest(1, &[sink()], "f"),
    )
    .unwrap();
    (0..epoch)
        .flat_map(|_| rights.claim(&sink()).unwrap())
        .last()
        .unwrap()
}

/// The transaction of one epoch.
pub(crate) fn transaction(epoch: u64) -> Transaction {
    claim(epoch).transaction().clone()
}

/// Lines as a source hands them over.
pub(crate) fn lines(first: u64, lines: &[&str]) -> Batch {
    let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    let mut end = 0;
    let ends = lines.iter().map(|line| {
        end += u32::try_from(line.len() + 1).unwrap();
        end
    });
    let ends = ends.collect();
    let split = SplitId::try_from("orders.txt".to_owned()).unwrap();
    Batch::new(
        split,
        first,
        u32::try_from(lines.len()).unwrap(),
        Framing::LineFeed,
        Bytes::from(text),
        Some(ends),
    )
}

/// The right to commit, as a ledger gives it once a decision is durable.
pub(crate) fn commit_permit(
    transaction: &Transaction,
    format: &str,
    handle: Vec<u8>,
) -> CommitPermit {
    claim(transaction.epoch.0)
        .to_commit(format, &handle)
        .unwrap()
}

/// The plugin's error behind a commit that failed.
pub(crate) fn failed(failure: &CommitFailure) -> &PluginError {
    match &failure.problem {
        CommitProblem::Failed(error) => error,
        CommitProblem::Unknown => panic!("the verdict was unknown"),
    }
}

/// The right to abort the transaction of one epoch, as a sweep debt gives it.
pub(crate) fn abort_permit(epoch: u64) -> AbortPermit {
    claim(epoch).to_abort().unwrap()
}

/// Captures log lines as text. The subscriber is global, so a test must filter for its own lines.
pub(crate) struct Captured(std::sync::Arc<std::sync::Mutex<Vec<u8>>>);

impl Captured {
    pub(crate) fn start() -> Self {
        use tracing_subscriber::fmt::MakeWriter;
        #[derive(Clone)]
        struct Sink(std::sync::Arc<std::sync::Mutex<Vec<u8>>>);
        impl std::io::Write for Sink {
            fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
                self.0.lock().unwrap().extend_from_slice(bytes);
                Ok(bytes.len())
            }
            fn flush(&mut self) -> std::io::Result<()> {
                Ok(())
            }
        }
        impl<'a> MakeWriter<'a> for Sink {
            type Writer = Sink;
            fn make_writer(&'a self) -> Sink {
                self.clone()
            }
        }
        let buffer = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
        let subscriber = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_writer(Sink(buffer.clone()))
            .finish();
        tracing::subscriber::set_global_default(subscriber)
            .expect("one test of a binary captures its log");
        Self(buffer)
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock().unwrap()).into_owned()
    }
}
