//! Empties the copies of a table that the source has truncated, between two epochs.
//! docs/internals/design/comparisons.md has the sequences.

use weir_protocol::Epoch;
use weir_records::migration::{Outcome, Request};

use super::migrate::save;
use crate::base::schema_history::DoubtOrigin;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

const PENDING: &str = "the source has truncated the table, and Weir has not emptied the copy";

/// Whether the source waits before a truncate.
pub(super) async fn is_awaited(context: &GenerationContext) -> bool {
    context.effects.schemas.copies.is_some() && context.source().await.waiting_truncate().is_some()
}

/// Carries out the truncate before which the source waits, if the decisions have reached it. `epoch`
/// is the newest decided one, and all transactions must be committed. Returns whether it has, so that
/// a new generation must read on.
pub(super) async fn carry_out(context: &GenerationContext, epoch: Epoch) -> Result<bool, Stop> {
    let Some(all) = &context.effects.schemas.copies else {
        return Ok(false);
    };
    let waiting = context.source().await.waiting_truncate();
    let Some(truncate) = waiting.filter(|it| it.is_reached) else {
        return Ok(false);
    };
    let Some(copies) = all.of_table(&truncate.table) else {
        return Ok(false);
    };
    copies.change(|history| history.doubt_table(&copies.sinks, DoubtOrigin::Truncate, PENDING));
    save(context).await?;
    let mut emptied = Vec::new();
    for sink in &copies.sinks {
        let request = Request {
            truncates: true,
            ..Request::default()
        };
        let outcome = context
            .effects
            .migrate(context.sink(sink)?, Vec::new(), request);
        if let Outcome::Applied(_) = outcome.await.map_err(|error| error.stop(sink))? {
            emptied.push(sink.clone());
        }
    }
    copies.change(|history| history.note_truncate(truncate, &emptied, epoch));
    save(context).await.map(|()| true)
}
