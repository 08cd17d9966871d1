//! Moves the rows of a staging table into the target.

use std::ops::Range;

use weir_sdk::Error;
use weir_sdk::error::refused;

use super::changes::Changes;
use super::fit::{Fit, Pair};
use super::{MISSING, ORDER, REASON};
use crate::config::Config;
use crate::connection::{Connection, Reply};
use crate::error::NO_SUCH_KEY;
use crate::handle::Handle;
use crate::sql::{list, name, names, text};

/// The outcome of a move. The inner error says why the target refuses one of the rows.
pub(super) type Moved<T = ()> = Result<Result<T, Error>, Error>;

pub(super) struct Mover<'a> {
    stage: String,
    target: String,
    fit: &'a Fit,
    handle: &'a Handle,
    /// With `trust_triggers`, a trigger's error fails the commit instead of refusing a row.
    /// Otherwise a broken trigger could turn every later epoch into dead letters.
    trusts_triggers: bool,
    /// The columns that some records of an upsert lack.
    partial: Vec<String>,
    changes: Changes<'a>,
}

impl<'a> Mover<'a> {
    pub(super) fn new(
        db: &mut Connection,
        config: &Config,
        handle: &'a Handle,
        fit: &'a Fit,
    ) -> Result<Self, Error> {
        let stage = super::relation(&handle.label);
        let target = config.relation();
        if fit.dropped.iter().any(|column| handle.key.contains(column)) {
            return Err(
                refused(format!("a column of `key` does not exist in {target}"))
                    .with_code(NO_SUCH_KEY),
            );
        }
        // A deferred constraint would fail only at the commit, where the bad row cannot be found.
        let mut sql = "set constraints all immediate;".to_owned();
        sql.extend(
            fit.lists_missing
                .then(|| format!("select distinct unnest({MISSING}) from {stage}")),
        );
        let partial = db.run(&sql)?.values;
        if !partial.is_empty() {
            db.run(&format!(
                "create index if not exists {}_key on {stage} ({})",
                super::table(&handle.label),
                names(&handle.key)
            ))?;
        }
        let changes = Changes::new(db, config, handle, fit)?;
        Ok(Self {
            stage,
            target,
            fit,
            handle,
            trusts_triggers: config.sql.trust_triggers,
            partial,
            changes,
        })
    }

    /// Moves all rows, or those with these numbers that have no [`REASON`] yet. After a refusal,
    /// the caller must roll back.
    pub(super) fn run(&self, db: &mut Connection, numbers: Option<Range<usize>>) -> Moved {
        let rows = numbers
            .as_ref()
            .map_or(self.stage.clone(), |Range { start, end }| {
                format!(
                    "(select * from {} where {ORDER} >= {start} and {ORDER} < {end} and {REASON} \
                     is null)",
                    self.stage
                )
            });
        for (is_changed, why) in self
            .fit
            .pairs
            .iter()
            .filter_map(|pair| pair.change.as_ref())
        {
            match self.send(
                db,
                &format!("select exists (select from {rows} staged where {is_changed})"),
            )? {
                Ok(reply) if reply.values == ["f"] => {}
                answer => return Ok(Err(answer.err().unwrap_or_else(|| refused(why)))),
            }
        }
        let is_complete = if self.handle.key.is_empty() {
            self.append(db, &rows, numbers.is_some())
        } else {
            self.apply(db, &rows)
        };
        let skips = || refused(format!("a trigger or a rule of {} skips rows", self.target));
        match is_complete? {
            Ok(true) => Ok(Ok(())),
            Ok(false) if self.trusts_triggers => Err(skips()),
            Ok(false) => Ok(Err(skips())),
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    fn send(&self, db: &mut Connection, sql: &str) -> Moved<Reply> {
        match db.attempt(sql)? {
            Ok(reply) => Ok(Ok(reply)),
            Err(error)
                if error.blames_a_staged_row()
                    && !(self.trusts_triggers && error.is_from_a_function()) =>
            {
                Ok(Err(error.into()))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Inserts the rows, and returns whether the table has skipped none.
    fn append(&self, db: &mut Connection, rows: &str, is_part: bool) -> Moved<bool> {
        let count = if is_part {
            format!("select count(*) from {rows} staged;")
        } else {
            String::new()
        };
        let reply = match self.send(
            db,
            &format!(
                "{count} {} from {rows} staged",
                self.insert(|pair| name(&pair.from))
            ),
        )? {
            Ok(reply) => reply,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let expected = reply
            .values
            .first()
            .map_or(Some(self.handle.rows), |count| count.parse().ok());
        Ok(Ok(Some(reply.count()?) == expected))
    }

    /// Applies the rows by key, and returns whether the table has skipped none.
    fn apply(&self, db: &mut Connection, rows: &str) -> Moved<bool> {
        let Self { changes, .. } = self;
        let live = changes.live(rows, !self.partial.is_empty());
        let mut ask = |sql: Option<String>| {
            sql.map_or(Ok(Ok(true)), |sql| {
                Ok(self.send(db, &sql)?.map(|reply| reply.values == ["t"]))
            })
        };
        let mut answer: Moved<bool> = ask(changes.hard_deletes(rows));
        if matches!(answer, Ok(Ok(true))) {
            answer = match (ask(Some(self.upsert(&live))), changes.are_stored(&live)) {
                (Ok(Ok(false)), are_stored @ Some(_)) => ask(are_stored),
                (answer, _) => answer,
            };
        }
        if matches!(answer, Ok(Ok(true))) {
            ask(changes.soft_deletes(rows))
        } else {
            answer
        }
    }

    /// The `insert … select` statement, without its `from` clause.
    fn insert(&self, value: impl Fn(&Pair) -> String) -> String {
        let written = self
            .fit
            .pairs
            .iter()
            .map(|pair| (name(&pair.to), format!("({}){}", value(pair), pair.cast)));
        let added = self
            .fit
            .added
            .iter()
            .map(|(column, value)| (name(column), value.clone()));
        let (columns, values): (Vec<_>, Vec<_>) = written.chain(added).unzip();
        let columns = if columns.is_empty() {
            String::new()
        } else {
            format!("({})", columns.join(", "))
        };
        format!(
            "insert into {} as stored {columns} overriding system value select {}",
            self.target,
            values.join(", ")
        )
    }

    /// The upsert statement, in which the newest record of a key wins. A column that this record
    /// lacks comes from the last record that has it, or else keeps its stored value. A new row gets
    /// the default from the staging table. The statement returns whether every key was written.
    fn upsert(&self, rows: &str) -> String {
        let Self {
            fit,
            partial,
            changes: changes @ Changes { order, .. },
            ..
        } = self;
        let (keys, others): (Vec<_>, Vec<_>) = fit
            .pairs
            .iter()
            .partition(|pair| self.handle.key.contains(&pair.from));
        let key = names(&self.handle.key);
        let conflict = list(&keys, ", ", |pair| name(&pair.to));
        let records_of = |key: &dyn Fn(&Pair) -> String| {
            let same = list(&keys, " and ", |pair| {
                format!("record.{} = {}", name(&pair.from), key(pair))
            });
            format!("from {rows} record where {same}")
        };
        let of_latest = records_of(&|pair| format!("latest.{}", name(&pair.from)));
        let of_excluded =
            records_of(&|pair| format!("excluded.{}{}", name(&pair.to), pair.cast_back));
        let lacks =
            |row: &str, pair: &Pair| format!("({} = any({row}.{MISSING}))", text(&pair.from));
        let insert = self.insert(|pair| match name(&pair.from) {
            column if partial.contains(&pair.from) => format!(
                "case when {} then (select record.{column} {of_latest} order by {}, {order} limit \
                 1) else latest.{column} end",
                lacks("latest", pair),
                lacks("record", pair),
            ),
            column => column,
        });
        let set = list(&others, ", ", |pair| match name(&pair.to) {
            column if partial.contains(&pair.from) => format!(
                "{column} = case when exists (select {of_excluded} and not {}) then \
                 excluded.{column} else stored.{column} end",
                lacks("record", pair),
            ),
            column => format!("{column} = excluded.{column}"),
        });
        let action = if others.is_empty() {
            "nothing".into()
        } else {
            format!("update set {set}{}", changes.guard())
        };
        let missing = if fit.lists_missing {
            format!(", {MISSING}")
        } else {
            String::new()
        };
        // Commits that move all rows at once lock their keys in the same order, so they cannot
        // deadlock.
        format!(
            "with latest as (select distinct on ({key}) {}{missing} from {rows} staged order by \
             {key}, {order}),
                  moved as ({insert} from latest on conflict ({conflict}) do {action} returning 1)
             select {} or (select count(*) from moved) = (select count(*) from latest)",
            list(&fit.pairs, ", ", |pair| name(&pair.from)),
            others.is_empty(),
        )
    }
}
