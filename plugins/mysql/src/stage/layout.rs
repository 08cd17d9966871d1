//! The SQL that creates and fills staging tables.
//!
//! In an upsert, the staging table usually keeps one row for each key. If a record can lack
//! columns, it keeps every record instead, and the move applies them in the order of version and
//! arrival.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_sdk::table::refused::ID_COLUMN;
use weir_table::Fill;
use weir_table::changes::{Deletes, Part};

use super::{Names, refused};
use crate::config::Config;
use crate::sql::{list, name, names};
use crate::table::catalogue::declaration;
use crate::table::{Table, hazards};

/// The column that numbers the records of a transaction.
pub(super) const ORDER: &str = "weir_record_order";
/// The column with one digit for each written column: 1 if the record lacked it.
pub(super) const MISSING: &str = "weir_missing_columns";
/// The column that says why the target rejects the row. It exists only with a [`Guard`].
pub(super) const REASON: &str = "weir_refusal";
pub(super) const ID_TYPE: &str = "varchar(40) character set ascii";
pub(super) const REASON_TYPE: &str = "text character set utf8mb4";

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Layout {
    /// The written columns, in the order of a row's values.
    pub(super) columns: Vec<String>,
    /// The upsert key's columns, in the order of their index. It is empty in `mode: staged`.
    pub(super) key: Vec<String>,
    /// The key's columns whose collation could take one key for another, so that the SQL compares
    /// their bytes too. The [`Guard`] then rejects such a row. Handles of Weir 0.6.0 lack this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) inexact_key: Vec<String>,
    pub(super) index: String,
    pub(super) version: Option<String>,
    pub(super) deletes: Option<Deletes>,
    /// Whether the staging table keeps every record of a key. Its rows then end with [`MISSING`].
    pub(crate) keeps_all: bool,
    /// Whether [`ORDER`] has an index, which the move follows. Handles of Weir 0.3.0 lack this.
    #[serde(default)]
    pub(super) is_numbered: bool,
    /// The `ON UPDATE CURRENT_TIMESTAMP` columns that a record may lack, with their fractional
    /// digits. Handles of Weir 0.3.0 lack this.
    #[serde(default)]
    stamped: BTreeMap<String, usize>,
    pub(crate) guard: Option<Guard>,
}

/// Describes a target whose constraints depend on other rows, and so may reject rows at the commit.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Guard {
    /// The name of the table for the rejected rows.
    pub(crate) refused: String,
    /// Whether the target has a foreign key to itself, so no delete may overtake an earlier record.
    pub(super) is_tree: bool,
    /// Whether rows have their record's id after [`ORDER`]. Rows staged by Weir 0.6.0 do not.
    #[serde(default)]
    pub(super) has_ids: bool,
}

/// The SQL before and after the rows of an INSERT.
pub(crate) struct Insert {
    pub(crate) head: String,
    pub(crate) tail: String,
}

impl Insert {
    pub(crate) fn plain<'a>(table: &str, columns: impl IntoIterator<Item = &'a String>) -> Self {
        Self {
            head: format!(";insert into {table} ({}) values ", names(columns)),
            tail: String::new(),
        }
    }
}

impl Layout {
    pub(crate) fn new(config: &Config, target: &Table, has_constraints: bool) -> Self {
        let Table {
            mapping,
            uniques,
            definition,
            ..
        } = target;
        let index = hazards::index_of(&mapping.key, uniques);
        let itself = format!(" REFERENCES {} (", name(&config.sql.table));
        let written = || mapping.columns().filter_map(|column| target.column(column));
        let guard = has_constraints.then(|| Guard {
            refused: refused::name(config, &list(written(), ", ", declaration)),
            has_ids: true,
            is_tree: definition
                .foreign_keys()
                .any(|(_, rest)| rest.contains(&itself)),
        });
        let is_value = |column: &String| {
            mapping
                .written
                .iter()
                .any(|one| one.column == *column && one.part == Part::Value)
        };
        let stamped = written().filter(|column| {
            column.kind.is_stamped && config.keeps_missing() && is_value(&column.name)
        });
        Self {
            columns: mapping.columns().cloned().collect(),
            key: index.map(|index| index.columns.clone()).unwrap_or_default(),
            inexact_key: hazards::inexact_key_columns(config, target)
                .map(|column| column.name.clone())
                .collect(),
            index: index.map(|index| index.name.clone()).unwrap_or_default(),
            version: config.options.keys.version.clone(),
            deletes: mapping.deletes.clone(),
            keeps_all: config.keeps_missing()
                || matches!(mapping.deletes, Some(Deletes::Soft(_)))
                || has_constraints && index.is_some(),
            // Without an index, a replica would scan the table for each row that is deleted.
            is_numbered: has_constraints || target.reuses_staging && uniques.is_empty(),
            stamped: stamped
                .map(|column| (column.name.clone(), column.kind.scale.unwrap_or_default()))
                .collect(),
            guard,
        }
    }

    /// Whether the move deletes rows from the staging table. It discards the soft delete of a row
    /// that the target lacks, unless there is a version to store.
    pub(crate) fn drops_marks(&self) -> bool {
        matches!(self.deletes, Some(Deletes::Soft(_))) && self.version.is_none()
    }

    pub(super) fn writes(&self, column: &String) -> bool {
        self.columns.contains(column)
    }

    /// Whether rows have [`ORDER`] after their values.
    pub(crate) fn has_order(&self) -> bool {
        self.is_numbered || self.keeps_all || self.has_hard_deletes()
    }

    pub(super) fn has_hard_deletes(&self) -> bool {
        self.deletes == Some(Deletes::Hard)
    }

    /// The columns that order the records of a key, each with `prefix` before its name.
    pub(super) fn rank(&self, prefix: &str) -> String {
        list(
            self.version.as_deref().into_iter().chain([ORDER]),
            ", ",
            |column| format!("{prefix}{}", name(column)),
        )
    }

    pub(super) fn same_key(&self, one: &str, other: &str) -> String {
        // The comparison by collation lets the server use the key's index.
        let by_collation = list(&self.key, " and ", |column| {
            format!("{one}.{0} = {other}.{0}", name(column))
        });
        // A migration may give the target another character set than the staging table.
        let bytes = |table: &str, column: &str| {
            format!(
                "cast(convert({table}.{} using utf8mb4) as binary)",
                name(column)
            )
        };
        let by_bytes = list(&self.inexact_key, "", |column| {
            format!(" and {} = {}", bytes(one, column), bytes(other, column))
        });
        format!("{by_collation}{by_bytes}")
    }

    pub(super) fn columns_of_delete(&self) -> impl Iterator<Item = &String> {
        self.columns
            .iter()
            .filter(|column| self.key.contains(column) || self.version.as_ref() == Some(column))
    }

    /// The statements that turn a copy of the target into staging tables.
    pub(super) fn completion(
        &self,
        Names { rows, deletes }: &Names,
        target: &Table,
    ) -> Vec<String> {
        let extended = |index: &str, columns: &str| {
            let unique = if index == "PRIMARY" {
                "primary key".into()
            } else {
                format!("unique {}", name(index))
            };
            format!("drop index {}, add {unique} ({columns})", name(index))
        };
        let key = names(&self.key);
        let mut changes = Vec::from_iter(
            self.has_order()
                .then(|| format!("add {ORDER} bigint not null")),
        );
        if self.keeps_all {
            changes.extend([
                format!("add {MISSING} varbinary({})", self.columns.len()),
                extended(&self.index, &format!("{key}, {}", self.rank(""))),
            ]);
            // A unique value may pass from one key to another, so only the target can check it.
            for index in
                hazards::other_indexes(&target.uniques, &target.columns, &self.key, |column| {
                    !self.writes(column)
                })
            {
                let is_needed = index.name == "PRIMARY"
                    || index
                        .columns
                        .iter()
                        .filter_map(|one| target.column(one))
                        .any(|one| one.fill == Fill::Sequence);
                changes.push(if is_needed {
                    extended(&index.name, &format!("{}, {ORDER}", names(&index.columns)))
                } else {
                    format!("drop index {}", name(&index.name))
                });
            }
        }
        // InnoDB clusters a table without a key on a unique index, which then costs nothing.
        let unique = if target.definition.text.contains("PARTITION BY") {
            ""
        } else {
            "unique"
        };
        changes.extend(
            self.is_numbered
                .then(|| format!("add {unique} key {ORDER} ({ORDER})")),
        );
        changes.extend(
            self.guard
                .iter()
                .map(|_| format!("add {ID_COLUMN} {ID_TYPE}, add {REASON} {REASON_TYPE}")),
        );
        let mut sql = Vec::from_iter(
            (!changes.is_empty()).then(|| format!("alter table {rows} {}", changes.join(", "))),
        );
        if self.has_hard_deletes() {
            // A delete may predate a column of the key, and then needs that column's default.
            let columns = list(
                self.columns_of_delete()
                    .filter_map(|column| target.column(column)),
                ", ",
                |column| match &column.kind.default {
                    default if self.keeps_all && !default.is_empty() => {
                        format!("{} not null default {default}", declaration(column))
                    }
                    _ => declaration(column) + " not null",
                },
            );
            let guard = list(&self.guard, "", |_| {
                format!("{ID_COLUMN} {ID_TYPE}, {REASON} {REASON_TYPE}, key ({ORDER}),")
            });
            // The delete of one key must not replace the delete of another.
            let primary_key = if self.inexact_key.is_empty() {
                key
            } else {
                format!("{key}, {ORDER}")
            };
            sql.push(format!(
                "create table {deletes} ({columns}, {ORDER} bigint not null, {guard} primary key \
                 ({primary_key})) engine = InnoDB"
            ));
        }
        sql
    }

    /// The staging tables that this layout uses.
    pub(super) fn tables<'a>(
        &self,
        Names { rows, deletes }: &'a Names,
    ) -> impl Iterator<Item = &'a String> + use<'a> {
        [rows]
            .into_iter()
            .chain(self.has_hard_deletes().then_some(deletes))
    }

    /// The INSERT for rows, and the INSERT for hard deletes.
    pub(crate) fn inserts(
        &self,
        Names { rows, deletes }: &Names,
        is_mariadb: bool,
    ) -> (Insert, Option<Insert>) {
        let folding = |table: &str, columns: &[String]| {
            // MySQL warns that `values()` is deprecated, and MariaDB has no row alias.
            let new = |column: &str| {
                if is_mariadb {
                    format!("values({column})")
                } else {
                    format!("weir_new.{column}")
                }
            };
            let alias = if is_mariadb { "" } else { " as weir_new" };
            let tail = format!(
                "{alias} on duplicate key update {}",
                self.assignments(table, columns, new, false)
            );
            Insert {
                tail,
                ..Insert::plain(table, columns)
            }
        };
        let own = [
            (self.has_order(), ORDER),
            (self.guard.is_some(), ID_COLUMN),
            (self.keeps_all, MISSING),
        ]
        .into_iter()
        .filter(|(has, _)| *has)
        .map(|(_, column)| column.into());
        let columns: Vec<_> = self.columns.iter().cloned().chain(own).collect();
        let of_delete: Vec<_> = self
            .columns_of_delete()
            .cloned()
            .chain([ORDER.into()])
            .chain(self.guard.iter().map(|_| ID_COLUMN.into()))
            .collect();
        let insert = if self.key.is_empty() || self.keeps_all {
            Insert::plain(rows, &columns)
        } else {
            folding(rows, &columns)
        };
        (
            insert,
            self.has_hard_deletes()
                .then(|| folding(deletes, &of_delete)),
        )
    }

    /// Sets each column, unless the stored version is greater or the record lacks the column. An
    /// assignment sees the earlier ones, so `ON UPDATE` columns come first, and the version last.
    /// The key is set too, because its collation may treat two spellings as equal.
    pub(super) fn assignments(
        &self,
        table: &str,
        columns: &[String],
        new: impl Fn(&str) -> String,
        may_lack: bool,
    ) -> String {
        let is_stale = self
            .version
            .as_deref()
            .map(name)
            .map(|version| format!("{table}.{version} > {}", new(&version)));
        let lacks = |place: usize| format!("substr(weir_new.{MISSING}, {place}, 1) = '1'");
        let sides = |column: &str| (format!("{table}.{}", name(column)), new(&name(column)));
        let mut columns: Vec<_> = (1..).zip(columns).collect();
        columns.sort_by_key(|(_, column)| {
            (
                self.version.as_ref() == Some(column),
                !self.stamped.contains_key(*column),
            )
        });
        let is_unchanged = || {
            list(&columns, " and ", |(place, column)| {
                let (old, new) = sides(column);
                format!(
                    "({} or {old} <=> {new} and cast({old} as binary) <=> cast({new} as binary))",
                    lacks(*place)
                )
            })
        };
        list(&columns, ", ", |&(place, column)| {
            let (old, mut new) = sides(column);
            let mut lacks = may_lack.then(|| lacks(place));
            // Any assignment to a column disables its `ON UPDATE`, so the SQL imitates it.
            if let Some(decimals) = self.stamped.get(column)
                && let Some(lacks) = lacks.take()
            {
                new = format!(
                    "if({lacks}, if({}, {old}, now({decimals})), {new})",
                    is_unchanged()
                );
            }
            match Vec::from_iter(is_stale.iter().cloned().chain(lacks)).join(" or ") {
                stays if stays.is_empty() => format!("{old} = {new}"),
                stays => format!("{old} = if({stays}, {old}, {new})"),
            }
        })
    }

    pub(super) fn count(&self, stage: &Names) -> String {
        format!(
            "select {}",
            list(self.tables(stage), " + ", |table| format!(
                "(select count(*) from {table})"
            ))
        )
    }
}
