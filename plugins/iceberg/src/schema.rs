//! Translates between Iceberg's schemas and Weir's types. A schema stays JSON, so that adding a column keeps all else.

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use serde_json::{Value, json};
use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::files::table::{Content, Field};
use weir_sdk::formats::names::bare;
use weir_sdk::formats::types::WIDE_PRECISION;
use weir_sdk::schema::{Clock, Schema, Type};

const SINGLES: [(&str, Type); 12] = [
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
        match member(json, types.get(name).and_then(|column| column.kind.as_ref())) {
            Some(field) => Ok(field),
            None if json["required"] != true && json["write-default"].is_null() => {
                Ok(Field { name: name.to_owned(), id: None, required: false, default: None, content: Content::Unsupported })
            }
            None => Err(refused(format!("Weir cannot write the type of the column {name:?}; make it optional, without a default"))),
        }
    };
    schema["fields"].as_array().into_iter().flatten().map(column).collect()
}

fn member(json: &Value, given: Option<&Type>) -> Option<Field> {
    let content = content(&json["type"], given)?;
    let default = match (&json["write-default"], &content) {
        (Value::Null, _) => None,
        (Value::String(number), Content::Single(Type::Decimal(..), _)) => Some(number.clone()),
        (Value::String(hex), Content::Single(Type::Bytes, _)) => {
            Some(json!(BASE64.encode(&HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?)).to_string())
        }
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
    let inner = if let Some(Type::List(inner) | Type::Map(inner)) = given { Some(&**inner) } else { None };
    let part = |name: &str, given| {
        let (id, required) = (Some(id(&json[format!("{name}-id")])?), name == "key" || json[format!("{name}-required")] == true);
        Some(Field { name: name.to_owned(), id, required, default: None, content: content(&json[name], given)? })
    };
    let members = if let Some(Type::Struct(members)) = given { members.as_slice() } else { &[] };
    let inside = |json: &Value| member(json, members.iter().find(|(name, _)| json["name"] == *name).map(|(_, kind)| kind));
    Some(match json.get("type").unwrap_or(json).as_str()? {
        "list" => Content::List(part("element", inner)?.into()),
        "map" => Content::Map([part("key", None).filter(|key| matches!(key.content, Content::Single(..)))?, part("value", inner)?].into()),
        "struct" => Content::Struct(json["fields"].as_array().filter(|all| !all.is_empty())?.iter().map(inside).collect::<Option<_>>()?),
        name => match (single(name)?, given) {
            ((Type::Bytes, length), Some(Type::HexBytes)) => Content::Single(Type::HexBytes, length),
            ((Type::String, _), Some(given)) if given.is_nested() || *given == Type::Json => Content::Single(Type::Json, None),
            ((kind, length), _) => Content::Single(kind, length),
        },
    })
}

/// With the length of `fixed`.
fn single(name: &str) -> Option<(Type, Option<usize>)> {
    match name.strip_prefix("fixed[") {
        Some(length) => Some((Type::Bytes, Some(length.strip_suffix(']')?.trim().parse().ok()?))),
        None if name.starts_with("decimal(") => {
            Some((name.parse().ok().filter(|kind| matches!(kind, Type::Decimal(..=WIDE_PRECISION, _)))?, None))
        }
        None => SINGLES.into_iter().find(|(own, _)| *own == name).map(|(_, kind)| (kind, None)),
    }
}

fn id(json: &Value) -> Option<i32> {
    json.as_i64()?.try_into().ok()
}

/// Each field outside of lists and maps, by its path with dots.
pub(crate) fn paths(fields: &[Field]) -> Vec<(String, &Field)> {
    let mut all: Vec<_> = fields.iter().map(|field| (field.name.clone(), field)).collect();
    for outer in fields {
        if let Content::Struct(inner) = &outer.content {
            all.extend(paths(inner).into_iter().map(|(path, field)| (format!("{}.{path}", outer.name), field)));
        }
    }
    all
}

/// Adds optional fields to a schema, also inside its structs.
pub(crate) struct Growth {
    pub(crate) last_id: i32,
    /// The path and the type of each.
    pub(crate) added: Vec<String>,
}

impl Growth {
    pub(crate) fn members(&mut self, json: &mut Value, wanted: &[(String, Type)], path: &str) -> Result<(), Error> {
        let Some(Value::Array(fields)) = json.get_mut("fields") else { return Ok(()) };
        for (name, kind) in wanted {
            if let Some(own) = fields.iter_mut().find(|own| own["name"] == *name).and_then(|own| own.get_mut("type")) {
                self.inside(own, kind, &format!("{path}{name}."))?;
                continue;
            }
            let is_similar = |old: &&str| {
                old.to_lowercase() == name.to_lowercase() || bare(old) == bare(name) && wanted.iter().all(|(other, _)| other != old)
            };
            if let Some(old) = fields.iter().filter_map(|own| own["name"].as_str()).find(is_similar) {
                return Err(refused(format!(
                    "the field {name:?} differs from the column {old:?} only in case or spacing; rename one of them"
                )));
            }
            fields.push(self.field(name, kind));
            self.added.push(format!("{path}{name} {kind}"));
        }
        Ok(())
    }

    fn inside(&mut self, json: &mut Value, kind: &Type, path: &str) -> Result<(), Error> {
        match kind {
            Type::Struct(members) => self.members(json, members, path),
            Type::List(inner) if let Some(element) = json.get_mut("element") => self.inside(element, inner, path),
            Type::Map(inner) if let Some(value) = json.get_mut("value") => self.inside(value, inner, path),
            _ => Ok(()),
        }
    }

    fn field(&mut self, name: &str, kind: &Type) -> Value {
        json!({ "id": self.next_id(), "name": name, "required": false, "type": self.kind(kind) })
    }

    /// JSON and a decimal beyond 38 digits become strings, as in the other sinks of Parquet.
    fn kind(&mut self, kind: &Type) -> Value {
        match kind {
            Type::List(item) => {
                json!({ "type": "list", "element-id": self.next_id(), "element-required": false, "element": self.kind(item) })
            }
            Type::Map(value) => {
                let (key_id, id, value) = (self.next_id(), self.next_id(), self.kind(value));
                json!({ "type": "map", "key-id": key_id, "key": "string", "value-id": id, "value-required": false, "value": value })
            }
            Type::Struct(all) => {
                json!({ "type": "struct", "fields": Value::from_iter(all.iter().map(|(name, kind)| self.field(name, kind))) })
            }
            Type::Decimal(..=WIDE_PRECISION, _) => kind.to_string().into(),
            Type::HexBytes => self.kind(&Type::Bytes),
            Type::Time(clock, Some(_)) => self.kind(&Type::time(*clock)),
            _ => SINGLES.iter().find(|(_, own)| own == kind).map_or("string", |(name, _)| name).into(),
        }
    }

    fn next_id(&mut self) -> i32 {
        self.last_id += 1;
        self.last_id
    }
}
