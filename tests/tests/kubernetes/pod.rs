//! Runs the container of a pod template as a process, and probes it as the kubelet would.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::process::{Child, Command};
use weir_tests::host::{eventually, signal};
use weir_tests::paths;
use weir_tests::project::Project;

/// The files of a ConfigMap or a Secret, by name.
pub(super) type Files = BTreeMap<String, String>;

/// Each volume is a folder of its own, and the admin port is a free port on loopback.
pub(super) struct Pod {
    spec: Value,
    folder: Project,
    port: u16,
    process: Child,
}

impl Pod {
    pub(super) fn start(spec: &Value, config_map: &Files, secret: &Files) -> Self {
        let container = &spec["containers"][0];
        let folder = Project::default();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        drop(listener);
        let relocate = |text: &str| {
            let listen = format!("0.0.0.0:{}", container["ports"][0]["containerPort"]);
            let mut text = text.replace(&listen, &format!("127.0.0.1:{port}"));
            for mount in items(&container["volumeMounts"]) {
                let volume = folder.join(string(&mount["name"]));
                text = text.replace(string(&mount["mountPath"]), volume.to_str().unwrap());
            }
            assert!(!text.contains("0.0.0.0"), "{text}");
            text
        };
        for volume in items(&spec["volumes"]) {
            let place = folder.folder(string(&volume["name"]));
            if volume.get("configMap").is_some() {
                project_files(&place, config_map, relocate);
            } else if volume.get("secret").is_some() {
                project_files(&place, secret, str::to_owned);
            }
        }

        let mut words = items(&container["command"]).map(|word| relocate(string(word)));
        let mut command = Command::new(paths::binary(&words.next().unwrap()));
        command.args(words).env_clear();
        for variable in items(&container["env"]) {
            command.env(
                string(&variable["name"]),
                relocate(string(&variable["value"])),
            );
        }
        // The root is read-only, so the container has no place for temporary files.
        let root = folder.folder("root");
        command
            .env("TMPDIR", root.join("missing"))
            .current_dir(root);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command.stderr(File::create(folder.join("log")).unwrap());
        Self {
            spec: spec.clone(),
            port,
            process: command.kill_on_drop(true).spawn().unwrap(),
            folder,
        }
    }

    pub(super) fn responds_to(&self, path: &str) -> bool {
        let url = format!("http://127.0.0.1:{}{path}", self.port);
        ureq::get(url).call().is_ok()
    }

    /// `probe` is a key of the container, such as `readinessProbe`.
    pub(super) fn passes(&self, probe: &str) -> bool {
        let container = &self.spec["containers"][0];
        let request = &container[probe]["httpGet"];
        assert_eq!(request["port"], container["ports"][0]["name"]);
        self.responds_to(string(&request["path"]))
    }

    pub(super) async fn becomes_ready(&mut self) {
        for probe in ["startupProbe", "readinessProbe"] {
            eventually(probe, async || {
                let has_ended = self.process.try_wait().unwrap().is_some();
                assert!(!has_ended, "{}", self.log());
                self.passes(probe)
            })
            .await;
        }
    }

    /// Sends SIGTERM. The host must end in time, and must have written only to its writable volume.
    pub(super) async fn delete(mut self) {
        signal(self.process.id().unwrap(), "TERM");
        let seconds = self.spec["terminationGracePeriodSeconds"].as_u64().unwrap();
        let ended = tokio::time::timeout(Duration::from_secs(seconds), self.process.wait()).await;
        assert!(ended.unwrap().unwrap().success(), "{}", self.log());
        assert_eq!(fs::read_dir(self.folder.join("root")).unwrap().count(), 0);
        let mounts = items(&self.spec["containers"][0]["volumeMounts"]);
        for mount in mounts.filter(|mount| mount["readOnly"] == true) {
            for entry in fs::read_dir(self.folder.join(string(&mount["name"]))).unwrap() {
                let entry = entry.unwrap();
                let is_projected = entry.path().is_symlink() || entry.file_name() == "..1";
                assert!(is_projected, "the host has written {entry:?}");
            }
        }
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.folder.join("log")).unwrap()
    }
}

/// Lays out files as the kubelet does: each is a link into a hidden folder.
fn project_files(volume: &Path, files: &Files, rewrite: impl Fn(&str) -> String) {
    fs::create_dir(volume.join("..1")).unwrap();
    symlink("..1", volume.join("..data")).unwrap();
    for (name, text) in files {
        fs::write(volume.join("..1").join(name), rewrite(text)).unwrap();
        symlink(format!("..data/{name}"), volume.join(name)).unwrap();
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}

fn string(value: &Value) -> &str {
    value.as_str().unwrap()
}
