//! The one spelling of a UUID.

/// In lower case, with hyphens.
pub fn spell_uuid(bits: u128) -> String {
    let part = |shift: u32| (bits >> shift) as u16;
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        bits >> 96,
        part(80),
        part(64),
        part(48),
        bits & 0xffff_ffff_ffff
    )
}
