//! Checks and records the operator's explanation of the migration at which a pipeline has stopped.

use weir_records::migration::Answers;

use super::{SchemaHistory, StoredSchema};

impl SchemaHistory {
    /// Adds `new` to the answers of the pending migration, in place of earlier answers about the
    /// same columns. The error says why the answers do not fit that migration.
    pub fn explain(&mut self, new: Answers) -> Result<(), String> {
        let previous = self
            .version(self.current)
            .map(|version| version.schema.clone());
        let newest = self.versions.last().map(|version| version.schema.clone());
        let Some(pending) = &mut self.pending else {
            return Err("the pipeline has not stopped at a migration".to_owned());
        };
        let before = Vec::from_iter(previous.iter().chain(&newest));
        let (from, to): (Vec<_>, Vec<_>) = new.renamed.iter().cloned().unzip();
        for name in from.iter().chain(&new.dropped) {
            require(&before, name, "before")?;
        }
        for name in to.iter().chain(&new.kept) {
            require(&[&pending.new.schema], name, "after")?;
        }
        let mut all = pending.answers.clone();
        let is_answered = |name: &String| from.contains(name) || new.dropped.contains(name);
        all.renamed
            .retain(|(old, name)| !is_answered(old) && !to.contains(name));
        all.dropped.retain(|name| !is_answered(name));
        all.renamed.extend(new.renamed.iter().cloned());
        all.dropped.extend(new.dropped.iter().cloned());
        all.kept.extend(new.kept);
        // After a crash, Weir could not tell how far a chain of renames has come.
        let names = Vec::from_iter(all.renamed.iter().flat_map(|(old, new)| [old, new]));
        let is_repeated = |name: &&&String| names.iter().filter(|other| other == name).count() > 1;
        let is_dropped = |name: &&&String| from.contains(name) && all.dropped.contains(name);
        if let Some(name) = names
            .iter()
            .find(|name| is_repeated(name) || is_dropped(name))
        {
            return Err(format!(
                "the column {name:?} is named twice. Weir cannot follow renames that depend on \
                 each other, so such a migration needs `weir resync`"
            ));
        }
        pending.answers = all;
        Ok(())
    }
}

fn require(schemas: &[&StoredSchema], name: &str, when: &str) -> Result<(), String> {
    if schemas.iter().any(|schema| schema.has(name)) {
        return Ok(());
    }
    let fields = schemas
        .first()
        .into_iter()
        .flat_map(|schema| schema.fields());
    Err(format!(
        "the source has no column {name:?} {when} the migration; its columns then are {:?}",
        Vec::from_iter(fields.map(|field| &field.name))
    ))
}
