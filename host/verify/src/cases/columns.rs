//! Cases for sinks that get typed rows. Each value must arrive unchanged, or the plugin must report
//! that it has not taken the value.

use weir_records::schema::Type;

use super::values::AWKWARD;
use crate::answer::Checked;
use crate::table::values::{self, EdgeValue};
use crate::trial::Trial;

pub(super) async fn a_table_takes_a_new_column_or_says_why_not(trial: &mut Trial) -> Checked {
    let table = trial.table()?;
    let column = values::new_column();
    let [untouched, updated, new] = [(); 3].map(|()| table.new_number());
    let inserts = [untouched, updated].map(|number| table.upsert(number, 0).bytes());
    trial.apply(&inserts).await?;
    trial.shows_exactly("before the new column").await?;
    let rows = [updated, new].map(|number| {
        table
            .upsert(number, 1)
            .with(&column.name, values::ordinary(&column, number))
            .bytes()
    });
    if let Some(reason) = trial
        .offer_with_column(&table, &column, &rows)
        .await?
        .objection()
    {
        trial.bench.skip(
            "rows with a new column",
            format!("the plugin did not accept them: {reason}"),
        );
    }
    trial
        .shows_exactly(&format!(
            "after rows with the new column `{}`, which `read` must print, too",
            column.name
        ))
        .await
}

/// Writes each edge value in an epoch of its own. The value goes into a configured column of its
/// type, or into a new column if there is none.
pub(super) async fn a_table_keeps_each_value_or_rejects_it(trial: &mut Trial) -> Checked {
    let table = trial.table()?;
    let texts = AWKWARD
        .iter()
        .map(|(_, _, text)| (Type::String, serde_json::Value::from(*text).to_string()));
    let numbers = AWKWARD
        .iter()
        .map(|(_, number, _)| (Type::Long, number.to_string()));
    let awkward = texts.chain(numbers).map(|(kind, value)| EdgeValue {
        kind,
        value,
        is_valid: true,
    });
    let mut edges: Vec<EdgeValue> = values::edges().chain(awkward).collect();
    let checked_alone = edges.len();
    // The random histories write the further values of the types that the config has.
    let is_new_type = |edge: &EdgeValue| {
        table
            .others()
            .all(|it| it.kind.as_ref() != Some(&edge.kind))
    };
    edges.extend(values::further().filter(is_new_type));
    let mut left_out = Vec::new();
    let mut first_reason = None;
    for (index, edge) in edges.into_iter().enumerate() {
        let EdgeValue {
            kind,
            value,
            is_valid,
        } = edge;
        let own = table
            .others()
            .find(|column| column.kind.as_ref() == Some(&kind))
            .cloned();
        let column = own.unwrap_or_else(|| values::column_for(&kind));
        let what = format!(
            "the value {value} in the column `{}` of the type {kind}",
            column.name
        );
        let row = table
            .upsert(table.new_number(), 0)
            .with(&column.name, value);
        let outcome = trial
            .offer_with_column(&table, &column, &[row.bytes()])
            .await
            .map_err(|exit| exit.after(&format!("the suite wrote {what}")))?;
        if is_valid && let Some(reason) = outcome.objection() {
            first_reason.get_or_insert_with(|| reason.to_owned());
            left_out.push(format!("`{kind}`"));
        }
        if index < checked_alone {
            trial.shows_exactly(&format!("after {what}")).await?;
        }
    }
    trial.shows_exactly("after further unusual values").await?;
    if let Some(reason) = first_reason {
        let count = left_out.len();
        left_out.sort();
        left_out.dedup();
        trial.bench.skip(
            format!("{count} values of {}", left_out.join(", ")),
            format!("the plugin did not accept them: {reason}"),
        );
    }
    Ok(())
}
