//! Finds the durations in the Arrow schema that pandas, pyarrow and Polars store in a footer. The
//! schema is a FlatBuffer, of which only a few fields are read.

use data_encoding::BASE64;

/// Begins a message in Arrow's IPC format since version 0.15, before the message's length.
const CONTINUATION: [u8; 4] = [0xff; 4];
/// The tag of `Duration` in Arrow's union `Type`.
const DURATION: u8 = 18;
/// The nanoseconds in each of Arrow's time units.
const UNIT_NANOS: [u32; 4] = [1_000_000_000, 1_000_000, 1000, 1];
const DEFAULT_UNIT: u16 = 1;
const MAX_DEPTH: usize = 100;

// The indexes of fields in Arrow's tables `Message`, `Schema`, `Field` and `Duration`.
const MESSAGE_HEADER: usize = 2;
const SCHEMA_FIELDS: usize = 1;
const FIELD_TYPE_TAG: usize = 2;
const FIELD_TYPE: usize = 3;
const FIELD_CHILDREN: usize = 5;
const DURATION_UNIT: usize = 0;

/// For each leaf column that is a duration, the nanoseconds in its unit. Returns `None` if the
/// schema is damaged, or does not have `count` leaves.
pub(super) fn duration_units(encoded: &str, count: usize) -> Option<Vec<Option<u32>>> {
    let bytes = BASE64.decode(encoded.as_bytes()).ok()?;
    let buffer = FlatBuffer(
        bytes
            .strip_prefix(&CONTINUATION)
            .unwrap_or(&bytes)
            .get(4..)?,
    );
    let schema = buffer.follow(buffer.field(buffer.follow(0)?, MESSAGE_HEADER)?)?;
    let mut leaves = Vec::new();
    for field in buffer.tables(schema, SCHEMA_FIELDS)? {
        buffer.add_leaves(field, 0, count, &mut leaves)?;
    }
    (leaves.len() == count).then_some(leaves)
}

/// All positions are offsets into these bytes.
struct FlatBuffer<'a>(&'a [u8]);

impl FlatBuffer<'_> {
    fn add_leaves(
        &self,
        field: usize,
        depth: usize,
        most: usize,
        leaves: &mut Vec<Option<u32>>,
    ) -> Option<()> {
        if depth > MAX_DEPTH || leaves.len() >= most {
            return None;
        }
        let children = self.tables(field, FIELD_CHILDREN).unwrap_or_default();
        if children.is_empty() {
            leaves.push(self.duration_unit(field));
        }
        children
            .into_iter()
            .try_for_each(|child| self.add_leaves(child, depth + 1, most, leaves))
    }

    fn duration_unit(&self, field: usize) -> Option<u32> {
        if self.bytes(self.field(field, FIELD_TYPE_TAG)?)? != [DURATION] {
            return None;
        }
        let unit = match self.field(self.follow(self.field(field, FIELD_TYPE)?)?, DURATION_UNIT) {
            Some(at) => u16::from_le_bytes(self.bytes(at)?),
            None => DEFAULT_UNIT,
        };
        UNIT_NANOS.get(usize::from(unit)).copied()
    }

    /// The positions of the tables in a vector that is a field of `table`.
    fn tables(&self, table: usize, index: usize) -> Option<Vec<usize>> {
        let vector = self.follow(self.field(table, index)?)?;
        let length = u32::from_le_bytes(self.bytes(vector)?) as usize;
        (1..=length)
            .map(|number| self.follow(vector + 4 * number))
            .collect()
    }

    /// The position of a table's field, or `None` if the field has its default.
    fn field(&self, table: usize, index: usize) -> Option<usize> {
        let back = i32::from_le_bytes(self.bytes(table)?) as isize;
        let offsets = table.checked_add_signed(-back)?;
        let short = |at| self.bytes(at).map(u16::from_le_bytes).map(usize::from);
        let slot = 4 + 2 * index;
        if slot >= short(offsets)? {
            return None;
        }
        short(offsets + slot)
            .filter(|offset| *offset > 0)
            .map(|offset| table + offset)
    }

    /// The position that the offset at `at` refers to.
    fn follow(&self, at: usize) -> Option<usize> {
        at.checked_add(u32::from_le_bytes(self.bytes(at)?) as usize)
    }

    fn bytes<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        self.0.get(at..)?.first_chunk().copied()
    }
}
