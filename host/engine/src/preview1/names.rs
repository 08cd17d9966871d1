//! Puts the function names of a module's `name` section into the order of their indices.
//!
//! The specification demands that order, and the encoder of components refuses any other. But
//! TeaVM, the compiler for Java, mixes the names of imported functions among the others. The names
//! are worth keeping, because the message after a plugin's crash shows them.

use std::ops::Range;

use wasmparser::{BinaryReaderError, KnownCustom, Name, Parser, Payload};

/// Sorts the names in place, so no other byte of the module moves.
pub(super) fn sort_function_names(module: &mut [u8]) -> Result<(), BinaryReaderError> {
    let mut entries = function_names(module)?;
    let Some(start) = entries.first().map(|(_, range)| range.start) else {
        return Ok(());
    };
    entries.sort_by_key(|(index, _)| *index);
    let sorted: Vec<u8> = entries
        .into_iter()
        .flat_map(|(_, range)| module.get(range).unwrap_or_default())
        .copied()
        .collect();
    if let Some(place) = module.get_mut(start..start + sorted.len()) {
        place.copy_from_slice(&sorted);
    }
    Ok(())
}

/// Each named function's index, with the range of its entry in the module. The ranges adjoin.
fn function_names(module: &[u8]) -> Result<Vec<(u32, Range<usize>)>, BinaryReaderError> {
    let mut entries = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        if let Payload::CustomSection(section) = payload?
            && let KnownCustom::Name(subsections) = section.as_known()
        {
            for subsection in subsections {
                if let Name::Function(mut map) = subsection? {
                    let mut start = map.names.original_position() as usize;
                    while let Some(naming) = map.names.next() {
                        let end = map.names.original_position() as usize;
                        entries.push((naming?.index, start..end));
                        start = end;
                    }
                    return Ok(entries);
                }
            }
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::sort_function_names;

    /// A module whose only section names two functions.
    fn module(entries: &[u8; 7]) -> Vec<u8> {
        [b"\0asm\x01\0\0\0\0\x0f\x04name\x01\x08\x02", &entries[..]].concat()
    }

    #[test]
    fn each_name_stays_with_its_function() {
        let mut bytes = module(b"\x05\x01a\x00\x02bc");
        assert!(sort_function_names(&mut bytes).is_ok());
        assert_eq!(bytes, module(b"\x00\x02bc\x05\x01a"));
    }
}
