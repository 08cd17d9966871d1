//! The rows for Rust, in projects that `weir new` makes. The sink is
//! `tests/sdk-guests/crates-rust/lib.rs`.

use weir_tests::database::Database;
use weir_tests::host::says;
use weir_tests::languages::{PATIENCE, run, shell};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::script::{Served, script};

use super::{
    Server, TEXT, Target, an_empty_post_has_a_length, an_unknown_authority_is_refused,
    claims_are_true, open, rows, statuses_have_their_kinds,
};

/// Adds the tested versions of the crates, in the way that docs/reference/libraries.md describes.
const ADD_CRATES: &str = "
cargo add sqlx@=0.9.1 --no-default-features --features postgres,runtime-tokio
cargo add tokio@=1.55.1 --features rt,net,io-util,time
cargo add tokio-postgres@=0.7.19
cargo add ureq@=3.6.1 redis@=1.8.6 --no-default-features
cargo add --path weir/clients --features ureq,redis
cargo add --path weir/sdk/rust --features http
";
/// `make lint` does not reach the sink and the crate `weir-clients`. Clippy checks only the members
/// of a workspace, so this lets the folder `weir` join the project's workspace.
const LINT: &str = "
rustfmt --check --edition 2024 src/lib.rs weir/clients/src/lib.rs
sed -i.old '/^exclude = /d' Cargo.toml
cargo clippy --quiet -p weir-plugin-libraries-rust -p weir-clients -- -D warnings
";

/// Returns a temporary folder, and a new project inside it.
async fn new_project() -> (Project, Project) {
    let outside = Project::default();
    let new = "weir new libraries-rust --lang rust --pattern keyed";
    run(outside.path(), new).await;
    let project = Project::at(outside.join("libraries-rust"));
    (outside, project)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_crates_that_work() {
    let (_outside, project) = new_project().await;
    let source = paths::root().join("tests/sdk-guests/crates-rust/lib.rs");
    project.write("src/lib.rs", std::fs::read(source).unwrap());
    let plugin = paths::test_guests().join("libraries-rust.wasm");
    let build = format!("make OUT='{}'", plugin.display());
    run(project.path(), &format!("{ADD_CRATES}{build}{LINT}")).await;

    let postgres = Database::default();
    let of_valkey = Project::default();
    let valkey = Served::start(script("valkey.sh").arg("serve-tls").arg(of_valkey.path()));
    let redis = |start: &str| Target::with_tls(start, &valkey, "/2", &of_valkey);
    let by_name = format!("localhost:{}", Server::start(&project, false).port);
    let by_name = Target::at("", &by_name, "");
    let mut working = rows("Rust");
    working.retain(|(_, claim)| claim == "works");
    claims_are_true("Rust", &working, |library| match library {
        "redis" => (redis("rediss://:secret@"), TEXT),
        "tokio" => (by_name.clone(), "ok"),
        "sqlx" | "tokio-postgres" => (Target::database(&postgres), TEXT),
        _ => (Target::https(&project), "ok"),
    })
    .await;

    statuses_have_their_kinds("Rust", "ureq").await;
    an_unknown_authority_is_refused("Rust", "ureq", &Target::https(&project)).await;
    an_unknown_authority_is_refused("Rust", "redis", &redis("rediss://:secret@")).await;
    let (_, said) = open("Rust", "redis", &redis("rediss://default:hush@")).await;
    says(&said, &["plugin-refused", "WRONGPASS"]);
    assert!(!said.contains("hush"), "{said}");
    // The trial `tokio` follows this advice.
    let (_, said) = open("Rust", "tokio with its own lookup", &by_name).await;
    says(&said, &["Look the name up with `std::net::ToSocketAddrs`"]);
    an_empty_post_has_a_length("Rust", "weir-sdk without a body").await;
}

/// Runs commands that may fail, and returns all that they print.
async fn output(project: &Project, commands: &str) -> String {
    let mut shell = shell(project.path(), commands);
    let output = tokio::time::timeout(PATIENCE, shell.output()).await;
    let output = output.expect("the commands did not end").unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Crates compile their C code with the crate `cc`.
async fn needs_c(project: &Project) -> bool {
    let tree = output(project, "cargo tree --target wasm32-wasip2 --prefix none").await;
    says(&tree, &["weir-sdk v"]);
    tree.lines().any(|line| line.starts_with("cc v"))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_crates_that_do_not_work() {
    let (_outside, plain) = new_project().await;
    assert!(!needs_c(&plain).await);
    let mut others = rows("Rust");
    others.retain(|(_, claim)| claim != "works");
    assert!(!others.is_empty());
    for (library, claim) in others {
        let (_outside, project) = new_project().await;
        let tested = match library.as_str() {
            "async-nats" => "=0.53.0",
            "aws-sdk-s3" => "=1.168.0",
            "mongodb" => "=3.11.0",
            "native-tls" => "=0.2.18",
            "rdkafka" => "=0.40.0",
            "reqwest" => "=0.13.6 --no-default-features",
            "rustls" => "=0.23.49",
            _ => panic!("{library} has no tested version"),
        };
        run(project.path(), &format!("cargo add {library}@{tested}")).await;
        if claim == "needs C code" {
            assert!(needs_c(&project).await, "{library}");
        } else {
            assert_eq!(claim, "does not compile");
            let check = format!(
                "RUSTFLAGS='--cfg tokio_unstable' cargo check --target wasm32-wasip2 -p {library}"
            );
            let failure = format!("could not compile `{library}");
            says(&output(&project, &check).await, &[&failure]);
        }
    }
}
