//! Reads the members of a ZIP archive as one stream, in the order of the archive's directory.
//! Nothing is extracted: a member's name is only matched and shown. All calls block.

use std::io::{self, BufReader, ErrorKind, Read};
use std::sync::Arc;

use flate2::bufread::DeflateDecoder;
use rawzip::{
    CompressionMethod, RangeReader, ReaderAt, ZipArchive, ZipArchiveEntryWayfinder,
    ZipFileHeaderRecord, ZipLocator,
};

use crate::common::config::FileSourceConfig;
use crate::common::errors::{of_store, unsupported};

/// The stored bytes of a file or an object.
pub(crate) type StoredBytes = Arc<dyn ReaderAt + Send + Sync>;

/// The maximum number of entries in an archive's directory, including folders.
const MAX_MEMBERS: u64 = 100_000;
/// The maximum size of an archive's directory, which Weir keeps in memory.
const MAX_DIRECTORY_BYTES: u64 = 64 * 1024 * 1024;
/// Room for the largest possible entry of the directory.
const ENTRY_BYTES: usize = 256 * 1024;
/// The size of one read of compressed bytes.
pub(super) const COMPRESSED_READ_BYTES: usize = 128 * 1024;
/// Where a directory entry has the flags whose lowest bit means encryption.
const FLAGS_OFFSET: u64 = 8;
/// Members that only the workbooks of Excel and LibreOffice have.
const WORKBOOK_MEMBERS: [&str; 3] = [
    "xl/workbook.xml",
    "xl/workbook.bin",
    "META-INF/manifest.xml",
];

/// The end of the error message for a workbook, which says how to save it as CSV.
pub(super) const WORKBOOK: &str = "it is a workbook of a spreadsheet, such as `.xlsx` or `.xls`. \
                                   Open it, and save the sheet as CSV: in Excel, choose File > \
                                   Save As, and then the type \"CSV UTF-8\". Each sheet needs its \
                                   own file";

/// An archive whose directory has been read.
pub(super) struct Archive {
    zip: ZipArchive<StoredBytes>,
    /// The members that are not empty.
    pub(super) members: Vec<Member>,
}

/// A file in an archive.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) name: String,
    /// The bytes of its name. Windows writes them in the encoding of the user's language.
    raw_name: Vec<u8>,
    /// The offset of its first byte in the stream of all members.
    pub(crate) start: u64,
    /// The offset after its last byte.
    pub(crate) end: u64,
    is_deflated: bool,
    crc: u32,
    wayfinder: ZipArchiveEntryWayfinder,
}

impl Member {
    /// Its name. A name that is not UTF-8 is read in the source's `encoding`.
    pub(crate) fn name_in(&self, config: &FileSourceConfig) -> String {
        let decoded = match str::from_utf8(&self.raw_name) {
            Ok(_) => None,
            Err(_) => config.encoding().decode_record(&self.raw_name),
        };
        decoded.map_or_else(
            || self.name.clone(),
            |name| String::from_utf8_lossy(&name).replace('\\', "/"),
        )
    }

    /// Whether the source's `members` selects it.
    pub(crate) fn is_selected(&self, config: &FileSourceConfig) -> bool {
        config.takes_member(&self.name_in(config))
    }
}

impl Archive {
    /// Reads the directory of an archive of `size` bytes.
    pub(super) fn open(stored: StoredBytes, size: u64) -> io::Result<Self> {
        let mut buffer = vec![0; ENTRY_BYTES];
        let zip = ZipLocator::new()
            .locate_in_reader(stored, &mut buffer, size)
            .map_err(|(_, error)| to_io(&error))?;
        let too_large = || {
            unsupported(format!(
                "it is a ZIP archive with more than {MAX_MEMBERS} members, or with a directory of \
                 more than {} MiB. Unpack it",
                MAX_DIRECTORY_BYTES >> 20
            ))
        };
        if size.saturating_sub(zip.directory_offset()) > MAX_DIRECTORY_BYTES {
            return Err(too_large());
        }
        let mut members: Vec<Member> = Vec::new();
        let mut entries = zip.entries(&mut buffer);
        let mut count = 0;
        let mut stored_bytes = 0_u64;
        let mut refusal = None;
        while let Some(entry) = entries.next_entry().map_err(|error| to_io(&error))? {
            count += 1;
            if count > MAX_MEMBERS {
                return Err(too_large());
            }
            // Members that share their bytes could make a tiny archive expand without bound.
            stored_bytes = stored_bytes.saturating_add(entry.compressed_size_hint());
            if stored_bytes > size {
                return Err(damaged("its members overlap"));
            }
            let raw_name = entry.file_path().as_bytes().to_vec();
            let name = String::from_utf8_lossy(&raw_name).replace('\\', "/");
            if WORKBOOK_MEMBERS.contains(&name.as_str()) {
                return Err(unsupported(WORKBOOK));
            }
            if entry.uncompressed_size_hint() == 0 {
                continue;
            }
            if refusal.is_none() {
                refusal = why_unreadable(&entry, &name, zip.get_ref())?;
            }
            let start = members.last().map_or(0, |last| last.end);
            let end = start.checked_add(entry.uncompressed_size_hint());
            members.push(Member {
                name,
                raw_name,
                start,
                end: end.ok_or_else(|| damaged("the sizes of its members are impossible"))?,
                is_deflated: entry.compression_method() == CompressionMethod::DEFLATE,
                crc: entry.crc32(),
                wayfinder: entry.wayfinder(),
            });
        }
        if count < zip.entries_hint() {
            return Err(damaged("its directory is incomplete"));
        }
        match refusal {
            Some(why) => Err(unsupported(why)),
            None => Ok(Self { zip, members }),
        }
    }

    /// The member that has the byte at `offset` in the stream.
    pub(super) fn member_at(&self, offset: u64) -> Option<&Member> {
        self.members
            .get(self.members.partition_point(|member| member.end <= offset))
    }

    /// Opens a decompressor for a member's stored bytes.
    fn unpack(&self, member: &Member) -> io::Result<Box<dyn Read + Send + Sync>> {
        let entry = self
            .zip
            .get_entry(member.wayfinder)
            .map_err(|error| to_io(&error))?;
        let (start, end) = entry.compressed_data_range();
        let stored = RangeReader::new(self.zip.get_ref().clone(), start..end);
        Ok(if member.is_deflated {
            Box::new(DeflateDecoder::new(BufReader::with_capacity(
                COMPRESSED_READ_BYTES,
                stored,
            )))
        } else {
            Box::new(stored)
        })
    }
}

/// Says why Weir cannot unpack a member, if it cannot.
fn why_unreadable(
    entry: &ZipFileHeaderRecord<'_>,
    name: &str,
    stored: &StoredBytes,
) -> io::Result<Option<String>> {
    let mut flags = [0];
    stored.read_exact_at(&mut flags, entry.central_directory_offset() + FLAGS_OFFSET)?;
    let what = match entry.compression_method() {
        _ if u8::from_le_bytes(flags) & 1 == 1 => "is encrypted".to_owned(),
        CompressionMethod::STORE | CompressionMethod::DEFLATE => return Ok(None),
        other => format!("is compressed with method {other} rather than Deflate"),
    };
    Ok(Some(format!(
        "it is a ZIP archive whose member {name:?} {what}. Unpack the archive with `unzip` or `7z \
         x`"
    )))
}

/// The decompressed bytes of an archive's members, one after the other. Each member's size and
/// CRC-32 are checked before its last bytes are returned.
pub(super) struct MemberStream {
    archive: Arc<Archive>,
    offset: u64,
    unpacked: Option<Box<dyn Read + Send + Sync>>,
    crc: crc32fast::Hasher,
}

impl MemberStream {
    /// Opens the stream at `start`, which must be the start of a member or the end of the last one.
    pub(super) fn new(archive: Arc<Archive>, start: u64) -> Self {
        Self {
            archive,
            offset: start,
            unpacked: None,
            crc: crc32fast::Hasher::new(),
        }
    }
}

impl Read for MemberStream {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let Some(member) = self
            .archive
            .member_at(self.offset)
            .filter(|_| !space.is_empty())
        else {
            return Ok(0);
        };
        let unpacked = match &mut self.unpacked {
            Some(unpacked) => unpacked,
            none => none.insert(self.archive.unpack(member)?),
        };
        let got = unpacked
            .by_ref()
            .take(member.end - self.offset)
            .read(space)?;
        self.crc.update(space.get(..got).unwrap_or_default());
        let is_complete = self.offset + got as u64 == member.end;
        let is_damaged = got == 0
            || (is_complete
                && (self.crc.clone().finalize() != member.crc || unpacked.read(&mut [0])? > 0));
        if is_damaged {
            return Err(damaged(&format!(
                "its member {:?} does not match its stored size or checksum",
                member.name
            )));
        }
        self.offset += got as u64;
        if is_complete {
            self.unpacked = None;
            self.crc.reset();
        }
        Ok(got)
    }
}

fn damaged(what: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}

/// Keeps a failure of the disk or the store apart from damage to the archive.
fn to_io(error: &rawzip::Error) -> io::Error {
    if let rawzip::ErrorKind::IO(inner) = error.kind() {
        if let Some(failure) = of_store(inner) {
            return io::Error::other(failure.clone());
        }
        if let Some(number) = inner.raw_os_error() {
            return io::Error::from_raw_os_error(number);
        }
    }
    damaged(&format!(
        "the ZIP archive is incomplete or damaged ({error})"
    ))
}
