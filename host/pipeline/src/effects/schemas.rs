//! Chooses the schema that each sink sees, and remembers the schemas that wait for DDL.
//! docs/internals/design/schema-evolution.md has the protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::{Generation, SinkId};
use weir_records::migration::without_field;
use weir_records::schema::{self, Header, Memo, Schema};
use weir_records::{Batch, Cause, Format, Input, PluginError};
use weir_steps::route::Route;
use weir_steps::{Inputs, Steps};

use crate::base::growing_map::GrowingMap;
use crate::base::mutex::Mutex;
use crate::base::settings::DEAD_LETTER_SINK;
use crate::effects::copies::CopyTrackers;

/// The schema and the CSV header of a batch, which together determine its columns.
#[derive(Clone, Debug)]
pub(crate) struct BatchShape {
    schema: Option<Arc<Schema>>,
    header: Option<Header>,
}

impl BatchShape {
    pub(crate) fn of(batch: &Batch) -> Self {
        Self {
            schema: batch.schema.clone(),
            header: batch.header.clone(),
        }
    }

    pub(crate) fn of_schema(schema: Arc<Schema>) -> Self {
        Self {
            schema: Some(schema),
            header: None,
        }
    }
}

impl PartialEq for BatchShape {
    fn eq(&self, other: &Self) -> bool {
        self.schema.as_deref().map(Schema::id) == other.schema.as_deref().map(Schema::id)
            && self.header == other.header
    }
}

/// The pipeline's `types`, as they apply to one sink.
#[derive(Debug)]
pub struct Declared {
    types: Schema,
    input: Input,
    memo: Mutex<Memo>,
}

impl Declared {
    /// Returns the declared types for a sink, or `None` if none apply to it.
    pub fn new(steps: &Steps, inputs: &Inputs, sink: &SinkId) -> Option<Self> {
        let is_late = steps
            .window
            .as_ref()
            .is_some_and(|window| window.late.as_ref() == Some(sink));
        let types = steps.declared_for(sink);
        let input = if is_late {
            &inputs.window
        } else {
            &inputs.sinks
        };
        (types.id() != 0).then(|| Self {
            types,
            input: input.clone(),
            memo: Mutex::default(),
        })
    }

    /// Returns the records' own schema with the declared types applied.
    pub fn over(&self, own: Option<&Schema>) -> Option<Arc<Schema>> {
        self.memo
            .lock()
            .get(own.unwrap_or(&Schema::default()), |own| {
                let all = own.with_declared(&self.types);
                Some(if self.input.format == Format::Csv {
                    schema::of_header(&all, &self.input.columns)
                } else {
                    all
                })
            })
    }

    /// Returns the schema of a CSV file that has its own header, with the declared types applied.
    pub fn under(&self, header: &[String]) -> Arc<Schema> {
        schema::of_header(&self.types, header).into()
    }
}

/// The schemas for which a sink has failed a transaction, because it must see them in `begin` to
/// add columns. The set outlives generations.
#[derive(Debug, Default)]
pub(crate) struct AwaitedSchemas(Mutex<BTreeMap<(SinkId, u64), AwaitedSchema>>);

#[derive(Debug)]
struct AwaitedSchema {
    schema: Arc<Schema>,
    since: Generation,
    is_new: bool,
}

impl AwaitedSchemas {
    /// Whether a schema was added since the last call of this method.
    pub(crate) fn take_news(&self) -> bool {
        let mut has_new = false;
        for entry in self.0.lock().values_mut() {
            has_new |= std::mem::take(&mut entry.is_new);
        }
        has_new
    }
}

/// A field that no sink of records gets.
#[derive(Debug)]
pub(crate) struct OmittedField {
    name: String,
    /// Whether the source has appended this field to each record, so that removing it needs no scan.
    is_appended: bool,
    memo: Mutex<Memo>,
}

impl OmittedField {
    /// `route` is `None` in a replay of dead letters and in `weir compare --fix`. There, the field
    /// may be anywhere in a record, so removing it takes a scan.
    pub(crate) fn new(name: &str, route: Option<&Route>) -> Self {
        Self {
            name: name.to_owned(),
            is_appended: route.is_some_and(|route| route.is_field_appended),
            memo: Mutex::default(),
        }
    }

    fn removed_from(&self, schema: &Schema) -> Option<Arc<Schema>> {
        self.memo.lock().get(schema, |schema| {
            Some(schema.filtered(|name| name != self.name))
        })
    }
}

/// Chooses the schemas that the sinks of one generation see.
#[derive(Debug)]
pub(crate) struct SinkSchemas {
    pub(crate) declared: GrowingMap<SinkId, Declared>,
    /// See [`Sink::fixed_schema`](crate::Sink::fixed_schema).
    pub(crate) fixed: BTreeMap<SinkId, Arc<Schema>>,
    pub(crate) awaited: Arc<AwaitedSchemas>,
    /// Present if a sink keeps a copy of the table whose changes the source delivers.
    pub(crate) copies: Option<CopyTrackers>,
    pub(crate) omitted: Option<OmittedField>,
    pub(crate) generation: Generation,
    /// Whether any sink has asked for the schemas of the records.
    pub(crate) are_wanted: bool,
}

impl SinkSchemas {
    /// The schema with which a sink gets a batch: with the current names of an older schema's
    /// fields, and with the declared types.
    pub(crate) fn of(&self, sink: &SinkId, mut shape: BatchShape) -> Option<Arc<Schema>> {
        let tracker = self.copies.as_ref().and_then(|all| all.of_sink(sink));
        if let Some((copies, schema)) = tracker.zip(shape.schema.as_ref()) {
            shape.schema = copies.current_schema(sink, schema).or(shape.schema);
        }
        self.with_types(sink, shape)
    }

    /// Applies the declared types to a schema of change events.
    pub(crate) fn declared_over(&self, sink: &SinkId, schema: Schema) -> Option<Arc<Schema>> {
        self.with_types(sink, BatchShape::of_schema(schema.into()))
    }

    fn omitted_for(&self, sink: &SinkId) -> Option<&OmittedField> {
        self.omitted
            .as_ref()
            .filter(|_| sink.as_str() != DEAD_LETTER_SINK)
    }

    fn with_types(
        &self,
        sink: &SinkId,
        BatchShape { schema, header }: BatchShape,
    ) -> Option<Arc<Schema>> {
        let schema = match self.omitted_for(sink) {
            Some(omitted) => schema.and_then(|schema| omitted.removed_from(&schema)),
            None => schema,
        };
        match (self.declared.get(sink), header) {
            (None, _) => self.fixed.get(sink).cloned().or(schema),
            (Some(declared), None) => declared.over(schema.as_deref()),
            (Some(declared), Some(header)) => Some(declared.under(&header)),
        }
    }

    /// The batch as a sink gets it, with the schema of [`SinkSchemas::of`]. Returns `None` if that
    /// is the batch itself.
    #[inline]
    pub(crate) fn declare(&self, sink: &SinkId, batch: &Batch) -> Option<Box<Batch>> {
        let tracker = self.copies.as_ref().and_then(|all| all.of_sink(sink));
        let mut renamed = tracker.and_then(|it| it.with_current_names(sink, batch).map(Box::new));
        if let Some(omitted) = self.omitted_for(sink) {
            let whole = renamed.as_deref().unwrap_or(batch);
            renamed = without_field(whole, &omitted.name, omitted.is_appended).map(Box::new);
        } else if self.declared.get(sink).is_none() && !self.fixed.contains_key(sink) {
            return renamed;
        }
        let mut batch = renamed.unwrap_or_else(|| Box::new(batch.clone()));
        batch.schema = self.with_types(sink, BatchShape::of(&batch));
        Some(batch)
    }

    pub(crate) fn awaited_by(&self, sink: &SinkId) -> Vec<Arc<Schema>> {
        let awaited = self.awaited.0.lock();
        let of_sink = awaited
            .iter()
            .filter(|((id, _), _)| id == sink)
            .map(|(_, entry)| &entry.schema);
        of_sink.chain(self.fixed.get(sink)).cloned().collect()
    }

    /// Remembers the schema of a failed call for the sink's next `begin`, if the error asks for new
    /// columns.
    pub(crate) fn failed(&self, sink: &SinkId, schema: Option<Arc<Schema>>, error: &PluginError) {
        if let Some(schema) = schema
            && needs_columns(error)
        {
            let since = self.generation;
            let mut all = self.awaited.0.lock();
            all.entry((sink.clone(), schema.id()))
                .or_insert(AwaitedSchema {
                    schema,
                    since,
                    is_new: true,
                })
                .since = since;
        }
    }

    /// Forgets the schemas that a sink has awaited since earlier generations. Call this when the
    /// sink prepares a transaction, whose `begin` has seen them.
    pub(crate) fn prepared(&self, sink: &SinkId) {
        self.awaited
            .0
            .lock()
            .retain(|(id, _), entry| id != sink || entry.since == self.generation);
    }
}

/// Whether the sink must see the call's schema in its next `begin`.
pub fn needs_columns(error: &PluginError) -> bool {
    error.known_cause() == Some(Cause::NewColumns)
}
