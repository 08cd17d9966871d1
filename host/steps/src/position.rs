//! The position of a split behind steps. There is one for the whole list, and it always lies
//! between two input records. So steps can be added, edited and removed at any restart.

use weir_protocol::{Position, Positions};

/// What steps add to the source's position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Numbers {
    /// The source's number of its next record.
    pub(crate) input: u64,
    /// The number that the next output record gets.
    pub(crate) output: u64,
}

pub(crate) fn join(numbers: Numbers, inner: &Position) -> Position {
    Position(
        [
            Position::STEPS_PREFIX,
            &numbers.input.to_le_bytes(),
            &numbers.output.to_le_bytes(),
            &inner.0,
        ]
        .concat()
        .into(),
    )
}

fn split(position: &Position) -> Option<(Numbers, &[u8])> {
    let (input, rest) = position
        .0
        .strip_prefix(Position::STEPS_PREFIX)?
        .split_first_chunk()?;
    let (output, inner) = rest.split_first_chunk()?;
    Some((
        Numbers {
            input: u64::from_le_bytes(*input),
            output: u64::from_le_bytes(*output),
        },
        inner,
    ))
}

pub(crate) fn numbers(position: &Position) -> Option<Numbers> {
    split(position).map(|(numbers, _)| numbers)
}

/// Whether steps made this position.
pub fn is_behind_steps(position: &Position) -> bool {
    split(position).is_some()
}

/// The source's own position.
pub fn of_source(position: &Position) -> Position {
    split(position).map_or_else(|| position.clone(), |(_, inner)| Position(inner.into()))
}

/// The source's own positions.
pub fn all_of_source(positions: &Positions) -> Positions {
    positions
        .iter()
        .map(|(split, position)| (split.clone(), of_source(position)))
        .collect()
}

/// The position after the source alone has gone on from `old`, up to its record `input`.
pub fn after_skip(old: Option<&Position>, inner: Position, input: u64) -> Position {
    old.and_then(numbers)
        .map(|numbers| join(Numbers { input, ..numbers }, &inner))
        .unwrap_or(inner)
}
