//! Implements the contract's calls for the counting sink.

use weir_sdk::{Batch, Error, Prepared, Rejection, Transaction, Verdict, Wishes, error};

use crate::folder::Folder;

/// The handle is the count as decimal digits. If you change the format, change this name.
pub(crate) const HANDLE_FORMAT: &str = "count/1";

pub(crate) struct Sink {
    pub(crate) folder: Folder,
}

pub(crate) struct OpenTransaction {
    label: String,
    records: u64,
}

impl weir_sdk::Sink for Sink {
    type Open = OpenTransaction;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    /// Writes nothing yet, but fails early if the label is already in use.
    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        if self.folder.knows(label)? {
            return Err(error::conflict(format!("{label} is taken")));
        }
        Ok(OpenTransaction {
            label: label.clone(),
            records: 0,
        })
    }

    fn invoke(
        &mut self,
        mut open: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        open.records += u64::from(batch.count);
        Ok((open, Vec::new()))
    }

    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Error> {
        self.folder.prepare(&open.label, &content(open.records))?;
        Ok(Prepared {
            handle: open.records.to_string().into_bytes(),
            // Omit the count if it does not fit in 32 bits.
            records: u32::try_from(open.records).ok(),
        })
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let records = std::str::from_utf8(handle)
            .ok()
            .and_then(|digits| digits.parse().ok());
        let records = records.ok_or_else(|| {
            error::broken(format!("the handle of {label} is not a {HANDLE_FORMAT}"))
        })?;
        self.folder.commit(label, &content(records))
    }

    /// Works from the label alone, because the transaction's writer may have died.
    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        self.folder.abort(label)
    }
}

fn content(records: u64) -> String {
    format!("{records}\n")
}

#[cfg(test)]
mod tests;
