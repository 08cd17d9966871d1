//! Opens a split's file at the read position.

use std::fs::File;
use std::sync::Arc;

use weir_formats::cut::Cutter;
use weir_records::source::{SourceError, SplitReader};

use super::scan::tracker::{SplitFile, Start, Tracker};
use crate::codes;
use crate::common::config::FileFormat;
use crate::common::errors::{self, stop, unreadable};
use crate::common::identity::{MAX_HEAD_BYTES, MAX_TAIL_BYTES, read_at_most, short_hash};
use crate::common::position::{Place, before};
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
    let mut settings = settings.clone();
    let (
        SplitFile {
            path,
            file,
            stamp,
            compression,
        },
        size,
        farthest,
    ) = match tracker.locate(from.as_ref())? {
        Start::File {
            file,
            size,
            farthest,
        } => (file, size, farthest),
        Start::Ended(place) => {
            return Ok(Found {
                cutter: config.cutter(settings.header.len()),
                settings,
                place: *place,
                file: None,
            });
        }
    };
    let range = tracker.name.range;
    let compressed = compression != Compression::None;
    let on_disk = if compressed {
        stamp.size
    } else {
        range.clamp(stamp.size)
    };
    // A followed file can grow, but a closed range cannot.
    let end = if config.follow {
        range.to
    } else {
        Some(size.unwrap_or(on_disk))
    }
    .filter(|_| !compressed);
    let io = |error| unreadable(&path, &error);
    let refresh = |place: Place| {
        let seen = if place.compressed == compressed {
            place.seen.max(on_disk)
        } else {
            on_disk
        };
        let inode = (stamp.inode != tracker.name.file.inode).then_some(stamp.inode);
        let (born, changed) = (stamp.born, Some(stamp.changed));
        Place {
            path: path.display().to_string(),
            seen,
            inode,
            born,
            changed,
            compressed,
            whole: false,
            gone: false,
            ..place
        }
        .renewed()
    };
    let known = farthest.map_or_else(
        || Place::beginning(String::new(), 0, None, compressed),
        |place| place.at_beginning(),
    );
    let beginning = refresh(Place {
        begins: range.from,
        ..known
    });
    let beginning = Place {
        seen: on_disk,
        offset: beginning.first_byte(),
        ..beginning
    };
    let from = from.filter(|place| place.offset > beginning.offset);
    let wants_header = config.is_csv() && from.is_none() && range.from == 0 && beginning.after == 0;
    let mut place = match from {
        Some(from) => refresh(from),
        None if beginning.offset > beginning.start => {
            let bytes = before(beginning.start, beginning.offset);
            let tail = read_at_most(&file, beginning.offset - bytes as u64, bytes).map_err(io)?;
            Place {
                tail: short_hash(&tail),
                ..beginning
            }
        }
        None => beginning,
    };
    let failed = |error| errors::failed(&path, &error);
    if config.follow {
        place.sum = None;
    } else if place.sum.is_none() {
        place.sum = checksum::of(
            &file,
            compression,
            if compressed { 0 } else { place.first_byte() }..place.offset,
        )
        .map_err(failed)?;
    }
    let marks = if compressed {
        Marks::noted(&place)
    } else {
        Marks::read(&file, place.start, place.offset).map_err(io)?
    };
    // These come before the check of the position, which vouches for them.
    let header = match config.is_csv() && !wants_header {
        true => header::read(&file, &path, compression, config, false),
        false => Ok(None),
    };
    let head = (config.format == FileFormat::Json && place.offset > 0)
        .then(|| head(&file, compression))
        .transpose()
        .map_err(io)?;
    let is_unproven =
        config.follow && !compressed && place.tail_bytes() == 0 && !place.has_old_head();
    let mut ahead = if is_unproven {
        read_at_most(&file, place.offset, MAX_HEAD_BYTES).map_err(io)?
    } else {
        Vec::new()
    };
    let has_other_head = is_unproven
        && !place
            .head
            .as_ref()
            .unwrap_or(&tracker.name.file.head)
            .begins(&ahead);
    let mut blocks = Blocks::open(file, compression, end).map_err(io)?;
    if has_other_head
        || place.offset > 0
            && !blocks
                .go_to(place.offset, &place.tail, place.tail_bytes())
                .map_err(failed)?
    {
        let Place {
            path,
            offset,
            record,
            ..
        } = place;
        let what = format!(
            "{path} no longer contains the data that was read from it before byte {offset}, \
             record {record}"
        );
        return Err(stop(codes::CHANGED, what));
    }
    ahead.truncate(MAX_TAIL_BYTES);
    blocks.ahead = ahead;
    let cutter = resume(&mut settings, header?, head, &path)?;
    Ok(Found {
        settings,
        cutter,
        place,
        file: Some((blocks, marks, wants_header)),
    })
}

fn head(file: &File, compression: Compression) -> std::io::Result<Vec<u8>> {
    match compression {
        Compression::None => read_at_most(file, 0, MAX_HEAD_BYTES),
        _ => Blocks::open(file.try_clone()?, compression, None)?.head(),
    }
}
