//! A running host, seen from other processes.

use weir_tests::host::{Host, eventually, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use crate::end_to_end::fixture::{files_config, files_show};

const FOLLOWED: &str = "file: { path: '*.jsonl', format: json, follow: true }";

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_has_the_decided_epochs_and_the_host_runs_on() {
    let (project, other) = (Project::default(), Project::default());
    let config = files_config(&project, FOLLOWED);
    project.write("a.jsonl", "{\"id\":1}\n");
    let host = Host::start(&config, &[]);
    files_show(&project, 1).await;
    let end = weir(
        &config,
        &["backup", other.join("weir.db").to_str().unwrap()],
    )
    .await;
    assert!(
        end.code == Some(0) && end.stderr.contains("orders up to epoch"),
        "{end:?}"
    );
    let original = weir(&config, &["status", "--json"]).await.json();
    let copy = weir(&files_config(&other, FOLLOWED), &["status", "--json"])
        .await
        .json();
    assert_eq!(copy["ledger"], original["ledger"]);
    assert!(
        copy["pipelines"]["orders"]["head"]["epoch"].as_u64() >= Some(1),
        "{copy}"
    );

    project.write("b.jsonl", "{\"id\":2}\n");
    files_show(&project, 2).await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_stopped_pipeline_with_its_reason() {
    let project = Project::default();
    let config = files_config(&project, FOLLOWED);
    project.write("data.bad", "no json\n");
    let failing = "pipelines:\n  wrong: { source: { file: { path: data.bad, format: json, \
                   validate: true } }, sinks: { files: { plugin: file, config: { directory: /out, \
                   prefix: wrong }, grant: { folders: { /out: ./out } } } } }\n";
    edit(&config, "pipelines:\n", failing);
    let _host = Host::start(&config, &[]);
    eventually("it has stopped", async || {
        weir(&config, &["status"])
            .await
            .stderr
            .contains("wrong: stopped")
    })
    .await;
    let end = weir(&config, &["status"]).await;
    let is_stopped = |name: &str| {
        end.stdout
            .lines()
            .any(|row| row.starts_with(name) && row.contains("stopped"))
    };
    assert!(
        is_stopped("wrong") && !is_stopped("orders") && end.stderr.contains("data.bad"),
        "{end:?}"
    );
}

#[cfg(all(target_arch = "x86_64", target_env = "gnu"))]
#[tokio::test(flavor = "multi_thread")]
async fn on_amd_a_host_executes_itself_again_unless_the_user_has_decided() {
    let is_amd = std::fs::read_to_string("/proc/cpuinfo")
        .unwrap()
        .contains("AuthenticAMD");
    for (variable, is_tuned) in [
        (("GLIBC_TUNABLES", ""), is_amd),
        (
            ("GLIBC_TUNABLES", "glibc.cpu.x86_rep_movsb_threshold=4096"),
            false,
        ),
        (("WEIR_TUNED", "1"), false),
    ] {
        let project = Project::default();
        let host = Host::start_as("host", &files_config(&project, FOLLOWED), &[], &[variable]);
        host.says("nothing matches").await;
        let environment = std::fs::read(format!("/proc/{}/environ", host.pid())).unwrap();
        assert_eq!(
            String::from_utf8_lossy(&environment).contains("x86_rep_movsb_threshold=0x10000000"),
            is_tuned,
            "{variable:?}"
        );
    }
}
