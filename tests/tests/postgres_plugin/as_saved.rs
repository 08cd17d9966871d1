//! Files as people and spreadsheets save them.

use serde_json::json;
use weir_tests::database::Database;
use weir_tests::host::says;
use weir_tests::project::Project;

const COLUMNS: &str = "id int, full_name text, price numeric(8,2), day date";
const ROW: &str = "1|Meyer, Anna|1234.50|2024-01-31";

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_only_one_reading_needs_no_key() {
    let db = Database::default();
    let sink = db.sink(&db.table("orders", COLUMNS, "prepared"));
    for (format, text) in [
        (
            "csv",
            "ID;Full Name;Price ;DAY\r\n1;Meyer, Anna;1234.5;31 Jan 2024\r\n",
        ),
        (
            "csv",
            "id\tfullName\tprice\tday\n1\tMeyer, Anna\t1234.5\tJanuary 31, 2024\n",
        ),
        (
            "json",
            r#"[{"id":1,"full_name":"Meyer, Anna","price":1234.5,"day":"2024-01-31"}]"#,
        ),
        (
            "json",
            "[\n  {\n    \"id\": 1, \"full_name\": \"Meyer, Anna\",\n    \"price\": 1234.5, \
             \"day\": \"2024-01-31\"\n  }\n]\n",
        ),
    ] {
        let project = Project::default();
        project.write("input", text);
        project.quick_config(
            &format!("file: {{ path: input, format: {format} }}"),
            &sink,
            "",
        );
        project.run(0).await;
        assert_eq!(db.sql("table orders; truncate orders"), [ROW], "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_names_the_key_that_helps() {
    let db = Database::default();
    db.table("orders", COLUMNS, "prepared");
    let run = async |skip_lines: u32, keys, code| {
        let project = Project::default();
        project.write(
            "input",
            "Orders;;;\nid;full_name;price;day\n1;Meyer, Anna;1.234,5;31.01.2024\n",
        );
        project.quick_config(
            &format!("file: {{ path: input, format: csv, skip_lines: {skip_lines} }}"),
            &db.sink(&keys),
            "",
        );
        project.run(code).await
    };
    says(&run(0, json!({}), 5).await, &["`skip_lines`"]);
    says(
        &run(1, json!({}), 5).await,
        &["column price", "`decimal_mark`"],
    );
    says(
        &run(1, json!({ "decimal_mark": "comma" }), 5).await,
        &["column day", "`date_order`"],
    );
    run(
        1,
        json!({ "decimal_mark": "comma", "date_order": "dmy" }),
        0,
    )
    .await;
    assert_eq!(db.sql("table orders"), [ROW]);
}
