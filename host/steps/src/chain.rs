//! Applies stateless steps one after the other.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_records::schema::{self, Memo, Schema};
use weir_records::source::{EventTimes, SourceError};
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{Column, Format, Input, Rejection};

use crate::fields::mentions;
use crate::window::{EventTime, TimeReader};

/// Open instances of some steps.
pub struct Chain {
    links: Vec<Link>,
    output: Input,
    schemas: Memo,
}

struct Link {
    name: String,
    instance: Box<dyn StepInstance>,
    /// Reads the times of this step's input. Otherwise time would stand still in a split whose
    /// records are all filtered out.
    time: Option<TimeReader>,
    /// Whether it is a filter that names the time field. It may be there to drop wrong times, so
    /// only the records that pass it move the time.
    judges_time: bool,
}

impl Chain {
    /// Opens the steps. With `time`, it reads event times before the first filter of JSON or CSV.
    pub async fn open(
        steps: &[Arc<dyn Step>],
        input: &Input,
        mut time: Option<&EventTime>,
    ) -> Result<Self, SourceError> {
        let mut chain = Self {
            links: Vec::new(),
            output: input.clone(),
            schemas: Memo::default(),
        };
        let name = time.and_then(|time| Some(time.field.name().rsplit('.').next()?.to_owned()));
        for step in steps {
            let has_fields = matches!(chain.output.format, Format::Json | Format::Csv);
            let time = time
                .take_if(|_| step.is_filter() && has_fields)
                .and_then(|time| TimeReader::new(time, &chain.output));
            let judges_time = step.is_filter()
                && name
                    .as_ref()
                    .is_some_and(|name| mentions(&step.definition(), &['.', '"'], name));
            let instance = step
                .open(&chain.output)
                .await
                .map_err(|error| in_step(step.name(), error))?;
            chain.output = instance.output().clone();
            chain.links.push(Link {
                name: step.name().to_owned(),
                instance,
                time,
                judges_time,
            });
        }
        Ok(chain)
    }

    /// The format after the last step.
    pub fn output(&self) -> &Input {
        &self.output
    }

    /// The schema after the last step.
    pub fn schema(&mut self, input: Option<&Schema>) -> Option<Arc<Schema>> {
        let pass = |schema: Schema, Link { instance, .. }: &Link| {
            let kept = instance.touched()?.apply(&schema);
            let output = instance.output();
            match output.format {
                Format::Json => Some(kept),
                Format::Csv => Some(schema::of_header(&kept, &output.columns)),
                Format::Lines | Format::Opaque => None,
            }
        };
        self.schemas.get(input?, |input| {
            self.links.iter().try_fold(input.clone(), pass)
        })
    }

    /// Whether [`Chain::apply`] returns event times.
    pub fn reads_times(&self) -> bool {
        self.links.iter().any(|link| link.time.is_some())
    }

    /// Applies every step. If one rejects any part of what a record became, the whole record is
    /// rejected.
    pub async fn apply(
        &mut self,
        records: &Column,
    ) -> Result<(Passed, Option<EventTimes>), SourceError> {
        let mut values = records.clone();
        let mut origins: Vec<u32> = (0..records.count()).collect();
        let mut times: Option<EventTimes> = None;
        let mut rejected = BTreeMap::new();
        for link in &mut self.links {
            if let Some(reader) = &mut link.time {
                let of_batch: Vec<_> = values.values().map(|value| reader.read(value)).collect();
                times = Some(EventTimes {
                    of_read: readable(&of_batch),
                    of_batch,
                });
            }
            let passed = link
                .instance
                .apply(&values)
                .await
                .map_err(|error| in_step(&link.name, error))?;
            for Rejection { index, reason } in passed.rejected {
                if let Some(origin) = origins.get(index as usize) {
                    rejected
                        .entry(*origin)
                        .or_insert_with(|| format!("{}: {reason}", link.name));
                }
            }
            let is_kept = |index: &u32| {
                origins
                    .get(*index as usize)
                    .is_some_and(|origin| !rejected.contains_key(origin))
            };
            let kept: Vec<u32> = passed.origins.iter().copied().filter(is_kept).collect();
            values = match kept.len() == passed.origins.len() {
                true => passed.values,
                false => passed
                    .values
                    .values()
                    .zip(&passed.origins)
                    .filter(|(_, index)| is_kept(index))
                    .map(|(value, _)| value)
                    .collect(),
            };
            origins = pick(&origins, &kept);
            if let Some(times) = &mut times {
                times.of_batch = pick(&times.of_batch, &kept);
                if link.judges_time {
                    times.of_read = readable(&times.of_batch);
                }
            }
        }
        let rejected = rejected
            .into_iter()
            .map(|(index, reason)| Rejection { index, reason })
            .collect();
        Ok((
            Passed {
                values,
                origins,
                rejected,
            },
            times,
        ))
    }
}

fn readable(times: &[Result<(i64, u32), String>]) -> Vec<i64> {
    times.iter().flatten().map(|(ms, _)| *ms).collect()
}

fn pick<T: Clone>(from: &[T], indexes: &[u32]) -> Vec<T> {
    indexes
        .iter()
        .filter_map(|index| from.get(*index as usize).cloned())
        .collect()
}

pub(crate) fn in_step(name: &str, error: SourceError) -> SourceError {
    SourceError {
        message: format!("{name}: {}", error.message),
        ..error
    }
}
