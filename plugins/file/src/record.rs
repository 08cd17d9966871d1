//! The hidden file that lists the recent commits of plain transactions.
//!
//! A missing prepared file was either published and taken by a reader, or deleted before its
//! commit. To tell a success from a loss, `commit` writes an entry before it renames the first
//! file.
//!
//! The file has a fixed number of places, and a label's hash selects one. An entry stays until
//! another label needs its place. So the file needs no cleaning, and two committers can write at
//! once.

use crate::error::{During, Error};
use crate::folder::{Cause, Folder, OutputFile, if_present, steps, write_all};
use crate::name::Label;

/// The file's name.
pub const NAME: &str = ".weir-committed";
/// Follows "the folder has" in messages.
pub const EVIDENCE: &str = "an entry for its commit in .weir-committed";
/// Far more than the number of unconfirmed commits. The file has at most 64 KiB.
const PLACES: u64 = 4096;
/// An entry: the label's hash in hexadecimal digits.
const ENTRY_BYTES: usize = 16;
/// An entry that stands for no label.
const NO_ENTRY: [u8; ENTRY_BYTES] = [b'-'; ENTRY_BYTES];

/// Creates the file if it is missing. `begin` calls this, so the sync in `precommit` covers its
/// name.
pub fn ensure(folder: &impl Folder) -> Result<(), Error> {
    if steps::size(folder, NAME)?.is_some() {
        return Ok(());
    }
    match folder.create(NAME) {
        Err(fault) if fault.cause != Cause::Exists => Err(fault).during(|| format!("make {NAME}")),
        _ => Ok(()),
    }
}

/// Whether a commit of the transaction has begun here. A `false` can also mean that the entry is
/// gone.
pub fn has(folder: &impl Folder, label: &Label) -> Result<bool, Error> {
    let (place, entry) = place(label);
    let found = folder
        .read(NAME, place, ENTRY_BYTES as u64)
        .during(|| format!("read {NAME}"))?;
    Ok(found.is_some_and(|bytes| bytes == entry))
}

/// Notes that a commit begins; the note survives a crash of the machine.
pub fn note(folder: &impl Folder, label: &Label) -> Result<(), Error> {
    let (place, entry) = place(label);
    write(folder, place, &entry)
}

/// Removes the note of a commit that has published nothing.
pub fn take_back(folder: &impl Folder, label: &Label) -> Result<(), Error> {
    write(folder, place(label).0, &NO_ENTRY)
}

fn write(folder: &impl Folder, place: u64, entry: &[u8]) -> Result<(), Error> {
    let step = || format!("write {NAME}");
    let mut file = match folder.open(NAME) {
        // Another user owns the file. Replacing it loses its entries, so a commit that needs one
        // answers `unknown`.
        Err(fault) if fault.cause == Cause::Denied => {
            if_present(folder.remove(NAME)).during(step)?;
            folder.open(NAME).during(step)?
        }
        opened => opened.during(step)?,
    };
    write_all(&mut file, entry, place).during(step)?;
    file.sync().during(step)
}

/// A label's offset and entry. The hash is FNV-1a, so labels that differ in one digit never share a
/// place.
fn place(label: &Label) -> (u64, Vec<u8>) {
    let hash = label
        .as_str()
        .bytes()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
    (
        hash % PLACES * ENTRY_BYTES as u64,
        format!("{hash:016x}").into_bytes(),
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn an_entry_is_where_it_was_written_by_every_version() {
        let (at, entry) = place(&Label::parse("orders-g1-e1-l0-a0").unwrap());
        assert_eq!(
            (at, entry.as_slice()),
            (23856, b"b6ee6651dfdf55d3".as_slice())
        );
    }

    #[test]
    fn the_transactions_that_are_under_way_at_one_time_have_places_of_their_own() {
        let label = |epoch: u64, lane: u64| {
            Label::parse(&format!(
                "orders-abcdefgh23456-abcdefgh-g1-e{epoch}-l{lane}-a0"
            ))
            .unwrap()
        };
        for epoch in [10, 70, 1234] {
            let places: BTreeSet<u64> = (epoch..epoch + 2)
                .flat_map(|epoch| (0..10).map(move |lane| (epoch, lane)))
                .map(|(epoch, lane)| place(&label(epoch, lane)).0)
                .collect();
            assert_eq!(places.len(), 20);
            assert!(
                places
                    .iter()
                    .all(|place| place % 16 == 0 && *place < 1 << 16)
            );
        }
    }
}
