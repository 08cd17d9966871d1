//! Asks about what a schema holds and its rows would lose, and notes what created columns lose.

use std::collections::BTreeSet;

use weir_formats::decode::{Datum, Remark};
use weir_records::schema::Wanted;

use super::Decoder;
use crate::kafka::config::KafkaSourceConfig;

/// Beyond this, a reader looks at its schemas again.
const SCHEMAS_KEPT: usize = 1024;
const NAME_ADVICE: &str =
    "To tell them apart, add `metadata: { record_name: __type }` to the source";

/// The schemas that a reader has looked at.
#[derive(Default)]
pub(super) struct Remarked {
    last: u64,
    all: BTreeSet<u64>,
}

impl Remarked {
    #[inline]
    pub(super) fn is_new(&mut self, schema: u64) -> bool {
        if std::mem::replace(&mut self.last, schema) == schema {
            return false;
        }
        if self.all.len() == SCHEMAS_KEPT {
            self.all.clear();
        }
        self.all.insert(schema)
    }
}

pub(super) fn warn(
    config: &KafkaSourceConfig,
    Decoder {
        traps, describes, ..
    }: &Decoder,
    topic: &str,
    value: Datum<'_>,
) {
    let shaping = config.shaping();
    let creates = describes
        .get()
        .is_some_and(|wanted| *wanted >= Wanted::Columns);
    let lacks_name = config.metadata.record_name.is_none() && config.row_field().is_none();
    let ask = |kind: &str, text: String| {
        traps.suspect(
            format!("{kind} of {topic}"),
            format!("in topic {topic}, {text}"),
        );
    };
    let is_new_name = |name: &str| traps.is_new(&format!("record {name} in {topic}"));
    if lacks_name
        && value.record_name().is_some_and(is_new_name)
        && !traps.is_new(&format!("records in {topic}"))
    {
        ask(
            "schema names",
            format!(
                "records have schemas of several names, and the decoded rows do not show which schema \
             each had. {NAME_ADVICE}"
            ),
        );
    }
    for (field, remark) in value
        .remarks(config.row_field())
        .into_iter()
        .filter(|(field, _)| shaping.name(field).is_some())
    {
        let text = match (remark, in_created_column(remark)) {
            (Remark::Branches, _) if !field.is_empty() => format!(
                "{field:?} holds a union of several records, and the decoded value does not show \
                 which record type it is. To keep the type's name, set `branch_field: __type` \
                 under `registry`"
            ),
            (Remark::Branches, _) if lacks_name => {
                format!("the schema is a union of several records. {NAME_ADVICE}")
            }
            (Remark::Extensions, _) => "the Protobuf schema allows extensions, which are left \
                                        out. To keep them, register the schema that declares \
                                        them, and set `extensions: true` under `registry`"
                .to_owned(),
            (Remark::Unsigned | Remark::Name, Some(loss)) if creates => {
                format!("{field:?} is {loss}")
            }
            (_, Some(loss)) if creates => {
                let text = format!("in topic {topic}, {field:?} is {loss}");
                if traps.is_new(&text) {
                    tracing::warn!("{text}");
                }
                continue;
            }
            _ => continue,
        };
        ask(&format!("{remark:?} in field {field}"), text);
    }
}

fn in_created_column(remark: Remark) -> Option<&'static str> {
    Some(match remark {
        Remark::VaryingBits => {
            "`bit varying`, and Debezium does not send the length of a value. If Weir creates the \
             column, it stores whole bytes"
        }
        Remark::Geometry => {
            "a geometry. If Weir creates the column, it stores the geometry's fields, with `wkb` \
             as bytes. To keep the type, create that column yourself"
        }
        Remark::Interval => {
            "an interval. If Weir creates the column, it stores ISO 8601 text. To keep the type, \
             create that column yourself"
        }
        Remark::ZonedTime => {
            "a time with a zone, which Debezium has converted to UTC. If Weir creates the column, \
             it stores text"
        }
        Remark::Unsigned => {
            "`BIGINT UNSIGNED`, so values of 2^63 or more arrive as negative numbers. Set \
             `bigint.unsigned.handling.mode=precise` in the Debezium connector"
        }
        Remark::Name => {
            "of the type `name`, which Debezium sends as null after the snapshot. Change its type \
             to `text` in the source database"
        }
        _ => return None,
    })
}
