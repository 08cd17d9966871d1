//! The bytes of a message, by "Encoding" in Protobuf's manual.

pub(super) type Step<T = ()> = Result<T, &'static str>;

pub(super) const VARINT: u8 = 0;
pub(super) const FIXED_64: u8 = 1;
pub(super) const SIZED: u8 = 2;
pub(super) const FIXED_32: u8 = 5;

const TOO_SHORT: &str = "it ends too early";

/// One value of a field. The default is the zero of every type.
#[derive(Clone, Copy, Default)]
pub(super) struct Value<'a> {
    /// The field's index in its message.
    pub(super) field: u32,
    pub(super) wire_type: u8,
    pub(super) bits: u64,
    pub(super) bytes: &'a [u8],
}

/// The bytes that are left.
pub(super) struct Input<'a>(pub(super) &'a [u8]);

impl<'a> Input<'a> {
    #[inline(always)]
    pub(super) fn varint(&mut self) -> Step<u64> {
        let mut bits = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(bits);
            }
        }
        Err("a number has more than 64 bits")
    }

    #[inline(always)]
    pub(super) fn value(&mut self, wire_type: u8) -> Step<Value<'a>> {
        let bits = match wire_type {
            VARINT | SIZED => self.varint()?,
            FIXED_64 => u64::from_le_bytes(self.array()?),
            FIXED_32 => u32::from_le_bytes(self.array()?).into(),
            _ => return Err("a field is a group, or has an unknown wire type"),
        };
        let bytes = if wire_type == SIZED {
            self.0
                .split_off(..bits.try_into().unwrap_or(usize::MAX))
                .ok_or(TOO_SHORT)?
        } else {
            &[]
        };
        Ok(Value {
            field: 0,
            wire_type,
            bits,
            bytes,
        })
    }

    #[inline(always)]
    fn array<const N: usize>(&mut self) -> Step<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk().ok_or(TOO_SHORT)?;
        self.0 = rest;
        Ok(*first)
    }
}

pub(super) fn zigzag(bits: u64) -> i64 {
    (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed()
}
