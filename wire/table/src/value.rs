//! The values that the reader passes to a dialect.

use weir_formats::Value as Parsed;
use weir_formats::json::{self, quick};

/// The reason for rejecting text that is not valid UTF-8, or has half of a surrogate pair.
pub const NOT_UNICODE: &str = "the string is not valid Unicode";

/// A field's value, as a [`Dialect`](crate::Dialect) receives it. Only `Json` is guaranteed to be UTF-8.
#[derive(Clone, Copy)]
pub enum Value<'a> {
    /// JSON's `null`, CSV's unquoted `\N`, or an empty CSV field without quotes for a column that
    /// allows NULL.
    Null,
    /// The column gets its default: the record lacks the field, and the configuration has
    /// `missing_fields: default`.
    Default,
    /// The value does not matter: the record is a delete, and the column is not part of the key,
    /// the version or the delete marker.
    Unused,
    /// A CSV field. An empty field may stand for NULL.
    Cell(&'a [u8]),
    /// A JSON string, with its escapes decoded.
    Text(&'a [u8]),
    /// A JSON string without a control character, a double quote or a backslash.
    PlainText(&'a [u8]),
    /// A JSON number or boolean, as written.
    Literal(&'a [u8]),
    /// A JSON object or list. A column that [takes JSON](crate::Dialect::takes_json) receives every value
    /// except `null` in this form.
    Json(&'a str),
}

impl<'a> Value<'a> {
    /// Converts the value for a [`Checker`](crate::model::Checker). `Default` and `Unused` become a
    /// missing value. Fails if the value is not UTF-8.
    #[inline]
    pub fn parsed(self) -> Result<Parsed<'a>, &'static str> {
        let text = |bytes| json::utf8(bytes).map_err(|_| NOT_UNICODE);
        Ok(match self {
            Self::Null => Parsed::Null,
            Self::Default | Self::Unused => Parsed::Missing,
            Self::Cell(bytes) | Self::Text(bytes) | Self::PlainText(bytes) => {
                Parsed::Text(text(bytes)?.into())
            }
            Self::Literal(word @ [b't' | b'f', ..]) => Parsed::Boolean(text(word)?),
            Self::Literal(number) => Parsed::Number(text(number)?),
            Self::Json(written) => json::value(written).ok_or(NOT_UNICODE)?,
        })
    }
}

/// Decodes the valid JSON value `written`. `is_plain` says that a string has no escapes; any other
/// string is unescaped into `text`. Returns `None` for half of a surrogate pair.
#[inline(always)]
pub fn value_of<'a>(
    written: &'a str,
    is_plain: bool,
    takes_json: bool,
    text: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    Some(match written.as_bytes() {
        [b'n', ..] => Value::Null,
        [first, ..] if matches!(first, b'{' | b'[') || takes_json => Value::Json(written),
        [b'"', inside @ .., _] if is_plain => Value::Text(inside),
        [b'"', inside @ .., _] => {
            text.clear();
            quick::unescape(inside, text)?;
            Value::Text(text)
        }
        literal => Value::Literal(literal),
    })
}

/// Decodes `written`, which must be valid JSON such as an item of a list, and passes its value to
/// `then`.
#[inline]
pub fn decode<E: From<&'static str>>(
    written: &str,
    then: impl FnOnce(Value<'_>) -> Result<(), E>,
) -> Result<(), E> {
    then(value_of(written, false, false, &mut Vec::new()).ok_or(NOT_UNICODE)?)
}
