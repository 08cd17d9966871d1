//! Finds the field of the previous schema whose values each field of the new schema continues.
//! Change events have no column ids, so a rename looks like one dropped and one added column.

use super::{FieldMatch, Lineage, MigrationPlanner, listed};

impl<'a> MigrationPlanner<'a> {
    /// Pairs the fields of two schemas. Fails if their names allow several explanations, and the
    /// operator has chosen none.
    pub(super) fn trace_names(
        &mut self,
        old: &[FieldMatch<'a>],
        new: &[FieldMatch<'a>],
    ) -> Result<Vec<Lineage<'a>>, String> {
        let mut fields = Vec::from_iter(new.iter().map(|new| Lineage {
            old: self.origin(old, new),
            new: *new,
        }));
        trace_manual_rename(old, &mut fields);
        let request = self.request;
        // A column that the user has removed from the table has no values that could be misplaced.
        let lost = Vec::from_iter(old.iter().copied().filter(|old| {
            old.column.is_some()
                && !is_continued(old, &fields)
                && !request.answers.dropped.contains(&old.field.name)
        }));
        let gained = Vec::from_iter(fields.iter().filter(|it| it.old.is_none()).map(|it| it.new));
        let mut moved = moved(old, &fields);
        moved.retain(|field| !request.answers.kept.contains(&field.field.name));
        let is_unclear = !lost.is_empty() && !gained.is_empty();
        let may_be_swapped = !moved.is_empty() && (!lost.is_empty() || !gained.is_empty());
        if request.may_stop && may_be_swapped {
            return Err(self.about_moved(&moved, &lost, &gained));
        }
        if request.may_stop && is_unclear {
            return Err(self.about_rename(&lost, &gained));
        }
        for field in moved {
            let reason = "it has moved to another place among the source's columns, so the source \
                          may have replaced it with a new column";
            self.doubt(&field.field.name, reason.to_owned());
        }
        for field in gained.iter().filter(|_| is_unclear) {
            let reason = format!("the source may have renamed {} to it", listed(&lost));
            self.doubt(&field.field.name, reason);
        }
        for lost in &lost {
            self.doubt_predecessor(lost, old, &fields);
        }
        Ok(fields)
    }

    /// Pairs the fields of a schema with themselves if the table has their columns. This serves a
    /// table that was filled before the host recorded any schema.
    pub(super) fn trace_columns(&mut self, new: &[FieldMatch<'a>]) -> Vec<Lineage<'a>> {
        let rules = &self.options.rules;
        let unfilled = self.table.columns.iter().find(|column| {
            let is_filled = self
                .options
                .fields(self.schema)
                .iter()
                .any(|(name, _)| *name == column.name)
                || new.iter().any(|field| field.name == column.name);
            !is_filled
                && !rules.omit.contains(&column.name)
                && rules.deleted.as_ref() != Some(&column.name)
        });
        for field in new.iter().filter(|field| field.column.is_none()) {
            if let Some(column) = unfilled.filter(|_| self.options.ddl.add_columns) {
                let reason = format!("the source may have renamed {:?} to it", column.name);
                self.doubt(&field.field.name, reason);
            }
        }
        Vec::from_iter(new.iter().map(|new| Lineage {
            old: new.column.map(|_| *new),
            new: *new,
        }))
    }

    /// The previous field that the operator has named for `new`, or else the one that fills the
    /// same column.
    fn origin(&self, old: &[FieldMatch<'a>], new: &FieldMatch<'a>) -> Option<FieldMatch<'a>> {
        let request = self.request;
        let find =
            |is_origin: &dyn Fn(&FieldMatch<'a>) -> bool| old.iter().copied().find(is_origin);
        if let Some((from, _)) = request
            .answers
            .renamed
            .iter()
            .find(|(_, to)| *to == new.field.name)
        {
            return find(&|old| old.field.name == *from);
        }
        find(&|old| {
            let name = &old.field.name;
            (old.name == new.name || *name == new.field.name)
                && !request.answers.dropped.contains(name)
                && request.answers.renamed.iter().all(|(from, _)| from != name)
        })
    }

    /// A migration without downtime adds a column, fills it, drops the old column, and renames the
    /// new one. If the two were neighbours, the result looks as if only the new one was dropped.
    fn doubt_predecessor(
        &mut self,
        lost: &FieldMatch<'a>,
        old: &[FieldMatch<'a>],
        fields: &[Lineage<'a>],
    ) {
        let before = old
            .iter()
            .take_while(|old| old.field.name != lost.field.name);
        let predecessor = before.filter_map(|old| continuation(old, fields)).last();
        if let Some(field) = predecessor.map(|it| it.new.field)
            && field.kind == lost.field.kind
            // A key is often followed by a foreign key, and is rarely replaced with the same type.
            && !field.key
            && !self.request.answers.kept.contains(&field.name)
        {
            let reason = format!(
                "the source has dropped the next column, {0:?}, or it has dropped {1:?} and \
                 renamed {0:?} to {1:?}; the change events are the same in both cases",
                lost.field.name, field.name
            );
            self.doubt(&field.name, reason);
        }
    }

    fn about_rename(&self, lost: &[FieldMatch<'a>], gained: &[FieldMatch<'a>]) -> String {
        let each = if lost.len() + gained.len() > 2 {
            " Name each removed column once, with one of the two flags."
        } else {
            ""
        };
        let command = self.command(renames(lost, gained));
        let relation = self.relation();
        let rename = if self.options.is_changed_by_hand {
            format!("rename the field in each row of {relation}, and then run {command}")
        } else {
            format!("run {command}, and Weir renames the column in {relation}")
        };
        format!(
            "the source has removed {} and added {}, and its change events do not say whether \
             that is a rename. If it is, {rename}. If the columns are unrelated, run {}.{each} {}",
            listed(lost),
            listed(gained),
            self.command(flags("--dropped", lost)),
            self.options.resync_advice()
        )
    }

    fn about_moved(
        &self,
        moved: &[FieldMatch<'a>],
        lost: &[FieldMatch<'a>],
        gained: &[FieldMatch<'a>],
    ) -> String {
        let mut message = format!(
            "the source has moved {} to another place among its columns, and has also added or \
             removed a column. So the name may now belong to another column.",
            listed(moved)
        );
        if !lost.is_empty() {
            message += &format!(
                " If the source has dropped it, and has given its name to {}, run {}.",
                listed(lost),
                self.command(renames(lost, moved))
            );
        }
        if !gained.is_empty() {
            message += &format!(
                " If the source has renamed it to {}, and has added a new column with the old \
                 name, run {}.",
                listed(gained),
                self.command(renames(moved, gained))
            );
        }
        if self.options.is_changed_by_hand {
            message += " Before you confirm a rename, make it in each stored row.";
        }
        format!(
            "{message} If the source has dropped it and added it again, run {}. If only the order \
             has changed, run {}. {}",
            self.command(flags("--dropped", moved)),
            self.command(flags("--keep", moved)),
            self.options.resync_advice()
        )
    }
}

fn continuation<'a>(old: &FieldMatch<'a>, fields: &[Lineage<'a>]) -> Option<Lineage<'a>> {
    let continues = |it: &Lineage<'a>| it.old.is_some_and(|own| own.field.name == old.field.name);
    fields.iter().copied().find(continues)
}

pub(super) fn is_continued<'a>(old: &FieldMatch<'a>, fields: &[Lineage<'a>]) -> bool {
    continuation(old, fields).is_some()
}

/// Pairs a removed and an added field if the user has already renamed their column in the table.
/// A column with a default may instead have been added by an interrupted migration.
fn trace_manual_rename<'a>(old: &[FieldMatch<'a>], fields: &mut [Lineage<'a>]) {
    let lost = Vec::from_iter(old.iter().filter(|old| !is_continued(old, fields)));
    let mut gained = fields.iter_mut().filter(|it| it.old.is_none());
    if let ([lost], Some(gained), None) = (lost.as_slice(), gained.next(), gained.next())
        && lost.column.is_none()
        && gained.new.column.is_some_and(|column| !column.has_default)
    {
        gained.old = Some(**lost);
    }
}

/// The fields that keep their name, but now follow a field that they used to precede. PostgreSQL
/// cannot move a column, so there such a field is a new column.
fn moved<'a>(old: &[FieldMatch<'a>], fields: &[Lineage<'a>]) -> Vec<FieldMatch<'a>> {
    let mut furthest = 0;
    let mut moved = Vec::new();
    for Lineage { old: origin, new } in fields {
        let Some(origin) = origin else { continue };
        let place = old
            .iter()
            .take_while(|it| it.field.name != origin.field.name)
            .count();
        if place < furthest && origin.field.name == new.field.name {
            moved.push(*new);
        }
        furthest = furthest.max(place);
    }
    moved
}

fn flags(flag: &'static str, fields: &[FieldMatch<'_>]) -> Vec<(&'static str, String)> {
    Vec::from_iter(fields.iter().map(|it| (flag, it.field.name.clone())))
}

/// Proposes renames that pair the fields in their order.
fn renames(old: &[FieldMatch<'_>], new: &[FieldMatch<'_>]) -> Vec<(&'static str, String)> {
    let pair = |(old, new): (&FieldMatch<'_>, &FieldMatch<'_>)| {
        (
            "--renamed",
            format!("{}={}", old.field.name, new.field.name),
        )
    };
    old.iter().zip(new).map(pair).collect()
}
