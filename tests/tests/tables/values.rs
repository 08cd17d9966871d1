//! Each value is a record, in a table with a column for each type.

use serde_json::json;
use weir_tests::host::says;
use weir_tests::letters;
use weir_tests::project::Project;

use super::cases::{self, outcome, plain};
use super::target::{Kind, LETTERS, Target, dead_letters};

pub(super) async fn check(kind: Kind) {
    check_with(kind, &json!({})).await;
}

async fn check_with(kind: Kind, keys: &serde_json::Value) {
    let cases = cases::read::<4>("values");
    let project = Project::default();
    let target = kind.open(&project);
    let column = |of: &String| {
        format!(
            "c{:02}",
            cases.iter().position(|[own, ..]| own == of).unwrap()
        )
    };
    let mut types = json!({ "id": "int" });
    let mut records = Vec::new();
    for (id, [of, value, ..]) in cases.iter().enumerate() {
        types[column(of)] = json!(of);
        records.push(format!(r#"{{"id":{id},"{}":{value}}}"#, column(of)));
    }
    project.write("in.json", records.join("\n"));
    project.quick_config(
        "file: { path: in.json, format: json }",
        &target.sink(keys),
        &format!("types: {types}, {}", dead_letters()),
    );
    project.run(0).await;

    let rows = target.rows();
    let letters = letters::visible_in_folder(&project.join(LETTERS));
    let mut wrong = Vec::new();
    for (id, [of, value, cell, shown]) in cases.iter().enumerate() {
        let sent = if shown.is_empty() {
            serde_json::from_str(value).unwrap_or_else(|_| value.clone())
        } else {
            shown.clone()
        };
        let stored = rows
            .iter()
            .find(|row| row["id"] == id.to_string())
            .and_then(|row| row.get(&column(of)));
        let reason = letters
            .iter()
            .find(|letter| letter.value() == records[id].as_bytes())
            .map(letters::Letter::reason);
        // The examples leave U+0000 to the server, whose message names no column.
        let sign = match kind {
            Kind::Example(_) if value.contains("\\u0000") => String::new(),
            _ => column(of),
        };
        let found = match (stored, reason) {
            (Some(stored), None) if plain(of, stored) == plain(of, &sent) => "equal",
            (None, Some(reason)) if reason.contains(&sign) => "rejected",
            _ => "wrong",
        };
        let is_too_late = of == "date" && sent == "9999-12-31" && target.has_narrow_dates();
        if found != outcome(if is_too_late { "rejected" } else { cell }, kind) {
            wrong.push(format!("{of} {value} is {found}: {stored:?}, {reason:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(rows.len() + letters.len(), cases.len());
}

mod on_doris {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn nested_columns_have_the_same_outcomes() {
        check_with(Kind::Doris, &json!({ "nested_columns": true })).await;
    }
}

mod on_postgres {
    use super::*;

    const SOURCE: &str = "file: { path: 'in/*', format: json }";
    const ID: &str = "0190a3f2-7b1c-7d4e-8f00-0123456789ab";

    #[tokio::test(flavor = "multi_thread")]
    async fn a_table_with_other_types_takes_the_values_that_survive() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        target.run("create table @ (id uuid, zip int)");
        project.write(
            "in/a",
            ["3011", "01067"]
                .map(|zip| json!({ "id": ID, "zip": zip }).to_string())
                .join("\n"),
        );
        let sink = target.sink(&json!({ "create": false, "add_columns": false }));
        project.quick_config(
            SOURCE,
            &sink,
            &format!("types: {{ id: string, zip: string }}, {}", dead_letters()),
        );
        assert_eq!(
            project
                .run(0)
                .await
                .matches("is uuid, and its field is string")
                .count(),
            1
        );
        assert_eq!(json!(target.rows()), json!([{ "id": ID, "zip": "3011" }]));
        says(
            letters::visible_in_folder(&project.join(LETTERS))[0].reason(),
            &["zip", "TYPE text"],
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_field_without_a_type_keeps_its_leading_zero_out_of_a_numeric_column() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        target.run("create table @ (zip int)");
        project.write("in/a", r#"{"zip":"01067"}"#);
        project.quick_config(SOURCE, &target.sink(&json!({ "create": false })), "");
        says(&project.run(5).await, &["leading zero", "`round`"]);
        let rounding = target.sink(&json!({ "create": false, "round": ["zip"] }));
        project.quick_config(SOURCE, &rounding, "");
        project.run(0).await;
        assert_eq!(json!(target.rows()), json!([{ "zip": "1067" }]));
    }

    /// The first attempt has no types, and may round.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_repair_takes_what_its_first_attempt_took() {
        let project = Project::default();
        let target @ Target::Postgres(db) = &Kind::Postgres.open(&project) else {
            panic!()
        };
        db.sql("create table t (id text, zip int)");
        project.write("in/a", r#"{"id":"none","zip":"01067"}"#);
        let sink = target.sink(&json!({ "mode": "prepared" }));
        let rounding = target.sink(&json!({ "mode": "prepared", "round": ["zip"] }));
        project.quick_config(SOURCE, &rounding, "");
        project.crash_at("sink.commit.before").await;
        db.roll_back_by_hand().await;
        project.quick_config(SOURCE, &sink, "types: { id: uuid, zip: string }");
        says(&project.run(0).await, &["as the first attempt did"]);
        assert_eq!(db.admin("select * from t"), ["none|1067"]);
    }
}
