//! The ledger's positions in decoded form, so that a scan need not decode them again.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::{Position, Positions, SplitId};
use weir_records::source::SourceError;

use crate::common::identity::SplitName;
use crate::common::position::Place;

/// The decoded position of each split that has a decided one.
pub(crate) type Decided = BTreeMap<SplitId, DecidedPlace>;

#[derive(Clone, Debug)]
pub(crate) struct DecidedPlace {
    encoded: Position,
    pub(super) place: Arc<Place>,
}

/// Brings `decided` up to date with the ledger's positions. Decodes only those that have changed.
pub(crate) fn update(decided: &mut Decided, positions: &Positions) -> Result<(), SourceError> {
    let mut before = std::mem::take(decided).into_iter().peekable();
    let decode = |(split, position): (&SplitId, &Position)| {
        while before.next_if(|(known, _)| known < split).is_some() {}
        if let Some(same) =
            before.next_if(|(known, place)| known == split && place.encoded == *position)
        {
            return Ok(same);
        }
        SplitName::of(split)?;
        Ok((
            split.clone(),
            DecidedPlace {
                encoded: position.clone(),
                place: Arc::new(Place::decode(split, position)?),
            },
        ))
    };
    *decided = positions
        .iter()
        .map(decode)
        .collect::<Result<_, SourceError>>()?;
    Ok(())
}
