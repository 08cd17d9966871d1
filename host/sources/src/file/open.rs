//! Opens a split: finds its file, verifies its identity, and seeks to the read position.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use weir_protocol::SplitId;

use super::blocks::{Blocks, Compression, is_broken};
use super::config::FileFormat;
use super::cut::{Cutter, Encoding, TELLING_BYTES};
use super::discover::{Catalog, Listing, split_name};
use super::explain;
use super::header::{broken, check_same, read_header};
use super::identity::{Stamp, read_at_most, short_hash};
use super::look::Look;
use super::marks::Marks;
use super::place::{Place, before};
use super::ranges::SplitName;
use super::reader::FileReader;
use super::shared::Shared;
use super::spots::unreadable;
use crate::codes;
use weir_records::source::SourceError;

/// The inputs for opening a split.
pub(super) struct Opening {
    pub(super) shared: Arc<Shared>,
    pub(super) catalog: Arc<Mutex<Catalog>>,
    pub(super) split: SplitId,
    /// The read position. `None`: the beginning.
    pub(super) from: Option<Place>,
    /// Where discovery found the file.
    pub(super) listing: Option<Listing>,
    /// The farthest position ever read.
    pub(super) farthest: Option<Arc<Place>>,
}

/// A split's file.
struct Opened {
    path: PathBuf,
    file: File,
    stamp: Stamp,
    compression: Compression,
}

impl Opening {
    /// Opens the split. This call blocks.
    pub(super) fn run(self) -> Result<FileReader, SourceError> {
        let name = split_name(&self.split)?;
        let is_done = self.listing.as_ref().is_some_and(|listing| listing.vanished) && self.is_done();
        let found = if is_done { None } else { self.find(&name)? };
        let Some(opened) = found else { return self.not_found(&name) };
        let Opened { path, file, stamp, compression } = opened;
        let range = name.range;
        let compressed = compression != Compression::None;
        let on_disk = if compressed { stamp.size } else { range.clamp(stamp.size) };
        let size = self.listing.as_ref().map_or(on_disk, |listing| listing.size);
        // A followed file can grow, but a closed range cannot.
        let end = if self.shared.config.follow { range.to } else { Some(size) }.filter(|_| !compressed);
        let io = |error| unreadable(&path, &error);
        let facts = |place: Place| {
            let seen = if place.compressed == compressed { place.seen.max(on_disk) } else { on_disk };
            let inode = (stamp.inode != name.file.inode).then_some(stamp.inode);
            let (born, changed) = (stamp.born, Some(stamp.changed));
            Place { path: path.display().to_string(), seen, inode, born, changed, compressed, whole: false, gone: false, ..place }.renewed()
        };
        let known = self.farthest.as_deref().map(Place::at_beginning);
        let beginning =
            facts(Place { begins: range.from, ..known.unwrap_or_else(|| Place::beginning(String::new(), 0, None, compressed)) });
        let beginning = Place { seen: on_disk, offset: beginning.first_byte(), ..beginning };
        let from = self.from.filter(|place| place.offset > beginning.offset);
        let is_new = from.is_none();
        let place = match from {
            Some(from) => facts(from),
            None if beginning.offset > beginning.start => {
                let bytes = before(beginning.start, beginning.offset);
                let tail = read_at_most(&file, beginning.offset - bytes as u64, bytes).map_err(io)?;
                Place { tail: short_hash(&tail), ..beginning }
            }
            None => beginning,
        };
        let marks = if compressed { Marks::noted(&place) } else { Marks::read(&file, place.start, place.offset).map_err(io)? };
        let mut blocks = Blocks::open(path.clone(), file, compression, end).map_err(io)?;
        if place.offset > 0 {
            let there = blocks.go_to(place.offset, &place.tail, place.tail_bytes()).map_err(|error| match is_broken(&error) {
                true => broken(&path, &error),
                false => unreadable(&path, &error),
            })?;
            if !there {
                return Err(changed(&path, &place));
            }
        }
        let wants_header = self.shared.is_csv() && is_new && range.from == 0 && place.after == 0;
        let mut cutter = Cutter::new(&self.shared.config, self.shared.header.len());
        if self.shared.is_csv()
            && !wants_header
            && let Some(header) = read_header(&path, compression, &self.shared.config, false)?
        {
            check_same(&header, &self.shared, &path)?;
            cutter.set_dialect(header.dialect);
        }
        if self.shared.config.format == FileFormat::Json && place.offset > 0 {
            cutter.set_encoding(encoding(&path, compression).map_err(io)?);
        }
        Ok(FileReader::new(self.split, self.shared, blocks, (place, range), marks, (cutter, wants_header)))
    }

    /// Tries the last known path, then the held open file, then a new scan.
    fn find(&self, name: &SplitName) -> Result<Option<Opened>, SourceError> {
        if let Some(listing) = &self.listing
            && let Ok(file) = File::open(&listing.path)
            && let Some(opened) = self.check(name, listing.path.clone(), file, Compression::of(&listing.path))?
        {
            return Ok(Some(opened));
        }
        let held = self.shared.config.memory.lock().held.get(&name.file).map(|held| held.file.clone());
        if let Some(held) = held
            && let Ok(file) = held.try_clone()
            && let Some(place) = self.farthest.as_ref().or(self.from.as_ref().map(|from| Arc::new(from.clone())).as_ref())
            && let Some(opened) = self.check(name, place.path().to_owned(), file, Compression::None)?
        {
            return Ok(Some(opened));
        }
        let mut look = Look::new(&self.shared)?;
        look.only(&name.file);
        let stamps = {
            let catalog = self.catalog.lock().unwrap_or_else(PoisonError::into_inner);
            catalog.stamps.clone()
        };
        look.pass_over(&stamps, &name.file);
        look.match_all(&stamps)?;
        let home = look.groups.first().and_then(|group| group.home);
        let Some(spot) = home.and_then(|(at, _)| look.spots.get(at)) else { return Ok(None) };
        let file = File::open(&spot.path).map_err(|error| unreadable(&spot.path, &error))?;
        let stamp = Stamp::of(&file.metadata().map_err(|error| unreadable(&spot.path, &error))?);
        Ok((stamp.inode == spot.stamp.inode).then(|| Opened { path: spot.path.clone(), file, stamp, compression: spot.compression }))
    }

    /// Checks that this is still the file that the scan found. An uncompressed file must also match
    /// at the farthest position, so that re-reading gives the same data.
    fn check(&self, name: &SplitName, path: PathBuf, file: File, compression: Compression) -> Result<Option<Opened>, SourceError> {
        let io = |error| unreadable(&path, &error);
        let meta = file.metadata().map_err(io)?;
        let stamp = Stamp::of(&meta);
        let Some(known) = self.farthest.as_deref().or(self.from.as_ref()) else { return Ok(None) };
        let is_own = stamp.inode == known.inode.unwrap_or(name.file.inode) && (known.born.is_none() || known.born == stamp.born);
        if !meta.is_file() || !is_own {
            return Ok(None);
        }
        let compression = match compression {
            Compression::None if known.compressed => Compression::by_content(&read_at_most(&file, 0, 4).map_err(io)?),
            compression => compression,
        };
        if compression == Compression::None {
            let contents = super::contents::Contents::plain(file.try_clone().map_err(io)?, stamp.size);
            for place in [Some(known), self.from.as_ref()].into_iter().flatten() {
                let proof = contents.proof(&name.file, place).map_err(io)?;
                if !proof.begins || !proof.tail {
                    return Ok(None);
                }
            }
        } else if known.seen > stamp.size {
            return Ok(None);
        }
        Ok(Some(Opened { path, file, stamp, compression }))
    }

    /// Whether the position is past all the data ever seen in the file.
    fn is_done(&self) -> bool {
        let Some(from) = self.from.as_ref().filter(|from| from.offset > 0) else { return false };
        match self.farthest.as_deref() {
            Some(newest) if newest.compressed => newest.offset <= from.offset && (newest.whole || from.whole),
            Some(newest) => newest.offset <= from.offset && newest.seen <= from.offset,
            None => from.read_to_the_end(),
        }
    }

    fn not_found(self, name: &SplitName) -> Result<FileReader, SourceError> {
        let is_done = self.is_done();
        let newest = self.farthest.as_deref();
        let path = self.listing.as_ref().map(|listing| listing.path.clone());
        let path = path.or_else(|| newest.map(|place| place.path().to_owned()));
        let beginning = || {
            let shown = path.as_ref().map_or_else(|| self.split.to_string(), |path| path.display().to_string());
            Place { offset: name.range.from, ..Place::beginning(shown, 0, None, false) }
        };
        let from = self.from.clone().unwrap_or_else(beginning);
        if is_done {
            return Ok(FileReader::ended(self.split, self.shared, from));
        }
        let largest = newest.filter(|place| !place.compressed).map_or(0, |place| place.seen).max(from.seen);
        let in_place = std::fs::metadata(&from.path).is_ok_and(|meta| std::os::unix::fs::MetadataExt::ino(&meta) == name.file.inode);
        if in_place {
            return Err(explain::unread(codes::CHANGED, "no longer contains the data that was read from it", &from, from.offset..largest));
        }
        Err(explain::unread(
            codes::LOST_FILE,
            "is missing, and was not found under another name in its folder",
            &from,
            from.offset..largest,
        ))
    }
}

/// Detects the encoding of a file whose reading resumes in the middle.
fn encoding(path: &Path, compression: Compression) -> std::io::Result<Encoding> {
    let file = File::open(path)?;
    let first = if compression == Compression::None {
        read_at_most(&file, 0, TELLING_BYTES)?
    } else {
        let mut blocks = Blocks::open(path.to_owned(), file, compression, None)?;
        blocks.fetch()?;
        blocks.buffer.window().get(..TELLING_BYTES).unwrap_or_default().to_vec()
    };
    Ok(Encoding::of(&first).unwrap_or_default())
}

fn changed(path: &Path, from: &Place) -> SourceError {
    let code = codes::CHANGED;
    SourceError::stop(
        code,
        format!(
            "{} no longer contains the data that was read from it before byte {}, record {}. {}",
            path.display(),
            from.offset,
            from.record,
            code.remedy
        ),
    )
}
