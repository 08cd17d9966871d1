//! The rule for one field: checks each of its values against its declared type and its column.

use weir_formats::{Value, json};

use super::validator::ValueEdit;
use super::{Checker, Column, Fault, Options, OrdinaryValues, Scalar};
use crate::number::Guard;
use crate::{Reason, Unknown};
use weir_contract::schema;

/// The checks and rewrites that the values of one field need.
#[derive(Default)]
pub(super) struct FieldRule {
    /// The field's name in the records.
    pub(super) field: String,
    /// A column that holds exactly the field's type, with the name of the real column.
    pub(super) typed_column: Column,
    /// Whether the field is part of the key or is the version, so that it matters in a delete.
    pub(super) is_key: bool,
    /// Whether the values must be checked against the field's declared type.
    pub(super) is_declared: bool,
    /// Whether a record is rejected if the field is missing or null.
    pub(super) is_required: bool,
    /// Whether to reject a word, such as `NA`, because the column holds numbers or times.
    pub(super) refuses_words: bool,
    /// Whether text may use a syntax that only the server reads, such as `{1,2}` for an array.
    pub(super) allows_server_syntax: bool,
    /// The values that the real column holds, if it is narrower than the field's type.
    pub(super) narrow: Option<Column>,
    /// The parts of the real column that would store text as a number.
    pub(super) numerals: Option<Column>,
    /// The path of each part in `narrow` or `numerals`, with a message that describes the mismatch
    /// and gives the statement that fixes it.
    pub(super) remedies: Vec<(String, String)>,
    /// The statement that makes the column nullable, if it is `NOT NULL` and the field is optional.
    pub(super) drop_not_null_sql: Option<String>,
    /// The message for any value of the field, if the column would change each of them.
    pub(super) mismatch: Option<String>,
    /// How the field's values are rewritten for the column.
    pub(super) edit: Option<ValueEdit>,
    /// Whether a time that arrives as a number stays a number, because its column is numeric.
    pub(super) keeps_numeric_times: bool,
}

/// Why a value cannot be written. Each variant holds the message for the user.
pub(super) enum Violation {
    /// The value violates its own type, so the record is rejected.
    BadRecord(Reason),
    /// The value is valid, but the table cannot hold it.
    TableMismatch(String),
}

impl FieldRule {
    pub(super) fn new(field: &schema::Column, column: &str) -> Self {
        let typed_column = field.kind.as_ref().map_or_else(
            || Column::new(column, "", Scalar::Other),
            |kind| Column::of(column, kind),
        );
        Self {
            field: field.name.clone(),
            typed_column,
            ..Self::default()
        }
    }

    /// Returns the rule, or `None` if it neither checks nor rewrites anything.
    pub(super) fn if_needed(self) -> Option<Self> {
        let checks = self.is_declared || self.is_required || self.may_stop();
        (checks || self.edit.is_some() || self.keeps_numeric_times).then_some(self)
    }

    /// Whether a value of this field can show that the table must change, and so stop the pipeline.
    pub(super) fn may_stop(&self) -> bool {
        self.mismatch.is_some()
            || self.narrow.is_some()
            || self.numerals.is_some()
            || self.drop_not_null_sql.is_some()
    }

    /// JSON values that [`FieldRule::check_value`] accepts, and that need no rewrite.
    pub(super) fn ordinary_values(&self) -> OrdinaryValues {
        // The ordinary values of a JSON field are objects and lists, which `ScalarToText` leaves.
        if self.mismatch.is_some() || self.edit.is_some_and(|it| it != ValueEdit::ScalarToText) {
            return OrdinaryValues::NONE;
        }
        let mut values = OrdinaryValues::of(&self.typed_column.domain);
        for column in self.narrow.iter().chain(&self.numerals) {
            values = values.and(OrdinaryValues::of(&column.domain));
        }
        if self.is_required || self.drop_not_null_sql.is_some() {
            values = values.without_null();
        }
        values
    }

    pub(super) fn check_value(
        &self,
        value: &Value<'_>,
        checker: Checker<'_>,
        options: &Options,
    ) -> Result<(), Violation> {
        let Column {
            name,
            sql: kind,
            domain,
            ..
        } = &self.typed_column;
        let is_cell = options.header.is_some();
        let is_empty = is_cell && matches!(value, Value::Text(text) if text.is_empty());
        let is_null = matches!(value, Value::Null | Value::Missing)
            || (is_empty && domain.scalar() != Some(Scalar::Text(None)));
        if is_null && self.is_required {
            return Err(Violation::BadRecord(format!(
                "column {name}: the field is missing or null, but `types` says that it is required"
            ).into()));
        }
        if let Some(sql) = &self.drop_not_null_sql
            && *value == Value::Null
        {
            return Err(Violation::TableMismatch(format!(
                "the column {name:?} cannot hold the value of a record, which is null; run: {sql}"
            )));
        }
        if is_null || is_empty {
            return Ok(());
        }
        if let Some(mismatch) = &self.mismatch {
            return Err(Violation::TableMismatch(mismatch.clone()));
        }
        if self.refuses_words && matches!(value, Value::Text(text) if is_word(text)) {
            return Err(Violation::BadRecord(
                format!("column {name}: its type is {kind:.200}, but the value is a word").into(),
            ));
        }
        let as_declared = || match value {
            Value::Text(text) if self.allows_server_syntax && !text.starts_with('[') => Ok(()),
            Value::Text(text) if is_cell && domain.scalar() == Some(Scalar::Json) => {
                json::check(text.as_bytes(), json::Depth::Any).map_err(|_| Fault {
                    path: name.clone(),
                    why: "the value is not valid JSON".into(),
                })
            }
            _ => Checker {
                is_declared: true,
                checks_fields: options.rules.unknown_fields == Unknown::Reject,
                ..checker
            }
            .check(&self.typed_column, value),
        };
        let as_cell = || match (value, domain.scalar()) {
            (Value::Text(text), Some(scalar)) if is_cell => Guard::new(
                scalar,
                checker.round.contains(name),
                checker.spelling.decimal_mark,
            )
            .check(text.as_bytes(), true)
            .map_err(|why| Fault {
                path: name.clone(),
                why,
            }),
            _ => Ok(()),
        };
        if self.is_declared {
            as_declared().and_then(|()| as_cell()).map_err(|fault| {
                Violation::BadRecord(match options.advice_for_values {
                    Some(advice) => {
                        format!("column {}: {}; {advice}", fault.path, fault.why.what).into()
                    }
                    None => Reason::from(fault)
                        .reworded(|fault| format!("{fault}; its declared type is {kind:.200}")),
                })
            })?;
        }
        let Err(Fault { path, .. }) = self
            .narrow
            .iter()
            .chain(&self.numerals)
            .try_for_each(|column| checker.check(column, value))
        else {
            return Ok(());
        };
        // A wider column would not help a value that is invalid for the field's own type. Such a
        // value passes here, and the sink rejects it.
        let is_within = |part: &str| {
            path.strip_prefix(part)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        if let Some((part, remedy)) = self.remedies.iter().find(|(part, _)| is_within(part))
            && checker.check(&self.typed_column, value).is_ok()
        {
            return Err(Violation::TableMismatch(format!(
                "the column {part:?} {remedy}"
            )));
        }
        Ok(())
    }
}

/// Whether text has no digit, and is none of the words that a server or a sink reads as a number or
/// a time.
fn is_word(text: &str) -> bool {
    const VALUES: [&str; 12] = [
        "",
        "nan",
        "inf",
        "infinity",
        "true",
        "false",
        "epoch",
        "now",
        "today",
        "tomorrow",
        "yesterday",
        "allballs",
    ];
    let bare = text
        .trim()
        .strip_prefix(['+', '-'])
        .filter(|rest| !rest.is_empty())
        .unwrap_or(text.trim());
    !text.contains(|letter: char| letter.is_ascii_digit())
        && !VALUES.iter().any(|value| value.eq_ignore_ascii_case(bare))
}
