//! `${file:PATH}` in a configuration. `postgres_plugin/secrets.rs` logs in with such a secret.

use weir_tests::host::{CommandEnd, weir};
use weir_tests::paths;
use weir_tests::project::Project;

const SECRET: &str = "correct horse";

async fn check(project: &Project, records: &str) -> CommandEnd {
    project.folder("out");
    let sink = "{ plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }";
    let pipeline = format!("orders: {{ source: {{ generate: {{ records: '{records}' }} }}, sinks: {{ out: {sink} }} }}");
    weir(&project.config(&paths::plugins(), &pipeline), &["check"]).await
}

#[tokio::test]
async fn a_path_starts_at_the_configuration_and_may_be_a_link() {
    let project = Project::default();
    std::os::unix::fs::symlink(project.write("the count", "3\n"), project.join("link")).unwrap();
    for path in ["the count", "./link", project.join("link").to_str().unwrap()] {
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
    assert!(std::process::Command::new("mkfifo").arg(project.join("pipe")).status().unwrap().success());
    for (value, code, why) in [
        ("${file:missing}", "config-secret-file", "/missing cannot be read"),
        ("${file:out}", "config-secret-file", "is not a regular file"),
        ("${file:pipe}", "config-secret-file", "is not a regular file"),
        ("${file:large}", "config-secret-file", "more than 65536 bytes"),
        ("${file:latin}", "config-secret-file", "is not UTF-8"),
        ("${file:}", "config-bad-variable", "${file:PATH}"),
        ("${file:${HOME}/words}", "config-bad-variable", "without variables"),
        ("${file:words}", "config-bad-value", "${file:words}"),
    ] {
        let CommandEnd { code: exit, stdout, stderr } = check(&project, value).await;
        let said = stdout + &stderr;
        assert_eq!((exit, said.matches("error[").count()), (Some(3), 1), "{said}");
        assert!(said.contains(code) && said.contains(why) && !said.contains(SECRET), "{said}");
    }
}
