//! Passwords and certificates change under a running host, in either order of file and server.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use weir_tests::database::{Database, PREPARED_SLOTS};
use weir_tests::host::{Host, signal};
use weir_tests::paths;
use weir_tests::pipeline::edit;
use weir_tests::postgres::Server;
use weir_tests::project::Project;

const SOURCE: &str = "file: { path: '*.jsonl', format: json, follow: true }";
const REJECTED: &str = "password authentication failed";

/// A pipeline from files into the table `orders`.
struct Rotation {
    db: Database,
    project: Project,
    /// The number of rows that the table must have.
    rows: u64,
}

impl Rotation {
    fn new(db: Database) -> Self {
        db.sql("create table orders (id int)");
        let project = Project::default();
        project.write("password", &db.password);
        Self {
            db,
            project,
            rows: 0,
        }
    }

    /// Writes a configuration whose sink reads its password from a file.
    fn config(&self) -> PathBuf {
        let sink = self.db.sink(&json!({ "password": "${file:password}" }));
        self.project.quick_config(SOURCE, &sink, "")
    }

    fn change_file(&self, password: &str) {
        fs::rename(
            self.project.write("new", password),
            self.project.join("password"),
        )
        .unwrap();
    }

    fn change_server(&self, password: &str) {
        self.db.admin(&format!(
            "alter role {} password '{password}'",
            self.db.name
        ));
    }

    /// Ends the sessions of sink and ledger, so that both must authenticate again.
    fn disconnect(&self) {
        self.db.admin(
            "select pg_terminate_backend(pid, 10000) from pg_stat_activity where datname = \
             current_database() and application_name like 'weir%'",
        );
    }

    fn add_row(&mut self) {
        self.rows += 1;
        let file = self
            .project
            .write("new", format!("{{\"id\":{}}}\n", self.rows));
        fs::rename(file, self.project.join(&format!("{}.jsonl", self.rows))).unwrap();
    }

    /// Adds a row, and waits until the table has every row once.
    async fn delivers(&mut self, host: &mut Host) {
        self.add_row();
        let ids = "(select distinct id from orders) as ids";
        host.runs_until("the rows are visible", async || {
            self.db.count(ids) == self.rows
        })
        .await;
        assert_eq!(self.db.count("orders"), self.rows);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_reaches_its_file_first_is_used_once_the_server_accepts_it() {
    let mut job = Rotation::new(Database::default());
    let mut host = Host::start(&job.config(), &["--watch"]);
    job.delivers(&mut host).await;
    job.change_file("second-password");
    host.says("reload-refused").await;
    job.delivers(&mut host).await;
    job.change_server("second-password");
    host.says(r#"changed=["orders"]"#).await;
    job.disconnect();
    job.delivers(&mut host).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_reaches_the_server_first_is_awaited_and_applies_no_other_change() {
    let mut job = Rotation::new(Database::default());
    let config = job.config();
    let mut host = Host::start(&config, &[]);
    job.delivers(&mut host).await;
    edit(
        &config,
        r#""table":"orders""#,
        r#""table":"unfinished_edit""#,
    );
    job.change_server("second-password");
    job.disconnect();
    job.add_row();
    host.says(REJECTED).await;
    job.change_file("second-password");
    job.delivers(&mut host).await;
    assert!(!host.read_log().contains("second-password"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_is_wrong_from_the_start_stops_the_run_at_once() {
    let job = Rotation::new(Database::default());
    job.config();
    job.change_file("a-wrong-password");
    let log = job.project.run(5).await;
    assert!(
        log.contains(REJECTED) && !log.contains("reading again"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ledgers_password_changes_in_either_order_for_a_host_and_its_standby() {
    let mut job = Rotation::new(Database::default());
    let config = job.config();
    let (name, (_, address)) = (&job.db.name, job.db.config(&json!({})));
    let url = format!("'postgres://{name}:${{file:password}}@{address}/{name}?schema=ledger'");
    edit(&config, "sqlite://weir.db", &url);
    let mut active = Host::start(&config, &[]);
    job.delivers(&mut active).await;
    let mut standby = Host::start_as("standby", &config, &[], &[]);
    standby.says("standing by").await;

    job.change_file("second-password");
    job.disconnect();
    job.delivers(&mut active).await;
    job.change_server("second-password");
    job.disconnect();
    job.delivers(&mut active).await;

    edit(&config, "records: 1000", "records: 999");
    signal(active.pid(), "HUP");
    standby
        .says("the active host has changed its configuration")
        .await;

    job.change_server("third-password");
    job.disconnect();
    for host in [&active, &standby] {
        host.says("waiting for new credentials").await;
    }
    job.change_file("third-password");
    job.delivers(&mut active).await;
    assert!(active.kill().await);
    job.delivers(&mut standby).await;
    let log = active.read_log() + &standby.read_log();
    assert!(!log.contains("second-password") && !log.contains("third-password"));
}

/// Makes a new authority in `folder`, and a client certificate that it has signed.
fn new_certificates(folder: &Path) {
    let mut command = Command::new("bash");
    command.args(["-c", ". \"$0\"; certificates \"$1\""]);
    command
        .arg(paths::root().join("scripts/common.sh"))
        .arg(folder);
    assert!(command.status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_certificate_is_renewed_before_or_after_the_server_rejects_the_old_one() {
    let server = Server::start_with(&[PREPARED_SLOTS, "--secure"]);
    let mut job = Rotation::new(Database::on(&server));
    job.db
        .admin(&format!("create role client login in role {}", job.db.name));
    let cluster = job.db.folder();
    let install = |from: &Path, job: &Rotation, files: &[&str]| {
        for file in files {
            fs::copy(from.join(file), job.project.join(file)).unwrap();
        }
    };
    install(&cluster, &job, &["ca.pem", "client.pem", "client.key"]);
    let sink = job
        .db
        .sink(&json!({ "host": "localhost", "tls": true, "user": "client" }));
    let grant = "grant: { ca_file: ca.pem, cert_file: client.pem, key_file: client.key,";
    let config = job
        .project
        .quick_config(SOURCE, &sink.replace("grant: {", grant), "");
    let mut host = Host::start(&config, &[]);
    job.delivers(&mut host).await;

    for is_file_first in [true, false] {
        let new = job.project.folder(&format!("renewed-{is_file_first}"));
        new_certificates(&new);
        if is_file_first {
            install(&new, &job, &["client.pem", "client.key"]);
        }
        fs::copy(new.join("ca.pem"), cluster.join("clients.pem")).unwrap();
        job.db.admin("alter system set ssl_ca_file = 'clients.pem'");
        let loaded = "select pg_conf_load_time()";
        let before = job.db.admin(loaded);
        job.db.admin("select pg_reload_conf()");
        host.runs_until("the server has reloaded", async || {
            job.db.admin(loaded) != before
        })
        .await;
        let logged = host.read_log().len();
        job.disconnect();
        if !is_file_first {
            job.add_row();
            // The private key arrives later than its certificate.
            for (error, file) in [
                ("plugin-refused", "client.pem"),
                ("grant-certificate", "client.key"),
            ] {
                let log = config.with_extension("log");
                let has_error =
                    async || fs::read_to_string(&log).unwrap()[logged..].contains(error);
                host.runs_until(error, has_error).await;
                install(&new, &job, &[file]);
            }
        }
        job.delivers(&mut host).await;
        if is_file_first {
            assert!(
                !host.read_log().contains("plugin-refused"),
                "{}",
                host.read_log()
            );
        }
    }
}
