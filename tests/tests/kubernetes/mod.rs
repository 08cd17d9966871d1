//! The manifest `packaging/kubernetes.yaml`: on a real API server, and as processes without a
//! cluster.

mod api_server;
mod pod;
mod rolling_update;

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use weir_tests::paths;

fn manifest() -> PathBuf {
    paths::root().join("packaging/kubernetes.yaml")
}

fn script() -> Command {
    Command::new(paths::root().join("scripts/kubernetes.sh"))
}

/// The manifest's object of this kind.
fn object(kind: &str) -> Value {
    let printed = script().arg("json").arg(manifest()).output().unwrap();
    assert!(printed.status.success(), "{printed:?}");
    let objects = serde_json::Deserializer::from_slice(&printed.stdout).into_iter::<Value>();
    let mut objects = objects.map(Result::unwrap);
    objects.find(|object| object["kind"] == kind).unwrap()
}
