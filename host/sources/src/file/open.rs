//! Opens a split's file at the read position.

use std::path::Path;
use std::sync::Arc;

use weir_records::source::{SourceError, SplitReader};

use super::scan::tracker::{SplitFile, SplitLocation, Tracker};
use crate::codes;
use crate::common::errors::{self, stop, unreadable};
use crate::common::identity::{
    MAX_HEAD_BYTES, MAX_TAIL_BYTES, SplitName, read_at_most, short_hash,
};
use crate::common::position::{FilePosition, ReadCursor};
use crate::text::blocks::BlockReader;
use crate::text::checksum;
use crate::text::contents::Compression;
use crate::text::marks::MarkHashes;
use crate::text::reader::{FileReader, OpenFile};
use crate::text::resume::PartLayout;
use crate::text::settings::ReadSettings;

/// Opens a split at `from`, or at its beginning for `None`. This call blocks.
pub(crate) fn open(
    settings: Arc<ReadSettings>,
    tracker: Tracker,
    from: Option<FilePosition>,
) -> Result<Box<dyn SplitReader>, SourceError> {
    let PositionedSplit { position, file } =
        tracker.retry_during_rotation(|| seek(&settings, &tracker, from.clone()))?;
    Ok(Box::new(FileReader::new(
        settings,
        Box::new(tracker),
        position,
        file,
    )))
}

struct PositionedSplit {
    position: FilePosition,
    file: Option<OpenFile>,
}

/// Finds a split's file, and seeks to the position `from` in it. The file is opened by its path
/// only once, because a rotation can rename it at any time.
fn seek(
    settings: &Arc<ReadSettings>,
    tracker: &Tracker,
    from: Option<FilePosition>,
) -> Result<PositionedSplit, SourceError> {
    let config = &settings.config;
    let (located, listed_size, farthest) = match tracker.locate(from.as_ref())? {
        SplitLocation::File {
            file,
            size,
            farthest,
        } => (file, size, farthest),
        SplitLocation::Ended(position) => {
            return Ok(PositionedSplit {
                position: *position,
                file: None,
            });
        }
    };
    let name = &tracker.name;
    let beginning = beginning(&located, name, farthest.as_deref());
    let from = from.filter(|from| from.cursor.offset > beginning.cursor.offset);
    let is_at_start =
        from.is_none() && name.range.from == 0 && beginning.range.already_read_to == 0;
    let end = if located.compression != Compression::None {
        None
    } else if config.follow {
        // A followed file can grow, but a closed range cannot.
        name.range.to
    } else {
        Some(listed_size.unwrap_or(beginning.evidence.largest_size))
    };

    let mut position = match from {
        Some(from) => refresh(from, &located, name),
        None => with_tail_hash(beginning, &located)?,
    };
    update_checksum(&mut position, &located, config.follow)?;

    let SplitFile {
        path,
        file,
        compression,
        ..
    } = located;
    let io = |error| unreadable(&path, &error);
    let marks = if position.evidence.compressed {
        MarkHashes::noted(&position)
    } else {
        MarkHashes::read(&file, position.range.leading_nuls, position.cursor.offset).map_err(io)?
    };
    let ahead = if config.follow && lacks_tail_hash(&position) {
        Some(read_at_most(&file, position.cursor.offset, MAX_HEAD_BYTES).map_err(io)?)
    } else {
        None
    };
    let mut blocks =
        BlockReader::open(file, compression, end).map_err(|error| errors::failed(&path, &error))?;
    // The layout is read before the position is verified, so that the check also proves that it
    // comes from the right contents.
    let layout = PartLayout::at(
        settings,
        &blocks.contents,
        position.cursor.offset,
        is_at_start,
        &path,
    );
    verify_and_seek(&mut blocks, &path, &position, name, ahead)?;
    Ok(PositionedSplit {
        position,
        file: Some(OpenFile {
            blocks,
            marks,
            layout: layout?,
        }),
    })
}

/// The file's size on disk. For an uncompressed file, it is limited to the end of the split's
/// range.
fn size_on_disk(located: &SplitFile, name: &SplitName) -> u64 {
    match located.compression {
        Compression::None => name.range.clamp(located.stamp.size),
        Compression::Gzip | Compression::Zstd | Compression::Zip => located.stamp.size,
    }
}

/// Updates a position with the path and the metadata that its file has now.
fn refresh(mut position: FilePosition, located: &SplitFile, name: &SplitName) -> FilePosition {
    let stamp = located.stamp;
    let compressed = located.compression != Compression::None;
    let size = size_on_disk(located, name);
    let evidence = &mut position.evidence;
    evidence.largest_size = if evidence.compressed == compressed {
        evidence.largest_size.max(size)
    } else {
        size
    };
    evidence.inode = (stamp.inode != name.file.inode).then_some(stamp.inode);
    evidence.created_nanos = stamp.created_nanos;
    evidence.modified_nanos = Some(stamp.modified_nanos);
    evidence.compressed = compressed;
    evidence.is_gone = false;
    position.cursor.decompressed_to_end = false;
    position.path = located.path.display().to_string();
    position.renewed()
}

/// The position at a split's first byte. `farthest` is the farthest position ever read in the
/// split, which knows the bytes to skip at the start of the file.
fn beginning(
    located: &SplitFile,
    name: &SplitName,
    farthest: Option<&FilePosition>,
) -> FilePosition {
    let compressed = located.compression != Compression::None;
    let known = match farthest {
        Some(farthest) => farthest.at_beginning(),
        None => FilePosition::beginning(String::new(), 0, None, compressed),
    };
    let mut position = refresh(known, located, name);
    position.range.start = name.range.from;
    position.evidence.largest_size = size_on_disk(located, name);
    position.cursor.offset = position.first_byte();
    position
}

/// Hashes the bytes before a split's first byte, if the split begins in the middle of its file.
fn with_tail_hash(
    mut position: FilePosition,
    located: &SplitFile,
) -> Result<FilePosition, SourceError> {
    let length = position.tail_bytes();
    if length > 0 {
        let tail = read_at_most(
            &located.file,
            position.cursor.offset - length as u64,
            length,
        )
        .map_err(|error| unreadable(&located.path, &error))?;
        position.evidence.tail_hash = short_hash(&tail);
    }
    Ok(position)
}

/// Computes the checksum if the position lacks it. A followed file that is partly read goes without,
/// because it may be huge.
fn update_checksum(
    position: &mut FilePosition,
    located: &SplitFile,
    follow: bool,
) -> Result<(), SourceError> {
    if position.correction.checksum.is_none() && (!follow || position.is_unread()) {
        let start = if position.evidence.compressed {
            0
        } else {
            position.first_byte()
        };
        position.correction.checksum = checksum::of(
            &located.file,
            located.compression,
            start..position.cursor.offset,
        )
        .map_err(|error| errors::failed(&located.path, &error))?;
    }
    Ok(())
}

/// Whether no bytes precede the position in an uncompressed file, so that only the first line can
/// identify the contents.
fn lacks_tail_hash(position: &FilePosition) -> bool {
    !position.evidence.compressed && position.tail_bytes() == 0
}

/// Moves `blocks` to the position, and fails if the file no longer has the data that the position
/// describes. `ahead` holds the bytes at the offset, if the file's first line must be checked.
fn verify_and_seek(
    blocks: &mut BlockReader,
    path: &Path,
    position: &FilePosition,
    name: &SplitName,
    ahead: Option<Vec<u8>>,
) -> Result<(), SourceError> {
    let ReadCursor { offset, record, .. } = position.cursor;
    let head = position.evidence.head.as_ref().unwrap_or(&name.file.head);
    let mut is_intact = ahead.as_ref().is_none_or(|ahead| head.begins(ahead));
    if is_intact && offset > 0 {
        is_intact = blocks
            .seek_to(offset, &position.evidence.tail_hash, position.tail_bytes())
            .map_err(|error| errors::failed(path, &error))?;
    }
    if !is_intact {
        let path = &position.path;
        let what = format!(
            "{path} no longer contains the data that was read from it before byte {offset}, \
             record {record}"
        );
        return Err(stop(codes::CHANGED, what));
    }
    blocks.ahead = ahead.unwrap_or_default();
    blocks.ahead.truncate(MAX_TAIL_BYTES);
    Ok(())
}
