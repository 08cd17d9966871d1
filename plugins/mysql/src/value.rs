//! Writes values as SQL, and rejects those that the server would change without a warning.

mod json;
mod number;
mod time;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::table::geometry::Geometry;
use weir_table::changes::Part;
use weir_table::model::Scalar;
use weir_table::number::{Guard, with_point};
use weir_table::time::Shape;
use weir_table::{DecimalMark, Fill, bytes};

use crate::config::Config;
use crate::session::Session;
use crate::sql::{name, write_text};
use crate::table::catalogue::Column;
use number::Numeric;
pub(crate) use number::write_bits;
use time::TimeColumn;

type Checked = Result<(), weir_table::Misfit>;

const SHAPES: [&str; 9] = [
    "geometry",
    "point",
    "linestring",
    "polygon",
    "multipoint",
    "multilinestring",
    "multipolygon",
    "geomcollection",
    "geometrycollection",
];
const TRIMMED: &str =
    "a CHAR column would drop the spaces at the end; use VARCHAR, or trim them in a `map` step";
const NO_MEMBER: &str = "the value does not exactly match a member of the ENUM";
const NO_MEMBERS: &str =
    "the value is not a list of the SET's members, written exactly and separated by commas";
const NO_SHAPE: &str =
    "a spatial column needs an object with `wkb` in base64 and `srid`, as Debezium writes";
const PADDED: &str = "a BINARY column would pad a shorter value with zeros; use VARBINARY";
const NO_KEY: &str =
    "the value is missing or null, but every record needs its primary key and its version";

pub(crate) struct Type {
    rule: Rule,
    /// The column's index among the written columns.
    pub(crate) place: usize,
    /// Whether the column is NOT NULL, and has no default.
    pub(crate) is_required: bool,
    /// The reason to reject NULL, in cases where the server might accept it.
    pub(crate) no_null: Option<&'static str>,
    /// The reason to reject a record that lacks the field.
    pub(crate) no_default: Option<&'static str>,
    /// Whether a null is written as the JSON document `null`, and not as SQL's NULL.
    pub(crate) has_null_document: bool,
    /// Whether a JSON string holds Debezium's bits in base64, and not a number.
    pub(crate) has_encoded_bits: bool,
    fill: Fill,
    decimal_mark: Option<DecimalMark>,
    pub(crate) guard: Guard,
}

/// How a single value is written.
enum Rule {
    Text,
    Char,
    /// MariaDB's INET4, INET6 and UUID types, whose values the server validates.
    Parsed,
    Enum(Vec<String>),
    Set(Vec<String>),
    Geometry,
    /// MySQL stores the numbers of JSON as floats, and MariaDB keeps their text.
    Json {
        checks_numbers: bool,
    },
    Bytes {
        decoder: Option<bytes::Decoder>,
        length: Option<usize>,
    },
    Number {
        kind: Numeric,
        round: bool,
    },
    Year,
    Time(TimeColumn),
}

impl Type {
    pub(crate) fn of(column: &Column, config: &Config, db: &Session) -> Result<Self, Error> {
        let Column {
            fill,
            not_null,
            kind,
            ..
        } = column;
        let keys = &config.options.keys;
        let no_null = match () {
            () if *fill == Fill::Sequence => Some(
                "NULL would become a new AUTO_INCREMENT value; to let the server number all rows, \
                 remove the column from `columns`",
            ),
            () if *not_null && kind.base == "timestamp" => Some("the column is NOT NULL"),
            () => None,
        };
        let is_required = *not_null && *fill == Fill::Null;
        let no_default = match () {
            () if is_required => Some("the field is missing, and the column has no default"),
            () if *fill == Fill::Sequence && config.stages() => Some(
                "the field is missing, and a staging table cannot generate the row's \
                 AUTO_INCREMENT value",
            ),
            () => None,
        };
        let rule = Rule::of(column, config, db)?;
        if keys.version.as_ref() == Some(&column.name)
            && !matches!(rule, Rule::Number { .. } | Rule::Time(..))
        {
            return Err(refused(format!(
                "column {} is a {}; `version` needs a number or a time",
                name(&column.name),
                kind.full
            )));
        }
        let has_null_document = *not_null && kind.base == "json" && keys.takes_null_as_json();
        let has_encoded_bits = matches!(
            rule,
            Rule::Number {
                kind: Numeric::Bits,
                ..
            }
        ) && config.bytes().is_some();
        Ok(Self {
            rule,
            place: 0,
            has_null_document,
            has_encoded_bits,
            is_required,
            no_null,
            no_default,
            fill: *fill,
            decimal_mark: keys.decimal_mark,
            guard: keys.guard(&column.name, kind.scalar()),
        })
    }

    /// Sets the column's position in a row, and its role in an upsert.
    pub(crate) fn assign(&mut self, place: usize, part: Part) {
        self.place = place;
        if matches!(part, Part::Key | Part::Version) {
            self.no_null = Some(NO_KEY);
            self.no_default = (self.fill != Fill::Default).then_some(NO_KEY);
        }
    }

    /// See [`Dialect::set_local`](weir_table::Dialect::set_local).
    pub(crate) fn set_local(&self, is_local: bool) {
        if let Rule::Time(column) = &self.rule {
            column.is_local.set(is_local);
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        matches!(self.rule, Rule::Json { .. } | Rule::Geometry)
    }

    /// Whether the empty string is a valid value. Otherwise an empty CSV field means NULL.
    pub(crate) fn has_empty(&self) -> bool {
        match &self.rule {
            Rule::Text | Rule::Char | Rule::Set(_) | Rule::Bytes { length: None, .. } => true,
            Rule::Enum(members) => members.iter().any(String::is_empty),
            _ => false,
        }
    }

    /// The SQL for the column's default. An `AUTO_INCREMENT` column needs NULL, because `DEFAULT`
    /// stores 0 under `NO_AUTO_VALUE_ON_ZERO`.
    pub(crate) fn default(&self) -> &'static str {
        if self.fill == Fill::Sequence {
            "null"
        } else {
            "default"
        }
    }

    /// A value for a required column in the row of a soft delete.
    pub(crate) fn zero(&self) -> Option<&'static str> {
        Some(match self.rule {
            Rule::Text | Rule::Char | Rule::Set(_) | Rule::Bytes { .. } => "''",
            Rule::Number { .. } | Rule::Year => "0",
            Rule::Enum(_) => "1",
            Rule::Json { .. } => "'null'",
            Rule::Time(ref column) => column.zero(),
            Rule::Parsed | Rule::Geometry => return None,
        })
    }

    /// Appends a string or a CSV field.
    #[inline(always)]
    pub(crate) fn write_string(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        match &self.rule {
            Rule::Text => write_text(value, out),
            Rule::Number { .. } if self.decimal_mark.is_some() || value.contains(&b',') => {
                self.write(with_point(value, self.decimal_mark)?.as_bytes(), out)
            }
            _ => self.write(value, out),
        }
    }

    /// Appends a number or a boolean of JSON, or the text of a JSON column.
    #[inline(always)]
    pub(crate) fn write(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        match &self.rule {
            Rule::Number { kind, round } => kind.write(value, *round, out),
            Rule::Time(column) => column.write(value, out),
            _ => self.write_other(value, out),
        }
    }

    /// Appends a value for one of the rarer column types. This function is not inlined, so that the
    /// loop over a row's values stays small and fast.
    #[inline(never)]
    fn write_other(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        match &self.rule {
            Rule::Geometry => write_geometry(value, out),
            Rule::Set(members)
                if !value.is_empty()
                    && !value
                        .split(|byte| *byte == b',')
                        .all(|one| is_member(one, members)) =>
            {
                Err(NO_MEMBERS.into())
            }
            Rule::Bytes { decoder, length } => write_bytes(value, *decoder, *length, out),
            Rule::Char if value.ends_with(b" ") => Err(TRIMMED.into()),
            Rule::Enum(members) if !is_member(value, members) => Err(NO_MEMBER.into()),
            Rule::Year
                if !matches!(value, [b'1' | b'2', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9']) =>
            {
                Err("a year must have four digits".into())
            }
            Rule::Json {
                checks_numbers: true,
            } => json::write(value, out),
            Rule::Text
            | Rule::Char
            | Rule::Parsed
            | Rule::Enum(_)
            | Rule::Set(_)
            | Rule::Year
            | Rule::Json { .. } => write_text(value, out),
            Rule::Number { .. } | Rule::Time(_) => self.write(value, out),
        }
    }
}

impl Rule {
    fn of(
        Column {
            name: column, kind, ..
        }: &Column,
        config: &Config,
        db: &Session,
    ) -> Result<Self, Error> {
        let keys = &config.options.keys;
        let decoder = config.bytes();
        let scale = kind.scale;
        let round = keys.round.contains(column);
        let number = |kind| Self::Number { kind, round };
        Ok(match (kind.scalar(), kind.base.as_str()) {
            (Scalar::Text(_), "char") => Self::Char,
            (Scalar::Text(_), _) => Self::Text,
            (Scalar::Uuid, _) | (_, "inet4" | "inet6") => Self::Parsed,
            (Scalar::Json, _) => Self::Json {
                checks_numbers: !db.server.is_mariadb() && !round,
            },
            (Scalar::Bytes, base) => Self::Bytes {
                decoder,
                length: kind.max_bytes.filter(|_| base == "binary"),
            },
            (Scalar::Signed(_) | Scalar::Unsigned(_), _) => number(Numeric::Integer),
            (Scalar::Decimal(..), _) => number(Numeric::Decimal(scale.unwrap_or_default())),
            (Scalar::Time(clock, decimals), base) => {
                let shape = Shape {
                    zone: false,
                    ..Shape::of(clock, decimals, round, keys.spelling())
                };
                let session_offset = (base == "timestamp").then_some(db.offset);
                Self::Time(TimeColumn::new(shape, session_offset, &config.zone))
            }
            (_, "float") => number(Numeric::Float(scale)),
            (_, "double") => number(Numeric::Double(scale)),
            (_, "enum") => Self::Enum(members(&kind.full)),
            (_, "set") => Self::Set(members(&kind.full)),
            (_, base) if SHAPES.contains(&base) => Self::Geometry,
            (_, "bit") if kind.full == "bit(1)" => number(Numeric::Bit),
            (_, "bit") => number(Numeric::Bits),
            (_, "year") => Self::Year,
            _ => {
                return Err(refused(format!(
                    "column {} is a {}, which may change values silently; use another type, or \
                     list the column in `omit`",
                    name(column),
                    kind.full
                )));
            }
        })
    }
}

fn write_bytes(
    value: &[u8],
    decoder: Option<bytes::Decoder>,
    length: Option<usize>,
    out: &mut Vec<u8>,
) -> Checked {
    let decoded = decoder
        .map(|decoder| -> Result<_, weir_table::Misfit> {
            decoder.check_encoding(value)?;
            decoder.decode(value).ok_or(
                "the value is not base64, or not hexadecimal with `binary: hex`; to store its own \
                 bytes, set `binary: text`"
                    .into(),
            )
        })
        .transpose()?;
    let value = decoded.as_deref().unwrap_or(value);
    if length.is_some_and(|length| value.len() < length) {
        return Err(PADDED.into());
    }
    out.extend_from_slice(b"x'");
    bytes::write_hex(value, out);
    out.push(b'\'');
    Ok(())
}

/// Writes the server's internal format: the SRID, and then the well-known binary (WKB).
fn write_geometry(value: &[u8], out: &mut Vec<u8>) -> Checked {
    let Geometry { wkb, srid } = str::from_utf8(value)
        .ok()
        .and_then(Geometry::of)
        .ok_or(NO_SHAPE)?;
    write_bytes(&[&srid.to_le_bytes()[..], &wkb].concat(), None, None, out)
}

fn is_member(value: &[u8], members: &[String]) -> bool {
    members.iter().any(|member| member.as_bytes() == value)
}

/// Reads a type such as `enum('a','b''c')`.
pub(crate) fn members(definition: &str) -> Vec<String> {
    let mut members = Vec::new();
    let mut letters = definition.chars().peekable();
    while letters.any(|letter| letter == '\'') {
        let next = || match letters.next()? {
            '\'' => letters.next_if_eq(&'\''),
            '\\' => letters.next().map(|escaped| match escaped {
                'n' => '\n',
                'r' => '\r',
                '0' => '\0',
                other => other,
            }),
            letter => Some(letter),
        };
        members.push(std::iter::from_fn(next).collect());
    }
    members
}
