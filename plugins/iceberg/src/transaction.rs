//! An open transaction. It writes files with the table's current fields, and their manifest last.

use std::collections::BTreeSet;
use std::rc::Rc;

use weir_s3::Call;
use weir_s3_link::{Files, Platform};
use weir_sdk::error::{Cause, broken, conflict, refused, unavailable};
use weir_sdk::files::Writer;
use weir_sdk::files::table::{Field, Partitioner};
use weir_sdk::schema::Schema;
use weir_sdk::{Batch, Error, Framing, Prepared, Rejection};
use weir_table::model::Keeper;

use crate::avro::Problem;
use crate::config::Config;
use crate::lake::Lake;
use crate::manifest::{self, Manifest};
use crate::marks::BaseSnapshot;
use crate::partition::Partitioning;
use crate::table::Table;
use crate::uploads::Uploads;
use crate::{entries, evolve, snapshot, warnings};

/// The least time between two looks for columns that would take a rejected record or an ignored
/// field.
const LOOK_MS: u64 = 1000;
/// `precommit` must send them all within its call.
const MAX_OPEN_FILES: usize = 10_000;
/// So many files end before the sink sends them. Each takes memory for its footer meanwhile.
const FILES_AT_ONCE: usize = 500;

pub(crate) struct Open {
    label: String,
    birth: BaseSnapshot,
    table: Table,
    /// The types by which the writer reads bytes and JSON.
    types: Rc<Schema>,
    /// The id of each schema that the table has been loaded for.
    seen: BTreeSet<u64>,
    fields: Vec<Field>,
    files: Files,
    uploads: Uploads,
    manifest: Manifest,
    loaded_ms: u64,
    next_look_ms: u64,
}

impl Open {
    pub(crate) fn begin(
        lake: &mut Lake<impl Platform>,
        config: &Config,
        keeper: &mut Keeper,
        label: &str,
    ) -> Result<Self, Error> {
        let schemas = config.in_hand();
        let types = schemas.first().cloned().unwrap_or_default();
        let mut has_marked = false;
        // The first marks also test the right to commit, before anything is decided.
        let (marks, table) = lake.contend(|lake| {
            let table = evolve::table_for(lake, config, keeper, &schemas, label)?;
            match &table.marks {
                Some(marks) => return Ok(Some((marks.id.clone(), table))),
                None if has_marked => {
                    return Err(refused(
                        "the catalog does not keep table properties, which the sink needs; use \
                         another catalog",
                    ));
                }
                None => has_marked = snapshot::append(lake, &table, &[], None)?.is_some(),
            }
            Ok(None)
        })?;
        if table.outcome(label).is_some()
            || lake.one(&manifest::location(&table, label), Call::exists)?
        {
            return Err(conflict(format!(
                "{} already has the label {label}",
                lake.catalog
            )));
        }
        let birth = BaseSnapshot {
            table: table.uuid.clone(),
            born: table.sequence,
            marks,
            nonce: format!("{:016x}", lake.random()?),
        };
        let fields = config.fields_of(&table, &types)?;
        let partitioning = Partitioning::of(&table, table.spec_id)?;
        let partitioner = (!partitioning.parts.is_empty())
            .then(|| Box::new(partitioning.clone()) as Box<dyn Partitioner>);
        let files = Files::new(
            Writer::for_table(
                &config.files_of(&table)?,
                &config.input,
                &fields,
                partitioner,
            )?,
            config.limits,
        );
        let uploads = Uploads::new(&table, format!("{label}-{}", birth.nonce));
        let mut manifest = Manifest::new(&table, partitioning).map_err(misfit)?;
        manifest.set_fields(&fields, &table.options);
        warnings::of_settings(lake, &table);
        warnings::of_order(&fields, &types);
        Ok(Self {
            label: label.to_owned(),
            birth,
            table,
            seen: schemas.iter().map(|schema| schema.id()).collect(),
            types,
            fields,
            files,
            uploads,
            manifest,
            loaded_ms: lake.link.platform.now_ms(),
            next_look_ms: 0,
        })
    }

    pub(crate) fn invoke(
        &mut self,
        lake: &mut Lake<impl Platform>,
        config: &Config,
        keeper: &mut Keeper,
        batch: Batch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        let types = config.in_hand().pop();
        let is_new = types
            .as_ref()
            .is_some_and(|types| self.seen.insert(types.id()));
        if is_new
            || config.ignores_unknown && lake.link.platform.now_ms() >= self.loaded_ms + LOOK_MS
        {
            self.follow(lake, config, keeper)?;
        }
        if let Some(types) = &types {
            self.spell_by(config, types)?;
        }
        let mut rejections = self.write(keeper, types.as_deref(), batch)?;
        if !rejections.is_empty() && lake.link.platform.now_ms() >= self.next_look_ms {
            if self.follow(lake, config, keeper)? {
                rejections = self.write_again(keeper, types.as_deref(), batch, rejections)?;
            }
            self.next_look_ms = lake.link.platform.now_ms() + LOOK_MS;
        }
        self.thin_out(lake, config)?;
        self.files.collect("use fewer partitions")?;
        self.send(lake).map(|()| rejections)
    }

    pub(crate) fn precommit(mut self, lake: &mut Lake<impl Platform>) -> Result<Prepared, Error> {
        self.end_all(lake)?;
        let (file, handle) = self
            .manifest
            .finish(&self.table, self.label, self.birth)
            .map_err(misfit)?;
        lake.put(&handle.manifest, file)?;
        Ok(Prepared {
            handle: serde_json::to_vec(&handle).map_err(broken)?,
            records: handle.rows.try_into().ok(),
        })
    }

    /// Loads the table again. True if it has other fields, with which new files begin.
    fn follow(
        &mut self,
        lake: &mut Lake<impl Platform>,
        config: &Config,
        keeper: &mut Keeper,
    ) -> Result<bool, Error> {
        self.loaded_ms = lake.link.platform.now_ms();
        let table = evolve::table_for(lake, config, keeper, &config.in_hand(), &self.label)?;
        let own = &self.manifest.entries.partitioning;
        if table.uuid != self.birth.table
            || Partitioning::of(&table, own.spec.id).ok().as_ref() != Some(own)
        {
            return Err(unavailable(format!(
                "{} or its partitions have been replaced, so the epoch is written again",
                lake.catalog
            )));
        }
        let fields = config.fields_of(&table, &self.types)?;
        if fields == self.fields {
            return Ok(false);
        }
        self.end_all(lake)?;
        self.files
            .writer
            .set_fields(&config.files_of(&table)?, &config.input, &fields)?;
        self.manifest.set_fields(&fields, &table.options);
        (self.table, self.fields) = (table, fields);
        Ok(true)
    }

    /// The same column can be text in one schema, and JSON in the next.
    fn spell_by(&mut self, config: &Config, types: &Rc<Schema>) -> Result<(), Error> {
        if !types.columns().iter().all(|field| {
            self.types
                .get(&field.name)
                .is_some_and(|old| old.kind == field.kind)
        }) {
            self.types = types.clone();
            let fields = config.fields_of(&self.table, types)?;
            if fields != self.fields {
                self.files.writer.respell_fields(
                    &config.files_of(&self.table)?,
                    &config.input,
                    &fields,
                )?;
                self.fields = fields;
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        keeper: &mut Keeper,
        types: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        keeper.pass(types, batch, |batch| self.files.writer.write(batch, 0))
    }

    /// Returns those that are still rejected.
    fn write_again(
        &mut self,
        keeper: &mut Keeper,
        types: Option<&Schema>,
        batch: Batch<'_>,
        rejections: Vec<Rejection>,
    ) -> Result<Vec<Rejection>, Error> {
        let mut left = Vec::new();
        for rejection @ Rejection { index, .. } in rejections {
            let Some(bytes) = batch.value(index) else {
                left.push(rejection);
                continue;
            };
            let alone = Batch {
                count: 1,
                framing: Framing::Bare,
                bytes,
                ends: &[bytes.len() as u32],
                ..Batch::EMPTY
            };
            left.extend(
                self.write(keeper, types, alone)?
                    .pop()
                    .map(|again| Rejection { index, ..again }),
            );
        }
        Ok(left)
    }

    /// With many open files, it frees their memory in steps. [`Files::collect`] would end thousands
    /// at once.
    fn thin_out(&mut self, lake: &mut Lake<impl Platform>, config: &Config) -> Result<(), Error> {
        let wanted_bytes = if self.files.room_bytes() == 0 {
            config.limits.buffer_bytes / 2
        } else {
            0
        };
        self.end_while(lake, |files| {
            let open = files.writer.open_count();
            open > MAX_OPEN_FILES || open > 2 * FILES_AT_ONCE && files.room_bytes() < wanted_bytes
        })
    }

    fn end_all(&mut self, lake: &mut Lake<impl Platform>) -> Result<(), Error> {
        self.end_while(lake, |files| files.writer.open_count() > 0)?;
        // A file may have ended by its size.
        self.files.end_all()?;
        self.send(lake)
    }

    fn end_while(
        &mut self,
        lake: &mut Lake<impl Platform>,
        is_due: impl Fn(&Files) -> bool,
    ) -> Result<(), Error> {
        let mut has_sent = false;
        while is_due(&self.files) {
            self.files.end_largest(FILES_AT_ONCE)?;
            match self.send(lake) {
                // The store works, but a call is too short for so many files.
                Err(error) if has_sent && lake.link.left_ms() == 0 => {
                    return Err(error.with_cause(Cause::EpochTooLarge));
                }
                sent => sent?,
            }
            has_sent = true;
        }
        Ok(())
    }

    fn send(&mut self, lake: &mut Lake<impl Platform>) -> Result<(), Error> {
        for index in self.uploads.send(lake, &mut self.files)? {
            let file = self
                .files
                .all
                .get(index)
                .ok_or_else(|| misfit("would list an unknown file"))?;
            let summary = self
                .files
                .writer
                .take_summary(&file.stem, file.number)
                .ok_or_else(|| misfit("would lack statistics"))?;
            self.manifest
                .add(
                    &self.uploads.location(index),
                    &file.stem,
                    file.bytes,
                    &summary,
                )
                .map_err(misfit)?;
        }
        if self.manifest.entries.writer.bytes() as u64 > entries::MAX_BYTES {
            let error = refused(format!(
                "a transaction's manifest would have more than {} MiB",
                entries::MAX_BYTES >> 20
            ));
            return Err(error
                .with_cause(Cause::EpochTooLarge)
                .with_advice("use fewer partitions, or lower `checkpoint.records`"));
        }
        Ok(())
    }
}

fn misfit(problem: Problem) -> Error {
    broken(format!("a new manifest {problem}"))
}
