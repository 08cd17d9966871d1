//! The settings with which the readers of one source cut their files.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use weir_records::schema::Header;

use crate::common::config::FileSourceConfig;
use crate::tasks::lock;

/// The configuration and the CSV header with which a source's readers cut their files.
#[derive(Clone, Debug)]
pub(crate) struct ReadSettings {
    pub(crate) config: FileSourceConfig,
    /// The first row of a CSV source's first file, once it is known: the header, if there is one.
    pub(crate) header: Header,
    pub(crate) headers: HeaderPolicy,
    pub(crate) findings: Findings,
}

/// What a source has found in its files since the process began. Clones share the values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Findings {
    separator: Arc<Mutex<Option<u8>>>,
    skipped_lines: Arc<AtomicU64>,
}

impl Findings {
    pub(crate) fn set_separator(&self, separator: u8) {
        *lock(&self.separator) = Some(separator);
    }

    /// The separator of the first CSV file, once it is known.
    pub(crate) fn separator(&self) -> Option<u8> {
        *lock(&self.separator)
    }

    pub(super) fn count_skipped(&self, lines: u64) {
        self.skipped_lines.fetch_add(lines, Ordering::Relaxed);
    }

    /// The number of lines that were neither a header nor a record.
    pub(crate) fn skipped_lines(&self) -> u64 {
        self.skipped_lines.load(Ordering::Relaxed)
    }
}

/// How the headers of CSV files relate to [`ReadSettings::header`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeaderPolicy {
    /// Every file must have the same header as the first file.
    Equal,
    /// A file may have another header, if it shares a column with the first file's.
    Any,
    /// These settings belong to one file, whose header differs from the first file's.
    Own,
}

impl ReadSettings {
    /// The file's header if it differs from the one that the sinks got at their setup. Each batch
    /// then carries it.
    pub(crate) fn own_header(&self) -> Option<Header> {
        (self.headers == HeaderPolicy::Own).then(|| self.header.clone())
    }
}
