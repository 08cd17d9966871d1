#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
use crate::config::checked::DorisConfig;
use crate::config::error::DorisConfigError;
use crate::config::headers::OWNED_HEADERS;
use crate::config::keys::{Keys, LONGEST_PREPARED_LIFETIME};
use serde_json::{Value, json};

fn minimal() -> Value {
    json!({ "fe": ["http://fe2:8030", "http://FE1:8030"], "database": "shop", "table": "orders", "user": "root" })
}

fn with(key: &str, value: Value) -> Result<DorisConfig, DorisConfigError> {
    let mut json = minimal();
    json.as_object_mut().unwrap().insert(key.to_owned(), value);
    DorisConfig::parse(&json.to_string())
}

#[test]
fn the_schema_documents_each_key_and_allows_no_other() {
    let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Keys>()).unwrap();
    assert_eq!(schema["additionalProperties"], json!(false));
    for (key, property) in schema["properties"].as_object().unwrap() {
        assert!(
            property["description"]
                .as_str()
                .is_some_and(|text| !text.is_empty()),
            "{key} is not documented"
        );
        let value = match property["type"].as_str().unwrap_or("several") {
            _ if key == "partition_by" => json!({ "column": "at", "unit": "day" }),
            _ if key == "time_zone" => json!("UTC"),
            _ if let Some(words) = property.get("enum") => words[0].clone(),
            "array" => json!(["http://a:1"]),
            "object" if key == "addresses" => json!({ "a:1": "http://a:1" }),
            "object" => json!({}),
            "integer" => property["minimum"].clone(),
            "number" => json!(0),
            "boolean" => json!(true),
            _ => json!("x"),
        };
        assert!(with(key, value).is_ok(), "the type does not know {key}");
    }
    assert_eq!(schema["additionalProperties"], false);
    assert_eq!(schema["properties"]["columns"]["type"], "string");
}

#[test]
fn defaults_in_the_schema_are_the_ones_used() {
    let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Keys>()).unwrap();
    let config = DorisConfig::parse(&minimal().to_string()).unwrap();
    let default = |key: &str| schema["properties"][key]["default"].clone();
    assert_eq!(
        default("connect_timeout"),
        json!(config.connect_timeout_ms / 1_000)
    );
    assert_eq!(
        default("request_timeout"),
        json!(config.request_timeout_ms / 1_000)
    );
    assert_eq!(default("settle"), json!(config.settle_ms / 1_000));
    assert_eq!(
        default("prepared_lifetime"),
        json!(config.prepared_lifetime_s)
    );
    assert_eq!(default("labels_kept"), json!(config.labels_kept_s));
    let most = &schema["properties"]["prepared_lifetime"]["maximum"];
    assert_eq!(*most, json!(LONGEST_PREPARED_LIFETIME));
    assert!(with("prepared_lifetime", most.clone()).is_ok());
    assert!(matches!(
        with("prepared_lifetime", json!(2_592_000)),
        Err(DorisConfigError::PreparedLifetime(_))
    ));
    assert_eq!(default("strict"), json!(config.strict));
    assert_eq!(
        default("max_filter_ratio").as_f64().unwrap(),
        config.max_filter_ratio
    );
}

#[test]
fn a_load_may_last_as_long_as_what_is_prepared_is_kept() {
    for (prepared_lifetime, load_timeout) in [
        (3_600, 3_600),
        (86_400, 86_400),
        (60, 600),
        (1_000_000, 259_200),
    ] {
        assert_eq!(
            with("prepared_lifetime", json!(prepared_lifetime))
                .unwrap()
                .load_timeout_s,
            load_timeout
        );
    }
    assert_eq!(with("load_timeout", json!(30)).unwrap().load_timeout_s, 30);
}

#[test]
fn the_target_is_stable_and_holds_no_credentials() {
    let config = with("password", json!("hunter2")).unwrap();
    assert_eq!(config.target(), "doris://shop.orders@fe1:8030,fe2:8030");
    assert_eq!(
        with("cluster", json!("prod")).unwrap().target(),
        "doris://shop.orders@prod"
    );
}

/// Whether two configurations share a name, so that the host treats their pending aborts as
/// belonging to one target.
fn one_place(before: &DorisConfig, now: &DorisConfig) -> bool {
    let names = |config: &DorisConfig| [vec![config.target()], config.other_names()].concat();
    names(before).iter().any(|name| names(now).contains(name))
}

#[test]
fn a_cluster_stays_the_same_when_its_list_of_front_ends_changes() {
    let at = |front_ends: &[&str], cluster: Option<&str>| {
        let fe: Vec<String> = front_ends
            .iter()
            .map(|each| format!("http://{each}:8030"))
            .collect();
        let mut json = json!({ "fe": fe, "database": "shop", "table": "orders", "user": "root" });
        if let Some(cluster) = cluster {
            json["cluster"] = json!(cluster);
        }
        DorisConfig::parse(&json.to_string()).unwrap()
    };
    for (case, before, now) in [
        ("one becomes two", at(&["a"], None), at(&["a", "b"], None)),
        (
            "two become one of them",
            at(&["a", "b"], None),
            at(&["b"], None),
        ),
        (
            "the order changes",
            at(&["a", "b"], None),
            at(&["b", "a"], None),
        ),
        (
            "one is replaced",
            at(&["a", "b"], None),
            at(&["b", "c"], None),
        ),
        (
            "`cluster` is set",
            at(&["a", "b"], None),
            at(&["a", "b"], Some("prod")),
        ),
        (
            "`cluster` is set, and one is new",
            at(&["a"], None),
            at(&["a", "b"], Some("prod")),
        ),
        (
            "`cluster` goes",
            at(&["a", "b"], Some("prod")),
            at(&["b"], None),
        ),
        (
            "all are replaced under `cluster`",
            at(&["a"], Some("prod")),
            at(&["b"], Some("prod")),
        ),
    ] {
        assert!(
            one_place(&before, &now),
            "{case}: {:?} and {:?}",
            before.other_names(),
            now.other_names()
        );
    }
    assert!(!one_place(&at(&["a"], None), &at(&["b"], None)));
    assert!(!one_place(
        &at(&["a"], None),
        &with("table", json!("others")).unwrap()
    ));

    // A ledger of an older version has only the target, without the other names.
    let kept = at(&["a", "b"], None).target();
    assert_eq!(kept, "doris://shop.orders@a:8030,b:8030");
    for now in [
        at(&["b", "c", "a"], None),
        at(&["a", "b"], Some("prod")),
        at(&["c", "a", "b"], Some("prod")),
    ] {
        assert!(now.other_names().contains(&kept), "{:?}", now.other_names());
    }
    assert_eq!(
        at(&["c"], Some("a:8030,b:8030")).target(),
        kept,
        "a list whose rest is gone can be given as `cluster`"
    );
}

#[test]
fn no_list_of_front_ends_has_more_names_than_the_host_takes() {
    for count in [1, 2, 6, 7, 60] {
        let fe: Vec<String> = (0..count)
            .map(|each| format!("http://fe{each}:8030"))
            .collect();
        for cluster in [json!(null), json!("prod")] {
            let json = json!({ "fe": fe, "database": "shop", "table": "orders", "user": "root", "cluster": cluster });
            let names = DorisConfig::parse(&json.to_string()).unwrap().other_names();
            assert!(
                names.len() <= 64 && names.len() + 1 >= count,
                "{count}: {}",
                names.len()
            );
        }
    }
}

#[test]
fn owned_headers_are_refused_in_any_case() {
    for (name, _) in OWNED_HEADERS {
        for name in [(*name).to_owned(), name.to_ascii_uppercase()] {
            let error = with("load_headers", json!({ name.clone(): "x" }))
                .err()
                .unwrap();
            assert!(
                matches!(error, DorisConfigError::OwnedHeader { .. }),
                "{name}: {error}"
            );
        }
    }
    assert!(
        with(
            "load_headers",
            json!({ "where": "k1 > 10", "column_separator": "\\x01" })
        )
        .is_ok()
    );
    assert!(matches!(
        with("load_headers", json!({ "a b": "x" })),
        Err(DorisConfigError::HeaderName(_))
    ));
    assert!(matches!(
        with("load_headers", json!({ "where": "a\r\nlabel: x" })),
        Err(DorisConfigError::HeaderValue(_))
    ));
    assert!(matches!(
        with("columns", json!("a\nb")),
        Err(DorisConfigError::HeaderValue(_))
    ));
}

#[test]
fn doris_is_never_told_that_all_rows_have_their_fields_in_one_order() {
    let given = [("Fuzzy_Parse".to_owned(), "true".to_owned())];
    assert_eq!(super::headers::load_headers(given.into()).unwrap(), []);
}

#[test]
fn what_a_schema_cannot_say_is_checked() {
    assert!(matches!(
        with("fe", json!([])),
        Err(DorisConfigError::NoFrontEnd)
    ));
    assert!(matches!(
        with("fe", json!(["http://u:p@fe:8030"])),
        Err(DorisConfigError::Address { key: "fe", .. })
    ));
    for url in [
        "http://u:se/cret@fe:8030",
        "http://u:12/cret@fe",
        "http://u:se#cret@fe",
        "u:secret@fe",
    ] {
        let error = with("be", json!([url])).err().unwrap().to_string();
        assert!(!error.contains("u:") && !error.contains("cret"), "{error}");
    }
    assert!(matches!(
        with("addresses", json!({ "be": "be:8040" })),
        Err(DorisConfigError::Address { .. })
    ));
    assert!(matches!(
        with("user", json!("a:b")),
        Err(DorisConfigError::Colon)
    ));
    assert!(matches!(
        with("table", json!("")),
        Err(DorisConfigError::Empty("table"))
    ));
    assert!(matches!(
        with("max_filter_ratio", json!(1.5)),
        Err(DorisConfigError::Ratio(_))
    ));
    for database in ["订单", "a b", "größe"] {
        assert!(
            matches!(
                with("database", json!(database)),
                Err(DorisConfigError::EncodedDatabase(_))
            ),
            "{database}"
        );
    }
    assert!(with("database", json!("Shop-2_x")).is_ok() && with("table", json!("订单")).is_ok());
}

#[test]
fn authorization_is_basic() {
    assert_eq!(
        with("password", json!("")).unwrap().authorization,
        "Basic cm9vdDo="
    );
}
