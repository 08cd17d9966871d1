//! Reads Parquet back with DuckDB and pyarrow, from a folder or a bucket. `scripts/parquet.sh`
//! installs both. All calls block.

use std::path::Path;

use crate::script::script;

/// The readers that every file must suit.
pub const READERS: [&str; 2] = ["duckdb", "pyarrow"];
/// The `columns` for the orders of the source `generate`, followed by the zone of their times.
pub const ORDERS: &str = r#"{ id: long, customer: string, product: string, quantity: int, price: "decimal(12,2)", created: timestamp }, time_zone: UTC"#;

/// A column's name, its type, that type in Arrow, and its values: each as JSON, and as Python
/// prints it.
type Column = (
    &'static str,
    &'static str,
    &'static str,
    &'static [(&'static str, &'static str)],
);

/// Each type, each size of a decimal, and the ends of their ranges. The names are not in
/// alphabetical order.
const EVERY_TYPE: &[Column] = &[
    (
        "yes",
        "boolean",
        "bool",
        &[("true", "True"), ("false", "False")],
    ),
    (
        "int",
        "int",
        "int32",
        &[
            ("-2147483648", "-2147483648"),
            ("2147483647", "2147483647"),
            ("3.0", "3"),
        ],
    ),
    (
        "long",
        "long",
        "int64",
        &[
            ("-9223372036854775808", "-9223372036854775808"),
            ("9223372036854775807", "9223372036854775807"),
        ],
    ),
    (
        "float",
        "float",
        "float",
        &[
            ("0.1", "0.10000000149011612"),
            ("-3.4028235e38", "-3.4028234663852886e+38"),
            (r#""NaN""#, "nan"),
        ],
    ),
    (
        "double",
        "double",
        "double",
        &[
            ("0.1", "0.1"),
            ("-0.0", "-0.0"),
            ("0", "0.0"),
            ("5e-324", "5e-324"),
            ("1.7976931348623157e308", "1.7976931348623157e+308"),
            (r#""-Infinity""#, "-inf"),
        ],
    ),
    (
        "short",
        "decimal(9,2)",
        "decimal128(9, 2)",
        &[
            ("-9999999.99", "-9999999.99"),
            ("0.5", "0.50"),
            (r#""12""#, "12.00"),
        ],
    ),
    (
        "medium",
        "decimal(18,0)",
        "decimal128(18, 0)",
        &[("999999999999999999", "999999999999999999"), ("-1", "-1")],
    ),
    (
        "wide",
        "decimal(38,10)",
        "decimal128(38, 10)",
        &[
            (
                "9999999999999999999999999999.9999999999",
                "9999999999999999999999999999.9999999999",
            ),
            (
                "-9999999999999999999999999999.9999999999",
                "-9999999999999999999999999999.9999999999",
            ),
            ("-1e-10", "-0.0000000001"),
        ],
    ),
    (
        "größe in m.m",
        "string",
        "string",
        &[
            (r#""""#, ""),
            (r#""a\"\n\u0000\ud83d\ude00ü""#, "a\"\n\0😀ü"),
            ("1.50", "1.50"),
            ("true", "true"),
        ],
    ),
    (
        "day",
        "date",
        "date32[day]",
        &[
            (r#""0001-01-01""#, "0001-01-01"),
            (r#""1969-12-31""#, "1969-12-31"),
            (r#""9999-12-31""#, "9999-12-31"),
        ],
    ),
    (
        "time",
        "timestamp",
        "timestamp[us, tz=UTC]",
        &[
            (r#""0001-01-01T00:00:00Z""#, "0001-01-01 00:00:00"),
            (
                r#""1969-12-31 23:59:59.999999""#,
                "1969-12-31 23:59:59.999999",
            ),
            (
                r#""2024-03-01T00:30:00.5+01:00""#,
                "2024-02-29 23:30:00.500000",
            ),
            (
                r#""9999-12-31T23:59:59.999999000Z""#,
                "9999-12-31 23:59:59.999999",
            ),
        ],
    ),
    (
        "any",
        "json",
        "string",
        &[
            (
                r#"{"b":[1.10,null],"a":"\u00fc"}"#,
                r#"{"b":[1.10,null],"a":"\u00fc"}"#,
            ),
            (r#""x""#, r#""x""#),
        ],
    ),
];
/// Behind its last value, a column has one `null`, and then no field.
const ROWS: usize = 8;
/// The values of the field `part`. In the second folder, the values repeat, and so get a
/// dictionary.
const PARTS: [&str; 3] = ["once", "a/b ü", "a/b ü"];

/// Where files are.
#[derive(Clone, Debug)]
pub struct Place(Vec<String>);

/// All rows of a place, sorted. A value is its text in Python, and `None` is null.
#[derive(Debug)]
pub struct Table {
    /// The name and the type in Arrow. The columns that folders give come last.
    pub columns: Vec<(String, String)>,
    /// In the order of the columns.
    pub rows: Vec<Vec<Option<String>>>,
}

impl Place {
    /// Everything below a folder.
    pub fn folder(path: &Path) -> Self {
        Self(vec![path.display().to_string()])
    }

    /// Everything below `BUCKET/PATH`, at an endpoint such as `http://127.0.0.1:9000`.
    pub fn bucket(endpoint: &str, path: &str, access_key: &str, secret_key: &str) -> Self {
        Self(
            [endpoint, path, access_key, secret_key]
                .map(str::to_owned)
                .to_vec(),
        )
    }

    /// Reads all files with one of the [`READERS`].
    pub fn table(&self, reader: &str) -> Table {
        let (columns, mut rows): (_, Vec<_>) =
            serde_json::from_slice(&self.run(&["table", reader])).unwrap();
        rows.sort();
        Table { columns, rows }
    }

    /// Each row as a line of JSON, with times spelled as in the generated orders.
    pub fn json_lines(&self) -> Vec<u8> {
        self.run(&["json"])
    }

    /// The same for a folder whose files have different columns.
    pub fn rows_of_each_file(&self) -> Vec<String> {
        String::from_utf8(self.run(&["each"]))
            .unwrap()
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// The number of rows, and a hash of them that ignores their order.
    pub fn digest(&self) -> String {
        String::from_utf8(self.run(&["digest"])).unwrap()
    }

    /// The number of rows in all Parquet files of this place.
    pub fn count(&self) -> u64 {
        self.digest().split(' ').next().unwrap().parse().unwrap()
    }

    /// The `read` command of `weir verify`, which prints the same.
    pub fn read_command(&self) -> Vec<String> {
        [
            &[
                script("parquet.sh").get_program().display().to_string(),
                "json".to_owned(),
            ],
            self.0.as_slice(),
        ]
        .concat()
    }

    fn run(&self, command: &[&str]) -> Vec<u8> {
        let output = script("parquet.sh")
            .args(command)
            .args(&self.0)
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        output.stdout
    }
}

/// The keys of a sink for [`every_type_records`], as the inside of a YAML flow mapping.
pub fn every_type_keys() -> String {
    let columns: Vec<_> = EVERY_TYPE
        .iter()
        .map(|(name, kind, ..)| format!("{name:?}: {kind:?}"))
        .collect();
    format!(
        "prefix: \"part={{part}}/values\", format: parquet, time_zone: UTC, columns: {{ {} }}",
        columns.join(", ")
    )
}

/// JSON lines with values of every type.
pub fn every_type_records() -> String {
    let record = |part: &str, row: usize| {
        let field = |(name, _, _, values): &Column| {
            let written = values
                .get(row)
                .map(|(written, _)| *written)
                .or((row == values.len()).then_some("null"))?;
            Some(format!("{name:?}:{written},"))
        };
        format!(
            "{{{}\"part\":{part:?}}}\n",
            EVERY_TYPE.iter().filter_map(field).collect::<String>()
        )
    };
    PARTS
        .iter()
        .flat_map(|part| (0..ROWS).map(move |row| record(part, row)))
        .collect()
}

/// Asserts that each reader finds exactly the values of [`every_type_records`], and their types.
pub fn assert_every_type(place: &Place) {
    let columns: Vec<_> = EVERY_TYPE
        .iter()
        .map(|(name, _, arrow, _)| ((*name).to_owned(), (*arrow).to_owned()))
        .collect();
    let values = |part: &str, row: usize| {
        let texts = EVERY_TYPE
            .iter()
            .map(|(.., values)| values.get(row).map(|(_, text)| (*text).to_owned()));
        texts.chain([Some(part.to_owned())]).collect::<Vec<_>>()
    };
    let mut rows: Vec<_> = PARTS
        .iter()
        .flat_map(|part| (0..ROWS).map(move |row| values(part, row)))
        .collect();
    rows.sort();
    for reader in READERS {
        let table = place.table(reader);
        assert_eq!(
            table
                .columns
                .split_last()
                .map(|((last, _), others)| (others, last.as_str())),
            Some((&*columns, "part")),
            "{reader}"
        );
        assert_eq!(table.rows, rows, "{reader}");
    }
}
