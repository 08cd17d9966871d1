//! The settings with which the readers of one source cut their files.

use weir_records::schema::Header;

use crate::common::config::FileSourceConfig;

/// What all readers of a source need to know.
#[derive(Clone, Debug)]
pub(crate) struct ReadSettings {
    pub(crate) config: FileSourceConfig,
    /// The first row of a CSV source's first file, once it is known: the header, if there is one.
    pub(crate) header: Header,
    pub(crate) headers: HeaderPolicy,
}

/// How the headers of CSV files relate to [`ReadSettings::header`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeaderPolicy {
    Equal,
    Any,
    /// The settings are those of one file, whose header differs from the first file's.
    Own,
}

impl ReadSettings {
    /// The header that the sinks do not know from their setup.
    pub(crate) fn own_header(&self) -> Option<Header> {
        (self.headers == HeaderPolicy::Own).then(|| self.header.clone())
    }
}
