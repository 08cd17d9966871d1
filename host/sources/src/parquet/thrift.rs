//! Parses just enough of Thrift's compact encoding to check limits before the `parquet` crate
//! allocates memory. Each method returns `None` for damaged input.

/// The maximum nesting of structs and lists. The `parquet` crate has the same limit.
const MAX_NESTING: u8 = 64;

/// A cursor over Thrift data. It holds the bytes that have not been parsed yet.
pub(super) struct Thrift<'a>(pub(super) &'a [u8]);

impl Thrift<'_> {
    /// Calls `read` with the id and the type code of each field of a struct. `read` must consume
    /// the field's value.
    pub(super) fn fields(
        &mut self,
        mut read: impl FnMut(&mut Self, i64, u8) -> Option<()>,
    ) -> Option<()> {
        let mut id: i64 = 0;
        loop {
            let head = self.byte()?;
            if head & 0xf == 0 {
                return Some(());
            }
            id = if head >> 4 == 0 {
                self.integer()?
            } else {
                id.checked_add((head >> 4).into())?
            };
            read(self, id, head & 0xf)?;
        }
    }

    pub(super) fn integer(&mut self) -> Option<i64> {
        self.varint()
            .map(|bits| (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed())
    }

    /// Reads the header of a list, and returns the list's length and the type code of its items.
    pub(super) fn list(&mut self) -> Option<(u64, u8)> {
        let head = self.byte()?;
        Some((
            if head >> 4 == 0xf {
                self.varint()?
            } else {
                (head >> 4).into()
            },
            head & 0xf,
        ))
    }

    pub(super) fn skip(&mut self, kind: u8, nesting: u8) -> Option<()> {
        let inside = Some(nesting + 1).filter(|inside| *inside <= MAX_NESTING)?;
        // A boolean has a byte of its own only in a collection.
        let item = |thrift: &mut Self, kind| {
            thrift.skip(if matches!(kind, 1 | 2) { 3 } else { kind }, inside)
        };
        match kind {
            1 | 2 => Some(()),
            3 => self.pass(1),
            4..=6 => self.varint().map(drop),
            7 => self.pass(8),
            8 => self.varint().and_then(|length| self.pass(length)),
            9 | 10 => self
                .list()
                .and_then(|(length, kind)| (0..length).try_for_each(|_| item(self, kind))),
            11 => {
                let length = self.varint()?;
                let kinds = if length > 0 { self.byte()? } else { 0 };
                (0..length)
                    .try_for_each(|_| item(self, kinds >> 4).and_then(|()| item(self, kinds & 0xf)))
            }
            12 => self.fields(|thrift, _, kind| thrift.skip(kind, inside)),
            13 => self.pass(16),
            _ => None,
        }
    }

    fn varint(&mut self) -> Option<u64> {
        let mut bits = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(bits);
            }
        }
        None
    }

    fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    fn pass(&mut self, length: u64) -> Option<()> {
        self.0.split_off(..usize::try_from(length).ok()?).map(drop)
    }
}
