//! Turns descriptors into the tables that the reader walks.

use std::collections::BTreeMap;

use protox::prost_reflect::{
    self as reflect, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, MapKey,
    MessageDescriptor,
};

use super::compile::Compiled;
use super::wire::{FIXED_32, FIXED_64, SIZED, VARINT};
use super::{Field, Kind, Number, Plan, Schema, Shape, WellKnown};
use crate::decode::{Bytes, Choices, describe, scalar};
use crate::types::Type;

const NULL: &str = "null";

/// The index of each message and each enum, by its full name.
struct Indexes(BTreeMap<String, usize>);

pub(super) fn schema(
    Compiled { file, words }: &Compiled,
    id: u64,
    choices: &Choices,
) -> Result<Schema, String> {
    let pool = file.parent_pool();
    let messages = pool
        .all_messages()
        .map(|message| message.full_name().to_owned())
        .zip(0..);
    let indexes = Indexes(
        messages
            .chain(
                pool.all_enums()
                    .map(|each| each.full_name().to_owned())
                    .zip(0..),
            )
            .collect(),
    );
    // As for Confluent's Java classes, the entry of a map has an index only if the schema spells it
    // out.
    let is_written = |inner: &MessageDescriptor| {
        !inner.is_map_entry()
            || words
                .as_ref()
                .is_none_or(|words| words.contains(inner.name()))
    };
    let plan = |message: MessageDescriptor| {
        let mut fields: Vec<_> = message
            .fields()
            .map(|field| indexes.field(&field, choices))
            .collect();
        if choices.extensions {
            fields.extend(
                message
                    .extensions()
                    .map(|extension| indexes.extension(&extension, choices)),
            );
        }
        fields.sort_by_key(|field| field.number);
        fields
            .iter_mut()
            .skip(1)
            .for_each(|field| field.label.insert(0, b','));
        Plan {
            name: message.full_name().to_owned(),
            known: WellKnown::of(message.full_name(), &fields),
            nested: message
                .child_messages()
                .filter(is_written)
                .map(|inner| indexes.of(inner.full_name()))
                .collect(),
            has_oneof: fields.iter().any(|field| field.oneof.is_some()),
            fields,
        }
    };
    let top: Vec<_> = file
        .messages()
        .map(|message| indexes.of(message.full_name()))
        .collect();
    if top.is_empty() {
        return Err("it has no message".into());
    }
    // Google's own messages are extended by options, which no record holds.
    let open: Vec<_> = pool
        .all_messages()
        .filter(|message| {
            message.extension_ranges().len() > 0 && message.package_name() != "google.protobuf"
        })
        .collect();
    let drops_extensions = !open.is_empty()
        && (!choices.extensions || open.iter().all(|message| message.extensions().len() == 0));
    Ok(Schema {
        id,
        drops_extensions,
        messages: pool.all_messages().map(plan).collect(),
        enums: pool.all_enums().map(symbols).collect(),
        top,
        bytes: choices.bytes,
    })
}

/// Of several names for a number, the first counts.
fn symbols(of: EnumDescriptor) -> BTreeMap<i32, Vec<u8>> {
    let spell = |name: &str| {
        if of.full_name() == "google.protobuf.NullValue" {
            NULL.into()
        } else {
            serde_json::json!(name).to_string().into()
        }
    };
    of.enum_descriptor_proto()
        .value
        .iter()
        .rev()
        .map(|value| (value.number(), spell(value.name())))
        .collect()
}

impl Indexes {
    fn of(&self, name: &str) -> usize {
        self.0.get(name).copied().unwrap_or(usize::MAX)
    }

    fn field(&self, field: &FieldDescriptor, choices: &Choices) -> Field {
        let written = field.field_descriptor_proto();
        let shape = match () {
            () if field.is_map() => Shape::Map,
            () if field.is_list() => Shape::List,
            () if field.supports_presence() => Shape::Optional,
            () => Shape::Plain,
        };
        let oneof = written
            .oneof_index
            .filter(|_| !written.proto3_optional())
            .and_then(|index| index.try_into().ok());
        let mut made = Field {
            oneof,
            decimal: decimal(field),
            ..self.plain(field.name(), field.number(), field.kind(), shape)
        };
        if choices.defaults && written.default_value.is_some() && oneof.is_none() {
            made.unset = default(field.default_value(), &field.kind(), choices.bytes);
        }
        made
    }

    /// It gets its full name if the message has its short one twice.
    fn extension(&self, extension: &ExtensionDescriptor, choices: &Choices) -> Field {
        let message = extension.containing_message();
        let short = extension.name();
        let is_taken = message.get_field_by_name(short).is_some()
            || message
                .extensions()
                .any(|other| other.name() == short && other != *extension);
        let shape = if extension.is_list() {
            Shape::List
        } else {
            Shape::Optional
        };
        let mut made = self.plain(
            if is_taken {
                extension.full_name()
            } else {
                short
            },
            extension.number(),
            extension.kind(),
            shape,
        );
        if choices.defaults && extension.field_descriptor_proto().default_value.is_some() {
            made.unset = default(extension.default_value(), &extension.kind(), choices.bytes);
        }
        made
    }

    fn plain(&self, name: &str, number: u32, declared: reflect::Kind, shape: Shape) -> Field {
        let number = u64::from(number);
        let kind = self.kind(declared);
        Field {
            name: name.to_owned(),
            label: format!("{}:", serde_json::json!(name)).into(),
            unset: NULL.into(),
            number,
            tag: number << 3
                | u64::from(if let Kind::Number(_, wire_type) = kind {
                    wire_type
                } else {
                    SIZED
                }),
            kind,
            shape,
            oneof: None,
            decimal: None,
        }
    }

    fn kind(&self, declared: reflect::Kind) -> Kind {
        use reflect::Kind as Declared;
        let (number, wire_type) = match declared {
            Declared::String => return Kind::String,
            Declared::Bytes => return Kind::Bytes,
            Declared::Message(message) => return Kind::Message(self.of(message.full_name())),
            Declared::Enum(symbols) => (Number::Enum(self.of(symbols.full_name())), VARINT),
            Declared::Bool => (Number::Boolean, VARINT),
            Declared::Int32 => (Number::Int32, VARINT),
            Declared::Int64 => (Number::Int64, VARINT),
            Declared::Uint32 => (Number::Uint32, VARINT),
            Declared::Uint64 => (Number::Uint64, VARINT),
            Declared::Sint32 => (Number::Zigzag32, VARINT),
            Declared::Sint64 => (Number::Zigzag64, VARINT),
            Declared::Fixed32 => (Number::Uint32, FIXED_32),
            Declared::Fixed64 => (Number::Uint64, FIXED_64),
            Declared::Sfixed32 => (Number::Int32, FIXED_32),
            Declared::Sfixed64 => (Number::Int64, FIXED_64),
            Declared::Float => (Number::Float, FIXED_32),
            Declared::Double => (Number::Double, FIXED_64),
        };
        Kind::Number(number, wire_type)
    }
}

/// The JSON of a declared default.
fn default(value: reflect::Value, kind: &reflect::Kind, spelling: Bytes) -> Vec<u8> {
    use reflect::Value;
    let mut out = Vec::new();
    match value {
        Value::Bool(value) => out = value.to_string().into(),
        Value::I32(value) => out = value.to_string().into(),
        Value::I64(value) => out = value.to_string().into(),
        Value::U32(value) => out = value.to_string().into(),
        Value::U64(value) => out = value.to_string().into(),
        Value::F32(value) => scalar::write_float(value, &mut out),
        Value::F64(value) => scalar::write_float(value, &mut out),
        Value::String(value) => crate::json::write_text(&value, &mut out),
        Value::Bytes(value) => spelling.write(&value, &mut out),
        Value::EnumNumber(number) => {
            out = kind
                .as_enum()
                .and_then(|of| symbols(of.clone()).remove(&number))
                .unwrap_or(NULL.into())
        }
        Value::Message(_) | Value::List(_) | Value::Map(_) => out = NULL.into(),
    }
    out
}

fn decimal(field: &FieldDescriptor) -> Option<Type> {
    let options = field.options();
    let (_, meta) = options
        .extensions()
        .find(|(option, _)| option.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    let parameter = |name: &str| {
        parameters
            .as_map()?
            .get(&MapKey::String(name.into()))?
            .as_str()?
            .parse()
            .ok()
    };
    Some(describe::decimal(
        parameter("precision"),
        parameter("scale")?,
    ))
}
