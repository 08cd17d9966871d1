//! Compresses a load's body piece by piece, as one gzip member.

use std::io::Write as _;

use flate2::write::GzEncoder;
use weir_sdk::Error;
use weir_sdk::error::broken;

pub(crate) struct GzipStream(GzEncoder<Vec<u8>>);

impl GzipStream {
    pub(crate) fn new() -> Self {
        Self(GzEncoder::new(Vec::new(), flate2::Compression::fast()))
    }

    /// Compresses the next piece of the body. The compressor is flushed, so that a slow load does
    /// not look idle to Doris.
    pub(crate) fn piece(&mut self, bytes: &[u8]) -> Result<Vec<u8>, Error> {
        self.0
            .write_all(bytes)
            .and_then(|()| self.0.flush())
            .map_err(broken)?;
        Ok(std::mem::take(self.0.get_mut()))
    }

    /// Returns the last bytes of the compressed body, with the gzip trailer.
    pub(crate) fn end(self) -> Result<Vec<u8>, Error> {
        self.0.finish().map_err(broken)
    }
}

/// A copy of `headers` with the header that tells Doris that the body is compressed with gzip.
pub(crate) fn with_header(headers: &[(String, String)]) -> Vec<(String, String)> {
    [headers, &[("compress_type".into(), "gz".into())]].concat()
}
