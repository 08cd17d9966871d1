//! The SQL that moves staged rows into the target. `weir_new` is a staged row, and `weir_gone` a
//! staged delete.

use std::ops::Range;

use weir_table::changes::Deletes;

use super::Names;
use super::layout::{Layout, ORDER, REASON};
use crate::sql::{list, name, names};

/// `ON DUPLICATE KEY UPDATE` matches any unique index, so it could update a row with another key.
/// The expression with this prefix overflows in that case, and the error message quotes it.
pub(super) const OTHER_ROW: &str = "exp(if(";

impl Layout {
    /// The SQL that applies the deletes, and then writes the rows that are newer than their key's
    /// delete. With `numbers`, it takes only those records, unless they have a [`REASON`].
    pub(super) fn moves(
        &self,
        stage: &Names,
        target: &str,
        numbers: Option<&Range<usize>>,
    ) -> String {
        let Names { rows, deletes } = stage;
        let is_chosen = |record: &str| match numbers {
            Some(Range { start, end }) => format!(
                "{record}.{ORDER} >= {start} and {record}.{ORDER} < {end} and {record}.{REASON} \
                 is null"
            ),
            None => "true".to_owned(),
        };
        let values = list(&self.columns, ", ", |column| {
            format!("weir_new.{}", name(column))
        });
        let insert = format!(
            "insert into {target} ({}) select {values} from {rows} weir_new",
            names(&self.columns)
        );
        let (index, order) = match () {
            () if self.is_numbered => (ORDER.to_owned(), format!("weir_new.{ORDER}")),
            // Without an index, the rows come in the order of their records.
            () if self.key.is_empty() => return format!("{insert} use index ()"),
            // All commits lock their keys in the same order, to avoid deadlocks. The index saves a
            // sort, which can fail for long rows.
            () => {
                let key = self
                    .key
                    .iter()
                    .map(|column| format!("weir_new.{}", name(column)));
                (
                    name(&self.index),
                    list(
                        key.chain(self.keeps_all.then(|| self.rank("weir_new."))),
                        ", ",
                        |columns| columns,
                    ),
                )
            }
        };
        let mut filter = format!("where {}", is_chosen("weir_new"));
        if self.has_hard_deletes() {
            let same_key = self.same_key("weir_gone", "weir_new");
            let gone = self.rank("weir_gone.");
            let new = self.rank("weir_new.");
            // Other rows may refer to this row, so skip it only once its delete is being applied.
            let has_come = list(numbers, "", |numbers| {
                format!(
                    "and weir_gone.{ORDER} < {} and weir_gone.{REASON} is null",
                    numbers.end
                )
            });
            filter = format!(
                "left join {deletes} weir_gone on {same_key} and ({gone}) > ({new}) {has_come} \
                 {filter} and weir_gone.{ORDER} is null"
            );
        }
        let insert = format!("{insert} force index ({index}) {filter} order by {order}");
        let Some(first) = self
            .key
            .first()
            .map(|column| format!("{target}.{}", name(column)))
        else {
            return insert;
        };
        let guard = list(&self.guard, "", |_| {
            format!(
                "{first} = if({OTHER_ROW}{}, 0, 1000)) > 0, {first}, null), ",
                self.same_key(target, "weir_new")
            )
        });
        let set = self.assignments(
            target,
            &self.columns,
            |column| format!("weir_new.{column}"),
            self.keeps_all,
        );
        format!(
            "{} {insert} on duplicate key update {guard}{set}",
            self.deletion(stage, target, &is_chosen("weir_gone"))
        )
    }

    fn deletion(&self, Names { rows, deletes }: &Names, target: &str, is_chosen: &str) -> String {
        let finds_row = self.same_key(target, "weir_gone");
        match &self.deletes {
            Some(Deletes::Hard) => {
                let is_old = self.is_old(target, "weir_gone");
                format!(
                    "delete {target} from {deletes} weir_gone straight_join {target} on \
                     {finds_row} where not {is_old} and {is_chosen};"
                )
            }
            Some(Deletes::Soft(mark)) if self.drops_marks() => {
                let mark = name(mark);
                let is_absent = self.is_absent(target);
                let same_key = self.same_key("weir_new", "weir_gone");
                format!(
                    "delete weir_gone from {rows} weir_gone left join {target} on {finds_row}
                     left join {rows} weir_new on {same_key} and weir_new.{ORDER} < \
                     weir_gone.{ORDER} and weir_new.{mark} = 0
                     where weir_gone.{mark} = 1 and {is_absent} and weir_new.{ORDER} is null and \
                     {is_chosen};"
                )
            }
            _ => String::new(),
        }
    }

    /// The queries for the SDK's `Effects`, if the records are changes. Run them before the move.
    pub(super) fn effects(&self, Names { rows, deletes }: &Names, target: &str) -> Option<String> {
        let (gone, is_row) = match &self.deletes {
            None => (None, self.version.as_ref().map(|_| "true".to_owned())?),
            Some(Deletes::Hard) => (Some(deletes.clone()), "true".to_owned()),
            Some(Deletes::Soft(mark)) => {
                let mark = name(mark);
                let key = names(&self.key);
                let version = list(&self.version, "", |column| {
                    format!(", max({0}) {0}", name(column))
                });
                (
                    Some(format!(
                        "(select {key}{version} from {rows} where {mark} = 1 group by {key})"
                    )),
                    format!("weir_new.{mark} = 0"),
                )
            }
        };
        let met = |record: &str| {
            format!(
                "{record} left join {target} on {}",
                self.same_key(target, record)
            )
        };
        let of_deletes = gone.map_or("select 0, 0, 0".to_owned(), |gone| {
            let is_alone = format!(
                "not exists (select 1 from {rows} weir_new where {} and {is_row})",
                self.same_key("weir_new", "weir_gone")
            );
            let is_absent = self.is_absent(target);
            let is_old = self.is_old(target, "weir_gone");
            format!(
                "select count(*), sum({is_absent} and {is_alone}), sum({is_old}) from {gone} {}",
                met("weir_gone")
            )
        });
        let of_rows = |_| {
            format!(
                "; select count(*), sum({}) from {rows} {} where {is_row}",
                self.is_old(target, "weir_new"),
                met("weir_new")
            )
        };
        Some(of_deletes + &list(&self.version, "", of_rows))
    }

    /// The condition that the target's row has a newer version than the record. A stored NULL is
    /// older than any version.
    fn is_old(&self, target: &str, record: &str) -> String {
        self.version
            .as_deref()
            .map(name)
            .map_or("false".to_owned(), |column| {
                format!("(({target}.{column} > {record}.{column}) is true)")
            })
    }

    /// The condition that an outer join on the key has found no row in the target.
    fn is_absent(&self, target: &str) -> String {
        list(self.key.first(), "", |column| {
            format!("{target}.{} is null", name(column))
        })
    }
}
