//! The statements for deletes and versions. The table ends up as if each record had been applied
//! separately, in the order of the versions, and then of arrival.

use weir_sdk::Error;
use weir_sdk::table::effects::Effects;
use weir_table::changes::Deletes;

use super::fit::{Fit, Pair};
use super::{MARK, ORDER};
use crate::config::Config;
use crate::connection::Connection;
use crate::handle::Handle;
use crate::labels::LOCK_CLASS;
use crate::sql::{list, name, names, text};
use crate::table::{self, tombstone};

/// In the statements, `stored` is a row of the target, and `record` one of the staging table.
pub(super) struct Changes<'a> {
    target: String,
    /// The key's columns in the staging table.
    key: String,
    keys: Vec<&'a Pair>,
    /// Sorts a key's records, with the winner first.
    pub(super) order: String,
    /// The version column. It is also `None` if a migration has dropped that column.
    version: Option<&'a Pair>,
    /// The column that marks soft deletes. If a migration has dropped it, deletes are hard, as in
    /// later epochs.
    mark: Option<&'a Pair>,
    has_deletes: bool,
    /// The columns that need a value when a soft delete inserts a row, and those values.
    zeros: Vec<(String, String)>,
}

impl<'a> Changes<'a> {
    /// If the sink applies deletes, this waits for an advisory lock on the target.
    pub(super) fn new(
        db: &mut Connection,
        config: &Config,
        handle: &Handle,
        fit: &'a Fit,
    ) -> Result<Self, Error> {
        let stage = super::relation(&handle.label);
        let target = config.relation();
        let pair = |column: &String| fit.pairs.iter().find(|pair| pair.from == *column);
        let keys: Vec<_> = handle.key.iter().filter_map(pair).collect();
        let version = handle.version.as_ref().and_then(pair);
        let mark = if let Some(Deletes::Soft(column)) = &handle.deletes {
            pair(column)
        } else {
            None
        };
        let has_deletes = handle.deletes.is_some()
            && db.value(&format!("exists (select from {stage} where {MARK})"))?;
        if handle.deletes.is_some() {
            // Deletes take a second statement, and two statements cannot lock their keys in one
            // order. So such a commit runs alone. Commits without deletes, such as those of a
            // snapshot, run together.
            let mode = if has_deletes { "" } else { "_shared" };
            db.run(&format!(
                "select pg_advisory_xact_lock{mode}({LOCK_CLASS}, {}::regclass::oid::int)",
                text(&target)
            ))?;
        }
        let mut zeros = Vec::new();
        if has_deletes && mark.is_some() && version.is_some() {
            let is_given = |column: &str| {
                keys.iter()
                    .chain(&version)
                    .chain(&mark)
                    .any(|pair| pair.to == column)
            };
            zeros = tombstone::zeros(&table::columns(db, config)?, is_given)?;
        }
        let by_version = list(&handle.version, "", |column| {
            format!("{} desc, ", name(column))
        });
        let order = format!("{by_version}{ORDER} desc");
        Ok(Self {
            target,
            key: names(&handle.key),
            keys,
            order,
            version,
            mark,
            has_deletes,
            zeros,
        })
    }

    /// The records of `rows` that the upsert takes its values from. `are_partial` says that some
    /// lack columns. Those columns must not come from a record that is older than the stored row.
    pub(super) fn live(&self, rows: &str, are_partial: bool) -> String {
        let Self {
            target, key, order, ..
        } = self;
        let live = match self.mark {
            _ if !self.has_deletes => rows.to_owned(),
            Some(_) => format!("(select * from {rows} staged where not {MARK})"),
            None => format!(
                "(select * from (select *, bool_or({MARK}) over (partition by {key} order by \
                 {order}) as weir_is_gone from {rows} staged) ranked
                  where not weir_is_gone)"
            ),
        };
        if !are_partial || self.version.is_none() {
            return live;
        }
        format!(
            "(select * from {live} record where not exists (select from {target} stored where {} \
             and not {}))",
            self.same(),
            self.applies()
        )
    }

    /// Counts the changes, and those that will have no effect. Call it before the rows are moved.
    pub(super) fn effects(&self, db: &mut Connection, stage: &str) -> Result<Effects, Error> {
        let Self {
            target, key, order, ..
        } = self;
        let same = self.same();
        let is_stored = format!("exists (select from {target} stored where {same})");
        let is_old = format!(
            "exists (select from {target} stored where {same} and not {})",
            self.applies()
        );
        let count = |rows: &str, condition: &str| {
            format!("select count(*) from {rows} record where {condition};")
        };
        let mut sql = "select 0; select 0; select 0;".to_owned();
        if self.has_deletes {
            let deletes = format!(
                "(select distinct on ({key}) * from {stage} where {MARK} order by {key}, {order})"
            );
            let alone =
                format!("(select {key} from {stage} group by {key} having bool_and({MARK}))");
            sql = [
                count(&deletes, "true"),
                count(&alone, &format!("not {is_stored}")),
                count(&deletes, &is_old),
            ]
            .concat();
        }
        if self.version.is_some() {
            let is_row = if self.has_deletes {
                format!("not {MARK}")
            } else {
                "true".into()
            };
            sql.extend([
                count(stage, &is_row),
                count(stage, &format!("{is_row} and {is_old}")),
            ]);
        }
        // After a migration, a cast may fail. Ignore that here, because the move finds that row.
        match db.attempt(&format!("savepoint effects; {sql} release effects"))? {
            Ok(reply) => Ok(Effects::of(reply.values)),
            Err(_) => db.run("rollback to effects").map(|_| Effects::default()),
        }
    }

    /// The `where` of the upsert's `do update`, which keeps a stored row with a newer version.
    pub(super) fn guard(&self) -> String {
        list(self.version, "", |pair| {
            format!(
                " where (stored.{0} > excluded.{0}) is not true",
                name(&pair.to)
            )
        })
    }

    /// With a version, an upsert skips outdated records. This query checks that it skipped no
    /// others.
    pub(super) fn are_stored(&self, live: &str) -> Option<String> {
        let version = self.version?;
        let target = &self.target;
        let same = self.same();
        let is_as_new = format!("stored.{} >= {}", name(&version.to), value(version));
        Some(format!(
            "select not exists (select from {live} record where not exists (select from {target} \
             stored where {same} and {is_as_new}))"
        ))
    }

    /// The statement for hard deletes. It runs before the upsert, which inserts a key again if a
    /// later record has it. It returns true if no row was skipped.
    pub(super) fn hard_deletes(&self, rows: &str) -> Option<String> {
        let Self {
            target, key, order, ..
        } = self;
        (self.has_deletes && self.mark.is_none()).then(|| {
            let due = format!("{} and {}", self.same(), self.applies());
            format!(
                "with record as (select distinct on ({key}) * from {rows} staged where {MARK} \
                 order by {key}, {order}),
                      done as (delete from {target} stored using record where {due} returning 1)
                 select (select count(*) from done) = (select count(*) from {target} stored, \
                 record where {due})"
            )
        })
    }

    /// The statement for soft deletes. It runs after the upsert, so a marked row keeps its last
    /// values. With a version, a key without a row gets one, which blocks older records that arrive
    /// later. It returns true if no row was skipped.
    pub(super) fn soft_deletes(&self, rows: &str) -> Option<String> {
        let Self {
            target, key, order, ..
        } = self;
        let mark = self.mark.filter(|_| self.has_deletes)?;
        let same = self.same();
        let due = format!("{same} and {}", self.applies());
        let set = list(self.version.into_iter().chain([mark]), ", ", |pair| {
            format!("{} = {}", name(&pair.to), value(pair))
        });
        let mut sql = format!(
            "with record as (select * from (select distinct on ({key}) * from {rows} staged order \
             by {key}, {order}) latest where {MARK}),
                  done as (update {target} stored set {set} from record where {due} returning 1)"
        );
        if let Some(version) = self.version {
            let given = self
                .keys
                .iter()
                .copied()
                .chain([version, mark])
                .map(|pair| (name(&pair.to), value(pair)));
            let (columns, values): (Vec<_>, Vec<_>) = given
                .chain(
                    self.zeros
                        .iter()
                        .map(|(column, zero)| (name(column), zero.clone())),
                )
                .unzip();
            sql += &format!(
                ", added as (insert into {target} ({}) overriding system value select {} from \
                 record
                             where not exists (select from {target} stored where {same}))",
                columns.join(", "),
                values.join(", ")
            );
        }
        Some(format!(
            "{sql} select (select count(*) from done) = (select count(*) from {target} stored, \
             record where {due})"
        ))
    }

    fn same(&self) -> String {
        list(&self.keys, " and ", |pair| {
            format!("stored.{} = {}", name(&pair.to), value(pair))
        })
    }

    /// The condition that the record is at least as new as the stored row. A stored NULL is older
    /// than any version.
    fn applies(&self) -> String {
        self.version.map_or("true".into(), |pair| {
            format!(
                "((stored.{} > {}) is not true)",
                name(&pair.to),
                value(pair)
            )
        })
    }
}

fn value(pair: &Pair) -> String {
    format!("record.{}{}", name(&pair.from), pair.cast)
}
