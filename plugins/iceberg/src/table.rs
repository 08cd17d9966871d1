//! What the sink needs of a table's metadata. Of all snapshots but the current one, it keeps only
//! the numbers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Map, Value};
use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};

use crate::marks::{BaseSnapshot, Marks, Outcome};
use crate::options::Options;
use crate::signer::SigningConfig;
use crate::store::Vended;

pub(crate) type Properties = Map<String, Value>;

/// An empty one counts as missing.
pub(crate) fn text<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties
        .get(key)?
        .as_str()
        .filter(|text| !text.is_empty())
}

pub(crate) struct Table {
    pub(crate) uuid: String,
    pub(crate) version: u8,
    pub(crate) sequence: i64,
    pub(crate) updated_ms: i64,
    pub(crate) next_row_id: i64,
    pub(crate) last_column_id: i32,
    pub(crate) options: Options,
    pub(crate) is_sorted: bool,
    pub(crate) data_folder: String,
    pub(crate) metadata_folder: String,
    /// The current one, as the catalog has it.
    pub(crate) schema: Value,
    pub(crate) schema_id: i64,
    /// The present name of each renamed field.
    pub(crate) renamed: BTreeMap<String, String>,
    pub(crate) spec_id: i64,
    pub(crate) specs: Vec<Spec>,
    /// The branch, with its rules of retention.
    pub(crate) main: Properties,
    pub(crate) head: Option<Head>,
    pub(crate) marks: Option<Marks>,
    pub(crate) sequences: BTreeSet<i64>,
    /// What snapshots say about the labels that the caller has named.
    outcomes: BTreeMap<String, Outcome>,
}

/// The snapshot of `main`.
pub(crate) struct Head {
    pub(crate) id: i64,
    pub(crate) list: String,
    /// In the order of [`TOTALS`].
    pub(crate) totals: [Option<u64>; 6],
}

pub(crate) const TOTALS: [&str; 6] = [
    "records",
    "data-files",
    "files-size",
    "delete-files",
    "position-deletes",
    "equality-deletes",
];

#[derive(Clone, PartialEq, Deserialize)]
pub(crate) struct Spec {
    #[serde(rename = "spec-id")]
    pub(crate) id: i64,
    pub(crate) fields: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Loaded<'a> {
    #[serde(borrow)]
    pub(crate) metadata: Metadata<'a>,
    pub(crate) config: Option<Properties>,
    pub(crate) storage_credentials: Option<Vec<Vended>>,
    pub(crate) remote_signing_config: Option<SigningConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Metadata<'a> {
    format_version: u8,
    table_uuid: String,
    location: String,
    last_sequence_number: Option<i64>,
    last_updated_ms: i64,
    last_column_id: i32,
    next_row_id: Option<i64>,
    current_schema_id: i64,
    schemas: Vec<Value>,
    default_spec_id: i64,
    default_sort_order_id: Option<i64>,
    partition_specs: Vec<Spec>,
    properties: Option<Properties>,
    current_snapshot_id: Option<i64>,
    refs: Option<BTreeMap<String, Properties>>,
    #[serde(borrow)]
    snapshots: Option<Vec<Snapshot<'a>>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Snapshot<'a> {
    snapshot_id: i64,
    sequence_number: Option<i64>,
    #[serde(borrow)]
    manifest_list: Cow<'a, str>,
    summary: Option<Summary<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Summary<'a> {
    /// With commas between them, like the next.
    #[serde(borrow, rename = "weir.label")]
    labels: Cow<'a, str>,
    #[serde(borrow, rename = "weir.outcome")]
    outcomes: Cow<'a, str>,
    total_records: &'a str,
    total_data_files: &'a str,
    total_files_size: &'a str,
    total_delete_files: &'a str,
    total_position_deletes: &'a str,
    total_equality_deletes: &'a str,
}

impl Table {
    pub(crate) fn new(
        metadata: Metadata<'_>,
        marks_key: &str,
        labels: &[&str],
    ) -> Result<Self, Error> {
        let properties = metadata.properties.unwrap_or_default();
        let snapshots = metadata.snapshots.unwrap_or_default();
        match metadata.format_version {
            1 => {
                return Err(refused(
                    "it has format version 1; set its property `format-version` to 2",
                ));
            }
            2 | 3 if text(&properties, "encryption.key-id").is_some() => {
                return Err(refused(
                    "it is encrypted; use the bucket's encryption instead",
                ));
            }
            2 | 3 => {}
            other => {
                return Err(refused(format!(
                    "it has format version {other}; use a table of version 2 or 3"
                )));
            }
        }
        let lacks = |what: &str| unavailable(format!("the catalog's response lacks {what}"));
        let folder = |name: &str| match text(&properties, &format!("write.{name}.path")) {
            Some(path) => path.trim_end_matches('/').to_owned(),
            None => format!("{}/{name}", metadata.location.trim_end_matches('/')),
        };
        let main = metadata
            .refs
            .unwrap_or_default()
            .remove("main")
            .unwrap_or_default();
        let head = main
            .get("snapshot-id")
            .and_then(Value::as_i64)
            .or(metadata.current_snapshot_id.filter(|id| *id != -1));
        let head = head.map(|id| {
            snapshots
                .iter()
                .find(|snapshot| snapshot.snapshot_id == id)
                .ok_or_else(|| lacks("the current snapshot"))
        });
        let noted = snapshots
            .iter()
            .flat_map(|snapshot| &snapshot.summary)
            .flat_map(|one| one.labels.split(',').zip(one.outcomes.split(',')));
        let outcome = |(label, word): (&str, &str)| {
            Some((
                label.to_owned(),
                Outcome::deserialize(Value::from(word)).ok()?,
            ))
        };
        let schema = metadata
            .schemas
            .iter()
            .find(|schema| schema["schema-id"] == metadata.current_schema_id);
        let schema = schema.ok_or_else(|| lacks("the current schema"))?;
        Ok(Self {
            version: metadata.format_version,
            sequence: metadata
                .last_sequence_number
                .ok_or_else(|| lacks("the last sequence number"))?,
            updated_ms: metadata.last_updated_ms,
            next_row_id: metadata.next_row_id.unwrap_or_default(),
            last_column_id: metadata.last_column_id,
            options: Options::of(&properties),
            is_sorted: metadata.default_sort_order_id > Some(0),
            data_folder: folder("data"),
            metadata_folder: folder("metadata"),
            uuid: metadata.table_uuid,
            schema: schema.clone(),
            renamed: crate::model::renamed(&metadata.schemas, schema),
            schema_id: metadata.current_schema_id,
            spec_id: metadata.default_spec_id,
            specs: metadata.partition_specs,
            head: head.transpose()?.map(Snapshot::head),
            main,
            marks: text(&properties, marks_key).and_then(|marks| serde_json::from_str(marks).ok()),
            sequences: snapshots
                .iter()
                .filter_map(|snapshot| snapshot.sequence_number)
                .collect(),
            outcomes: noted
                .filter(|(label, _)| labels.contains(label))
                .filter_map(outcome)
                .collect(),
        })
    }

    pub(crate) fn spec(&self, id: i64) -> Option<&Spec> {
        self.specs.iter().find(|spec| spec.id == id)
    }

    pub(crate) fn outcome(&self, label: &str) -> Option<Outcome> {
        self.marks
            .as_ref()
            .and_then(|marks| marks.outcome(label))
            .or_else(|| self.outcomes.get(label).copied())
    }

    /// The proof: whether the table would still show the outcome of a transaction, if it had one.
    pub(crate) fn remembers_since(&self, birth: &BaseSnapshot) -> bool {
        let has_marks = self
            .marks
            .as_ref()
            .is_some_and(|marks| marks.reach_back_to(birth));
        self.uuid == birth.table
            && (has_marks
                || (birth.born + 1..=self.sequence).all(|number| self.sequences.contains(&number)))
    }
}

impl Snapshot<'_> {
    fn head(&self) -> Head {
        let totals = self.summary.as_ref().map(|all| {
            [
                all.total_records,
                all.total_data_files,
                all.total_files_size,
                all.total_delete_files,
                all.total_position_deletes,
                all.total_equality_deletes,
            ]
        });
        Head {
            id: self.snapshot_id,
            list: self.manifest_list.to_string(),
            totals: totals.unwrap_or_default().map(|total| total.parse().ok()),
        }
    }
}
