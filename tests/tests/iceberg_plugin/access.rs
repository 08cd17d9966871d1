//! Logins, keys and rights. A proxy before the catalog asks for them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use serde_json::{Value, json};
use weir_tests::batches::{bare, json_lines};
use weir_tests::host::{says, weir};
use weir_tests::iceberg::{Catalog, Table};
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::s3::{ACCESS_KEY, SECRET_KEY, Seen, answer};

use super::{is_commit, notes};

fn denial(status: u16, request: &Seen) -> weir_s3::Response {
    answer(status, json!({ "error": { "message": format!("not with {:?}", request.header("authorization")) } }).to_string())
}

/// apache/iceberg-python#234, apache/doris#64966.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_token_is_renewed_and_no_message_has_one() {
    let valid = Arc::new(AtomicU32::new(0));
    let (ended, token) = (valid.clone(), move || {
        format!("token-number-{}", valid.load(SeqCst))
    });
    let (mut table, proxy) = notes().behind(move |table, request| {
        let form = String::from_utf8_lossy(&request.body);
        Some(match (&*request.path, request.header("authorization")) {
            ("/v1/oauth/tokens", _)
                if form.ends_with("scope=catalog&client_id=weir&client_secret=a%26b") =>
            {
                answer(200, json!({ "access_token": token() }).to_string())
            }
            ("/v1/oauth/tokens", _) => answer(401, &*form),
            (_, Some(shown)) if shown == format!("Bearer {}", token()) => {
                table.catalog.forward(request)
            }
            _ => denial(419, request),
        })
    });
    table.config["login"] = json!({ "client_id": "weir", "client_secret": "a&b" });
    let mut rig = Rig::new(table).await;
    let writer = rig.writer().await;
    ended.fetch_add(1, SeqCst);
    rig.send_by(writer, &[bare(&RECORDS)]).await.unwrap();
    assert_eq!(
        proxy
            .requests()
            .iter()
            .filter(|request| request.path.ends_with("/tokens"))
            .count(),
        2
    );
    rig.config["login"] = json!({ "token": "token-number-1" });
    rig.commit().await;
    assert_eq!(rig.rows().len(), 2);
    for login in [
        json!({ "token": "a-mistake" }),
        json!({ "client_id": "weir", "client_secret": "a-mistake" }),
    ] {
        let error = rig
            .probe(json_lines(), json!({ "login": login }))
            .await
            .unwrap_err();
        assert!(
            error.message().contains("`login`") && !error.message().contains("mistake"),
            "{error}"
        );
    }
}

/// apache/iceberg#13515, unitycatalog/unitycatalog#1885.
#[tokio::test(flavor = "multi_thread")]
async fn the_catalog_names_its_prefix_and_the_store_and_renews_refused_keys() {
    let loads = AtomicU32::new(0);
    let (mut table, _proxy) = notes().behind(move |table, request| {
        if request.path == "/v1/config?warehouse=a%20shop" {
            return Some(answer(
                200,
                json!({ "defaults": { "s3.endpoint": table.catalog.bucket.endpoint }, "overrides": { "prefix": "main|shop" } }).to_string(),
            ));
        }
        let path = format!("/v1{}", request.path.strip_prefix("/v1/main%7Cshop")?);
        let mut loaded: Value = serde_json::from_slice(&table.catalog.forward(&Seen { path, ..request.clone() }).body).unwrap();
        request.header("x-iceberg-access-delegation")?;
        let has_ended = request.method == "GET" && loads.fetch_add(1, SeqCst).is_multiple_of(2);
        loaded["config"] = json!({ "s3.access-key-id": if has_ended { "ENDED" } else { ACCESS_KEY }, "s3.secret-access-key": SECRET_KEY });
        Some(answer(200, loaded.to_string()))
    });
    table.config = json!({ "catalog": table.config["catalog"], "table": table.config["table"], "warehouse": "a shop" });
    let mut rig = Rig::new(table).await;
    rig.write(&RECORDS, &[]).await;
    assert!(
        rig.rows().len() == 2
            && !String::from_utf8_lossy(&rig.prepared.handle).contains(SECRET_KEY)
    );
}

/// The tests of `wire/s3` compare a signature with that of AWS's library.
#[tokio::test(flavor = "multi_thread")]
async fn each_request_to_glue_is_signed() {
    let (mut table, proxy) = notes().behind(|table, request| Some(table.catalog.forward(request)));
    (table.config["login"], table.config["region"]) =
        (json!({ "aws": "glue" }), "us-east-1".into());
    Rig::new(table).await.write(&RECORDS, &[]).await;
    assert!(proxy.requests().iter().all(|request| {
        request
            .header("authorization")
            .unwrap()
            .contains("/us-east-1/glue/aws4_request")
    }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_each_mistake_and_changes_nothing() {
    let (project, table) = (Project::default(), notes());
    let (before, (reader, _proxy)) = (
        table.metadata(),
        table.behind(|table, request| {
            let may = request.method == "GET"
                && request.header("authorization") == Some("Bearer of-the-file");
            Some(if may {
                table.catalog.forward(request)
            } else {
                denial(403, request)
            })
        }),
    );
    project.write("in.jsonl", RECORDS.join("\n") + "\n");
    project.write("token", "of-the-file\n");
    let with = |table: &Table, keys| {
        Table {
            config: weir_tests::sql::with(&table.config, &keys),
            ..table.clone()
        }
        .sink_without_grant("")
    };
    let [catalog, store] = table.servers();
    for (sink, is_fine, words) in [
        (
            table.sink_without_grant("{ id: long, more: date }"),
            true,
            &[
                "snapshots",
                "interval: 2m",
                "ALTER TABLE `shop`.",
                "ADD COLUMNS `more` date",
            ][..],
        ),
        (
            Catalog::shared()
                .table(&json!({}))
                .sink_without_grant("{ id: long }"),
            true,
            &["create table shop.", "did not check its store", "\"note\""],
        ),
        (
            format!(
                "{}, grant: {{ http: ['{catalog}'] }}",
                table.sink_without_grant("")
            ),
            false,
            &["grant", &store],
        ),
        (
            format!(
                "{}, grant: {{ http: ['{store}'] }}",
                table.sink_without_grant("")
            ),
            false,
            &["grant", &catalog],
        ),
        (
            with(&table, json!({ "table": "shop.other" })),
            false,
            &["does not exist", "`create: true`"],
        ),
        (
            with(&table, json!({ "catalog": format!("http://{catalog}/v1") })),
            false,
            &["ends before `/v1`"],
        ),
        (
            with(
                &table,
                json!({ "credentials": { "access_key": "OTHER", "secret_key": "unknown-key" } }),
            ),
            false,
            &["`credentials`"],
        ),
        (
            with(&reader, json!({ "login": { "token_file": "token" } })),
            false,
            &["cannot commit to", "grant that user the missing privilege"],
        ),
    ] {
        let config = project.quick_config(
            "file: { path: in.jsonl, format: json, follow: true }",
            &sink,
            "",
        );
        weir_tests::pipeline::edit(&config, "plugins:", "# plugins:");
        let end = weir(&config, &["check", "--connect", "--ddl"]).await;
        assert_eq!(end.code == Some(0), is_fine, "{end:?}");
        says(&(end.stdout + &end.stderr), words);
    }
    assert_eq!((table.metadata(), table.files()), (before, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_catalog_that_drops_properties_is_refused_and_one_that_drops_commits_stops_the_pipeline()
{
    let (forgetful, _proxy) = notes().behind(|table, request| {
        let body = String::from_utf8_lossy(&request.body)
            .replace("weir.marks", "other")
            .into();
        Some(table.catalog.forward(&Seen {
            body,
            ..request.clone()
        }))
    });
    says(
        Rig::new(forgetful)
            .await
            .begin()
            .await
            .err()
            .unwrap()
            .message(),
        &["does not keep table properties"],
    );

    let lies = Arc::new(AtomicBool::new(true));
    let still_lies = lies.clone();
    let (lying, _proxy) = notes().behind(move |table, request| {
        Some(if is_commit(request) && still_lies.load(SeqCst) {
            answer(200, "{}")
        } else {
            table.catalog.forward(request)
        })
    });
    let project = Project::default();
    project.quick_config(
        "generate: { records: 500 }",
        &lying.sink(weir_tests::parquet::ORDERS),
        "",
    );
    says(
        &project.run(5).await,
        &["error[data-lost]", "the catalog has confirmed"],
    );
    lies.store(false, SeqCst);
    project.run(0).await;
    assert_eq!(lying.rows().len(), 500);
}
