//! Keeps the statistics of floats safe for all readers.

/// In Thrift's compact encoding, the footer's last field has one of these for each column.
const TYPE_ORDER: [u8; 3] = [0x1c, 0, 0];
const TOTAL_ORDER: [u8; 3] = [0x2c, 0, 0];
/// After that field come the footer's stop byte, its length, and `PAR1`.
const TAIL_BYTES: usize = 9;

/// Declares the original order for floats in the end of a file. The `parquet` crate can only
/// declare IEEE 754's total order, for which Polars 1.41 refuses the whole file. Without NaN,
/// bounds in that order are also bounds in the original one.
pub(super) fn declare_type_order(end: &mut [u8], columns: usize) {
    let footer = end.len().saturating_sub(TAIL_BYTES);
    let orders = footer
        .checked_sub(columns * TYPE_ORDER.len())
        .and_then(|start| end.get_mut(start..footer))
        .unwrap_or_default();
    let (orders, _) = orders.as_chunks_mut();
    if orders
        .iter()
        .all(|order| [TYPE_ORDER, TOTAL_ORDER].contains(order))
    {
        orders.fill(TYPE_ORDER);
    }
}
