//! `weir init --from SOURCE --to URL`, and then `weir run`, without an edit.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};
use weir_tests::host::{CommandEnd, says, weir};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;

use super::cases::plain;
use super::target::{Kind, Row, Target};

/// As a German spreadsheet saves it.
const GERMAN: &str = "\u{feff}Umsatz 2024;;;;;;\r\n;;;;;;\r\nOrder ID;PLZ;Preis \
                      (€);Menge;Tag;Zeit;Notiz\r\n1;01067;1.234,50;1.200;13.02.2024;2024-03-31 \
                      02:30:00;\"a;b\"\r\n2;80331;19,99;NA;01.02.2024;NA;\"NA\"\r\n";
const GEO_JSON: &str = r#"{"type":"FeatureCollection","features":[
  {"id":1,"cityName":"Bern","geometry":{"coordinates":[7.4,46.9]}},
  {"id":2,"seen":"2024-01-02"}
],"bbox":[1,2,3,4]}"#;

async fn init(project: &Project, source: &str, url: &str, name: &str) -> CommandEnd {
    init_with(project, source, url, &["--name", name]).await
}

async fn init_with(project: &Project, source: &str, url: &str, flags: &[&str]) -> CommandEnd {
    let arguments = [&["init", "--from", source, "--to", url], flags].concat();
    weir(&project.join("weir.yaml"), &arguments).await
}

/// Returns the rows by their first column, and what `init` has said.
async fn load(kind: Kind, contents: &str, id: &str) -> (Vec<Row>, String) {
    let project = Project::default();
    let target = kind.open(&project);
    let (url, name) = target.url();
    let end = init(
        &project,
        project.write("data.txt", contents).to_str().unwrap(),
        &url,
        name,
    )
    .await;
    assert_eq!(end.code, Some(0), "{end:?}");
    let log = project.run(0).await;
    assert!(
        !log.lines()
            .any(|line| line.contains("WARN") && !line.contains("empty ledger")),
        "{log}"
    );
    (
        BTreeMap::from_iter(target.rows().into_iter().map(|row| (row[id].clone(), row)))
            .into_values()
            .collect(),
        end.stderr,
    )
}

async fn check(kind: Kind) {
    let (rows, said) = load(kind, GERMAN, "order_id").await;
    says(&said, &["skip_lines", "leading zero"]);
    let cells = |column: &str, kind: &str| {
        Vec::from_iter(
            rows.iter()
                .map(|row| row.get(column).map_or("-".into(), |cell| plain(kind, cell))),
        )
    };
    assert_eq!(
        [cells("plz", "string"), cells("notiz", "string")],
        [["01067", "80331"], ["a;b", "NA"]]
    );
    assert_eq!(
        cells("zeit", "local_timestamp"),
        [plain("local_timestamp", "2024-03-31T02:30:00"), "-".into()]
    );
    assert_eq!(
        [cells("preis", "decimal"), cells("menge", "string")],
        [["1234.5", "19.99"], ["1.200", "-"]]
    );
    assert_eq!(cells("tag", "date"), ["2024-02-13", "2024-02-01"]);

    let (rows, _) = load(kind, GEO_JSON, "id").await;
    let city = if matches!(kind, Kind::Postgres | Kind::MySql) {
        "city_name"
    } else {
        "cityName"
    };
    assert_eq!(
        (rows.len(), &*rows[0][city], &*rows[1]["seen"]),
        (2, "Bern", "2024-01-02")
    );
    assert_eq!(
        rows[0]["geometry"].parse::<Value>().unwrap(),
        json!({ "coordinates": [7.4, 46.9] })
    );
}

/// A bank's export: notes above the table, a total below it, and `NA` as a region and as null.
const STATEMENT: &str = "Statement\nNote 1\nNote 2\nNote 3\nNote 4\nid,region,zip,count\n1, EMEA \
                         ,10115,\"\"\n2,NA,80331,NA\n3,NA,20095,3\nTotal: 3 rows\n";

async fn check_later_files(kind: Kind) {
    for (separator, row, advice) in [
        (",", "4,x,01067,1", Some("leading zero")),
        (";", "4,x,10115,2.000", Some("decimal_mark")),
        (",", "4,x,10115,2.000", None),
    ] {
        let project = Project::default();
        let target = kind.open(&project);
        let (url, name) = target.url();
        let pattern = format!("{}/*.csv", project.folder("in").display());
        project.write("in/1.csv", STATEMENT.replace(',', separator));
        says(
            &init_with(
                &project,
                &pattern,
                &url,
                &["--name", name, "--footer", "skip"],
            )
            .await
            .stderr,
            &["skip_lines", "footer", "null_columns", "ROW 3"],
        );
        project.run(0).await;
        let cells = |column: &str| {
            BTreeMap::from_iter(
                target
                    .rows()
                    .into_iter()
                    .map(|row| (row["id"].clone(), row.get(column).cloned())),
            )
        };
        assert_eq!(
            json!(cells("region")),
            json!({ "1": " EMEA ", "2": "NA", "3": "NA" })
        );
        assert_eq!(
            json!(cells("count")),
            json!({ "1": null, "2": null, "3": "3" })
        );

        project.write(
            "in/2.csv",
            format!("{}id,region,zip,count\n{row}\n", "Note\n".repeat(5)).replace(',', separator),
        );
        if let Some(advice) = advice {
            says(&project.run(5).await, &[advice]);
            assert_eq!(target.rows().len(), 3);

            // The advice of both messages names `round`.
            let config = std::fs::read_to_string(project.join("weir.yaml")).unwrap();
            project.write(
                "weir.yaml",
                config.replace(
                    "        config:\n",
                    "        config:\n          round: [zip, count]\n",
                ),
            );
        }
        project.run(0).await;
        assert_eq!(target.rows().len(), 4);
    }
}

macro_rules! on {
    ($($module:ident: $kind:ident),*) => {$(
        mod $module {
            #[tokio::test(flavor = "multi_thread")]
            async fn a_file_reaches_a_new_table_without_an_edit() {
                super::check(super::Kind::$kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_later_file_changes_no_value() {
                super::check_later_files(super::Kind::$kind).await;
            }
        }
    )*};
}

on!(on_doris: Doris, on_decoupled_doris: Decoupled, on_mysql: MySql, on_clickhouse: ClickHouse, with_parquet: Parquet);

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_file_reaches_a_new_table_without_an_edit() {
        check(Kind::Postgres).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_later_file_changes_no_value() {
        check_later_files(Kind::Postgres).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_chinese_export_keeps_its_name_and_takes_corrections_by_key() {
        /// `id,city`, and Beijing, Shanghai, Guangzhou and Shenzhen in GBK.
        const GBK: &[u8] = b"id,city\n1,\xb1\xb1\xbe\xa9\n2,\xc9\xcf\xba\xa3\n3,\xb9\xe3\xd6\xdd\n4,\xc9\xee\xdb\xda\n";
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let (Target::Postgres(db), (url, _)) = (&target, target.url()) else {
            panic!("another target")
        };
        let file = project.write("订单202603.csv", GBK);
        let flags = ["--key", "id", "--encoding", "gb18030"];
        says(
            &init_with(&project, file.to_str().unwrap(), &url, &flags)
                .await
                .stderr,
            &["北京", "订单*.csv"],
        );
        project.run(0).await;
        project.write("订单202603.csv", b"id,city\n1,\xc9\xcf\xba\xa3\n");
        project.run(0).await;
        assert_eq!(
            db.sql("select city from 订单202603 order by id"),
            ["上海", "上海", "广州", "深圳"]
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_key_can_follow_the_first_load_and_no_correction_undoes_a_later_file() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let (Target::Postgres(db), (url, _)) = (&target, target.url()) else {
            panic!("another target")
        };
        let pattern = format!("{}/*.csv", project.folder("in").display());
        let rows = || db.sql("select order_id || item || price from t order by order_id");
        project.write("in/1.csv", "Order ID,item,price\n1,Desk,9\n2,Chiar,5\n");
        init(&project, &pattern, &url, "t").await;
        project.run(0).await;

        let flags = ["--name", "t", "--key", "Order ID"];
        let said = init_with(&project, &pattern, &url, &flags).await.stderr;
        db.sql(said.split('`').nth(1).expect(&said));
        project.write("in/1.csv", "Order ID,item,price\n1,Desk,9\n2,Chiar,6\n");
        project.write("in/2.csv", "Order ID,item,price\n1,Desk,20\n");
        project.run(0).await;
        assert_eq!(rows(), ["1Desk20", "2Chiar6"]);

        project.write("in/1.csv", "Order ID,item,price\n1,Desk,9\n2,Chair,6\n\n");
        says(
            &project.run(5).await,
            &["would undo", "2.csv", "`weir reset`"],
        );
        let reset = weir(&project.join("weir.yaml"), &["reset", "t", "--yes"]).await;
        assert_eq!(reset.code, Some(0), "{reset:?}");
        project.run(0).await;
        assert_eq!(rows(), ["1Desk20", "2Chair6"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_table_gets_the_columns_of_all_files() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let pattern = format!("{}/*.csv", project.folder("in").display());
        project.write("in/1.csv", "id,a\n1,10\n");
        project.write("in/2.csv", "b,id\nx,2\n");
        init(&project, &pattern, &target.url().0, "t").await;
        project.run(0).await;
        let mut rows = target.rows();
        rows.sort_by_key(|row| row["id"].clone());
        assert_eq!(
            json!(rows),
            json!([{ "id": "1", "a": "10" }, { "id": "2", "b": "x" }])
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_topic_joins_the_file_and_the_password_stays_out_of_it() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let (Target::Postgres(db), (url, _)) = (&target, target.url()) else {
            panic!("another target")
        };
        let file = project.write("a.csv", "id,note\n1,a\n2,b\nSource: the shop\n");
        says(
            &init_with(
                &project,
                file.to_str().unwrap(),
                &url,
                &["--name", "t", "--footer", "skip"],
            )
            .await
            .stderr,
            &["footer", "Source: the shop", "t.password"],
        );

        let kafka = Kafka::shared();
        let topic = kafka.topic(1);
        kafka.write(&topic, [Record::of(r#"{"at":"1/31/2024"}"#)]);
        let source = format!(
            "kafka://{}/{topic}?format=json&follow=false",
            kafka.brokers[0]
        );
        says(
            &init(&project, &source, &url, "t").await.stderr,
            &["init-not-written", "`--name`"],
        );
        says(
            &init(&project, &source, &url, "u").await.stderr,
            &["a sample of 1 record"],
        );

        project.run(0).await;
        assert_eq!(
            (target.rows().len(), db.sql("select at + 1 from u")),
            (2, vec!["2024-02-01".to_owned()])
        );
        assert!(
            !std::fs::read_to_string(project.join("weir.yaml"))
                .unwrap()
                .contains(&db.password)
        );
        assert_eq!(
            project
                .join("t.password")
                .metadata()
                .unwrap()
                .permissions()
                .mode()
                & 0o777,
            0o600
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn columns_with_the_same_plain_name_match_by_their_own_names() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let pattern = format!("{}/*.csv", project.folder("in").display());
        project.write("in/1.csv", ",Price ($),Price (€)\n1,10,9\n");
        init(&project, &pattern, &target.url().0, "t").await;
        project.write("in/2.csv", ",Price (€),Price ($)\n2,18,20\n");
        project.run(0).await;
        let mut dollars = Vec::from_iter(target.rows().into_iter().map(|row| row["price"].clone()));
        dollars.sort();
        assert_eq!(dollars, ["10", "20"]);
        project.write("in/3.csv", ",Price (£),Price (€)\n3,1,2\n");
        says(&project.run(5).await, &["`Price (£)` the name `price`"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_later_file_with_another_order_swaps_no_plain_names() {
        let project = Project::default();
        let target = Kind::Postgres.open(&project);
        let folder = project.folder("in");
        project.write("in/1.csv", "Order ID,Unit Price\n1,10\n");
        init(
            &project,
            &format!("{}/*.csv", folder.display()),
            &target.url().0,
            "t",
        )
        .await;
        project.write("in/2.csv", "Unit Price,Order ID\n20,2\n");
        project.run(0).await;
        let prices = BTreeMap::from_iter(
            target
                .rows()
                .into_iter()
                .map(|row| (row["order_id"].clone(), row["unit_price"].clone())),
        );
        assert_eq!(json!(prices), json!({ "1": "10", "2": "20" }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_writes_nothing_and_shows_no_password() {
    let project = Project::default();
    let wide = Value::from_iter((0..1001).map(|number| (format!("f{number}"), 1))).to_string();
    for (contents, url, parts) in [
        (
            &b"id\n1\n"[..],
            "oracle://u:hunter2@db/shop",
            ["init-bad-target", "parquet:FOLDER"],
        ),
        (
            b"id\n1\n",
            "file:out",
            ["init-bad-target", "parquet:FOLDER"],
        ),
        (
            b"id\n1\n",
            "doris://u:hunter2#@fe/shop",
            ["init-bad-target", "Percent-encode"],
        ),
        (
            b"id\n1\n",
            "doris://u:hunter2@127.0.0.1:1",
            ["init-bad-target", "lacks its database"],
        ),
        (
            b"id\n1\n",
            "doris://u:hunter2@127.0.0.1:1/shop",
            ["init-bad-target", "check the host"],
        ),
        (
            b"a,b\n1,2\n3,4\n5,6\n7,8\n9,0\nx,y,z\nx,y,z\nx,y,z\n",
            "parquet:out",
            ["init-question", "--dead-letters"],
        ),
        (
            wide.as_bytes(),
            "parquet:out",
            ["init-no-table", "more than 1000 fields"],
        ),
        (
            b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\n\0",
            "parquet:out",
            ["source-wrong-kind", "save the sheet as CSV"],
        ),
        (
            b"<table>\n<td>1,2</td>\n",
            "parquet:out",
            ["init-no-table", "HTML or XML"],
        ),
        (b"", "parquet:out", ["source-no-files", "has a row"]),
    ] {
        let end = init(
            &project,
            project.write("data", contents).to_str().unwrap(),
            url,
            "t",
        )
        .await;
        says(&end.stderr, &parts);
        assert!(
            end.code != Some(0) && !end.stderr.contains("hunter2"),
            "{end:?}"
        );
        assert_eq!(project.path().read_dir().unwrap().count(), 1);
    }
}
