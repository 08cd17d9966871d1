//! What hosted catalogs ask for. A proxy plays their part.

use serde_json::{Value, json};
use weir_s3::{Call, Method};
use weir_tests::batches::json_lines;
use weir_tests::iceberg::Table;
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::s3::{Seen, answer};

use super::notes;

/// The catalog's answer, with settings for the table.
fn with_config(table: &Table, request: &Seen, config: Value) -> weir_s3::Response {
    let real = table.catalog.forward(request);
    let mut body: Value = serde_json::from_slice(&real.body).unwrap();
    body["config"] = config;
    answer(real.status, body.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn headers_a_prefix_and_the_token_of_the_table_reach_the_catalog() {
    let (mut table, _proxy) = notes().behind(|table, request| {
        let wanted = if request.method == "GET" { "Bearer of-the-login" } else { "Bearer of-the-table" };
        let is_allowed = request.header("authorization") == Some(wanted) && request.header("x-tenant") == Some("north");
        Some(match (request.header("polaris-realm")?, &*request.path) {
            ("shop-realm", "/v1/oauth/tokens") => answer(200, json!({ "access_token": "of-the-login" }).to_string()),
            ("shop-realm", "/v1/config") => {
                answer(200, json!({ "defaults": { "header.X-Tenant": "north", "header.Polaris-Realm": "other" } }).to_string())
            }
            ("shop-realm", path) if is_allowed => {
                let path = format!("/v1{}", path.strip_prefix("/v1/catalogs/7")?);
                with_config(table, &Seen { path, ..request.clone() }, json!({ "token": "of-the-table" }))
            }
            (realm, _) => answer(403, json!({ "message": format!("not in {realm}") }).to_string()),
        })
    });
    table.config["login"] = json!({ "client_id": "weir", "client_secret": "its-secret" });
    table.config["headers"] = json!({ "Polaris-Realm": "shop-realm" });
    table.config["prefix"] = "catalogs/7".into();
    let mut rig = Rig::new(table).await;
    rig.write(&RECORDS, &[]).await;
    assert_eq!(rig.rows().len(), 2);
    let wrong = json!({ "headers": { "Polaris-Realm": "a-mistake" }, "login": { "token": "of-the-login" } });
    let error = rig.probe(json_lines(), wrong).await.unwrap_err();
    assert!(error.message().contains("not in ***"), "{error}");
}

/// MinIO checks the signatures.
#[tokio::test(flavor = "multi_thread")]
async fn a_catalog_without_keys_signs_each_request_to_the_store() {
    check_signing("/v1/signer/7", Some("v1/signer/7")).await;
    check_signing("/sign", None).await;
    check_signing("/v1/aws/s3/sign", None).await;
}

/// The catalog signs at the paths that end in `route`, and tells the sink the endpoint `named`.
async fn check_signing(route: &'static str, named: Option<&'static str>) {
    let (mut table, _proxy) = notes().behind(move |table, request| {
        let bucket = &table.catalog.bucket;
        request.header("authorization")?;
        if !request.path.ends_with(route) {
            if request.path.ends_with("/sign") {
                return Some(answer(404, "{}".to_owned()));
            }
            let signs = request.header("x-iceberg-access-delegation")? == "remote-signing";
            let config = json!({ "s3.endpoint": bucket.endpoint, "s3.remote-signing-enabled": signs.to_string(), "s3.signer.endpoint": named.unwrap_or_default() });
            return Some(with_config(table, request, config));
        }
        let mut asked: Value = serde_json::from_slice(&request.body).unwrap();
        let method = [Method::Get, Method::Put, Method::Delete].into_iter().find(|method| asked["method"] == method.name())?;
        let key = asked["uri"].as_str()?.strip_prefix(&format!("{}/{}/", bucket.endpoint, bucket.name))?;
        for (name, value) in bucket.sign(Call::other(method, Some(key), &[], "".into())).headers {
            asked["headers"][name.to_uppercase()] = json!([value]);
        }
        Some(answer(200, asked.to_string()))
    });
    table.config = json!({ "catalog": table.config["catalog"], "table": table.config["table"], "login": { "token": "of-the-login" } });
    let mut rig = Rig::prepared(table).await;
    assert!(rig.abort().await && rig.files().is_empty());
    rig.next_epoch();
    rig.write(&RECORDS, &[]).await;
    assert_eq!(rig.rows().len(), 2);
}
