//! Opens a split's file at the read position.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use weir_formats::cut::Cutter;
use weir_records::source::{SourceError, SplitReader};

use super::scan::tracker::{SplitFile, Start, Tracker};
use crate::codes;
use crate::common::config::FileFormat;
use crate::common::errors::{self, stop, unreadable};
use crate::common::identity::{
    MAX_HEAD_BYTES, MAX_TAIL_BYTES, SplitName, read_at_most, short_hash,
};
use crate::common::position::{Place, ReadCursor};
use crate::text::blocks::{Blocks, Compression};
use crate::text::marks::Marks;
use crate::text::reader::{FileReader, OpenFile};
use crate::text::resume::resume;
use crate::text::settings::Settings;
use crate::text::{checksum, header};

/// Opens a split at `from`, or at its beginning for `None`. This call blocks.
pub(crate) fn open(
    settings: Arc<Settings>,
    tracker: Tracker,
    from: Option<Place>,
) -> Result<Box<dyn SplitReader>, SourceError> {
    let Found {
        settings,
        cutter,
        place,
        file,
    } = tracker.patiently(|| seek(&settings, &tracker, from.clone()))?;
    Ok(Box::new(FileReader::new(
        settings,
        Box::new(tracker),
        cutter,
        place,
        file,
    )))
}

struct Found {
    settings: Arc<Settings>,
    cutter: Cutter,
    place: Place,
    file: Option<OpenFile>,
}

/// Finds the file, and the position in it. Its name is used only once, because it can change.
fn seek(
    settings: &Arc<Settings>,
    tracker: &Tracker,
    from: Option<Place>,
) -> Result<Found, SourceError> {
    let config = &settings.config;
    let (located, listed_size, farthest) = match tracker.locate(from.as_ref())? {
        Start::File {
            file,
            size,
            farthest,
        } => (file, size, farthest),
        Start::Ended(place) => {
            return Ok(Found {
                settings: settings.clone(),
                cutter: config.cutter(settings.header.len()),
                place: *place,
                file: None,
            });
        }
    };
    let name = &tracker.name;
    let beginning = beginning(&located, name, farthest.as_deref());
    let from = from.filter(|from| from.cursor.offset > beginning.cursor.offset);
    let wants_header = config.is_csv()
        && from.is_none()
        && name.range.from == 0
        && beginning.range.already_read_to == 0;
    let end = if located.compression != Compression::None {
        None
    } else if config.follow {
        // A followed file can grow, but a closed range cannot.
        name.range.to
    } else {
        Some(listed_size.unwrap_or(beginning.evidence.largest_size))
    };

    let mut place = match from {
        Some(from) => refresh(from, &located, name),
        None => with_tail_hash(beginning, &located)?,
    };
    update_checksum(&mut place, &located, config.follow)?;

    let SplitFile {
        path,
        file,
        compression,
        ..
    } = located;
    let io = |error| unreadable(&path, &error);
    let marks = if place.evidence.compressed {
        Marks::noted(&place)
    } else {
        Marks::read(&file, place.range.leading_nuls, place.cursor.offset).map_err(io)?
    };
    // The header and the head are read before the position is verified, so that the check also
    // proves that they come from the right contents.
    let header = if config.is_csv() && !wants_header {
        header::read(&file, &path, compression, config, false)
    } else {
        Ok(None)
    };
    let head = if config.format == FileFormat::Json && place.cursor.offset > 0 {
        Some(head(&file, compression).map_err(io)?)
    } else {
        None
    };

    let ahead = if config.follow && lacks_tail_hash(&place) {
        Some(read_at_most(&file, place.cursor.offset, MAX_HEAD_BYTES).map_err(io)?)
    } else {
        None
    };
    let mut blocks = Blocks::open(file, compression, end).map_err(io)?;
    verify_and_seek(&mut blocks, &path, &place, name, ahead)?;

    let mut settings = settings.clone();
    let cutter = resume(&mut settings, header?, head, &path)?;
    Ok(Found {
        settings,
        cutter,
        place,
        file: Some(OpenFile {
            blocks,
            marks,
            wants_header,
        }),
    })
}

/// The file's size on disk. For an uncompressed file, it is limited to the end of the split's
/// range.
fn size_on_disk(located: &SplitFile, name: &SplitName) -> u64 {
    match located.compression {
        Compression::None => name.range.clamp(located.stamp.size),
        Compression::Gzip | Compression::Zstd => located.stamp.size,
    }
}

/// Updates a position with the path and the metadata that its file has now.
fn refresh(mut place: Place, located: &SplitFile, name: &SplitName) -> Place {
    let stamp = located.stamp;
    let compressed = located.compression != Compression::None;
    let size = size_on_disk(located, name);
    let evidence = &mut place.evidence;
    evidence.largest_size = if evidence.compressed == compressed {
        evidence.largest_size.max(size)
    } else {
        size
    };
    evidence.inode = (stamp.inode != name.file.inode).then_some(stamp.inode);
    evidence.created_nanos = stamp.born;
    evidence.modified_nanos = Some(stamp.changed);
    evidence.compressed = compressed;
    evidence.is_gone = false;
    place.cursor.decompressed_to_end = false;
    place.path = located.path.display().to_string();
    place.renewed()
}

/// The position at a split's first byte. `farthest` is the farthest position ever read in the
/// split, which knows the bytes to skip at the start of the file.
fn beginning(located: &SplitFile, name: &SplitName, farthest: Option<&Place>) -> Place {
    let compressed = located.compression != Compression::None;
    let known = match farthest {
        Some(farthest) => farthest.at_beginning(),
        None => Place::beginning(String::new(), 0, None, compressed),
    };
    let mut place = refresh(known, located, name);
    place.range.start = name.range.from;
    place.evidence.largest_size = size_on_disk(located, name);
    place.cursor.offset = place.first_byte();
    place
}

/// Hashes the bytes before a split's first byte, if the split begins in the middle of its file.
fn with_tail_hash(mut place: Place, located: &SplitFile) -> Result<Place, SourceError> {
    let length = place.tail_bytes();
    if length > 0 {
        let tail = read_at_most(&located.file, place.cursor.offset - length as u64, length)
            .map_err(|error| unreadable(&located.path, &error))?;
        place.evidence.tail_hash = short_hash(&tail);
    }
    Ok(place)
}

/// Removes the checksum from the position of a followed file. For any other file, computes the
/// checksum if the position lacks it.
fn update_checksum(
    place: &mut Place,
    located: &SplitFile,
    follow: bool,
) -> Result<(), SourceError> {
    if follow {
        place.correction.checksum = None;
    } else if place.correction.checksum.is_none() {
        let start = if place.evidence.compressed {
            0
        } else {
            place.first_byte()
        };
        place.correction.checksum = checksum::of(
            &located.file,
            located.compression,
            start..place.cursor.offset,
        )
        .map_err(|error| errors::failed(&located.path, &error))?;
    }
    Ok(())
}

/// Whether no bytes precede the position in an uncompressed file, so that only the first line can
/// identify the contents.
fn lacks_tail_hash(place: &Place) -> bool {
    !place.evidence.compressed && place.tail_bytes() == 0
}

/// Moves `blocks` to the position, and fails if the file no longer has the data that the position
/// describes. `ahead` holds the bytes at the offset, if the file's first line must be checked.
fn verify_and_seek(
    blocks: &mut Blocks,
    path: &Path,
    place: &Place,
    name: &SplitName,
    ahead: Option<Vec<u8>>,
) -> Result<(), SourceError> {
    let ReadCursor { offset, record, .. } = place.cursor;
    let head = place.evidence.head.as_ref().unwrap_or(&name.file.head);
    let mut is_intact = ahead.as_ref().is_none_or(|ahead| head.begins(ahead));
    if is_intact && offset > 0 {
        is_intact = blocks
            .go_to(offset, &place.evidence.tail_hash, place.tail_bytes())
            .map_err(|error| errors::failed(path, &error))?;
    }
    if !is_intact {
        let path = &place.path;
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

fn head(file: &File, compression: Compression) -> std::io::Result<Vec<u8>> {
    match compression {
        Compression::None => read_at_most(file, 0, MAX_HEAD_BYTES),
        _ => Blocks::open(file.try_clone()?, compression, None)?.head(),
    }
}
