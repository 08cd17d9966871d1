//! The schema id that a registry's serializer puts before a key or a value, or into a header.
//! Confluent's manual describes it under "Wire format".

use std::fmt;

/// The header that holds the id of a value's schema.
pub const VALUE_HEADER: &[u8] = b"__value_schema_id";
/// The header that holds the id of a key's schema.
pub const KEY_HEADER: &[u8] = b"__key_schema_id";

/// Names a schema in a registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    /// Valid in one registry.
    Number(u32),
    /// Valid in all.
    Guid(u128),
    /// Apicurio's id of an artifact's version.
    Global(u64),
    /// Apicurio's id of a schema's text.
    Content(u64),
}

/// The id in one of the headers of Apicurio's serializers. The key or the value then has no prefix.
pub fn in_apicurio_header<'a>(
    is_key: bool,
    header: impl Fn(&[u8]) -> Option<&'a [u8]>,
) -> Option<SchemaId> {
    let [global, content] = match is_key {
        true => ["apicurio.key.globalId", "apicurio.key.contentId"],
        false => ["apicurio.value.globalId", "apicurio.value.contentId"],
    };
    let id = |name: &str| {
        let bytes = header(name.as_bytes()).filter(|bytes| (1..=8).contains(&bytes.len()))?;
        Some(bytes.iter().fold(0, |id, byte| id << 8 | u64::from(*byte)))
    };
    id(global)
        .map(SchemaId::Global)
        .or_else(|| id(content).map(SchemaId::Content))
}

/// Like [`open`], for Apicurio's prefix: a zero byte, and a global id in eight bytes.
pub fn open_apicurio(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    bytes
        .strip_prefix(&[0])?
        .split_first_chunk()
        .map(|(id, rest)| (SchemaId::Global(u64::from_be_bytes(*id)), rest))
}

/// Whether it begins as the serializers of AWS Glue write: a version, a compression, and an id of
/// 16 bytes.
pub fn is_of_glue(bytes: &[u8]) -> bool {
    matches!(bytes, [3, 0 | 5, rest @ ..] if rest.len() >= 16)
}

/// The schema id and the encoded value, if there is an id. With an id in `header`, the value has no
/// prefix, and may begin with any byte.
#[inline]
pub fn open<'a>(bytes: &'a [u8], header: Option<&[u8]>) -> Option<(SchemaId, &'a [u8])> {
    match header {
        Some(header) => prefix(header).map(|(id, _)| (id, bytes)),
        None => prefix(bytes),
    }
}

/// The id at the start of a key, a value or a header, and the bytes behind it.
#[inline]
pub fn prefix(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => rest
            .split_first_chunk()
            .map(|(id, rest)| (SchemaId::Number(u32::from_be_bytes(*id)), rest)),
        (1, rest) => rest
            .split_first_chunk()
            .map(|(id, rest)| (SchemaId::Guid(u128::from_be_bytes(*id)), rest)),
        _ => None,
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Global(id) => write!(f, "apicurio-global-{id}"),
            Self::Content(id) => write!(f, "apicurio-content-{id}"),
            Self::Guid(guid) => f.write_str(&crate::spell_uuid(*guid)),
        }
    }
}
