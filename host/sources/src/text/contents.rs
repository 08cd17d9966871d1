//! The decompressed contents of a file or an object. Both reach their readers through this module.
//! All calls block.
//!
//! The contents consist of *parts*, each with its own header and its own last line. A ZIP archive
//! has one part for each member, and any other file is one part. Offsets count the bytes of all
//! parts, so they do not depend on which members the source selects.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::bufread::MultiGzDecoder;
use rawzip::{RangeReader, ReaderAt};

use super::archive::{Archive, COMPRESSED_READ_BYTES, Member, MemberStream, StoredBytes};
use crate::common::config::{FileSourceConfig, is_hidden_member};
use crate::common::errors::unsupported;
use crate::common::identity::read_at_most;

/// The number of first bytes from which Weir tells a file's kind.
pub(crate) const SNIFFED_BYTES: usize = 256;
/// The length of the longest magic bytes of a compression.
const MAGIC_BYTES: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    None,
    Gzip,
    Zstd,
    Zip,
}

impl Compression {
    /// The compression that log rotation has given a file with this name.
    pub(crate) fn by_name(path: &Path) -> Self {
        let is = |ending| {
            path.extension()
                .is_some_and(|extension| extension.eq_ignore_ascii_case(ending))
        };
        match () {
            () if is("gz") => Self::Gzip,
            () if is("zst") => Self::Zstd,
            () => Self::None,
        }
    }

    /// Detects the compression from the first bytes. The name decides only if they are neither
    /// compressed data nor text, so that an incomplete or damaged `.gz` file is reported.
    pub(crate) fn detect(first: &[u8], path: &Path) -> Self {
        match first {
            [0x1f, 0x8b, ..] => Self::Gzip,
            // Zstd data may begin with a skippable frame.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::Zstd,
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Self::Zip,
            _ if first.len() >= MAGIC_BYTES && !has_control_bytes(first) => Self::None,
            _ => Self::by_name(path),
        }
    }

    /// Detects the compression of an open file.
    pub(crate) fn of_file(file: &File, path: &Path) -> io::Result<Self> {
        Ok(Self::detect(&read_at_most(file, 0, SNIFFED_BYTES)?, path))
    }
}

/// Whether a file's first bytes include control characters that text does not have.
pub(super) fn has_control_bytes(first: &[u8]) -> bool {
    first
        .iter()
        .take(SNIFFED_BYTES)
        .any(|byte| matches!(byte, 0..=8 | 0x0e..=0x1a))
}

/// A file or an object whose decompressed bytes can be read from any offset.
#[derive(Clone)]
pub(crate) struct Contents {
    stored: StoredBytes,
    compression: Compression,
    archive: Option<Arc<Archive>>,
}

struct LocalFile(Arc<File>);

impl ReaderAt for LocalFile {
    fn read_at(&self, space: &mut [u8], offset: u64) -> io::Result<usize> {
        FileExt::read_at(&*self.0, space, offset)
    }
}

impl Contents {
    /// Opens `size` stored bytes. Of a ZIP archive, this reads the directory.
    pub(crate) fn new(
        stored: StoredBytes,
        size: u64,
        compression: Compression,
    ) -> io::Result<Self> {
        let archive = match compression {
            Compression::Zip => Some(Arc::new(Archive::open(stored.clone(), size)?)),
            Compression::None | Compression::Gzip | Compression::Zstd => None,
        };
        Ok(Self {
            stored,
            compression,
            archive,
        })
    }

    pub(crate) fn of_file(file: Arc<File>, compression: Compression) -> io::Result<Self> {
        let size = if compression == Compression::Zip {
            file.metadata()?.len()
        } else {
            u64::MAX
        };
        Self::new(Arc::new(LocalFile(file)), size, compression)
    }

    /// Opens the decompressed bytes at `offset`. The stream is empty if they end before that.
    pub(super) fn stream(&self, offset: u64) -> io::Result<Box<dyn Read + Send + Sync>> {
        let from = |offset| RangeReader::new(self.stored.clone(), offset..u64::MAX);
        let (mut stream, start): (Box<dyn Read + Send + Sync>, u64) =
            match (&self.archive, self.compression) {
                (Some(archive), _) => {
                    let start = archive
                        .member_at(offset)
                        .map_or(offset, |member| member.start);
                    (Box::new(MemberStream::new(archive.clone(), start)), start)
                }
                (None, Compression::Gzip) => {
                    let stored = BufReader::with_capacity(COMPRESSED_READ_BYTES, from(0));
                    (Box::new(MultiGzDecoder::new(stored)), 0)
                }
                (None, Compression::Zstd) => {
                    (Box::new(zstd::stream::read::Decoder::new(from(0))?), 0)
                }
                (None, Compression::None | Compression::Zip) => (Box::new(from(offset)), offset),
            };
        io::copy(&mut stream.by_ref().take(offset - start), &mut io::sink())?;
        Ok(stream)
    }

    pub(super) fn is_archive(&self) -> bool {
        self.archive.is_some()
    }

    /// The members of a ZIP archive that are not empty. Other files have none.
    pub(crate) fn members(&self) -> &[Member] {
        self.archive
            .as_ref()
            .map_or(&[], |archive| &archive.members)
    }

    /// The member that has the byte at `offset`.
    pub(crate) fn member_at(&self, offset: u64) -> Option<&Member> {
        self.archive.as_ref()?.member_at(offset)
    }

    /// The start of the part that has the byte at `offset`.
    pub(super) fn part_start(&self, offset: u64) -> u64 {
        self.member_at(offset).map_or(0, |member| member.start)
    }

    /// Whether `offset` lies in an archive, but not after the first byte of a selected member. A
    /// reader then looks for the next member to read.
    pub(super) fn is_between_members(&self, offset: u64, config: &FileSourceConfig) -> bool {
        self.is_archive()
            && !self
                .member_at(offset)
                .is_some_and(|member| member.start < offset && member.is_selected(config))
    }

    /// The starts of the parts that the source reads. Fails if `members` selects none of an
    /// archive's members, because the source would skip all its records.
    pub(crate) fn selected_parts(&self, config: &FileSourceConfig) -> io::Result<Vec<u64>> {
        if !self.is_archive() {
            return Ok(vec![0]);
        }
        let selected = self
            .members()
            .iter()
            .filter(|member| member.is_selected(config));
        let starts = Vec::from_iter(selected.map(|member| member.start));
        match self
            .members()
            .iter()
            .find(|member| !is_hidden_member(&member.name))
        {
            Some(member) if starts.is_empty() => Err(unsupported(format!(
                "it is a ZIP archive, and `members` matches none of its members, such as {:?}",
                member.name
            ))),
            _ => Ok(starts),
        }
    }

    /// Names the part at `offset` for a message. `path` is the name of the file.
    pub(crate) fn show_part(&self, path: &Path, offset: u64) -> PathBuf {
        match self.member_at(offset) {
            Some(member) => format!("{} (member {:?})", path.display(), member.name).into(),
            None => path.to_owned(),
        }
    }
}
