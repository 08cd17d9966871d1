//! Logins, TLS and rights.

use serde_json::{Value, json};
use weir_tests::batches::json_lines;
use weir_tests::host::says;
use weir_tests::mysql::{Database, Flavor};
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::sql::target::{NOTES, Table, check};
use weir_tests::sql::{MODES, with};

use super::{ROWS, on_both};

on_both!(
    passwords_and_certificates_work_and_each_mistake_is_named,
    the_printed_sql_gives_enough_rights_also_through_a_role
);

async fn passwords_and_certificates_work_and_each_mistake_is_named(flavor: Flavor) {
    let db = flavor.database();
    let (name, long) = (&db.name, "pässword of many letters ".repeat(4));
    let mut rig = Rig::new(Table::notes(&db, "prepared")).await;
    let login = |suffix: &str, how: &str| {
        db.admin(&format!(
            "create user {name}_{suffix} {how}; grant all on {name}.* to {name}_{suffix}"
        ));
        json!({ "user": format!("{name}_{suffix}"), "password": long })
    };
    let (by_password, tls) = (
        format!("identified by '{long}'"),
        json!({ "host": "localhost", "tls": true, "trust_server_key": false }),
    );
    rig.grants
        .tcp
        .push(format!("localhost:{}", rig.config["port"]).parse().unwrap());
    let (plain, secure) = (
        login("plain", &by_password),
        with(&login("tls", &format!("{by_password} require ssl")), &tls),
    );
    let certified = with(
        &login(
            "x509",
            &format!("{by_password} require subject '/CN=client'"),
        ),
        &tls,
    );
    let mistake = async |rig: &Rig<Table<&Database>>, keys: &Value, why: &str| {
        let error = rig.probe(json_lines(), keys.clone()).await.unwrap_err();
        says(error.message(), &[why]);
        assert!(!error.message().contains(&long));
    };
    let by_authority = with(
        &secure,
        &json!({ "host": "127.0.0.1", "url": "mysql://h/d?ssl-mode=VERIFY_CA" }),
    );
    mistake(&rig, &by_authority, "`grant.ca_file`").await;
    mistake(&rig, &secure, "`grant.ca_file`").await;
    // The second login finds the hash in MySQL's cache.
    let unencrypted = with(&plain, &json!({ "tls": false }));
    for keys in [
        &unencrypted,
        &unencrypted,
        &login("default", &format!("{by_password} require ssl")),
        &with(&login("open", ""), &json!({ "password": "" })),
    ] {
        rig.probe(json_lines(), keys.clone()).await.unwrap();
    }
    mistake(
        &rig,
        &with(&plain, &json!({ "password": "wrong" })),
        "Access denied",
    )
    .await;
    mistake(
        &rig,
        &with(&secure, &json!({ "tls": false, "trust_server_key": true })),
        "`tls: true`",
    )
    .await;
    rig.grants.ca_file = Some(format!("{}/ca.pem", db.url).into());
    for _ in 0..2 {
        rig.probe(json_lines(), secure.clone()).await.unwrap();
    }
    mistake(&rig, &unencrypted, "turns TLS off").await;
    mistake(
        &rig,
        &with(&secure, &json!({ "host": "127.0.0.1" })),
        "not valid for name",
    )
    .await;
    rig.probe(json_lines(), by_authority.clone()).await.unwrap();
    let own = rig
        .grants
        .ca_file
        .replace(format!("{}/client.pem", db.url).into());
    mistake(&rig, &by_authority, "no trusted authority").await;
    rig.grants.ca_file = own;
    if flavor == Flavor::MySql {
        let older = login(
            "sha",
            &format!("identified with sha256_password by '{long}'"),
        );
        let own = rig.grants.ca_file.take();
        mistake(&rig, &older, "`tls: true`").await;
        rig.grants.ca_file = own;
        rig.probe(json_lines(), with(&older, &tls)).await.unwrap();
    } else {
        db.admin("install soname 'auth_ed25519'");
        let own = rig.grants.ca_file.take();
        let signed = login(
            "ed",
            &format!("identified via ed25519 using password('{long}')"),
        );
        mistake(
            &rig,
            &with(&signed, &json!({ "password": "wrong" })),
            "Access denied",
        )
        .await;
        rig.probe(json_lines(), signed).await.unwrap();
        rig.grants.ca_file = own;
    }
    mistake(&rig, &certified, "`grant.cert_file`").await;
    // MySQL 9 has no native passwords. Before, they need a switch from its default method.
    if db.count("information_schema.plugins where plugin_name = 'mysql_native_password'") > 0 {
        let native = login(
            "old",
            &flavor.choose(
                format!("identified with mysql_native_password by '{long}'"),
                by_password,
            ),
        );
        let own = rig.grants.ca_file.take();
        let keys = with(&native, &json!({ "trust_server_key": false, "tls": false }));
        rig.probe(json_lines(), keys).await.unwrap();
        rig.grants.ca_file = own;
    }
    let by_default = with(
        &plain,
        &json!({ "table": "prepared", "trust_server_key": false }),
    );
    says(
        &check(&db.sink(&by_default), flavor == Flavor::MariaDb).await,
        &[flavor.choose("`trust_server_key: true`", "mysql://127.0.0.1:")],
    );

    rig.grants.cert_file = Some(format!("{}/client.pem", db.url).into());
    rig.grants.key_file = Some(format!("{}/client.key", db.url).into());
    rig.config = with(&rig.config, &certified);
    rig.write(&RECORDS, &[]).await;
    assert_eq!(rig.rows(), ROWS);
}

async fn the_printed_sql_gives_enough_rights_also_through_a_role(flavor: Flavor) {
    for mode in MODES {
        let db = flavor.database();
        let (name, role) = (&db.name, format!("{}_role", db.name));
        let keys = with(
            &db.table("orders", NOTES, mode),
            &json!({ "missing_fields": "default" }),
        );
        db.admin(&format!(
            "revoke all on {name}.* from {name}; grant select on {name}.orders to {name}"
        ));
        let mut rig = Rig::new(Table::of(&db, &keys)).await;
        let error = rig.probe(json_lines(), json!({})).await.unwrap_err();
        assert_eq!(
            error.message().contains("`trust_triggers: true`"),
            mode != "prepared"
        );
        let sql = error
            .message()
            .split_once("run: ")
            .unwrap()
            .1
            .trim_end_matches(';')
            .replace(&format!("'{name}'@'%'"), &role);
        db.admin(&format!(
            "create role {role}; {sql}; grant {role} to {name}; set default role {role} {} {name}",
            flavor.choose("to", "for")
        ));
        rig.write(&RECORDS, &[]).await;
        rig.next_epoch();
        rig.prepare(&RECORDS).await;
        assert!(rig.abort().await);
        assert_eq!(
            (rig.rows(), db.unfinished()),
            (ROWS.map(String::from).into(), 0)
        );
    }
}
