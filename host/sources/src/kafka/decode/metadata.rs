//! Copies a record's topic, partition, offset, timestamp, key, headers and version into its value.
//! The spellings never change, because a repair must give the same bytes.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Once;
use std::time::{Duration, UNIX_EPOCH};

use data_encoding::BASE64;
use memchr::memmem::Finder;
use serde::Serialize;
use weir_formats::csv;
use weir_formats::decode::changes::Envelope;
use weir_formats::json::{self, MemberEdit};
use weir_kafka::Partition;
use weir_kafka::batch::Record;

use super::tables::EventSource;
use super::traps::Traps;
use crate::kafka::config::metadata::{MetadataConfig, MetadataValue, Spelling};

/// The first millisecond of the year 10000, which RFC 3339 cannot write.
const END_OF_TIME: u64 = 253_402_300_800_000;

/// A record, and what the source has found out about it.
pub(crate) struct Origin<'a> {
    pub(crate) record: &'a Record<'a>,
    pub(crate) partition: &'a Partition,
    pub(crate) version: Option<i64>,
    pub(crate) envelope: Envelope<'a>,
    pub(crate) source: EventSource<'a>,
    /// The key as JSON, if it is decoded.
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) record_name: Option<&'a str>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Value<'a> {
    Number(i64),
    Text(Option<Cow<'a, str>>),
    Object(BTreeMap<Cow<'a, str>, Option<Cow<'a, str>>>),
    /// Only for JSON records.
    #[serde(skip)]
    Json(&'a [u8]),
}

/// The fields to add, in their order.
#[derive(Debug, Default)]
pub(crate) struct Fields(Vec<Field>);

#[derive(Debug)]
struct Field {
    name: String,
    /// Searches for the name as compact JSON has it, with its quotes and its colon.
    label: Finder<'static>,
    part: MetadataValue,
    clash: Once,
}

impl<'a> Origin<'a> {
    /// Creates the origin of a record, with nothing yet from a change event or a schema.
    pub(crate) fn new(
        record: &'a Record<'a>,
        partition: &'a Partition,
        version: Option<i64>,
    ) -> Self {
        Self {
            record,
            partition,
            version,
            envelope: Envelope::default(),
            source: EventSource::default(),
            key: None,
            record_name: None,
        }
    }
}

impl Fields {
    pub(crate) fn new(config: &MetadataConfig) -> Self {
        let field = |(name, part): (&String, _)| {
            let mut label = Vec::new();
            json::write_text(name, &mut label);
            label.push(b':');
            Field {
                name: name.clone(),
                label: Finder::new(&label).into_owned(),
                part,
                clash: Once::new(),
            }
        };
        Self(config.parts().into_iter().map(field).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Writes a JSON object with the fields at its end. They replace fields of the same names.
    pub(super) fn add_to_json(
        &self,
        value: &[u8],
        origin: &Origin<'_>,
        traps: &Traps,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let is_added =
            |it: &&Field| origin.version.is_some() || !matches!(it.part, MetadataValue::Version);
        let fields = || self.0.iter().filter(is_added);
        if fields().next().is_none() {
            out.extend_from_slice(value);
            return Ok(());
        }
        let edit = |name: &str| {
            let Some(Field { clash, .. }) = fields().find(|field| field.name == name) else {
                return MemberEdit::Keep;
            };
            let topic = &origin.partition.topic;
            clash.call_once(|| {
                let message = format!(
                    "`metadata` would replace the field `{name}` of the records in topic {topic}; \
                     to keep it, choose another name, such as `__{name}`"
                );
                traps.suspect(format!("replaced field {name}"), message);
            });
            MemberEdit::Remove
        };
        let lacks = |field: &Field| field.label.find(value).is_none();
        match value.strip_suffix(b"}") {
            Some(open) if origin.envelope.is_compact && fields().all(lacks) => {
                out.extend_from_slice(open);
            }
            _ => json::write_open_object(value, out, edit)
                .map_err(|why| format!("`metadata` cannot add fields to the value: {why}"))?,
        }
        for Field { name, part, .. } in fields() {
            json::write_name(name, out);
            match part.of(origin)? {
                Value::Json(written) => out.extend_from_slice(written),
                value => {
                    serde_json::to_writer(&mut *out, &value).map_err(|error| error.to_string())?
                }
            }
        }
        out.push(b'}');
        Ok(())
    }

    /// Writes a CSV row with the fields at its end. Null is an empty field without quotes.
    pub(super) fn add_to_csv(
        &self,
        row: &[u8],
        origin: &Origin<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        out.extend_from_slice(csv::without_line_end(row));
        for field in &self.0 {
            let written = match field.part.of(origin)? {
                Value::Number(number) => write!(out, ",{number}"),
                Value::Text(None) | Value::Json(_) => write!(out, ","),
                Value::Text(Some(text)) => write!(out, ",\"{}\"", text.replace('"', "\"\"")),
                object @ Value::Object(_) => write!(
                    out,
                    ",\"{}\"",
                    serde_json::json!(object).to_string().replace('"', "\"\"")
                ),
            };
            written.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

impl MetadataValue {
    /// Of several headers with one name, the last counts.
    fn of<'a>(&self, origin: &Origin<'a>) -> Result<Value<'a>, String> {
        let Origin {
            record,
            partition,
            version,
            envelope,
            source,
            key,
            record_name,
        } = *origin;
        let json = |written: Option<&'a [u8]>| written.map_or(Value::Text(None), Value::Json);
        Ok(match self {
            Self::Topic => Value::Text(Some(partition.topic.as_str().into())),
            Self::Partition => Value::Number(partition.index.into()),
            Self::Offset => Value::Number(record.offset),
            Self::Timestamp => time(record.timestamp.try_into().ok()),
            Self::Key(spelling) => match (spelling, key) {
                (Spelling::Text, Some(decoded)) => Value::Json(decoded),
                _ => Value::Text(spelling.spell(record.key, "the key", "key_base64")?),
            },
            Self::Header(name, spelling) => Value::Text(spelling.spell(
                record.header(name.as_bytes()),
                "a header",
                "headers_base64",
            )?),
            Self::RecordName => Value::Text(record_name.map(Into::into)),
            Self::Before => json(envelope.before),
            Self::Op => json(envelope.op),
            Self::SourceTable => json(source.table.map(str::as_bytes)),
            Self::SourceSchema => json(source.schema.or(source.database).map(str::as_bytes)),
            Self::SourceTime => time(source.time.and_then(|millis| millis.parse().ok())),
            Self::Version => version.map_or(Value::Text(None), Value::Number),
            Self::Headers(spelling) => {
                let spell = |(name, value)| {
                    Ok((
                        String::from_utf8_lossy(name),
                        spelling.spell(value, "a header", "headers_base64")?,
                    ))
                };
                Value::Object(record.headers().map(spell).collect::<Result<_, String>>()?)
            }
        })
    }
}

fn time(millis: Option<u64>) -> Value<'static> {
    let spell = |millis| {
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(millis))
            .to_string()
            .into()
    };
    Value::Text(millis.filter(|millis| *millis < END_OF_TIME).map(spell))
}

impl Spelling {
    fn spell<'a>(
        self,
        bytes: Option<&'a [u8]>,
        what: &str,
        other_key: &str,
    ) -> Result<Option<Cow<'a, str>>, String> {
        let spell = |bytes| match self {
            Self::Text => std::str::from_utf8(bytes)
                .map(Cow::from)
                .map_err(|_| format!("{what} is not UTF-8; use `{other_key}` under `metadata`")),
            Self::Base64 => Ok(BASE64.encode(bytes).into()),
        };
        bytes.map(spell).transpose()
    }
}
