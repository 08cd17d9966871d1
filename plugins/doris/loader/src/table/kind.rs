//! Parses Doris's column types. Their names are those of FE `PrimitiveType.java`, and one type can
//! have different names in different replies.

use weir_sdk::schema::Clock;
use weir_table::model::{Column, Domain, Scalar};

use crate::client::statement::quote_name;

/// The number of digits of the largest LARGEINT.
const LARGEINT_DIGITS: i64 = 39;

/// The type of a Doris column, or of an item in a nested column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DorisType {
    /// The type in SQL, normalized so that each type has only one spelling.
    pub(crate) sql: String,
    pub(crate) shape: TypeShape,
}

/// The structure of a column type: a scalar, or a nested type with the types of its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TypeShape {
    Single(Scalar),
    Array(Box<DorisType>),
    /// A MAP, with the types of its keys and its values.
    Map([Box<DorisType>; 2]),
    Struct(Vec<(String, DorisType)>),
    /// An ARRAY, MAP or STRUCT whose inner types are unknown.
    Nested,
}

impl Default for TypeShape {
    fn default() -> Self {
        Self::Single(Scalar::Other)
    }
}

impl DorisType {
    /// Parses a type as Doris prints it, such as `decimalv3(12, 2)` or `array<text>`.
    pub(crate) fn parse(text: &str) -> Self {
        let text = text.trim();
        let (base, rest) = text.split_at(text.find(['(', '<']).unwrap_or(text.len()));
        let base = base.to_ascii_uppercase();
        if matches!(base.as_str(), "ARRAY" | "MAP" | "STRUCT") {
            return Self::nested(&base, rest).unwrap_or(Self {
                sql: format!("{base}{rest}"),
                shape: TypeShape::Nested,
            });
        }
        let sizes: Vec<u16> = rest
            .split(['(', ',', ')'])
            .filter_map(|size| size.trim().parse().ok())
            .collect();
        let size = sizes.first().copied().map(usize::from);
        let (sql, scalar) = match (base.as_str(), sizes.as_slice()) {
            ("BOOLEAN", _) => (base, Scalar::Boolean),
            ("TINYINT", _) => (base, Scalar::Signed(8)),
            ("SMALLINT", _) => (base, Scalar::Signed(16)),
            ("INT", _) => (base, Scalar::Signed(32)),
            ("BIGINT", _) => (base, Scalar::Signed(64)),
            ("LARGEINT", _) => (base, Scalar::Decimal(LARGEINT_DIGITS, 0)),
            ("FLOAT", _) => (base, Scalar::Float),
            ("DOUBLE", _) => (base, Scalar::Double),
            (name, &[digits, scale]) if name.starts_with("DECIMAL") => (
                format!("DECIMAL({digits},{scale})"),
                Scalar::Decimal(digits.into(), scale.into()),
            ),
            ("CHAR" | "VARCHAR", _) => (base + rest, Scalar::Text(size)),
            ("STRING" | "TEXT", _) => ("STRING".to_owned(), Scalar::Text(None)),
            ("DATE" | "DATEV2", _) => ("DATE".to_owned(), Scalar::Time(Clock::Date, 0)),
            ("DATETIME" | "DATETIMEV2" | "TIMESTAMPTZ", _) => {
                let decimals = size.unwrap_or(0);
                (
                    format!("{}({decimals})", base.trim_end_matches("V2")),
                    Scalar::Time(Clock::Utc, decimals),
                )
            }
            ("JSON" | "JSONB", _) => ("JSON".to_owned(), Scalar::Json),
            ("VARIANT", _) => (base + rest, Scalar::Json),
            _ => (base + rest, Scalar::Other),
        };
        Self {
            sql,
            shape: TypeShape::Single(scalar),
        }
    }

    /// Parses an ARRAY, MAP or STRUCT type. `rest` is the text after that word, such as
    /// `<a:int,b:text>`. Returns `None` if it is malformed, or has quotes, which belong to a
    /// comment.
    fn nested(base: &str, rest: &str) -> Option<Self> {
        let inside = rest
            .strip_prefix('<')?
            .strip_suffix('>')
            .filter(|inside| !inside.contains(['\'', '"']))?;
        let mut depth = 0;
        let mut parts = inside.split(|mark| {
            depth += i32::from(matches!(mark, '<' | '(')) - i32::from(matches!(mark, '>' | ')'));
            mark == ',' && depth == 0
        });
        let (inside, shape) = match base {
            "ARRAY" => {
                let item = Self::parse(inside);
                (item.sql.clone(), TypeShape::Array(item.into()))
            }
            "MAP" => {
                let [key, value] = [parts.next()?, parts.next()?].map(Self::parse);
                (
                    format!("{},{}", key.sql, value.sql),
                    TypeShape::Map([key, value].map(Box::new)),
                )
            }
            _ => {
                // Doris stores the names of a struct's fields in lower case.
                let field = |(name, kind): (&str, &str)| {
                    (
                        name.trim().trim_matches('`').to_lowercase(),
                        Self::parse(kind),
                    )
                };
                let fields: Vec<_> = parts
                    .map(|part| part.split_once(':').map(field))
                    .collect::<Option<_>>()?;
                let declared: Vec<_> = fields
                    .iter()
                    .map(|(name, kind)| format!("{}:{}", quote_name(name), kind.sql))
                    .collect();
                (declared.join(","), TypeShape::Struct(fields))
            }
        };
        Some(Self {
            sql: format!("{base}<{inside}>"),
            shape,
        })
    }

    /// The type's name without sizes and inner types, such as `DECIMAL` or `ARRAY`.
    pub(crate) fn base(&self) -> &str {
        self.sql.split(['(', '<']).next().unwrap_or_default()
    }

    pub(crate) fn is_nested(&self) -> bool {
        !matches!(self.shape, TypeShape::Single(_))
    }

    pub(crate) fn is_integer(&self) -> bool {
        matches!(self.shape, TypeShape::Single(Scalar::Signed(_))) || self.sql == "LARGEINT"
    }

    /// Whether the type is DATETIME. For such a column, Doris converts a time with a zone to the
    /// load's zone, and stores no zone.
    pub(crate) fn is_datetime(&self) -> bool {
        self.sql.starts_with("DATETIME")
    }

    pub(crate) fn can_be_key(&self) -> bool {
        !self.is_nested()
            && !matches!(
                self.base(),
                "FLOAT" | "DOUBLE" | "STRING" | "JSON" | "VARIANT"
            )
    }

    /// The JSON value that fills a NOT NULL column of this type in a delete. Returns `None` for a
    /// type that the sink does not know.
    pub(crate) fn zero(&self) -> Option<&'static str> {
        Some(match self.base() {
            "DATE" => r#""1970-01-01""#,
            "DATETIME" | "TIMESTAMPTZ" => r#""1970-01-01 00:00:00""#,
            "CHAR" | "VARCHAR" | "STRING" => r#""""#,
            "ARRAY" => "[]",
            "JSON" | "MAP" | "STRUCT" | "VARIANT" => "{}",
            "IPV4" => r#""0.0.0.0""#,
            "IPV6" => r#""::""#,
            _ if self.shape == TypeShape::default() => return None,
            _ => "0",
        })
    }

    /// A column of this type in the SDK's table model.
    pub(crate) fn to_model(&self, name: &str) -> Column {
        let domain = match &self.shape {
            TypeShape::Single(scalar) => Domain::Single(*scalar),
            TypeShape::Array(item) => Domain::List(item.to_model("element").into()),
            TypeShape::Map([_, value]) => Domain::Map(value.to_model("value").into()),
            TypeShape::Struct(fields) => Domain::Struct(
                fields
                    .iter()
                    .map(|(name, kind)| kind.to_model(name))
                    .collect(),
            ),
            TypeShape::Nested => Domain::default(),
        };
        Column::new(name, &self.sql, domain)
    }
}
