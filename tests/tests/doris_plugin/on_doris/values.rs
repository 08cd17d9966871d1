//! Names, values and zones that Doris would change.

use serde_json::json;
use weir_tests::host::says;

use super::Job;

#[tokio::test(flavor = "multi_thread")]
async fn csv_names_with_a_dot_or_another_spacing_fill_their_columns() {
    for (column, name) in [
        ("Sepal.Length", "Sepal.Length"),
        ("unit_price", "Unit Price"),
    ] {
        let mut job = Job {
            format: "csv",
            ..Job::new(json!({})).with_columns(&format!("`{column}` DOUBLE"))
        };
        job.add_file(format!("ID,{name}\n1,5.1\n2,"));
        if name.contains('.') {
            says(
                &job.run(json!({ "columns": format!("id,`{name}`") }), "", 5)
                    .await,
                &["has a dot", "remove `columns`"],
            );
        }
        job.run(json!({}), "", 0).await;
        assert_eq!(job.column(column), ["5.1", "NULL"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_way_to_name_a_zone_counts() {
    let mut job = Job::new(json!({ "time_zone": "Asia/Shanghai" })).with_columns("at DATETIME");
    for (keys, hour) in [
        (json!({ "load_headers": { "timezone": "+01:00" } }), "03"),
        (json!({ "time_zone": "server" }), "10"),
        (json!({ "time_zone": "cluster" }), "10"),
        (json!({ "time_zone": "UTC" }), "02"),
    ] {
        job.add_file(json!({ "id": job.files, "at": "2024-05-01T02:00:00Z" }));
        job.run(keys.clone(), "", 0).await;
        assert_eq!(&job.column("at").pop().unwrap()[11..13], hour, "{keys}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_doris_gets_summer_time_and_the_right_day() {
    let mut job = Job::new(json!({ "dialect": "2.1" }))
        .with_columns("at DATETIME(3), wall DATETIME, day DATE");
    job.add_file(json!({ "id": 1, "at": "2024-07-01T12:00:00.5Z", "wall": 1_719_835_200_000_u64, "day": "2024-07-01T23:30:00Z" }));
    job.run(
        json!({ "time_zone": "Europe/Berlin", "round": ["day"] }),
        "types: { at: timestamp, wall: local_timestamp(ms) }",
        0,
    )
    .await;
    let stored = ["at", "wall", "day"].map(|name| job.column(name)[0].replace('T', " "));
    assert_eq!(
        stored,
        ["2024-07-01 14:00:00.5", "2024-07-01 12:00:00", "2024-07-01"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn one_line_accepts_all_values_of_a_batch_that_would_be_rounded() {
    let mut job =
        Job::new(json!({})).with_columns("n INT, price DECIMAL(9,2), at DATETIME, word STRING");
    job.add_file(
        [
            json!({ "id": 1, "n": 2.9, "price": "1.239", "word": true }),
            json!({ "id": 2, "at": "2024-12-31 23:59:59.5" }),
        ]
        .map(|record| record.to_string())
        .join("\n"),
    );
    says(
        &job.run(json!({}), "", 5).await,
        &["set `round: [n, price, at]`"],
    );
    job.run(json!({ "round": ["n", "price", "at"] }), "", 0)
        .await;
    assert_eq!(
        json!(job.table.rows()),
        json!([
            { "id": "1", "n": "3", "price": "1.24", "word": "true" },
            { "id": "2", "at": "2024-12-31 23:59:59" },
        ])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_cannot_read_the_table_needs_types_or_accepts_unchecked_loads() {
    let mut job = Job::new(json!({})).with_columns("v INT");
    job.add_loader(false);
    job.set(json!({ "enable_all_http_auth": true }));
    let (loader, types) = (json!({ "user": "loader" }), "types: { id: int, v: int }");
    job.add_file(json!({ "id": 1, "v": 2 }));
    says(
        &job.run(loader.clone(), "", 5).await,
        &["`types`", "`unchecked: true`"],
    );
    job.run(loader.clone(), types, 0).await;
    job.add_file(json!({ "id": 2, "v": 2.9 }));
    says(&job.run(loader, types, 5).await, &["`round: [v]`"]);
    job.run(json!({ "user": "loader", "unchecked": true }), "", 0)
        .await;
    assert_eq!(job.column("v"), ["2", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_for_other_spellings_work() {
    let mut job = Job {
        format: "csv",
        ..Job::new(json!({})).with_columns("price DECIMAL(9,2), day DATE, at DATETIME")
    };
    job.add_file("Nr,price,day,at\n1.000,\"1.234,5\",01/02/2024,86400000");
    job.run(json!({ "decimal_mark": "comma", "date_order": "dmy", "time_unit": "s", "renamed": { "Nr": "id" } }), "", 0).await;
    assert_eq!(
        json!(job.table.rows()),
        json!([{ "id": "1000", "price": "1234.50", "day": "2024-02-01", "at": "1972-09-27 00:00:00+00:00" }])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn nested_values_keep_their_text_and_an_invalid_item_is_rejected() {
    let mut job = Job::new(json!({})).with_columns(
        "a ARRAY<STRING>, m MAP<STRING,ARRAY<INT>>, s STRUCT<firstName:STRING,zip:INT,n:INT>",
    );
    job.add_file(r#"{"id":1,"a":["caf\u00e9","a\nb","\"\\,]",null,"null"],"m":{"\u00fc:":[1]},"s":{"zip":1,"firstName":"x"}}"#);
    job.run(json!({}), "", 0).await;
    let expected = [
        r#"["café","a\nb","\"\\,]",null,"null"]"#,
        r#"{"ü:":[1]}"#,
        r#"{"firstname":"x","zip":1,"n":null}"#,
    ];
    assert_eq!(
        ["a", "m", "s"].map(|name| job.column(name)).concat(),
        expected
    );
    job.add_file(json!({ "id": 2, "m": { "k": ["x"] } }));
    says(
        &job.run(json!({}), "", 5).await,
        &["column m: the value is not an integer"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_takes_what_its_first_attempt_took() {
    let mut job = Job::new(json!({})).with_columns("v INT");
    job.add_file(json!({ "id": 1, "v": 2.9 }));
    job.configure(&json!({ "round": ["v"] }), "");
    job.project.crash_at("sink.commit.before").await;
    job.table
        .control()
        .advance_clock(std::time::Duration::from_secs(4_000))
        .unwrap();
    says(
        &job.run(json!({}), "types: { v: int }", 0).await,
        &["as the first attempt did"],
    );
    assert_eq!(job.column("v"), ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn loads_are_compressed_where_doris_reads_that() {
    let text = "x".repeat(100_000);
    for (plugin, dialect, format, is_compressed) in [
        ("doris", "4.1", "json", true),
        ("doris", "4.1", "csv", true),
        ("doris", "2.1", "csv", false),
        ("doris-decoupled", "cloud", "csv", true),
        ("doris-decoupled", "2.1", "json", false),
    ] {
        let mut job = Job {
            format,
            ..Job::of(plugin, json!({ "dialect": dialect })).with_columns("v STRING")
        };
        job.add_file(if format == "csv" {
            format!("id,v\n1,{text}")
        } else {
            json!({ "id": 1, "v": text }).to_string()
        });
        let log = job.run(json!({ "compression": "gzip" }), "", 0).await;
        assert!(job.column("v") == [&*text]);
        assert_eq!(
            [
                job.table.control().traffic().unwrap().body_bytes < 5_000,
                !log.contains("sends it uncompressed")
            ],
            [is_compressed; 2]
        );
    }
}
