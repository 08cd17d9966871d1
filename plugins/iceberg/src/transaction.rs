//! An open transaction. It writes files with the table's current fields, and their manifest last.

use std::collections::BTreeSet;

use weir_s3::{Bytes, Call};
use weir_s3_link::{Files, Platform};
use weir_sdk::error::{broken, conflict, refused, unavailable};
use weir_sdk::files::Writer;
use weir_sdk::files::table::{Field, Partitioner};
use weir_sdk::schema::{Respelled, Schema};
use weir_sdk::table::NO_COLUMN;
use weir_sdk::{Batch, Error, Framing, Prepared, Rejection};

use crate::config::Config;
use crate::lake::Lake;
use crate::manifest::{self, Manifest};
use crate::marks::Birth;
use crate::partition::Partitioning;
use crate::table::Table;
use crate::uploads::Uploads;
use crate::{evolve, schema, snapshot};

/// The least time between two looks for the columns of unknown fields.
const LOOK_MS: u64 = 1000;

pub(crate) struct Open {
    label: String,
    birth: Birth,
    table: Table,
    /// Those of all its records, and the id of each schema among them.
    types: Schema,
    seen: BTreeSet<u64>,
    fields: Vec<Field>,
    files: Files,
    uploads: Uploads,
    manifest: Manifest,
    next_look_ms: u64,
}

impl Open {
    pub(crate) fn begin(lake: &mut Lake<impl Platform>, config: &Config, label: &str) -> Result<Self, Error> {
        let (types, mut has_marked) = (config.expected(), false);
        // The first marks also test the right to commit, before anything is decided.
        let (marks, table) = lake.contend(|lake| {
            let table = evolve::table_for(lake, config, &types, label)?;
            match &table.marks {
                Some(marks) => return Ok(Some((marks.id.clone(), table))),
                None if has_marked => return Err(refused("the catalog does not keep table properties, which the sink needs; use another")),
                None => has_marked = snapshot::append(lake, &table, &[])?.is_some(),
            }
            Ok(None)
        })?;
        if table.outcome(label).is_some() || lake.one(&manifest::location(&table, label), Call::exists)? {
            return Err(conflict(format!("{} knows the label {label} already", lake.catalog)));
        }
        let birth = Birth { table: table.uuid.clone(), born: table.sequence, marks, nonce: format!("{:016x}", lake.random()?) };
        let (fields, partitioning) = (schema::fields(&table.schema, &types)?, Partitioning::of(&table, table.spec_id)?);
        let partitioner = (!partitioning.parts.is_empty()).then(|| Box::new(partitioning.clone()) as Box<dyn Partitioner>);
        let files = Files::new(Writer::for_table(&config.files, &config.input, &fields, partitioner)?, config.limits);
        let (uploads, mut manifest) =
            (Uploads::new(format!("{}/{label}-{}", table.data_folder, birth.nonce)), Manifest::new(partitioning).ok_or_else(misfit)?);
        manifest.set_fields(&fields);
        Ok(Self {
            label: label.to_owned(),
            birth,
            table,
            seen: [types.id()].into(),
            types,
            fields,
            files,
            uploads,
            manifest,
            next_look_ms: 0,
        })
    }

    pub(crate) fn invoke(&mut self, lake: &mut Lake<impl Platform>, config: &Config, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let (own, mut respelled) = (weir_sdk::schema::of_batch(), Respelled::default());
        let types = config.declared.as_ref().or(own.as_deref());
        if let Some(new) = types.filter(|types| self.seen.insert(types.id())) {
            self.types = self.types.merged(new);
            self.follow(lake, config)?;
        }
        let batch = respelled.of(batch, types, &config.input);
        let mut rejections = self.files.writer.write(batch, 0)?;
        if rejections.iter().any(|one| one.reason.contains(NO_COLUMN)) && lake.link.platform.now_ms() >= self.next_look_ms {
            if self.follow(lake, config)? {
                rejections = self.write_again(batch, rejections)?;
            }
            self.next_look_ms = lake.link.platform.now_ms() + LOOK_MS;
        }
        self.files.collect("use fewer partitions")?;
        self.send(lake).map(|()| rejections)
    }

    pub(crate) fn precommit(mut self, lake: &mut Lake<impl Platform>) -> Result<Prepared, Error> {
        self.files.end_all()?;
        self.send(lake)?;
        let (file, handle) = self.manifest.finish(&self.table, self.label, self.birth).ok_or_else(misfit)?;
        let file = Bytes::from(file);
        lake.one(&handle.manifest, |key| Call::put(key, file.clone()))?;
        Ok(Prepared { handle: serde_json::to_vec(&handle).map_err(broken)?, records: handle.rows.try_into().ok() })
    }

    /// Loads the table again. True if it has other fields, with which new files begin.
    fn follow(&mut self, lake: &mut Lake<impl Platform>, config: &Config) -> Result<bool, Error> {
        let (table, own) = (evolve::table_for(lake, config, &self.types, &self.label)?, &self.manifest.partitioning);
        if table.uuid != self.birth.table || Partitioning::of(&table, own.spec.id).ok().as_ref() != Some(own) {
            return Err(unavailable(format!("{} or its partitions have been replaced, so the epoch is written again", lake.catalog)));
        }
        let fields = schema::fields(&table.schema, &self.types)?;
        if fields == self.fields {
            return Ok(false);
        }
        self.files.end_all()?;
        self.send(lake)?;
        self.files.writer.set_fields(&config.files, &config.input, &fields)?;
        self.manifest.set_fields(&fields);
        (self.table, self.fields) = (table, fields);
        Ok(true)
    }

    /// Returns those that are still rejected.
    fn write_again(&mut self, batch: Batch<'_>, rejections: Vec<Rejection>) -> Result<Vec<Rejection>, Error> {
        let mut left = Vec::new();
        for rejection @ Rejection { index, .. } in rejections {
            let Some(bytes) = batch.value(index) else {
                left.push(rejection);
                continue;
            };
            let alone = Batch { count: 1, framing: Framing::Bare, bytes, ends: &[bytes.len() as u32], ..Batch::EMPTY };
            left.extend(self.files.writer.write(alone, 0)?.pop().map(|again| Rejection { index, ..again }));
        }
        Ok(left)
    }

    fn send(&mut self, lake: &mut Lake<impl Platform>) -> Result<(), Error> {
        let stored = self.uploads.send(lake, &mut self.files)?.into_iter().try_for_each(|index| {
            let file = self.files.all.get(index)?;
            self.manifest.add(
                &self.uploads.location(index),
                &file.stem,
                file.bytes,
                &self.files.writer.take_summary(&file.stem, file.number)?,
            )
        });
        stored.ok_or_else(misfit)
    }
}

fn misfit() -> Error {
    broken("a file does not fit its manifest")
}
