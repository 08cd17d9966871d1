//! Logins, TLS and poolers. By default, the test servers ask for SCRAM.

use serde_json::json;
use weir_protocol::Verdict::Committed;
use weir_tests::database::{Database, MODES, ORDERS, PREPARED_SLOTS};
use weir_tests::host::says;
use weir_tests::postgres::Server;
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, ROWS, Table, check, login};

const SOURCE: &str = "generate: { records: 3000 }";

#[tokio::test(flavor = "multi_thread")]
async fn a_password_and_a_client_certificate_work_over_tls_and_each_mistake_is_named() {
    let db = Database::default();
    db.table("orders", ORDERS, "prepared");
    db.trigger(
        "before insert",
        "orders",
        "if new.id = 0 then assert (select ssl from pg_stat_ssl where pid = pg_backend_pid()); \
         end if",
    );
    db.admin(&format!("create role client login in role {}", db.name));
    let authority = format!("ca_file: {}/ca.pem,", db.folder().display());
    let certificate = format!(
        "{authority} cert_file: {0}/client.pem, key_file: {0}/client.key,",
        db.folder().display()
    );
    let sink = |keys, files: &str| {
        db.sink(keys)
            .replace("grant: {", &format!("grant: {{ {files}"))
    };
    let by_password = json!({ "host": "localhost", "tls": true });
    let by_certificate = json!({ "host": "localhost", "tls": true, "user": "client" });
    let (by_default, off) = (json!({}), json!({ "tls": false }));
    let bound = json!({ "host": "localhost", "url": "postgres://u@h/d?channel_binding=require" });
    for (keys, files) in [
        (&by_default, &String::new()),
        (&by_password, &authority),
        (&bound, &authority),
        (&by_certificate, &certificate),
    ] {
        let project = Project::default();
        project.quick_config(SOURCE, &sink(keys, files), "");
        project.run(0).await;
        db.assert_exactly_once("orders", 3000).await;
        db.sql("truncate orders");
    }
    let (by_address, wrong) = (json!({ "tls": true }), json!({ "password": "wrong" }));
    for (keys, files, why) in [
        (&by_password, "", "UnknownIssuer"),
        (&by_address, &authority, "not valid for name"),
        (&by_certificate, &authority, "client certificate"),
        (&by_default, &authority, "not valid for name"),
        (&off, &authority, "turns TLS off"),
        (&wrong, "", "password authentication failed"),
    ] {
        says(
            &check(&sink(keys, files), false).await,
            &["plugin-refused", why],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn md5_works_and_a_plain_password_is_sent_only_over_tls() {
    let mut server = Server::start_with(&[PREPARED_SLOTS, "--secure", "password_encryption=md5"]);
    let db = Database::on(&server);
    let keys = db.table("orders", NOTES, "prepared");
    let plain = login(&db, "plain", &format!("in role {}", db.name));
    std::fs::write(
        db.folder().join("pg_hba.conf"),
        format!("host all {plain} samehost password\nhost all all samehost md5\n"),
    )
    .unwrap();
    server.crash();
    db.recover(&mut server);
    assert_eq!(
        Rig::prepared(Table::of(&db, &keys)).await.commit().await,
        Committed
    );
    says(
        &check(&db.sink(&json!({ "user": plain })), false).await,
        &["plain-text password", "`tls: true`"],
    );
    let mut rig = Rig::new(Table::of(
        &db,
        &json!({ "user": plain, "host": "localhost", "tls": true }),
    ))
    .await;
    rig.grants.ca_file = Some(db.folder().join("ca.pem"));
    rig.write(&RECORDS, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_login_commits_for_a_dropped_one_if_both_have_the_same_role() {
    let db = Database::default();
    let member = format!("noinherit in role {}", db.name);
    let new = login(&db, "new", &member);
    for mode in MODES {
        let (mut keys, old) = (db.table(mode, NOTES, mode), login(&db, mode, &member));
        (keys["user"], keys["role"]) = (json!(old), json!(db.name));
        let mut rig = Rig::prepared(Table::of(&db, &keys)).await;
        db.admin(&format!("drop role {old}"));
        (rig.config["user"], rig.config["role"]) = (json!(new), json!(new));
        assert_eq!(
            rig.try_commit().await.unwrap_err().target_code(),
            Some("42501")
        );
        rig.config["role"] = json!(db.name);
        assert_eq!(rig.commit().await, Committed);
        assert_eq!(rig.rows(), ROWS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pgbouncer_works_in_session_mode_and_is_refused_in_transaction_mode() {
    let mut server = Server::start_with(&[PREPARED_SLOTS]);
    let db = Database::on(&server);
    let [by_session, by_transaction] = ["session", "transaction"].map(|mode| server.pool(mode));
    for mode in MODES {
        let (mut keys, project) = (db.table(mode, ORDERS, mode), Project::default());
        keys["port"] = json!(by_transaction);
        says(
            &check(&db.sink(&keys), false).await,
            &[
                "transaction mode",
                "loses the session's",
                "`pool_mode = session`",
            ],
        );
        keys["port"] = json!(by_session);
        project.quick_config(SOURCE, &db.sink(&keys), "");
        project.run(0).await;
        let rig = Rig::new(Table::of(&db, &keys)).await;
        let writer = rig.begin().await.unwrap();
        assert!(rig.abort().await && writer.precommit().await.is_err());
        db.assert_exactly_once(mode, 3000).await;
    }
    says(
        &check(&db.sink(&json!({ "port": by_session, "tls": true })), false).await,
        &["does not offer TLS"],
    );
}
