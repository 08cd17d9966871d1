//! `${file:PATH}` in a configuration. `postgres_plugin/secrets.rs` logs in with such a secret.

use weir_tests::emulator::Emulator;
use weir_tests::host::{CommandEnd, Host, weir};
use weir_tests::paths;
use weir_tests::project::Project;

const SECRET: &str = "correct horse";

async fn check(project: &Project, records: &str) -> CommandEnd {
    project.folder("out");
    let sink = "{ plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { \
                /out: ./out } } }";
    let pipeline = format!(
        "orders: {{ source: {{ generate: {{ records: '{records}' }} }}, sinks: {{ out: {sink} }} \
         }}"
    );
    weir(&project.config(&paths::plugins(), &pipeline), &["check"]).await
}

#[tokio::test]
async fn a_path_starts_at_the_configuration_and_may_be_a_link() {
    let project = Project::default();
    std::os::unix::fs::symlink(project.write("the count", "3\n"), project.join("link")).unwrap();
    for path in [
        "the count",
        "./link",
        project.join("link").to_str().unwrap(),
    ] {
        let end = check(&project, &format!("${{file:{path}}}")).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    }
}

#[tokio::test]
async fn a_mistake_gets_one_coded_error_without_the_files_contents() {
    let project = Project::default();
    project.write("words", SECRET);
    project.write("large", SECRET.repeat(10_000));
    project.write("latin", [SECRET.as_bytes(), b"\xe9"].concat());
    assert!(
        std::process::Command::new("mkfifo")
            .arg(project.join("pipe"))
            .status()
            .unwrap()
            .success()
    );
    for (value, code, why) in [
        (
            "${file:missing}",
            "config-secret-file",
            "/missing cannot be read",
        ),
        ("${file:out}", "config-secret-file", "is not a regular file"),
        (
            "${file:pipe}",
            "config-secret-file",
            "is not a regular file",
        ),
        (
            "${file:large}",
            "config-secret-file",
            "more than 65536 bytes",
        ),
        ("${file:latin}", "config-secret-file", "is not UTF-8"),
        ("${file:}", "config-bad-variable", "${file:PATH}"),
        (
            "${file:${HOME}/words}",
            "config-bad-variable",
            "without variables",
        ),
        ("${file:words}", "config-bad-value", "${file:words}"),
    ] {
        let CommandEnd {
            code: exit,
            stdout,
            stderr,
        } = check(&project, value).await;
        let said = stdout + &stderr;
        assert_eq!(
            (exit, said.matches("error[").count()),
            (Some(3), 1),
            "{said}"
        );
        assert!(
            said.contains(code) && said.contains(why) && !said.contains(SECRET),
            "{said}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_in_the_wrong_key_is_in_no_log_error_or_status() {
    const PASSWORD: &str = "Correct-horse-7";
    let project = Project::default();
    project.write("db_password", PASSWORD);
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator.create_table("shop", "orders", &[]).await;
    let config = |keys: &str| {
        let sink = format!(
            "{{ plugin: doris, config: {{ database: shop, settle: 1, {keys} }}, grant: {{ http: \
             {} }} }}",
            emulator.grants()
        );
        let pipeline =
            format!("orders: {{ source: {{ generate: {{}} }}, sinks: {{ db: {sink} }} }}");
        project.config_with(
            "ledger: sqlite://weir.db\nadmin: 127.0.0.1:0",
            &paths::plugins(),
            &pipeline,
        )
    };
    let is_hidden = |said: &str| {
        said.contains("***") && !said.to_lowercase().contains(&PASSWORD.to_lowercase())
    };
    let fe = format!("fe: ['{}']", emulator.fe());
    for keys in [
        format!("{fe}, user: '${{file:db_password}}', table: orders"),
        format!("{fe}, user: root, table: '${{file:db_password}}'"),
        format!("{fe}, user: 'root:{PASSWORD}', table: orders"),
        format!("{fe}, user: root, table: orders, password:{PASSWORD}"),
        format!("fe: ['mysql://root:{PASSWORD}@localhost'], user: root, table: orders"),
        "fe: ['http://${file:db_password}.localhost'], user: root, table: orders".to_owned(),
    ] {
        let CommandEnd {
            code,
            stdout,
            stderr,
        } = weir(&config(&keys), &["check", "--connect", "--log", "debug"]).await;
        let said = stdout + &stderr;
        assert!(code != Some(0) && is_hidden(&said), "{keys}: {said}");
    }

    // The name of the target is in the log and the ledger of a pipeline that works.
    let config = config(&format!(
        "{fe}, user: root, table: orders, cluster: '${{file:db_password}}'"
    ));
    let mut host = Host::start(&config, &["--log", "debug"]);
    host.runs_until("rows are visible", async || {
        emulator.visible_rows("shop", "orders").await > 0
    })
    .await;
    let status = weir(&config, &["status", "--json"]).await;
    let answer = ureq::get(format!("http://{}/api/v1/status", host.admin().await))
        .call()
        .unwrap()
        .body_mut()
        .read_to_string()
        .unwrap();
    let said = host.read_log() + &status.stdout + &answer;
    assert!(is_hidden(&said) && answer.contains("orders"), "{said}");
}

#[tokio::test]
async fn plugins_run_under_a_limit_on_address_space() {
    let project = Project::default();
    assert_eq!(check(&project, "3").await.code, Some(0));
    let mut command = tokio::process::Command::new("sh");
    command
        .args(["-c", "ulimit -v 4000000 && exec \"$0\" run"])
        .arg(paths::binary("weir"))
        .current_dir(project.path());
    // Each thread and each arena of glibc takes addresses too, and a large machine has many.
    let end = command
        .env("TOKIO_WORKER_THREADS", "2")
        .env("RAYON_NUM_THREADS", "2")
        .env("MALLOC_ARENA_MAX", "4")
        .output()
        .await
        .unwrap();
    assert!(
        end.status.success() && !project.epochs("orders").is_empty(),
        "{end:?}"
    );
}

mod on_postgres {
    use super::*;

    #[tokio::test]
    async fn numbers_and_booleans_come_from_files_too() {
        let project = Project::default();
        for (name, text) in [
            ("port", "5432\n"),
            ("yes", "True"),
            ("digits", "1234"),
            ("large", "70000"),
            ("half", "1.5"),
        ] {
            project.write(name, text);
        }
        let check = async |port: &str| {
            let config = format!(
                "host: db, port: '{port}', tls: '${{file:yes}}', database: '${{file:digits}}', \
                 user: u, table: t"
            );
            let sink = format!(
                "{{ plugin: postgres, config: {{ {config} }}, grant: {{ tcp: ['db:5432'] }} }}"
            );
            let source = "{ file: { path: a.csv, format: csv, follow: '${file:yes}' } }";
            weir(
                &project.config(
                    &paths::plugins(),
                    &format!("orders: {{ source: {source}, sinks: {{ db: {sink} }} }}"),
                ),
                &["check"],
            )
            .await
        };
        let end = check("${file:port}").await;
        assert_eq!(end.code, Some(0), "{end:?}");
        for (port, why) in [
            ("${file:large}", "is too large"),
            ("${file:half}", "is not a whole number"),
            ("5432", "is not a whole number"),
        ] {
            let end = check(port).await;
            assert!(
                end.code == Some(3) && end.stderr.contains(&format!("`'{port}'` {why}")),
                "{end:?}"
            );
        }
    }
}
