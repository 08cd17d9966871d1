//! Copies of the records of small calls, which wait to share a request.

use std::collections::BTreeMap;

use weir_kafka::Partition;
use weir_sdk::{Batch, Column, Framing, HeaderColumns};

use crate::records::Records;
use crate::route::Routes;

/// What a record takes here besides its bytes, so that empty records count too.
const RECORD_BYTES: usize = 24;

pub(super) struct Held {
    values: Column,
    keys: Column,
    headers: HeaderColumns,
    timestamps: Vec<i64>,
    routes: BTreeMap<Partition, Vec<u32>>,
}

impl Default for Held {
    fn default() -> Self {
        let column = || Column {
            bytes: Vec::new(),
            ends: Vec::new(),
            absent: Vec::new(),
        };
        let headers = HeaderColumns {
            ends: Vec::new(),
            names: column(),
            values: column(),
        };
        Self {
            values: column(),
            keys: column(),
            headers,
            timestamps: Vec::new(),
            routes: BTreeMap::new(),
        }
    }
}

impl Held {
    pub(super) fn add(&mut self, records: &Records<'_>, routes: Routes) {
        for (partition, indexes) in routes {
            let route = self.routes.entry(partition).or_default();
            for index in indexes {
                route.push(self.timestamps.len() as u32);
                self.timestamps.push(records.timestamp_ms(index));
                push(&mut self.values, records.batch.value(index));
                push(&mut self.keys, records.key(index));
                for (name, value) in records.batch.headers(index) {
                    push(&mut self.headers.names, Some(name));
                    push(&mut self.headers.values, value);
                }
                self.headers.ends.push(self.headers.names.ends.len() as u32);
            }
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let Self {
            values,
            keys,
            headers:
                HeaderColumns {
                    names,
                    values: header_values,
                    ..
                },
            timestamps,
            ..
        } = self;
        let text: usize = [values, keys, names, header_values]
            .iter()
            .map(|column| column.bytes.len())
            .sum();
        text + (timestamps.len() + names.ends.len()) * RECORD_BYTES
    }

    /// All records as one batch, and their routes. Call [`Held::clear`] next.
    pub(super) fn take(&mut self) -> (Batch<'_>, Routes) {
        let Self {
            values:
                Column {
                    bytes,
                    ends,
                    absent,
                },
            keys,
            headers,
            timestamps,
            routes,
        } = self;
        let count = ends.len() as u32;
        let keys = Some(&*keys);
        let headers = Some(&*headers);
        let batch = Batch {
            count,
            framing: Framing::Bare,
            bytes,
            ends,
            absent,
            timestamps,
            keys,
            headers,
            ..Batch::EMPTY
        };
        (batch, std::mem::take(routes).into_iter().collect())
    }

    /// Keeps the memory for the next records.
    pub(super) fn clear(&mut self) {
        for Column {
            bytes,
            ends,
            absent,
        } in [
            &mut self.values,
            &mut self.keys,
            &mut self.headers.names,
            &mut self.headers.values,
        ] {
            bytes.clear();
            ends.clear();
            absent.clear();
        }
        self.headers.ends.clear();
        self.timestamps.clear();
    }
}

#[inline(always)]
fn push(column: &mut Column, cell: Option<&[u8]>) {
    match cell {
        Some(bytes) => column.bytes.extend_from_slice(bytes),
        None => column.absent.push(column.ends.len() as u32),
    }
    column.ends.push(column.bytes.len() as u32);
}
