//! Translates between Iceberg's schemas and Weir's types. A schema stays JSON, so that adding a
//! column keeps all else.

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use serde_json::{Value, json};
use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::files::table::{Content, Field};
use weir_sdk::formats::types::WIDE_PRECISION;
use weir_sdk::schema::{Clock, Schema, Type};

pub(crate) const SINGLES: [(&str, Type); 12] = [
    ("boolean", Type::Boolean),
    ("int", Type::Int),
    ("long", Type::Long),
    ("float", Type::Float),
    ("double", Type::Double),
    ("string", Type::String),
    ("binary", Type::Bytes),
    ("uuid", Type::Uuid),
    ("date", Type::time(Clock::Date)),
    ("time", Type::time(Clock::TimeOfDay)),
    ("timestamp", Type::time(Clock::Local)),
    ("timestamptz", Type::time(Clock::Utc)),
];

/// The table says what the columns are. The records' types only say how bytes and JSON are spelled.
pub(crate) fn fields(schema: &Value, types: &Schema) -> Result<Vec<Field>, Error> {
    let column = |json: &Value| {
        let name = json["name"].as_str().unwrap_or_default();
        match member(
            json,
            types.get(name).and_then(|column| column.kind.as_ref()),
        ) {
            Some(field) => Ok(field),
            None if json["required"] != true && json["write-default"].is_null() => Ok(Field {
                name: name.to_owned(),
                id: None,
                required: false,
                default: None,
                content: Content::Unsupported,
            }),
            None => Err(refused(format!(
                "Weir cannot write the type of the column {name:?}; make it optional, without a \
                 default"
            ))),
        }
    };
    crate::model::fields(schema).map(column).collect()
}

fn member(json: &Value, given: Option<&Type>) -> Option<Field> {
    let content = content(&json["type"], given)?;
    let default = match (&json["write-default"], &content) {
        (Value::Null, _) => None,
        (Value::String(number), Content::Single(Type::Decimal(..), _)) => Some(number.clone()),
        (Value::String(hex), Content::Single(Type::Bytes, _)) => Some(
            json!(BASE64.encode(&HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?)).to_string(),
        ),
        (value, Content::Single(..)) => Some(value.to_string()),
        _ => return None,
    };
    Some(Field {
        name: json["name"].as_str()?.to_owned(),
        id: Some(id(&json["id"])?),
        required: json["required"] == true,
        default,
        content,
    })
}

fn content(json: &Value, given: Option<&Type>) -> Option<Content> {
    let inner = if let Some(Type::List(inner) | Type::Map(inner)) = given {
        Some(&**inner)
    } else {
        None
    };
    let part = |name: &str, given| {
        let id = Some(id(&json[format!("{name}-id")])?);
        let required = name == "key" || json[format!("{name}-required")] == true;
        Some(Field {
            name: name.to_owned(),
            id,
            required,
            default: None,
            content: content(&json[name], given)?,
        })
    };
    let members = if let Some(Type::Struct(members)) = given {
        members.as_slice()
    } else {
        &[]
    };
    let inside = |json: &Value| {
        member(
            json,
            members
                .iter()
                .find(|(name, _)| json["name"] == *name)
                .map(|(_, kind)| kind),
        )
    };
    Some(match json.get("type").unwrap_or(json).as_str()? {
        "list" => Content::List(part("element", inner)?.into()),
        "map" => Content::Map(
            [
                part("key", None).filter(|key| matches!(key.content, Content::Single(..)))?,
                part("value", inner)?,
            ]
            .into(),
        ),
        "struct" => Content::Struct(
            json["fields"]
                .as_array()
                .filter(|all| !all.is_empty())?
                .iter()
                .map(inside)
                .collect::<Option<_>>()?,
        ),
        name => match (single(name)?, given) {
            ((Type::Bytes, length), Some(Type::HexBytes)) => {
                Content::Single(Type::HexBytes, length)
            }
            ((Type::String, _), Some(given)) if given.is_nested() || *given == Type::Json => {
                Content::Single(Type::Json, None)
            }
            ((kind, length), _) => Content::Single(kind, length),
        },
    })
}

/// With the length of `fixed`.
pub(crate) fn single(name: &str) -> Option<(Type, Option<usize>)> {
    match name.strip_prefix("fixed[") {
        Some(length) => Some((
            Type::Bytes,
            Some(length.strip_suffix(']')?.trim().parse().ok()?),
        )),
        None if name.starts_with("decimal(") => Some((
            name.parse()
                .ok()
                .filter(|kind| matches!(kind, Type::Decimal(..=WIDE_PRECISION, _)))?,
            None,
        )),
        None => SINGLES
            .into_iter()
            .find(|(own, _)| *own == name)
            .map(|(_, kind)| (kind, None)),
    }
}

fn id(json: &Value) -> Option<i32> {
    json.as_i64()?.try_into().ok()
}

/// Each field outside of lists and maps, by its path with dots.
pub(crate) fn paths(fields: &[Field]) -> Vec<(String, &Field)> {
    let mut all: Vec<_> = fields
        .iter()
        .map(|field| (field.name.clone(), field))
        .collect();
    for outer in fields {
        if let Content::Struct(inner) = &outer.content {
            all.extend(
                paths(inner)
                    .into_iter()
                    .map(|(path, field)| (format!("{}.{path}", outer.name), field)),
            );
        }
    }
    all
}
