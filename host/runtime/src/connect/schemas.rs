//! The schemas that each sink would see next.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_pipeline::schemas::Declared;
use weir_pipeline::{Endpoints as _, Sink as _};
use weir_protocol::{PipelineFacts, PipelineState, Positions, SinkId};
use weir_records::schema::{Schema, Wanted};
use weir_records::source::{Read, SourceError};
use weir_steps::{Inputs, position};

use crate::endpoints::Configured;
use crate::sample;

type Schemas = Vec<Arc<Schema>>;

/// A look at the records behind the decided positions.
pub(super) struct Look<'a> {
    pub(super) ends: &'a Configured,
    pub(super) inputs: &'a Inputs,
    /// Whether it goes beyond the first batch of each split.
    pub(super) reads_on: bool,
}

impl Look<'_> {
    /// Leaves out the sinks that do not ask for schemas.
    pub(super) async fn by_sink(
        &self,
        facts: Option<&PipelineFacts>,
        notes: &mut Vec<String>,
    ) -> Result<BTreeMap<SinkId, Schemas>, SourceError> {
        let (asking, mut own) = (self.asking().await, Vec::new());
        if let Some(wanted) = asking.values().max().filter(|_| self.ends.config.source.kind().has_schemas()) {
            let decided =
                facts.and_then(|facts| PipelineState::from_facts(facts).ok()).map(|state| position::all_of_source(state.positions()));
            match tokio::time::timeout(sample::TIME_LIMIT, self.read(*wanted, &decided.unwrap_or_default(), &mut own)).await {
                Ok(read) => read?,
                Err(_) => {
                    notes.push(format!("pipeline {}: not all records were read, and later ones may bring more columns", self.ends.id))
                }
            }
            if own.is_empty() {
                return Ok(BTreeMap::new());
            }
        }
        let mut found = BTreeMap::new();
        for sink in asking.into_keys() {
            found.insert(sink.clone(), self.for_sink(&sink, &own).await?);
        }
        Ok(found)
    }

    /// The probe reports a sink that does not open.
    async fn asking(&self) -> BTreeMap<SinkId, Wanted> {
        let (mut asking, sinks) = (BTreeMap::new(), self.ends.config.sinks.iter().filter(|_| self.ends.has_types()));
        for sink in sinks.filter_map(|(id, config)| self.ends.sink(id.clone(), config, self.inputs)) {
            if let Ok(committer) = sink.open_committer().await {
                asking.insert(sink.id, committer.profile().schemas);
                committer.close().await.ok();
            }
        }
        asking.retain(|_, wanted| *wanted != Wanted::Nothing);
        asking
    }

    async fn read(&self, wanted: Wanted, decided: &Positions, found: &mut Schemas) -> Result<(), SourceError> {
        let mut source = self.ends.source()?;
        source.prepare().await?;
        source.describe_records(wanted);
        source.recall(decided, None);
        for split in source.discover(decided).await? {
            let mut reader = source.open(&split, decided.get(&split).or(source.beginnings().get(&split))).await?;
            loop {
                match reader.read(&sample::LIMITS).await? {
                    Read::Batch(batch) => found.extend(batch.schema.filter(|new| found.iter().all(|known| known.id() != new.id()))),
                    Read::Undecodable(_) | Read::Skipped => continue,
                    Read::Idle | Read::End => break,
                }
                if !self.reads_on {
                    break;
                }
            }
        }
        Ok(())
    }

    async fn for_sink(&self, sink: &SinkId, own: &Schemas) -> Result<Schemas, SourceError> {
        let steps = &self.ends.config.settings.steps;
        let mut before = steps.open_before(&self.inputs.source).await?;
        let mut all: Schemas = own.iter().filter_map(|schema| before.schema(Some(schema))).collect();
        if let Some(step) = steps.window.as_ref().filter(|step| step.late.as_ref() != Some(sink)) {
            let input = all.iter().fold(Schema::default(), |older, newer| older.merged(newer)).with_declared(&steps.types);
            all = Vec::from_iter(step.open_after().await?.schema(Some(&step.window.schema(&input))));
        }
        Ok(match Declared::new(steps, self.inputs, sink) {
            Some(declared) if all.is_empty() => Vec::from_iter(declared.over(None)),
            Some(declared) => all.iter().filter_map(|own| declared.over(Some(own))).collect(),
            None => all,
        })
    }
}
