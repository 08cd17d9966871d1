//! Which servers are asked, where redirects lead, and what a probe finds out.

use std::net::{Ipv4Addr, SocketAddr};

use doris_emulator::{Fault, FaultName, User};
use serde_json::json;
use weir_protocol::Verdict;
use weir_records::{AbortAnswer, codes};
use weir_tests::batches::{csv, json_lines};
use weir_tests::rig::{Rig, Target as _};

use crate::doris_plugin::target::{DIALECTS, Doris, NOBODY, lines, orders};

fn any() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, 0))
}

/// Writes, prepares, decides and commits ten rows with that config.
async fn lands(rig: &mut Rig<Doris>, change: serde_json::Value) {
    rig.send_by(rig.writer_with(change).await, &[lines(&orders(0..10))])
        .await
        .unwrap();
    assert_eq!(rig.commit().await, Verdict::Committed);
    assert_eq!(rig.visible(), orders(0..10));
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn front_ends_that_fail_are_passed_over() {
    for fault in [FaultName::FeDrop, FaultName::FeUnavailable] {
        let mut rig = Rig::new(Doris::with(|options| options.fe = vec![any(), any()])).await;
        let label = rig.label.clone();
        rig.doris
            .arm(&Fault::new(fault).label_prefix(label))
            .unwrap();
        lands(&mut rig, json!({})).await;
    }
    let mut rig = Rig::new(Doris::new()).await;
    let fe = rig.emulator.fe_url();
    lands(&mut rig, json!({ "fe": [format!("http://{NOBODY}"), fe] })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_does_as_well_as_a_master() {
    let mut rig = Rig::new(Doris::with(|options| options.follower_fe = vec![any()])).await;
    let follower = format!("http://{}", rig.emulator.addresses().follower_fe[0]);
    lands(&mut rig, json!({ "fe": [follower] })).await;
}

/// A master FE that is registered under an address that cannot be reached from here, and a
/// follower: the URLs of both, the follower's first.
async fn behind_a_wall(dialect: &str) -> (Rig<Doris>, [String; 2]) {
    let rig = Rig::new(Doris::with(|options| options.follower_fe = vec![any()])).await;
    rig.doris
        .change_settings(&json!({ "dialect": dialect, "master": "doris-fe-0.internal:8030" }))
        .unwrap();
    let addresses = rig.emulator.addresses();
    let front_ends =
        [addresses.follower_fe[0], addresses.fe[0]].map(|address| format!("http://{address}"));
    (rig, front_ends)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_finds_the_front_end_that_knows() {
    for dialect in DIALECTS {
        for listed in [false, true] {
            let (mut rig, front_ends) = behind_a_wall(dialect).await;
            rig.config["fe"] = json!(front_ends);
            if listed {
                let be = rig.emulator.addresses().be[0].to_string();
                rig.config["addresses"] = json!({ &be: format!("http://{be}") });
            }
            rig.send(&[lines(&orders(0..10))]).await.unwrap();
            for repeat in 0..2 {
                let answer = rig.try_abort().await;
                assert_eq!(
                    answer.unwrap(),
                    AbortAnswer::Done,
                    "{dialect}, listed: {listed}, repeat {repeat}"
                );
            }
            rig.assert_clean();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_finds_out_that_nobody_tells_what_became_of_a_label() {
    for (dialect, code) in [
        ("2.1", codes::HTTP_NOT_GRANTED),
        ("4.1", codes::PLUGIN_UNAVAILABLE),
    ] {
        let (rig, [follower, master]) = behind_a_wall(dialect).await;
        let error = rig
            .probe(json_lines(), json!({ "fe": [follower] }))
            .await
            .err()
            .unwrap();
        assert_eq!(error.code(), code, "{error}");
        assert!(
            error.message().contains("doris-fe-0.internal:8030")
                && !error.message().contains("root:"),
            "{error}"
        );
        rig.probe(json_lines(), json!({ "fe": [follower, master] }))
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_back_end_that_is_down_is_asked_for_again() {
    let mut rig = Rig::new(Doris::with(|options| options.be = vec![any(), any()])).await;
    let label = rig.label.clone();
    rig.doris
        .arm(
            &Fault::new(FaultName::FeRedirectTo)
                .param(NOBODY)
                .label_prefix(label),
        )
        .unwrap();
    lands(&mut rig, json!({})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn back_ends_can_be_used_directly() {
    let mut rig = Rig::new(Doris::with(|options| options.be = vec![any(), any()])).await;
    let be: Vec<String> = rig
        .emulator
        .addresses()
        .be
        .iter()
        .map(|address| format!("http://{address}"))
        .collect();
    let before = rig.doris.traffic().unwrap().fe_redirects;
    rig.send_by(
        rig.writer_with(json!({ "be": be })).await,
        &[lines(&orders(0..10))],
    )
    .await
    .unwrap();
    assert_eq!(rig.doris.traffic().unwrap().fe_redirects, before);
    rig.commit().await;
    assert_eq!(rig.visible(), orders(0..10));
}

#[tokio::test(flavor = "multi_thread")]
async fn addresses_that_only_the_cluster_can_reach_are_mapped() {
    let mut rig = Rig::new(Doris::new()).await;
    let be = format!("http://{}", rig.emulator.addresses().be[0]);
    rig.doris
        .change_settings(&json!({ "redirect": { "address": "doris-be-0.internal:8040" } }))
        .unwrap();
    let mapped = json!({ "addresses": { "doris-be-0.internal:8040": be } });
    rig.send_by(rig.writer_with(mapped).await, &[lines(&orders(0..10))])
        .await
        .unwrap();
    assert_eq!(rig.prepared.records, Some(10));

    rig.next_epoch();
    let others = json!({ "addresses": { "doris-be-1.internal:8040": be } });
    let error = rig
        .writer_with(others)
        .await
        .begin(rig.transaction())
        .await
        .err()
        .unwrap();
    assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
    assert!(
        error.message().contains("doris-be-0.internal:8040"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redirect_to_an_address_without_a_grant_says_what_to_grant() {
    let mut rig = Rig::new(Doris::new()).await;
    let be = rig.emulator.addresses().be[0].to_string();
    rig.grants.http.retain(|granted| granted.to_string() != be);
    let before = rig.doris.traffic().unwrap().load_requests;
    let error = rig.begin().await.err().unwrap();
    assert_eq!(error.code(), codes::HTTP_NOT_GRANTED, "{error}");
    assert!(error.message().contains(&be), "{error}");
    assert_eq!(rig.doris.traffic().unwrap().load_requests, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_front_end_is_sent_a_body_not_even_one_that_closes_on_it() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.doris
        .change_settings(&json!({ "fe_early_close": true }))
        .unwrap();
    lands(&mut rig, json!({})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_are_checked_before_anything_is_sent() {
    let rig = Rig::new(Doris::new()).await;
    rig.doris
        .add_user(&User {
            name: "reader".into(),
            password: "geheim".into(),
            may_load: false,
            may_select: true,
        })
        .unwrap();
    for (user, password) in [("root", "wrong"), ("reader", "geheim")] {
        let login = json!({ "user": user, "password": password });
        let error = match rig.try_writer(json_lines(), login).await {
            Ok(writer) => writer.begin(rig.transaction()).await.err().unwrap(),
            Err(error) => error,
        };
        assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
        assert!(error.message().contains("Access denied"), "{error}");
        assert!(
            !error.message().contains(password)
                && error.log().iter().all(|line| !line.contains(password)),
            "{error}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_finds_out_without_writing() {
    let rig = Rig::new(Doris::new()).await;
    let profile = rig
        .probe(csv(&["id", "note"]), json!({ "settle": 7 }))
        .await
        .unwrap();
    assert_eq!(profile.settle_ms, 7_000);
    assert!(
        profile.target.starts_with("doris://shop.orders@127.0.0.1:"),
        "{}",
        profile.target
    );
    let traffic = rig.doris.traffic().unwrap();
    assert_eq!(
        (
            traffic.load_requests,
            traffic.loads_begun,
            traffic.commits,
            traffic.aborts
        ),
        (0, 0, 0, 0)
    );
    assert_eq!(rig.doris.transactions(&Default::default()).unwrap(), []);

    for (input, change, words) in [
        (csv(&["id", "price"]), json!({}), "price"),
        (json_lines(), json!({ "table": "nowhere" }), "nowhere"),
        (
            json_lines(),
            json!({ "password": "wrong" }),
            "Access denied",
        ),
    ] {
        let error = rig.probe(input, change).await.err().unwrap();
        assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
        assert!(error.message().contains(words), "{error}");
    }
    rig.doris
        .change_settings(&json!({ "dialect": "2.0" }))
        .unwrap();
    let error = rig.probe(json_lines(), json!({})).await.err().unwrap();
    assert!(error.message().contains("2.1"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_only_load_is_enough() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.doris
        .add_user(&User {
            name: "loader".into(),
            password: "geheim".into(),
            may_load: true,
            may_select: false,
        })
        .unwrap();
    let loader = json!({ "user": "loader", "password": "geheim" });
    rig.probe(csv(&["id", "note"]), loader.clone())
        .await
        .unwrap();
    lands(&mut rig, loader).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_cannot_pass_on_a_password_with_a_colon_is_explained() {
    let rig = Rig::new(Doris::with(|options| options.follower_fe = vec![any()])).await;
    rig.doris
        .add_user(&User {
            name: "loader".into(),
            password: "a:b".into(),
            may_load: true,
            may_select: true,
        })
        .unwrap();
    let [follower, master] = [
        rig.emulator.addresses().follower_fe[0],
        rig.emulator.addresses().fe[0],
    ]
    .map(|address| format!("http://{address}"));
    let config = |fe: &[&String]| json!({ "user": "loader", "password": "a:b", "fe": fe });
    let error = rig
        .probe(json_lines(), config(&[&follower]))
        .await
        .err()
        .unwrap();
    assert!(
        error
            .message()
            .contains("List every frontend in `fe`, or change the password"),
        "{error}"
    );
    rig.probe(json_lines(), config(&[&follower, &master]))
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_that_is_a_service_of_its_own_is_refused_at_open() {
    let rig = Rig::new(Doris::new()).await;
    rig.doris
        .change_settings(&json!({ "dialect": "cloud" }))
        .unwrap();
    for error in [
        rig.try_writer(json_lines(), json!({})).await.err().unwrap(),
        rig.probe(json_lines(), json!({})).await.err().unwrap(),
    ] {
        assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
        assert!(
            error.message().contains("compute-storage decoupled mode"),
            "{error}"
        );
    }
    assert_eq!(rig.doris.traffic().unwrap().load_requests, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_not_there_stops_the_writer() {
    let rig = Rig::new(Doris::new()).await;
    let writer = rig.try_writer(json_lines(), json!({ "table": "nosuch" }));
    let error = writer.await.err().unwrap();
    assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
    assert!(
        error
            .message()
            .contains("table not found, tableName=nosuch"),
        "{error}"
    );
}
