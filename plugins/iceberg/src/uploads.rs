//! Sends a transaction's files as ordinary objects. A file of several parts is complete as soon as
//! it has ended.

use std::collections::BTreeMap;

use weir_s3::{Call, Upload};
use weir_s3_link::{Files, Platform};
use weir_sdk::Error;
use weir_sdk::error::unavailable;

use crate::lake::Lake;
use crate::table::Table;
use crate::transform::murmur3;

pub(crate) struct Uploads {
    folder: String,
    is_spread: bool,
    /// Each name begins with it.
    prefix: String,
    /// The id and the parts of each unfinished upload, by the index of its file.
    open: BTreeMap<usize, (String, Vec<weir_s3::UploadedPart>)>,
}

impl Uploads {
    pub(crate) fn new(table: &Table, prefix: String) -> Self {
        Self {
            folder: table.data_folder.clone(),
            is_spread: table.options.spreads_files,
            prefix,
            open: BTreeMap::new(),
        }
    }

    pub(crate) fn location(&self, index: usize) -> String {
        let name = format!("{}-{index:05}.parquet", self.prefix);
        if !self.is_spread {
            return format!("{}/{name}", self.folder);
        }
        // Iceberg's layout for object stores: 20 bits of a hash, in four folders.
        let hash = murmur3(name.as_bytes());
        format!(
            "{}/{:04b}/{:04b}/{:04b}/{:08b}/{name}",
            self.folder,
            hash >> 16 & 15,
            hash >> 12 & 15,
            hash >> 8 & 15,
            hash & 255
        )
    }

    /// Sends the ready parts. Returns the index of each file that has become an object.
    pub(crate) fn send(
        &mut self,
        lake: &mut Lake<impl Platform>,
        files: &mut Files,
    ) -> Result<Vec<usize>, Error> {
        let ready: Vec<_> = files
            .ready
            .drain(..)
            .map(|part| (self.location(part.file), part))
            .collect();
        let ended = |index: usize| files.all.get(index).filter(|file| file.has_ended);
        let (whole, parts): (Vec<_>, Vec<_>) = ready
            .iter()
            .map(|(location, part)| (location.as_str(), part))
            .partition(|(_, part)| ended(part.file).is_some_and(|file| file.parts == 1));
        lake.each(&whole, |key, part| Call::put(key, part.bytes.clone()))?;

        let firsts: Vec<_> = parts
            .iter()
            .copied()
            .filter(|(_, part)| part.number == 1)
            .collect();
        let ids = lake.each(&firsts, |key, _| Call::create_upload(key))?;
        self.open.extend(
            firsts
                .iter()
                .zip(ids)
                .map(|((_, part), id)| (part.file, (id, Vec::new()))),
        );
        let id = |index: usize| self.open.get(&index).map_or("", |(id, _)| id);
        let tags = lake.each(&parts, |name, part| {
            Call::upload_part(
                Upload {
                    name,
                    id: id(part.file),
                },
                part.number,
                part.bytes.clone(),
            )
        })?;
        for ((location, part), tag) in parts.iter().zip(tags) {
            let ((_, sent), etag) = self
                .open
                .get_mut(&part.file)
                .zip(tag)
                .ok_or_else(|| gone(location))?;
            sent.push(weir_s3::UploadedPart {
                number: part.number,
                size: part.bytes.len() as u64,
                etag,
            });
        }

        let finished: Vec<_> = self
            .open
            .extract_if(.., |index, _| ended(*index).is_some())
            .collect();
        for (location, (id, sent)) in finished
            .iter()
            .map(|(index, upload)| (self.location(*index), upload))
        {
            // After a lost answer, the upload is gone and the object is there.
            if !lake.one(&location, |name| {
                Call::complete_upload(Upload { name, id }, sent)
            })? && !lake.one(&location, Call::exists)?
            {
                return Err(gone(&location));
            }
        }
        Ok(whole
            .iter()
            .map(|(_, part)| part.file)
            .chain(finished.iter().map(|(index, _)| *index))
            .collect())
    }
}

fn gone(location: &str) -> Error {
    unavailable(format!("the store has dropped the upload to {location}"))
}
