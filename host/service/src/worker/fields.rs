//! Reads the fields of a frame. Every length is checked against the frame first, so a wrong length
//! cannot cause a large allocation.

use std::sync::Arc;

use bytes::{Buf as _, Bytes};

use super::WorkerError;

/// Reads fields from the front of a frame, and holds the unread rest.
pub(super) struct FieldReader(pub(super) Bytes);

impl FieldReader {
    pub(super) fn u8(&mut self) -> Result<u8, WorkerError> {
        self.0.try_get_u8().map_err(|_| too_short())
    }

    pub(super) fn bool(&mut self) -> Result<bool, WorkerError> {
        match self.u8()? {
            flag @ (0 | 1) => Ok(flag == 1),
            other => Err(WorkerError::protocol(format_args!(
                "a frame has {other} where 0 or 1 belongs"
            ))),
        }
    }

    pub(super) fn u32(&mut self) -> Result<u32, WorkerError> {
        self.0.try_get_u32_le().map_err(|_| too_short())
    }

    pub(super) fn u64(&mut self) -> Result<u64, WorkerError> {
        self.0.try_get_u64_le().map_err(|_| too_short())
    }

    pub(super) fn bytes(&mut self) -> Result<Bytes, WorkerError> {
        self.counted(1)
    }

    pub(super) fn text(&mut self) -> Result<String, WorkerError> {
        String::from_utf8(self.bytes()?.to_vec())
            .map_err(|_| WorkerError::protocol("a text in a frame is not UTF-8"))
    }

    /// Reads a text that must be a valid name or label.
    pub(super) fn name<T: TryFrom<String, Error: std::fmt::Display>>(
        &mut self,
    ) -> Result<T, WorkerError> {
        T::try_from(self.text()?).map_err(WorkerError::protocol)
    }

    /// Reads a list of numbers of `N` bytes each.
    pub(super) fn numbers<T, const N: usize>(
        &mut self,
        convert: impl Fn([u8; N]) -> T,
    ) -> Result<Arc<[T]>, WorkerError> {
        Ok(self
            .counted(N)?
            .as_chunks()
            .0
            .iter()
            .copied()
            .map(convert)
            .collect())
    }

    /// Fails if the frame has unread bytes.
    pub(super) fn end(self) -> Result<(), WorkerError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(WorkerError::protocol(
                "a frame has bytes after its last field",
            ))
        }
    }

    /// Reads a count, and then the bytes of that many items of `size` bytes each.
    fn counted(&mut self, size: usize) -> Result<Bytes, WorkerError> {
        let length = (self.u32()? as usize)
            .checked_mul(size)
            .filter(|length| *length <= self.0.len())
            .ok_or_else(too_short)?;
        Ok(self.0.split_to(length))
    }
}

fn too_short() -> WorkerError {
    WorkerError::protocol("a frame ends within a field")
}
