//! The source's tables, and seeded statements that change them. The values leave out what
//! Debezium's events cannot hold: months in an interval, JSON's `null` as a document, and NULL
//! beside a default.

use fastrand::Rng;

/// The types that the tables need.
pub const TYPES: &str = "create type mood as enum ('calm', 'busy')";

/// A table of the source.
#[derive(Debug)]
pub struct Table {
    /// Its name.
    pub name: &'static str,
    /// How many of the first columns form its primary key. The first is a `bigint`.
    pub keys: usize,
    /// Each column's name, its type in PostgreSQL, and SQL for its values.
    pub columns: &'static [(&'static str, &'static str, &'static [&'static str])],
}

const MOMENT: &str = "to_timestamp(random() * 4e9 - 1e9)";

/// `items` has `REPLICA IDENTITY FULL`, and a large value that most updates leave unchanged.
pub const TABLES: [Table; 2] = [
    Table {
        name: "items",
        keys: 1,
        columns: &[
            ("id", "bigint", &[]),
            (
                "name",
                "text",
                &[
                    "md5(random()::text)",
                    "''",
                    r#"E'Zoë''s "lamp"\n\t\\N 中😀'"#,
                ],
            ),
            ("code", "varchar(8)", &["'a b '", "'12345678'"]),
            ("small", "smallint", &["-32768", "random() * 32767"]),
            ("qty", "integer", &["-2147483648", "random() * 1e9"]),
            (
                "big",
                "bigint",
                &["-9223372036854775808", "9007199254740993"],
            ),
            ("price", "numeric(12,2)", &["-0.05", "0", "random() * 1e9"]),
            (
                "ratio",
                "numeric",
                &[
                    "1.0 / 3",
                    "-123456789012345678901234567890123456789012345.678",
                    "random()",
                ],
            ),
            (
                "single",
                "real",
                &["random()", "'NaN'", "'-Infinity'", "3e38"],
            ),
            (
                "weight",
                "double precision",
                &["-0.1", "1e300", "round(random()::numeric, 9)"],
            ),
            ("ok", "boolean", &["true", "false"]),
            (
                "born",
                "date",
                &[MOMENT, "'0001-01-01'", "'infinity'", "'-infinity'"],
            ),
            ("opens", "time", &[MOMENT, "'00:00'"]),
            (
                "created",
                "timestamp",
                &[
                    MOMENT,
                    "'1969-12-31 23:59:59.999999'",
                    "'infinity'",
                    "'-infinity'",
                ],
            ),
            (
                "created_ms",
                "timestamp(3)",
                &[MOMENT, "'infinity'", "'-infinity'"],
            ),
            (
                "seen",
                "timestamptz",
                &[MOMENT, "'2024-03-01 12:00+05:30'", "'-infinity'"],
            ),
            (
                "span",
                "interval",
                &["'2 days 03:04:05.25'", "'-00:00:00.5'"],
            ),
            ("uid", "uuid", &["md5(random()::text)::uuid"]),
            ("address", "inet", &["'192.0.2.1'", "'2001:db8::/32'"]),
            (
                "doc",
                "jsonb",
                &[r#"'{"a": [1, 2.50, null], "é": {}}'"#, "'[]'"],
            ),
            (
                "raw",
                "bytea",
                &["decode(md5(random()::text), 'hex')", "''"],
            ),
            (
                "tags",
                "text[]",
                &[r#"array['a,b', '"', null, '']"#, "'{}'"],
            ),
            ("counts", "integer[]", &["array[1, -2, null]"]),
            ("mood", "mood", &["'calm'", "'busy'"]),
            (
                "note",
                "text",
                &["repeat(md5(random()::text), 80)", "'short'"],
            ),
        ],
    },
    Table {
        name: "stock",
        keys: 2,
        columns: &[
            ("item", "bigint", &[]),
            ("shop", "varchar(8)", &["'north'", "'süd'"]),
            ("amount", "integer", &["random() * 1000"]),
        ],
    },
];

impl Table {
    /// The names of its columns.
    pub fn names(&self) -> Vec<&'static str> {
        self.columns.iter().map(|(name, ..)| *name).collect()
    }

    /// Its columns and its key, for PostgreSQL's `CREATE TABLE`.
    pub fn definition(&self) -> String {
        let columns: Vec<_> = self
            .columns
            .iter()
            .map(|(name, kind, _)| format!("{name} {kind}"))
            .collect();
        format!(
            "{}, primary key ({})",
            columns.join(", "),
            self.names()[..self.keys].join(", ")
        )
    }

    /// An insert, an update, a delete or a change of the key, among `rows` values of the first
    /// column.
    pub fn statement(&self, rng: &mut Rng, rows: u64) -> String {
        let (table, key, [one, other]) = (
            self.name,
            self.columns[0].0,
            [(); 2].map(|()| rng.u64(..rows)),
        );
        match rng.u8(..10) {
            0..4 => {
                let values: Vec<_> = (1..self.columns.len())
                    .map(|column| self.value(column, rng))
                    .collect();
                format!(
                    "insert into {table} values ({one}, {}) on conflict do nothing",
                    values.join(", ")
                )
            }
            4..7 => {
                let column = rng.usize(self.keys..self.columns.len());
                format!(
                    "update {table} set {} = {} where {key} = {one}",
                    self.columns[column].0,
                    self.value(column, rng)
                )
            }
            7..9 => format!("delete from {table} where {key} = {one}"),
            _ => {
                format!(
                    "update {table} set {key} = {other} where {key} = {one} and not exists \
                     (select from {table} where {key} = {other})"
                )
            }
        }
    }

    fn value(&self, column: usize, rng: &mut Rng) -> String {
        let (_, kind, values) = self.columns[column];
        let value = if column >= self.keys && rng.u8(..6) == 0 {
            "null"
        } else {
            values[rng.usize(..values.len())]
        };
        format!("({value})::{kind}")
    }

    /// The source compares, so each value counts as one of its own type.
    pub fn differences(&self, source: &crate::database::Database, rows: &[String]) -> Vec<String> {
        assert_ne!(source.count(self.name), 0);
        let inserts: String = rows
            .iter()
            .map(|row| format!("insert into shown values ($row${row}$row$);"))
            .collect();
        let (own, copy) = (format!("table {}", self.name), self.of_json());
        let only = |side: &str, one: &str, other: &str| {
            format!("(select '{side} ' || d::text from ({one} except all {other}) d limit 3)")
        };
        source.admin(&format!(
            "truncate shown; {inserts} {} union all {}",
            only("missing", &own, &copy),
            only("extra", &copy, &own)
        ))
    }

    /// A query that reads the JSON objects in `shown (r)` as rows of this table. Documents and
    /// lists may be text there, and bytes base64.
    fn of_json(&self) -> String {
        let column = |(name, kind, _): &(&str, &str, _)| match (*kind, format!("(r->>'{name}')")) {
            ("bytea", text) => format!(
                r"case when starts_with({text}, '\x') then {text}::bytea else decode({text}, 'base64') end"
            ),
            (_, text) if kind.ends_with("[]") => {
                format!(
                    "(select array(select jsonb_array_elements_text({text}::jsonb)) where {text} \
                     is not null)::{kind}"
                )
            }
            (_, text) => format!("{text}::{kind}"),
        };
        format!(
            "select {} from shown",
            self.columns
                .iter()
                .map(column)
                .collect::<Vec<_>>()
                .join(", ")
        )
    }
}
