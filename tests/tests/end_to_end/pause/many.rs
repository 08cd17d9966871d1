//! One of 20 pipelines is paused, rewound and resumed, while hosts are killed and replaced.

use std::path::PathBuf;

use serde_json::Value;
use weir_tests::host::{Host, RunningCommand, eventually, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use crate::end_to_end::fixture::{Database, on_both_databases};
use crate::end_to_end::frozen_with_locks::freeze_without_locks_in;
use crate::end_to_end::zombie::wake;

const PIPELINES: usize = 20;
/// The pipeline that the operator changes.
const REWOUND: &str = "p0";

mod kills_long {
    use super::*;

    on_both_databases! {
        ten_rewinds_of_one_pipeline_leave_all_exact_and_never_hold_up_the_others,
    }
}

struct Pipelines {
    project: Project,
    config: PathBuf,
    ledger: String,
}

impl Pipelines {
    /// Each pipeline generates orders without end, and writes them into the folder of its name.
    fn new(database: Database) -> Self {
        let project = Project::default();
        let pipeline = |name: String| {
            project.folder(&name);
            let interval = if name == REWOUND { "200ms" } else { "1s" };
            format!(
                "{name}: {{ source: {{ generate: {{ rate: 100 }} }}, checkpoint: {{ interval: \
                 {interval} }}, sinks: {{ out: {{ plugin: file, limits: {{ call: 5s }}, config: \
                 {{ directory: /out, prefix: o }}, grant: {{ folders: {{ /out: {name} }} }} }} }} }}\n"
            )
        };
        let ledger = database.url();
        let head = format!("ledger: {ledger}\nlease: {{ period: 4s }}");
        let yaml = String::from_iter(names().map(pipeline));
        let config = project.config_with(&head, &paths::plugins(), &yaml);
        Self {
            project,
            config,
            ledger,
        }
    }

    async fn succeeds(&self, arguments: &[&str]) {
        let end = weir(&self.config, arguments).await;
        assert_eq!(end.code, Some(0), "{arguments:?}: {end:?}");
    }

    /// A pipeline's committed files, each with its epoch.
    fn files(&self, name: &str) -> Vec<(u64, PathBuf)> {
        let mut files = Vec::new();
        for file in std::fs::read_dir(self.project.join(name)).unwrap() {
            let file = file.unwrap();
            let name = file.file_name().into_string().unwrap();
            let epoch = |part: &str| part.strip_prefix('e')?.parse().ok();
            if !name.starts_with('.') {
                files.push((name.rsplit('-').find_map(epoch).unwrap(), file.path()));
            }
        }
        files
    }

    /// Waits until each of these pipelines has committed `count` more files.
    async fn advance(&self, names: impl Iterator<Item = String>, count: usize) {
        let before = Vec::from_iter(names.map(|name| (self.files(&name).len(), name)));
        for (files, name) in before {
            eventually(&format!("{name} commits"), async || {
                self.files(&name).len() >= files + count
            })
            .await;
        }
    }

    /// The generations of the pipelines that the operator does not change.
    async fn other_generations(&self) -> Vec<u64> {
        let status = weir(&self.config, &["status", "--json"]).await.json();
        let generation = |name| status["pipelines"][name]["generation"].as_u64().unwrap();
        names().skip(1).map(generation).collect()
    }

    /// Goes back by two epochs, and deletes their files as the command advises.
    async fn rewind(&self) {
        let epochs = self.files(REWOUND).into_iter().map(|(epoch, _)| epoch);
        let to = epochs.max().unwrap() - 2;
        for (epoch, file) in self.files(REWOUND) {
            if epoch > to {
                std::fs::remove_file(file).unwrap();
            }
        }
        self.succeeds(&["rewind", REWOUND, "--to", &to.to_string(), "--yes"])
            .await;
    }

    fn assert_no_gap_and_no_duplicate(&self, name: &str) {
        let mut ids = Vec::new();
        for (_, file) in self.files(name) {
            let text = std::fs::read_to_string(file).unwrap();
            let id = |line: &str| line.parse::<Value>().unwrap()["id"].as_u64().unwrap();
            ids.extend(text.lines().map(id));
        }
        ids.sort_unstable();
        let first = u64::from(ids[0] > 0);
        assert!(ids.iter().copied().eq((first..).take(ids.len())), "{name}");
    }
}

fn names() -> impl Iterator<Item = String> {
    (0..PIPELINES).map(|number| format!("p{number}"))
}

async fn ten_rewinds_of_one_pipeline_leave_all_exact_and_never_hold_up_the_others(
    database: Database,
) {
    let all = Pipelines::new(database);
    let start = |round: u32| Host::start_as(&format!("round-{round}"), &all.config, &[], &[]);
    let mut host = start(0);
    all.advance(names(), 1).await;
    for round in 1..=10 {
        all.advance(names().take(1), 4).await;
        let generations = all.other_generations().await;
        let first_host = host.pid();

        let pause = RunningCommand::start(&all.config, &["pause", REWOUND]);
        let mut frozen = None;
        if round == 2 {
            assert!(host.kill().await);
            host = start(round);
        } else if round == 8 {
            let standby = start(round);
            freeze_without_locks_in(&host, &all.project, &all.ledger).await;
            frozen = Some(std::mem::replace(&mut host, standby));
        }
        let end = pause.wait().await;
        assert_eq!(end.code, Some(0), "round {round}: {end:?}");
        let paused_files = all.files(REWOUND).len();
        if round == 4 {
            assert!(host.kill().await);
            host = start(round);
        }
        all.advance(names().skip(1), 1).await;
        assert_eq!(all.files(REWOUND).len(), paused_files, "round {round}");

        all.rewind().await;
        if let Some(frozen) = frozen {
            wake(frozen).await;
        }
        all.succeeds(&["resume", REWOUND]).await;
        if round == 6 {
            assert!(host.kill().await);
            host = start(round);
        }
        all.advance(names(), 1).await;
        if host.pid() == first_host {
            assert_eq!(all.other_generations().await, generations, "round {round}");
        }
    }
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    for name in names() {
        all.assert_no_gap_and_no_duplicate(&name);
    }
}
