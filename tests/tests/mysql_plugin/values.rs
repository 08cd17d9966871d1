//! A value arrives unchanged, or its record is rejected alone.

use serde_json::{Value, json};
use weir_protocol::SplitId;
use weir_records::{Batch, Framing, codes};
use weir_tests::batches::{bare, csv, json_lines};
use weir_tests::mysql::Flavor;
use weir_tests::rig::Rig;
use weir_tests::soak::size;
use weir_tests::sql::target::Table;
use weir_tests::sql::{MODES, with};

use super::{on_both, rig};

on_both!(
    each_type_keeps_its_values_in_each_mode,
    keys_allow_other_spellings,
    numbers_in_json_are_kept_or_rejected,
    many_bad_rows_are_found_among_good_ones,
    a_record_may_exceed_a_packet_but_not_the_servers_limit,
    small_batches_share_a_statement_until_one_is_refused,
);

/// A type, the SQL that shows it, a value in JSON, and the text that is stored.
const KEPT: &[(&str, &str, &str, &str)] = &[
    (
        "bigint unsigned",
        "@",
        "18446744073709551615",
        "18446744073709551615",
    ),
    ("int", "@", r#""1e3""#, "1000"),
    ("boolean", "@", "true", "1"),
    ("bit(1)", "@ + 0", "true", "1"),
    (
        "decimal(65,30)",
        "@",
        r#""-0.123456789012345678901234567891""#,
        "-0.123456789012345678901234567891",
    ),
    ("decimal(5,2)", "@", "15.000e-1", "1.50"),
    ("float", "cast(@ as decimal(9))", "16777215", "16777215"),
    ("double", "@", "0.30000000000000004", "0.30000000000000004"),
    ("varchar(20)", "@", r#""\\'); -- \"😀 ""#, r#"\'); -- "😀 "#),
    ("text", "hex(@)", r#""\u0000\n\u001a""#, "000A1A"),
    ("char(4)", "@", "1.50", "1.50"),
    (r"enum('2','1','it''s\\')", "@", r#""it's\\""#, r"it's\"),
    ("enum('2','1')", "@", "1", "1"),
    ("enum('a','b') default 'a'", "@ is null", "null", "1"),
    ("tinyint(1) unsigned", "@", "255", "255"),
    ("binary(2)", "hex(@)", r#""é""#, "C3A9"),
    (
        "json",
        "json_extract(@, '$.a[1]')",
        r#"{"a":[1,"x\"1.00000000000000000001"]}"#,
        r#""x\"1.00000000000000000001""#,
    ),
    ("json", "@", r#""text""#, r#""text""#),
    ("date", "@", r#""31 Jan 2024""#, "2024-01-31"),
    (
        "datetime(1)",
        "@",
        r#""2024-01-31t23:59:59.700000000Z""#,
        "2024-01-31 23:59:59.7",
    ),
    (
        "datetime",
        "@",
        r#""2024-01-01T00:30:00+01:00""#,
        "2023-12-31 23:30:00",
    ),
    (
        "timestamp(6) null",
        "unix_timestamp(@)",
        r#""1970-01-02T00:00:00.000001Z""#,
        "86400.000001",
    ),
    ("time(1)", "@", r#""-838:59:58.5""#, "-838:59:58.5"),
    ("set('a','b','c')", "@", r#""c,a""#, "a,c"),
    (
        "bit(64)",
        "@ + 0",
        "18446744073709551615",
        "18446744073709551615",
    ),
    (
        "point",
        "st_astext(@)",
        r#"{"wkb":"AQEAAAAAAAAAAAD4PwAAAAAAAADA","srid":null}"#,
        "POINT(1.5 -2)",
    ),
    ("year", "@", "1969", "1969"),
];

/// A type, a value in JSON, and a part of the reason.
const REJECTED: &[(&str, &str, &str)] = &[
    ("int", "1.5", "`round`"),
    ("int", r#""12 apples""#, "not a number"),
    ("int", "[1]", "JSON column"),
    ("tinyint", "128", "Out of range value for column"),
    ("int check (@ > 0)", "0", "check"),
    ("bit(1)", "2", "only 0 and 1"),
    ("decimal(5,2)", "1.005", "`round`"),
    ("decimal(5,2)", r#""1,5""#, "`decimal_mark`"),
    ("float", "16777217", "`round`"),
    ("double", "0.12345678901234567891", "`round`"),
    ("double(7,2)", "1.005", "`round`"),
    ("double", r#""NaN""#, "not a number"),
    ("datetime", r#""2024-01-31 23:59:59.7""#, "`round`"),
    ("time", r#""23:59:59.7""#, "`round`"),
    ("date", r#""01-02-03""#, "2024-01-31"),
    ("date", r#""2024-02-30""#, "Incorrect date value"),
    ("date", r#""0000-00-00""#, "the day is 0"),
    ("time", "1112", "23:59:59"),
    ("year", "69", "four digits"),
    (
        "timestamp null",
        r#""1969-01-01 00:00:00""#,
        "Incorrect datetime value",
    ),
    ("enum('a','b')", "2", "ENUM"),
    ("enum('a','b')", r#""""#, "ENUM"),
    ("bigint unsigned", "-1", "range"),
    ("enum('a','b')", r#""A""#, "ENUM"),
    ("set('a','b')", "1", "SET"),
    ("bit(3)", "8", "Data too long"),
    ("point", r#""POINT(1 2)""#, "`wkb`"),
    ("char(4)", r#""a ""#, "spaces"),
    ("varchar(2)", r#""ab ""#, "Data truncated"),
    ("varchar(2)", r#""abc""#, "Data too long"),
    (
        "varchar(2) character set utf8mb3",
        r#""😀""#,
        "Incorrect string value",
    ),
    ("binary(2)", r#""a""#, "pad"),
];

fn record(id: usize, fields: impl Iterator<Item = (usize, &'static str)>) -> String {
    format!(
        r#"{{"id":{id},"v":1{}}}"#,
        fields
            .map(|(at, value)| format!(r#","c{at}":{value}"#))
            .collect::<String>()
    )
}

fn columns(kinds: impl Iterator<Item = &'static str>) -> String {
    kinds
        .enumerate()
        .map(|(at, kind)| format!(", c{at} {}", kind.replace('@', &format!("c{at}"))))
        .collect()
}

/// With `version`, each value also passes a condition in the staging table, and one in the target.
async fn each_type_keeps_its_values_in_each_mode(flavor: Flavor) {
    let db = flavor.database();
    for mode in MODES {
        let (key, version) = if mode == "upsert" {
            (" primary key", json!({ "version": "v" }))
        } else {
            ("", json!({}))
        };
        let keys = with(
            &json!({ "mode": mode, "missing_fields": "set_null", "time_zone": "UTC" }),
            &version,
        );
        let mut kept = rig(
            &db,
            &format!(
                "id int{key}, v int{}",
                columns(KEPT.iter().map(|case| case.0))
            ),
            keys.clone(),
        )
        .await;
        let (empty, full) = (
            record(1, [].into_iter()),
            record(1, KEPT.iter().map(|case| case.2).enumerate()),
        );
        kept.write(&[&empty], &[]).await;
        kept.next_epoch();
        kept.write(&[&empty, &full], &[]).await;
        for (at, (kind, shown, _, stored)) in KEPT.iter().enumerate() {
            let (shown, table) = (
                shown.replace('@', &format!("c{at}")),
                kept.config["table"].as_str().unwrap(),
            );
            assert_eq!(
                db.admin(&format!("select {shown} from {table} where c0 is not null")),
                [*stored],
                "{kind} in {mode}"
            );
        }

        let mut bad = rig(
            &db,
            &format!(
                "id int{key}, v int{}",
                columns(REJECTED.iter().map(|case| case.0))
            ),
            keys,
        )
        .await;
        let records = REJECTED.iter().enumerate().flat_map(|(at, case)| {
            [
                record(99, [(at, case.1)].into_iter()),
                record(at, [].into_iter()),
            ]
        });
        let why = |reason| {
            if reason == "check" {
                flavor.choose("Check constraint", "CONSTRAINT")
            } else {
                reason
            }
        };
        let reasons: Vec<_> = (0..)
            .step_by(2)
            .zip(REJECTED.iter().map(|case| why(case.2)))
            .collect();
        bad.write(&records.collect::<Vec<_>>(), &reasons).await;
        assert_eq!(bad.rows().len(), REJECTED.len());
    }
}

async fn keys_allow_other_spellings(flavor: Flavor) {
    let db = flavor.database();
    let keys = json!({
        "round": ["order", "price", "at"], "decimal_mark": "comma", "date_order": "dmy", "binary": "base64", "columns": { "id": "id" },
        "missing_fields": "default", "time_zone": "UTC",
    });
    let kinds = "id int auto_increment primary key, `order` int, price decimal(7,1), at datetime, \
                 raw blob, note text, made timestamp not null default '2024-01-01'";
    let mut rig = rig(&db, kinds, keys).await;
    rig.input = csv(&["id", "order", "price", "at", "raw", "note", "made"]);
    let records = [
        r#"0,"2,5","1.234,25",31.01.2024 23:59:59.7,QUI=,,2024-02-02"#,
        ",1,,,,,2024-02-02",
        "3,,,,,,",
        "4,,,,%,,2024-02-02",
    ];
    rig.write(
        &records,
        &[
            (1, "a new AUTO_INCREMENT value"),
            (2, "NOT NULL"),
            (3, "not base64"),
        ],
    )
    .await;
    rig.next_epoch();
    rig.input = json_lines();
    rig.write(&[r#"{"note":"new"}"#], &[]).await;
    assert_eq!(
        rig.rows(),
        [
            "0|3|1234.3|2024-01-31 23:59:59|AB|NULL|2024-02-02 00:00:00",
            "1|NULL|NULL|NULL|NULL|new|2024-01-01 00:00:00"
        ]
    );
}

async fn numbers_in_json_are_kept_or_rejected(flavor: Flavor) {
    let (db, mut random) = (flavor.database(), fastrand::Rng::with_seed(31));
    let mut rig = rig(&db, "id int, doc json", json!({})).await;
    let mut numbers: Vec<_> = [
        "19.99",
        "-2.50",
        "18446744073709551615",
        "0.12345678901234567891",
        "1.5e-30",
    ]
    .map(String::from)
    .into();
    numbers.extend(
        (0..600).map(|at| match random.f64() * 10_f64.powi(random.i32(-6..9)) {
            number if at % 2 == 0 => number.to_string(),
            number => format!("{number:.*}e{}", random.usize(1..9), random.i32(-40..40)),
        }),
    );
    let rejected = rig
        .prepare(
            &numbers
                .iter()
                .enumerate()
                .map(|(id, one)| format!(r#"{{"id":{id},"doc":{one}}}"#))
                .collect::<Vec<_>>(),
        )
        .await;
    rig.commit().await;
    for row in rig.rows() {
        let (id, stored) = row.split_once('|').unwrap();
        assert_eq!(
            stored.parse::<f64>(),
            numbers[id.parse::<usize>().unwrap()].parse()
        );
    }
    let first: Vec<_> = rejected
        .iter()
        .map(|one| one.index)
        .filter(|index| *index < 5)
        .collect();
    assert!(
        first == flavor.choose(&[3][..], &[]) && rejected.len() < 5,
        "{first:?} and {} in all",
        rejected.len()
    );
}

async fn many_bad_rows_are_found_among_good_ones(flavor: Flavor) {
    let (db, bad) = (flavor.database(), size(200, 65_536));
    for mode in MODES {
        let mut rig = Rig::new(Table::of(
            &db,
            &db.table(mode, "id int, note varchar(1)", mode),
        ))
        .await;
        let note = |id| {
            if id == 0 || id > bad {
                "a"
            } else {
                ["a ", "ab"][id % 2]
            }
        };
        let records: Vec<_> = (0..bad + 500)
            .map(|id| json!({ "id": id, "note": note(id) }).to_string())
            .collect();
        let mut open = rig.begin().await.unwrap();
        let mut rejected = 0;
        for part in records.chunks(open.profile().max_batch_records.unwrap() as usize) {
            rejected += open
                .invoke(&bare(&part.iter().map(String::as_str).collect::<Vec<_>>()))
                .await
                .unwrap()
                .len();
        }
        rig.precommit(open).await;
        rig.commit().await;
        assert_eq!(
            (
                rejected,
                db.count(mode),
                db.count(&format!("{mode} where id between 1 and {bad}"))
            ),
            (bad, 500, 0)
        );
    }
}

async fn a_record_may_exceed_a_packet_but_not_the_servers_limit(flavor: Flavor) {
    let db = flavor.database();
    let mut rig = rig(&db, "id int, note longblob", json!({})).await;
    // Binary values take two digits for each byte.
    let record =
        |mebibytes: usize| format!(r#"{{"id":1,"note":"{}"}}"#, "x".repeat(mebibytes << 20));
    rig.write(&[record(10), record(9)], &[(0, "max_allowed_packet")])
        .await;
    assert_eq!(
        db.count(&format!(
            "{} where note = repeat('x', 9 << 20)",
            rig.config["table"].as_str().unwrap()
        )),
        1
    );
}

async fn small_batches_share_a_statement_until_one_is_refused(flavor: Flavor) {
    let db = flavor.database();
    let mut rig = rig(&db, "id tinyint", json!({})).await;
    let batch = |number: u64, id: Value| {
        let (record, split) = (
            json!({ "id": id }).to_string(),
            SplitId::try_from("compacted".to_owned()).unwrap(),
        );
        Batch::new(
            split,
            2 * number,
            1,
            Framing::Bare,
            record.clone().into(),
            Some([record.len() as u32].into_iter().collect()),
        )
    };
    let (good, bad): (Vec<_>, _) = (
        (0..100)
            .map(|number| batch(number, number.into()))
            .collect(),
        batch(100, 999.into()),
    );
    rig.send(&good).await.unwrap();
    rig.commit().await;
    assert_eq!(rig.rows().len(), 100);
    for is_careful in [false, true] {
        rig.next_epoch();
        let mut open = rig.fill(rig.writer().await, &good).await.unwrap();
        assert_eq!(
            open.invoke(&bad).await.unwrap().len(),
            usize::from(is_careful)
        );
        assert_eq!(
            open.precommit().await.err().map(|error| error.code()),
            (!is_careful).then_some(codes::PLUGIN_UNAVAILABLE)
        );
        assert!(rig.abort().await);
    }
}
