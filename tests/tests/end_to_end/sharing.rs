//! `weir plugins add` and `sha256`, as docs/reference/sharing.md describes them.

mod logins;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc;

use weir_protocol::Hash;
use weir_tests::host::{CommandEnd, Host, says, signal};
use weir_tests::paths;
use weir_tests::project::Project;

const TOKEN: &str = "token-of-the-test";

fn guest(name: &str) -> PathBuf {
    paths::test_guests().join(format!("{name}.wasm"))
}

fn sink() -> Vec<u8> {
    std::fs::read(guest("null")).unwrap()
}

fn add(project: &Project, token: &str, arguments: &[&str]) -> CommandEnd {
    let mut command = Command::new(paths::binary("weir"));
    command
        .args(["plugins", "add"])
        .args(arguments)
        .current_dir(project.path())
        .env("WEIR_PLUGIN_TOKEN", token)
        .env("NO_PROXY", "*");
    let path = format!(
        "{}:{}",
        project.path().display(),
        std::env::var("PATH").unwrap()
    );
    let output = command
        .env("DOCKER_CONFIG", project.path())
        .env("PATH", path)
        .output()
        .unwrap();
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(
        !stderr.contains(TOKEN) && !stderr.contains("private-path"),
        "{stderr}"
    );
    CommandEnd {
        code: output.status.code(),
        stdout,
        stderr,
    }
}

#[track_caller]
fn assert_added(project: &Project, end: &CommandEnd) {
    assert_eq!(
        (end.code, &end.stdout),
        (
            Some(0),
            &format!("plugin: \"null\"\nsha256: {}\n", Hash::of(&sink()))
        ),
        "{end:?}"
    );
    assert_eq!(installed(project), [sink()]);
}

fn installed(project: &Project) -> Vec<Vec<u8>> {
    std::fs::read_dir(project.join("plugins"))
        .unwrap()
        .map(|entry| std::fs::read(entry.unwrap().path()).unwrap())
        .collect()
}

/// Answers each request with these bytes. Returns its URL, and the requests.
fn server(answer: impl Fn() -> Vec<u8> + Send + 'static) -> (String, mpsc::Receiver<String>) {
    server_by(move |_| answer())
}

/// Like [`server`]. The answer depends on the request, whose lines are joined.
fn server_by(
    answer: impl Fn(&str) -> Vec<u8> + Send + 'static,
) -> (String, mpsc::Receiver<String>) {
    let (listener, (heads, seen)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}/private-path", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            let mut reader = BufReader::new(&socket);
            let head = Vec::from_iter(
                (&mut reader)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty()),
            );
            let length = head.iter().find_map(|line| {
                line.to_lowercase()
                    .strip_prefix("content-length: ")?
                    .parse()
                    .ok()
            });
            let mut request = head.concat();
            let _ = reader
                .take(length.unwrap_or(0))
                .read_to_string(&mut request);
            let answer = answer(&request);
            let _ = heads.send(request);
            let _ = socket.write_all(&answer);
        }
    });
    (url, seen)
}

fn response(head: &str, length: usize, body: &[u8]) -> Vec<u8> {
    [
        format!("HTTP/1.1 {head}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n")
            .as_bytes(),
        body,
    ]
    .concat()
}

#[test]
fn a_token_does_not_follow_a_redirect_to_another_origin() {
    let (store, at_store) = server(|| response("200 OK", sink().len(), &sink()));
    let (url, at_first) =
        server(move || response(&format!("302 Found\r\nlocation: {store}"), 0, b""));
    let project = Project::default();
    assert_added(
        &project,
        &add(
            &project,
            TOKEN,
            &[
                &url,
                "--plain-http",
                "--sha256",
                &Hash::of(&sink()).to_string().to_uppercase(),
            ],
        ),
    );
    assert_eq!(
        [at_first, at_store].map(|heads| heads.recv().unwrap().contains(TOKEN)),
        [true, false]
    );
}

#[test]
fn each_failure_leaves_the_folder_as_it_was() {
    let (project, [null, other, step]) = (
        Project::default(),
        ["null", "append", "unruly-step"].map(|name| guest(name).display().to_string()),
    );
    // A script may repeat the command.
    (0..2).for_each(|_| assert_added(&project, &add(&project, "", &[&null])));
    let fails = |arguments: &[&str], words: &[&str]| {
        let end = add(&project, TOKEN, arguments);
        says(&end.stderr, words);
        assert!(
            matches!(end.code, Some(3 | 8)) && installed(&project) == [sink()],
            "{end:?}"
        );
    };
    for (head, length, words) in [
        ("200 OK", 1000, ["plugin-not-fetched", "was interrupted"]),
        ("200 OK", 300 << 20, ["plugin-not-fetched", "256 MiB"]),
        (
            "200 OK\r\ncontent-type: text/html",
            4,
            ["plugin-not-fetched", "web page"],
        ),
        ("404 Not Found", 4, ["plugin-not-fetched", "404"]),
        (
            "307 Again\r\nlocation: /private-path",
            4,
            ["plugin-not-fetched", "more than 10"],
        ),
        (
            "200 OK",
            4,
            ["error[", "the downloaded file: it is not a WebAssembly"],
        ),
    ] {
        fails(
            &[
                &server(move || response(head, length, b"text")).0,
                "--plain-http",
                "--replace",
                "--name",
                "null",
            ],
            &words,
        );
    }
    fails(
        &["http://127.0.0.1:1/private-path"],
        &["plugin-not-fetched", "--plain-http"],
    );
    fails(
        &[&other, "--sha256", &Hash::of(&sink()).to_string()],
        &["plugin-digest"],
    );
    fails(
        &[&other, "--name", "null"],
        &["plugin-not-added", "--replace"],
    );
    fails(&[&other, "--name", "file"], &["the built-in sink file"]);
    fails(
        &[&other, "--name", "../other"],
        &["plugin-not-added", "--name"],
    );
    fails(&[&step], &["plugin-not-added", "--step"]);
    project.write("Ruby.v2.wasm", "text");
    fails(&["Ruby.v2.wasm"], &["]: Ruby.v2.wasm: it is not a"]);
    fails(&[&other, "--name", "Upper"], &["plugin-file", "Upper.wasm"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pin_refuses_another_file_at_a_reload_and_at_a_start() {
    let project = Project::default();
    let pin = |file: &PathBuf| {
        add(&project, "", &[file.to_str().unwrap(), "--replace"])
            .stdout
            .trim()
            .replace('\n', ", ")
    };
    let config = |pin: &str| {
        project.config(
            &project.join("plugins"),
            &format!(
                "orders: {{ source: {{ generate: {{ rate: 10 }} }}, sinks: {{ out: {{ {pin} }} }} \
                 }}"
            ),
        )
    };
    let file = config(&pin(&guest("null")));
    let host = Host::start(&file, &[]);
    host.says("generation raised").await;
    // The same plugin with an empty custom section.
    let newer = pin(&project.write("newer.wasm", [sink(), vec![0, 2, 1, b'x']].concat()));
    signal(host.pid(), "HUP");
    host.says("is not the pinned file").await;
    let second = Host::start(&file, &[]).wait().await;
    assert!(
        second.code == Some(3) && second.log.contains("plugin-digest"),
        "{}",
        second.log
    );
    config(&newer);
    signal(host.pid(), "HUP");
    host.says("changed_plugins=[\"null\"]").await;
}

mod on_registry {
    use std::sync::{Arc, OnceLock};

    use weir_tests::script::{Served, script};

    use super::*;

    /// Runs the page's commands. Returns the reference, and the file of the registry's authority.
    fn publish(registry: &Served, is_plain: bool) -> [String; 2] {
        let ((port, folder), author) = (
            registry.address.split_once(' ').unwrap(),
            Project::default(),
        );
        let page =
            std::fs::read_to_string(paths::root().join("docs/reference/sharing.md")).unwrap();
        let commands = page
            .split("```")
            .find_map(|block| block.strip_prefix("sh\n"))
            .unwrap();
        let commands = commands.replace(
            "registry.example",
            &format!("--plain-http={is_plain} --ca-file {folder}/ca.pem localhost:{port}"),
        );
        author.write("orders.wasm", sink());
        let output = Command::new("sh")
            .args(["-ec", &commands])
            .current_dir(author.path())
            .env("HOME", author.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        [
            format!("oci://localhost:{port}/team/orders:1.0"),
            format!("{folder}/ca.pem"),
        ]
    }

    #[test]
    fn a_published_plugin_is_fetched_and_a_damaged_one_is_not() {
        let (registry, project, digest) = (
            Served::start(script("registry.sh").arg("serve")),
            Project::default(),
            Hash::of(&sink()).to_string(),
        );
        let [reference, ca] = publish(&registry, false);
        says(
            &add(&project, "", &[&reference]).stderr,
            &["plugin-not-fetched", "--ca-file"],
        );
        says(
            &add(&project, "", &[&format!("{reference}.1"), "--ca-file", &ca]).stderr,
            &["404", "\"manifest unknown\""],
        );
        let blob = reference.replace("oci:", "https:").replace(
            "/team/orders:1.0",
            &format!("/v2/team/orders/blobs/sha256:{digest}"),
        );
        for source in [&reference, &blob] {
            assert_added(
                &project,
                &add(
                    &project,
                    "",
                    &[source, "--ca-file", &ca, "--sha256", &digest],
                ),
            );
        }
        let stored = ca.replace(
            "ca.pem",
            &format!("data/docker/registry/v2/blobs/sha256/{digest:.2}/{digest}/data"),
        );
        std::fs::copy(guest("append"), stored).unwrap();
        says(
            &add(&project, "", &[&reference, "--ca-file", &ca]).stderr,
            &["plugin-not-fetched", "does not match the digest"],
        );
    }

    #[test]
    fn a_registry_with_a_login_service_admits_each_kind_of_login() {
        let token = Arc::new(OnceLock::<String>::new());
        let known = token.clone();
        let (realm, heads) = server(move || {
            let body = serde_json::json!({ "token": known.wait() }).to_string();
            response("200 OK", body.len(), body.as_bytes())
        });
        let (registry, project) = (
            Served::start(script("registry.sh").args(["serve", &realm])),
            Project::default(),
        );
        let token = token.get_or_init(|| {
            std::fs::read_to_string(format!(
                "{}/token",
                registry.address.split_once(' ').unwrap().1
            ))
            .unwrap()
        });
        let [reference, _] = publish(&registry, true);
        says(
            &add(&project, TOKEN, &[&reference, "--plain-http"]).stderr,
            &["401", "--user"],
        );
        assert_added(
            &project,
            &add(&project, token, &[&reference, "--plain-http"]),
        );
        assert_added(&project, &add(&project, "", &[&reference, "--plain-http"]));
        says(
            &heads.try_iter().last().unwrap(),
            &["service=registry&scope=repository%3Ateam%2Forders%3Apull "],
        );
        assert_added(
            &project,
            &add(
                &project,
                TOKEN,
                &[&reference, "--plain-http", "--user", "me"],
            ),
        );
        let login = data_encoding::BASE64.encode(format!("me:{TOKEN}").as_bytes());
        says(&heads.recv().unwrap(), &[&login]);

        let mut oras = Command::new("oras");
        oras.args([
            "login",
            "--plain-http",
            "-u",
            "me",
            "-p",
            TOKEN,
            reference.split('/').nth(2).unwrap(),
        ]);
        // With an entry in the file, oras looks for no credential helper of this machine.
        project.write(
            "config.json",
            r#"{ "auths": { "other.example": { "auth": "YTpi" } } }"#,
        );
        assert!(
            oras.env("DOCKER_CONFIG", project.path())
                .output()
                .unwrap()
                .status
                .success()
        );
        heads.try_iter().for_each(drop);
        assert_added(&project, &add(&project, "", &[&reference, "--plain-http"]));
        says(&heads.recv().unwrap(), &[&login]);
    }
}
