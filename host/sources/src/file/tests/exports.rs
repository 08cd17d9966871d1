//! Tests of the small irregularities that exports and cloud logs have.

use serde_json::{Value, json};

use super::*;

/// Reads a file at once, and again with a restart after each record.
async fn read(keys: Value, text: impl AsRef<[u8]>) -> Vec<String> {
    let mut results = Vec::new();
    for records in [1, 1000] {
        let mut folder = Folder::with_keys(keys.clone());
        folder.limits.records = records;
        folder.write("in", &text);
        results.push(folder.read_with_restarts().await.unwrap());
    }
    assert_eq!(results[0], results[1]);
    results.remove(0)
}

#[tokio::test]
async fn a_space_can_separate() {
    let keys = json!({ "format": "csv", "separator": "space", "null": "-" });
    assert_eq!(
        read(keys, "a b c\n1 \"GET /x HTTP/1.1\" -\n").await,
        ["1,\"GET /x HTTP/1.1\",\\N"]
    );
}

#[tokio::test]
async fn the_first_row_decides_about_a_trailing_separator() {
    let csv = json!({ "format": "csv" });
    let bad = codes::CSV_FIELDS.text;
    assert_eq!(
        read(csv.clone(), "a,b\n1,x,\r\n2,,\t\n3,y\n4,y,z\n5,z,").await,
        ["1,x", "2,", "3,y", bad, "5,z"]
    );
    // A first row that cannot be read does not leave the decision to the second one.
    assert_eq!(
        read(csv.clone(), "a,b\n\"x\n1,y,\n2,z\n").await,
        [codes::CSV_QUOTE.text, bad, "2,z"]
    );
    assert_eq!(
        read(csv, "name,note\nAda,\nSmith, John,\n").await,
        ["Ada,", bad]
    );
}

#[tokio::test]
async fn blanks_after_a_closing_quote_are_dropped() {
    let rows = "\"1\"\t,\"say \"\"hi\"\" \" \r\n".repeat(20);
    assert_eq!(
        read(json!({ "format": "csv" }), format!("\"a\" ,b\n{rows}")).await,
        ["\"1\",\"say \"\"hi\"\" \""; 20]
    );
}

#[tokio::test]
async fn a_footer_is_skipped_only_at_the_end_of_its_file() {
    let keys = json!({ "format": "csv", "footer": ["Total*", "(* rows)", "Sum,*"] });
    let bad = codes::CSV_FIELDS.text;
    for (text, expected) in [
        ("a,b\n1,x\n,\nTotal: 1\n(1 rows)", vec!["1,x"]),
        ("a,b\n1,x\n2,y\n", vec!["1,x", "2,y"]),
        (
            "a,b\nTotal,SA\nSum,1\n1,x\n",
            vec!["Total,SA", "Sum,1", "1,x"],
        ),
        ("a,b\n1,x\n\"Sum\",\"1\"\r\n,\n\n", vec!["1,x"]),
        ("a,b\n1,\"x\n\"\nTotal\n", vec!["1,\"x\n\""]),
        ("a,b\n1,x\n2\n", vec!["1,x", bad]),
        ("a,b\nTotal,\"x\n1,y\n2\",z\n", vec![bad]),
    ] {
        assert_eq!(read(keys.clone(), text).await, expected, "{text:?}");
    }
    for (text, advice) in [
        ("a,b\n1,x\nTotal,SA\n", "such as \"Total,*\""),
        (
            "a,b\n1,x\nTotal\n2,y\n",
            "line 3: `footer` matches \"Total\"",
        ),
    ] {
        let mut folder = Folder::with_keys(keys.clone());
        folder.write("in", text);
        assert_error(&folder.refused().await, codes::CSV_FIELDS, &[advice]);
    }
    let keys = json!({ "format": "csv", "encoding": "gbk", "footer": "共*笔记录" });
    assert_eq!(
        read(keys, encodings::encode("gbk", "a,b\n1,北京\n共1笔记录\r\n")).await,
        ["1,北京"]
    );
}

#[tokio::test]
async fn a_followed_file_has_its_footer_wherever_it_ends() {
    let keys = json!({ "format": "csv", "follow": true, "footer": ["Sum,*", "End"] });
    let mut folder = Folder::with_keys(keys);
    folder.write("in", "a,b\n1,x\nSum,1\nEn");
    assert_eq!(folder.read().await.unwrap(), ["1,x"]);
    for (more, expected) in [
        ("d\n", vec![]),
        ("2,y\nSum,3\nSu", vec!["2,y"]),
        ("san,z\nEnd\n", vec!["Sum,3", "Susan,z"]),
    ] {
        folder.append("in", more);
        assert_eq!(folder.read().await.unwrap(), expected, "{more:?}");
    }
}

#[tokio::test]
async fn excluded_rows_are_valid_rows_that_match_field_by_field() {
    let rows = ["*;Sum*;", "Start"];
    let keys = json!({ "format": "csv", "separator": ";", "null": "", "exclude_rows": rows });
    let text = "a;b;c\nStart;;9\n1;\"Sum 1\";\n\"2;Sum\";x;\n3;Sum;4\nStart\n;;\n4; Sum;";
    assert_eq!(
        read(keys, text).await,
        ["\"2;Sum\",x,\\N", "3,Sum,4", codes::CSV_FIELDS.text]
    );
}

#[tokio::test]
async fn every_line_is_a_header_or_a_record_or_is_counted() {
    let keys = json!({ "format": "csv", "skip_lines": 1, "footer": "End", "exclude_rows": "Sum" });
    for line_end in ["\n", "\r\n", "\r"] {
        let folder = Folder::with_keys(keys.clone());
        let text = "Title\nsep=,\n\na,b\n,\n1,x\n\nSum,1\n2,y\n,\n\nEnd\n\nEnd";
        folder.write("in-1", text.replace('\n', line_end));
        folder.write("in-2", "Title\n\n");
        let mut run = folder.start().await.unwrap();
        assert_eq!(
            texts(&run.read(&folder.known).await.unwrap()),
            ["1,x", "2,y"]
        );
        assert_eq!(run.source.skipped_lines(), 11 + 2, "{line_end:?}");
    }
}

#[tokio::test]
async fn the_rows_tell_a_header_with_unnamed_columns_from_a_title() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.config.doubts_header = true;
    for text in [
        "Report,,\nMarch,,\nid,a,b\n",
        "Report,,\nid,a,\n",
        "Report,,\n",
        "1,,\n2,,\n",
    ] {
        folder.write("in", text);
        assert_error(
            &folder.refused().await,
            codes::CSV_HEADER,
            &["`header: true`"],
        );
    }
    folder.write("in", "id,,\n1,,\n");
    assert_eq!(folder.read().await.unwrap(), ["1,,"]);
}

#[tokio::test]
async fn json_objects_need_nothing_between_them() {
    let long = format!("{{\"a\":\"{}}}{{\"}}", "x".repeat(300_000));
    let objects = [&*long, "{\"a\":1}", "{}"];
    assert!(
        read(
            json!({ "format": "json", "detect": true }),
            objects.concat()
        )
        .await
            == objects
    );
}

#[tokio::test]
async fn a_document_without_the_list_is_not_called_damaged() {
    let mut folder = Folder::with_keys(json!({ "format": "json", "items": "Records" }));
    folder.write("in", r#"{"digestStartTime":"2026-01-01T00:00:00Z"}"#);
    let error = folder.refused().await;
    assert_error(&error, codes::BAD_JSON, &["no list `Records`", "`exclude`"]);
    assert!(!error.message.contains("damaged"), "{error}");
}

#[tokio::test]
async fn a_csv_source_without_files_takes_its_header_from_the_scan_state() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write("in", "a,b\n1,2\n");
    let mut run = folder.start().await.unwrap();
    run.read(&folder.known).await.unwrap();
    folder.decide(&run);
    folder.remove("in");
    let mut source = FileSource::new(
        folder.config.clone(),
        folder.dir.path(),
        1,
        folder.state.clone(),
    )
    .unwrap();
    assert_error(&source.prepare().await.unwrap_err(), codes::NO_FILES, &[]);
    assert!(source.recall_input(&run.source.scan_state().unwrap()));
    assert_eq!(source.prepare().await.unwrap().columns, ["a", "b"]);
    assert!(source.discover(&folder.known).await.unwrap().is_empty());
}
