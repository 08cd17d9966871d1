//! An open transaction. It sends the parts of each file to its upload.
//!
//! An upload is listed in the marker object before its first part is sent. So an abort finds every
//! part, and a crash can leak only empty uploads.

use std::collections::BTreeMap;

use weir_s3::Call;
use weir_s3_link::{Files, Platform};
use weir_sdk::error::broken;
use weir_sdk::{Batch, Error, Prepared, Rejection, files};

use crate::bucket::{Bucket, Parts, Sent, upload};
use crate::note::{self, File, Handle, Stored, Write};

pub(crate) struct Open<P: Platform> {
    label: String,
    extension: String,
    files: Files,
    stored: Stored,
    /// For each file that has an upload, maps its index in `files` to its index in the marker
    /// object.
    noted: BTreeMap<usize, usize>,
    parts: Parts<P>,
}

impl<P: Platform> Open<P> {
    /// `stored` is the marker object that `begin` has just created.
    pub(crate) fn new(label: &str, stored: Stored, files: Files, extension: String) -> Self {
        Self {
            label: label.to_owned(),
            extension,
            files,
            stored,
            noted: BTreeMap::new(),
            parts: Parts::default(),
        }
    }

    pub(crate) fn invoke(
        &mut self,
        bucket: &Bucket<P>,
        batch: Batch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        let now_ms = bucket.link.wall_ms();
        let rejections = self.files.writer.write(batch, now_ms)?;
        self.files.collect("use fewer folders in `prefix`")?;
        self.send(bucket, self.files.room_bytes())?;
        Ok(rejections)
    }

    pub(crate) fn precommit(mut self, bucket: &Bucket<P>) -> Result<Prepared, Error> {
        self.files.end_all()?;
        self.update_note(bucket)?;
        self.send(bucket, 0)?;
        let handle = serde_json::to_vec(&Handle {
            label: self.label,
            id: self.stored.note.id.unwrap_or_default(),
        })
        .map_err(broken)?;
        Ok(Prepared {
            handle,
            records: self.files.writer.records().try_into().ok(),
        })
    }

    /// Sends the ready parts. Returns when the host has all their bytes, and the parts without a
    /// response take at most `room_bytes`.
    fn send(&mut self, bucket: &Bucket<P>, room_bytes: usize) -> Result<(), Error> {
        if self
            .files
            .ready
            .iter()
            .any(|part| !self.noted.contains_key(&part.file))
        {
            self.update_note(bucket)?;
        }
        for part in self.files.ready.drain(..) {
            let noted = self.noted.get(&part.file);
            let file = noted
                .and_then(|noted| self.stored.note.files.get(*noted))
                .ok_or_else(unknown_file)?;
            self.parts.add(
                part.file,
                Call::upload_part(upload(file), part.number, part.bytes),
            );
        }
        self.await_parts(bucket, room_bytes)
    }

    fn await_parts(&mut self, bucket: &Bucket<P>, room_bytes: usize) -> Result<(), Error> {
        match bucket.send_parts(&mut self.parts, room_bytes)? {
            Sent::Taken => Ok(()),
            Sent::UploadGone => {
                self.parts = Parts::default();
                bucket.abort_uploads(&self.stored.note.files)?;
                Err(note::ended(&self.label))
            }
        }
    }

    /// Creates the uploads that the ready parts lack. One write of the marker object records them,
    /// and the sizes of the closed files.
    fn update_note(&mut self, bucket: &Bucket<P>) -> Result<(), Error> {
        // Wait for the parts first, because they count towards the same limit on requests in
        // flight.
        self.await_parts(bucket, 0)?;
        let all = self.files.all.iter().enumerate();
        let new = all.clone().filter(|(index, file)| {
            !self.noted.contains_key(index) && (file.has_ended || file.parts > 0)
        });
        let new: Vec<_> = new
            .map(|(index, file)| {
                (
                    index,
                    files::name(&file.stem, &self.label, Some(file.number), &self.extension),
                )
            })
            .collect();
        let uploads = bucket.create_uploads(new.iter().map(|(_, key)| key.as_str()))?;
        let mut note = self.stored.note.clone();
        for ((index, key), upload) in new.into_iter().zip(uploads) {
            self.noted.insert(index, note.files.len());
            note.files.push(File {
                key,
                upload,
                bytes: None,
                parts: None,
            });
        }
        for (index, file) in all.filter(|(_, file)| file.has_ended) {
            let noted = self
                .noted
                .get(&index)
                .and_then(|noted| note.files.get_mut(*noted))
                .ok_or_else(unknown_file)?;
            (noted.bytes, noted.parts) = (Some(file.bytes), Some(file.parts.max(1).into()));
        }
        if note == self.stored.note {
            return Ok(());
        }
        match note::write(bucket, &self.label, Some(&self.stored), note.clone())? {
            Write::Done(stored) => self.stored = stored,
            Write::Lost(_) => {
                bucket.abort_uploads(&note.files)?;
                return Err(note::ended(&self.label));
            }
        }
        Ok(())
    }
}

fn unknown_file() -> Error {
    broken("a file of the transaction has no upload")
}
