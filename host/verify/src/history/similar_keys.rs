//! Pairs of primary keys that a careless sink confuses, or fails to escape.

use weir_records::schema::{Column, Type};

use crate::table::{RowGenerator, TestRow, values};

/// The characters with which sinks join the columns of a primary key.
const SEPARATORS: [char; 5] = [',', ':', '|', '-', '_'];

/// Two primary keys. Each is given as the columns in which it differs from an ordinary row.
pub(super) struct SimilarKeys {
    /// Continues the word "keys" in the report.
    pub(super) what: &'static str,
    pub(super) keys: [TestRow; 2],
}

/// The pairs for the row `number`. The list has the same order for each number. The keys may also
/// use `number + 1`.
pub(super) fn similar_keys(table: &RowGenerator, number: u64) -> Vec<SimilarKeys> {
    let mut pairs = Vec::new();
    for column in table.key() {
        for (what, values) in similar_values(column, number) {
            let keys = values.map(|value| TestRow::default().with(&column.name, value));
            pairs.push(SimilarKeys { what, keys });
        }
    }
    let can_join = |column: &&Column| is_text(column) || is_integer(column);
    let joinable: Vec<&Column> = table.key().filter(can_join).collect();
    // A sink may join the columns in the order of the schema, or in that of their names.
    for (index, left) in joinable.iter().enumerate() {
        for right in joinable.iter().skip(index + 1) {
            pairs.extend(similar_combinations(left, right, number));
        }
    }
    pairs
}

pub(super) fn is_text(column: &Column) -> bool {
    column.kind == Some(Type::String)
}

pub(super) fn is_integer(column: &Column) -> bool {
    matches!(column.kind, Some(Type::Int | Type::Long))
}

/// Pairs of keys that differ in two columns.
fn similar_combinations(left: &Column, right: &Column, number: u64) -> Vec<SimilarKeys> {
    let key = |one: &str, other: &str| {
        TestRow::default()
            .with(&left.name, as_json(left, one))
            .with(&right.name, as_json(right, other))
    };
    let tail = (10_000_000 + number % 90_000_000).to_string();
    let longer = format!("2{tail}");
    let joined = "whose columns join to the same text";
    let mut pairs = vec![
        SimilarKeys {
            what: joined,
            keys: [key("1", &longer), key("12", &tail)],
        },
        SimilarKeys {
            what: joined,
            keys: [key(&longer, "1"), key(&tail, "12")],
        },
        SimilarKeys {
            what: "whose columns have swapped their values",
            keys: [key("12", &longer), key(&longer, "12")],
        },
    ];
    if is_text(left) && is_text(right) {
        let once = number.to_string();
        for separator in SEPARATORS {
            let twice = format!("{number}{separator}{number}");
            pairs.push(SimilarKeys {
                what: "with a separator in a column",
                keys: [key(&twice, &once), key(&once, &twice)],
            });
        }
    }
    pairs
}

/// Pairs of values of one column, each with a description.
fn similar_values(column: &Column, number: u64) -> Vec<(&'static str, [String; 2])> {
    let neighbours = |first: u64| [first.to_string(), (first + 1).to_string()];
    let signs = (
        "that differ in their sign",
        [number.to_string(), format!("-{number}")],
    );
    match column.kind {
        Some(Type::Long) => vec![
            (
                "that a 64-bit float cannot tell apart",
                neighbours((1 << 53) + 4 * number),
            ),
            (
                "near the largest 64-bit number",
                neighbours(i64::MAX.unsigned_abs() - 2 * number - 1),
            ),
            (
                "that differ beyond 32 bits",
                [number.to_string(), (number + (1 << 32)).to_string()],
            ),
            signs,
        ],
        Some(Type::Int) => vec![signs],
        Some(Type::String) => {
            let long = "x".repeat(600);
            let text = |end: &str| as_json(column, &format!("{number}{end}"));
            let long_texts = ["a", "b"].map(|end| text(&format!("{long}{end}")));
            let mut pairs = vec![("of 600 characters", long_texts)];
            pairs.extend(SIMILAR_ENDS.map(|(what, ends)| (what, ends.map(text))));
            let zeros = [format!("0{number}"), format!("00{number}")];
            pairs.push((
                "that differ in a leading zero",
                zeros.map(|digits| as_json(column, &digits)),
            ));
            pairs
        }
        _ => vec![(
            "that differ in one column",
            [number, number + 1].map(|number| values::ordinary(column, number)),
        )],
    }
}

/// The ends of similar texts. Both texts begin with the same number.
const SIMILAR_ENDS: [(&str, [&str; 2]); 10] = [
    ("that differ in their case", ["k", "K"]),
    ("that differ in an accent", ["e", "é"]),
    ("that differ in a trailing space", ["s", "s "]),
    ("of which one begins with the other", ["p", "p:1"]),
    ("with quotes and backslashes", ["'\"\\ä", "'\"\\ö"]),
    ("with the characters of a URL", ["/a?b#c", "/a?b#d"]),
    ("that are equal after URL decoding", ["u%41+", "uA "]),
    ("that differ in punctuation", [".a-b", "_a_b"]),
    ("with wildcards", ["w_%*", "wxyz"]),
    ("with tabs and line feeds", ["\ta", "\na"]),
];

/// The JSON for a column that holds this text, or the integer with these digits.
fn as_json(column: &Column, text: &str) -> String {
    if is_text(column) {
        serde_json::Value::from(text).to_string()
    } else {
        text.to_owned()
    }
}
