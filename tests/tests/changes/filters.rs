//! A `filter` before a copy says what happens to a row that fails it.

use serde_json::json;
use weir_tests::database::Database;
use weir_tests::host::{says, weir};

use super::typed::Typed;

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_fails_is_deleted_or_kept_as_the_step_says() {
    for (failing, rows) in [
        ("delete", ["a open 1"].as_slice()),
        ("drop", &["a open 1", "b open 2", "c open 3"]),
    ] {
        let (stream, db) = (Typed::new(), Database::default());
        let sink = db.sink(&json!({ "table": "t", "create": true }));
        let configure = |more: &str| {
            let steps = format!(r#"steps: [{{ filter: '.status == "open"', {more} }}]"#);
            stream.configure("changes: upsert", &sink, &steps)
        };
        let check = weir(&configure(""), &["check"]).await;
        assert_eq!(check.code, Some(3), "{check:?}");
        says(&check.stderr, &[&format!("add `failing: {failing}`")]);

        configure(&format!("failing: {failing}"));
        let send = |id, status, n| {
            stream.send(0, id, json!({ "status:string": status, "n:int32": n }));
        };
        for (id, n) in [("a", 1), ("b", 2), ("c", 3)] {
            send(id, "open", n);
        }
        stream.run(0).await;
        send("b", "closed", 4);
        stream.send(0, "c", json!(null));
        send("d", "closed", 5);
        stream.run(0).await;
        let copy = db.admin("select concat_ws(' ', id, status, n + 0) from t order by id");
        assert_eq!(copy, rows);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_the_version_column_gets_its_changes_in_order() {
    let (stream, db) = (Typed::new(), Database::default());
    db.sql("create table t (id text primary key, n int)");
    stream.configure("changes: upsert", &db.sink(&json!({ "table": "t" })), "");
    for (id, n) in [("a", 1), ("b", 2), ("a", 3)] {
        stream.send(0, id, json!({ "n:int32": n }));
    }
    stream.send(0, "b", json!(null));
    stream.run(0).await;
    assert_eq!(db.admin("select concat_ws(' ', id, n) from t"), ["a 3"]);
}
