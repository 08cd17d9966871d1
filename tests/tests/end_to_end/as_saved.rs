//! Files as people, Windows and spreadsheets save them: each arrives as it is meant, at both sinks.

use doris_emulator::ColumnType;
use tokio::task::block_in_place;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, weir};
use weir_tests::project::Project;

use crate::end_to_end::fixture::orders_config;

pub(crate) fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Reads one file into Doris and into files, and gives the rows of the table and the contents of
/// the files.
async fn read(source: &str, data: &[u8]) -> (Vec<String>, String) {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table(
            "shop",
            "orders",
            &[
                ("id", ColumnType::Bigint),
                ("name", ColumnType::String),
                ("price", ColumnType::Double),
            ],
        )
        .await;
    block_in_place(|| {
        emulator.client.change_settings(
            &serde_json::json!({ "string_type_length_soft_limit_bytes": 32 << 20 }),
        )
    })
    .unwrap();
    project.folder("in");
    project.write("in/data", data);
    let config = orders_config(
        &project,
        &emulator,
        &format!("file: {{ path: in/data, {source} }}"),
        "interval: 1h",
    );
    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{source}: {}", end.log);
    let files = std::fs::read_dir(project.join("out"))
        .unwrap()
        .map(|entry| entry.unwrap());
    let published = files.filter(|file| !file.file_name().to_string_lossy().starts_with('.'));
    let written = published
        .map(|file| std::fs::read_to_string(file.path()).unwrap())
        .collect();
    (
        block_in_place(|| emulator.client.rows("shop", "orders")).unwrap(),
        written,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_arrives_whatever_program_saved_it() {
    for (source, data) in [
        (
            "format: csv",
            b"id,name,price\n1,a;b,\n2,\"Zo\xc3\xab, x\",2.5\n".to_vec(),
        ),
        (
            "format: csv, separator: \";\"",
            b"\xef\xbb\xbfid;name;price\r\n1;\"a;b\";\r\n2;Zo\xc3\xab, x;2.5\r\n;;\r\n;;\r\n"
                .to_vec(),
        ),
        (
            "format: tsv",
            utf16("\u{feff}id\tname\tprice\r\n1\ta;b\t\r\n2\tZoë, x\t2.5\r\n"),
        ),
        (
            "format: csv, header: false, columns: [id, name, price]",
            b"1,a;b,\r2,\"Zo\xc3\xab, x\",2.5\r".to_vec(),
        ),
    ] {
        let (rows, written) = read(source, &data).await;
        let expected = [
            r#"{"id":"1","name":"a;b","price":null}"#,
            r#"{"id":"2","name":"Zoë, x","price":"2.5"}"#,
        ];
        assert_eq!(rows, expected, "{source}");
        assert_eq!(
            written.replace("\"a;b\"", "a;b"),
            "id,name,price\n1,a;b,\n2,\"Zoë, x\",2.5\n",
            "{source}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn json_lines_arrive_whatever_program_saved_them() {
    let lines = [r#"{"id":1,"name":"a"}"#, r#"{"id":2,"name":"Zoë"}"#];
    let (unix, windows) = (lines.join("\n") + "\n", lines.join("\r\n") + "\r\n");
    for (way, data) in [
        ("byte order mark", format!("\u{feff}{unix}").into_bytes()),
        ("CRLF", windows.clone().into_bytes()),
        ("UTF-16", utf16(&format!("\u{feff}{windows}"))),
        (
            "big-endian UTF-16",
            format!("\u{feff}{unix}")
                .encode_utf16()
                .flat_map(u16::to_be_bytes)
                .collect(),
        ),
    ] {
        let (rows, written) = read("format: json", &data).await;
        // A carriage return is white space in JSON, and stays in its record.
        assert_eq!(
            rows.iter().map(|row| row.trim_end()).collect::<Vec<_>>(),
            lines,
            "{way}"
        );
        assert_eq!(written.replace("\r\n", "\n"), unix, "{way}");
    }
}

/// In YAML, an unquoted `null` is normally not a string.
#[tokio::test(flavor = "multi_thread")]
async fn the_key_null_names_the_unquoted_text_that_means_null() {
    for text in ["NULL", ""] {
        let data = format!("id,name,price\n1,{text},2.5\n2,\"{text}\",2.5\n");
        let (rows, _) = read(&format!("format: csv, null: \"{text}\""), data.as_bytes()).await;
        let row = |id, name: &str| format!(r#"{{"id":"{id}","name":{name},"price":"2.5"}}"#);
        assert_eq!(rows, [row(1, "null"), row(2, &format!("{text:?}"))]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_longer_than_a_batch_arrives_between_others() {
    let long = format!("{{\"id\":2,\"name\":\"{}\"}}", "x".repeat((32 << 20) - 20));
    let data = format!("{{\"id\":1,\"name\":\"a\"}}\n{long}\n{{\"id\":3,\"name\":\"b\"}}\n");
    let (rows, written) = read("format: json, max_record_bytes: 32MiB", data.as_bytes()).await;
    assert!(
        rows.len() == 3 && rows.contains(&long),
        "{} rows",
        rows.len()
    );
    assert!(written == data, "{} of {} bytes", written.len(), data.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_and_a_run_refuse_a_key_in_another_case_among_the_first_records() {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table(
            "shop",
            "orders",
            &[("id", ColumnType::Bigint), ("name", ColumnType::String)],
        )
        .await;
    project.write("data", "{\"id\":1}\n{\"id\":2,\"Name\":\"x\"}\n");
    let config = orders_config(
        &project,
        &emulator,
        "file: { path: data, format: json }",
        "interval: 1h",
    );
    for command in [&["check", "--connect"][..], &["run"]] {
        let end = weir(&config, command).await;
        assert!(
            end.code != Some(0) && end.stderr.contains("`renamed: { Name: name }`"),
            "{end:?}"
        );
    }
    assert_eq!(emulator.visible_rows("shop", "orders").await, 0);
}
