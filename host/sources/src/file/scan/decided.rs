//! The ledger's positions in decoded form, so that a scan need not decode them again.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::{Position, Positions, SplitId};
use weir_records::source::SourceError;

use crate::common::identity::SplitName;
use crate::common::position::FilePosition;

/// The decoded position of each split that has a decided one.
pub(crate) type DecidedPositions = BTreeMap<SplitId, DecidedPosition>;

#[derive(Clone, Debug)]
pub(crate) struct DecidedPosition {
    encoded: Position,
    pub(super) position: Arc<FilePosition>,
}

/// Brings `decided` up to date with the ledger's positions. Decodes only those that have changed.
pub(crate) fn update(
    decided: &mut DecidedPositions,
    positions: &Positions,
) -> Result<(), SourceError> {
    let mut before = std::mem::take(decided).into_iter().peekable();
    let decode = |(split, encoded): (&SplitId, &Position)| {
        while before.next_if(|(known, _)| known < split).is_some() {}
        if let Some(same) =
            before.next_if(|(known, position)| known == split && position.encoded == *encoded)
        {
            return Ok(same);
        }
        SplitName::of(split)?;
        Ok((
            split.clone(),
            DecidedPosition {
                encoded: encoded.clone(),
                position: Arc::new(FilePosition::decode(split, encoded)?),
            },
        ))
    };
    *decided = positions
        .iter()
        .map(decode)
        .collect::<Result<_, SourceError>>()?;
    Ok(())
}
