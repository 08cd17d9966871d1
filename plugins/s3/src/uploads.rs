//! The uploads of an open transaction. It cuts the bytes of each file into parts, and sends them.
//!
//! An upload enters the note before its first part. So an abort finds every part, and a crash can
//! leak only empty uploads.

use weir_sdk::Error;
use weir_sdk::error::broken;

use crate::bucket::{Bucket, Parts, Sent};
use crate::link::Platform;
use crate::note::{self, File, Handle, Stored, Write};

pub(crate) struct Uploads<P: Platform> {
    label: String,
    stored: Stored,
    part_bytes: usize,
    files: Vec<Upload>,
    /// Parts that wait for the next `send`. Each has the index of its file.
    ready: Vec<(usize, Vec<u8>)>,
    parts: Parts<P>,
    /// The memory of all tails.
    tails_bytes: usize,
}

#[derive(Default)]
struct Upload {
    key: String,
    /// Its place in the note, once it has an upload.
    noted: Option<usize>,
    /// The beginning of its next part.
    tail: Vec<u8>,
    bytes: u64,
    sent_parts: u32,
    has_ended: bool,
}

impl<P: Platform> Uploads<P> {
    /// `stored` is the new note.
    pub(crate) fn new(label: &str, stored: Stored, part_bytes: usize) -> Self {
        Self { label: label.to_owned(), stored, part_bytes, files: Vec::new(), ready: Vec::new(), parts: Parts::new(), tails_bytes: 0 }
    }

    pub(crate) fn label(&self) -> &str {
        &self.label
    }

    /// Returns the index of a new file.
    pub(crate) fn add(&mut self, key: String) -> usize {
        self.files.push(Upload { key, ..Upload::default() });
        self.files.len() - 1
    }

    /// Only buffers the bytes.
    pub(crate) fn append(&mut self, index: usize, mut bytes: &[u8]) -> Result<(), Error> {
        let (file, part_bytes) = (self.files.get_mut(index).ok_or_else(unknown_file)?, self.part_bytes);
        while !bytes.is_empty() {
            let (piece, rest) = bytes.split_at(bytes.len().min(part_bytes - file.tail.len()));
            let (length, capacity) = (file.tail.len(), file.tail.capacity());
            if length + piece.len() > capacity {
                // A file that has filled one part is likely to fill the next.
                let wanted = if file.bytes >= part_bytes as u64 { part_bytes } else { (length + piece.len()).max(capacity + capacity / 2) };
                file.tail.reserve_exact(wanted.min(part_bytes) - length);
                self.tails_bytes += file.tail.capacity() - capacity;
            }
            file.tail.extend_from_slice(piece);
            file.bytes += piece.len() as u64;
            if file.tail.len() == part_bytes {
                self.tails_bytes -= file.tail.capacity();
                self.ready.push((index, std::mem::take(&mut file.tail)));
            }
            bytes = rest;
        }
        Ok(())
    }

    /// Makes the file's tail its last part.
    pub(crate) fn end(&mut self, index: usize) -> Result<(), Error> {
        let file = self.files.get_mut(index).ok_or_else(unknown_file)?;
        file.has_ended = true;
        if !file.tail.is_empty() {
            self.tails_bytes -= file.tail.capacity();
            self.ready.push((index, std::mem::take(&mut file.tail)));
        }
        Ok(())
    }

    /// The memory that is freed by ending the file.
    pub(crate) fn tail_bytes(&self, index: usize) -> usize {
        self.files.get(index).map_or(0, |file| file.tail.capacity())
    }

    pub(crate) fn tails_bytes(&self) -> usize {
        self.tails_bytes
    }

    /// Sends the ready parts. Returns when the host has all their bytes, and those without an answer
    /// take at most `room_bytes`.
    pub(crate) fn send(&mut self, bucket: &Bucket<P>, room_bytes: usize) -> Result<(), Error> {
        if self.ready.iter().any(|(index, _)| self.files.get(*index).is_some_and(|file| file.noted.is_none())) {
            self.update_note(bucket)?;
        }
        for (index, bytes) in std::mem::take(&mut self.ready) {
            let file = self.files.get_mut(index).ok_or_else(unknown_file)?;
            let noted = file.noted.and_then(|noted| self.stored.note.files.get(noted)).ok_or_else(unknown_file)?;
            file.sent_parts += 1;
            self.parts.add(index, noted, file.sent_parts, bytes);
        }
        self.await_parts(bucket, room_bytes)
    }

    /// Every file must have ended.
    pub(crate) fn precommit(mut self, bucket: &Bucket<P>) -> Result<Handle, Error> {
        self.update_note(bucket)?;
        self.send(bucket, 0)?;
        Ok(Handle { label: self.label, id: self.stored.note.id.unwrap_or_default() })
    }

    fn await_parts(&mut self, bucket: &Bucket<P>, room_bytes: usize) -> Result<(), Error> {
        match bucket.send_parts(&mut self.parts, room_bytes)? {
            Sent::Taken => Ok(()),
            Sent::UploadGone => {
                self.parts = Parts::new();
                bucket.abort_uploads(&self.stored.note.files)?;
                Err(note::ended(&self.label))
            }
        }
    }

    /// Creates the uploads that the ready parts lack. One write notes them, and the sizes of the ended files.
    fn update_note(&mut self, bucket: &Bucket<P>) -> Result<(), Error> {
        // The limit on requests in flight holds for both kinds together.
        self.await_parts(bucket, 0)?;
        let part_bytes = self.part_bytes as u64;
        let new: Vec<_> =
            self.files.iter_mut().filter(|file| file.noted.is_none() && (file.has_ended || file.bytes >= part_bytes)).collect();
        let uploads = bucket.create_uploads(new.iter().map(|file| file.key.as_str()))?;
        let mut note = self.stored.note.clone();
        for (file, upload) in new.into_iter().zip(uploads) {
            file.noted = Some(note.files.len());
            note.files.push(File { key: file.key.clone(), upload, bytes: None, parts: None });
        }
        for file in self.files.iter().filter(|file| file.has_ended) {
            let noted = file.noted.and_then(|noted| note.files.get_mut(noted)).ok_or_else(unknown_file)?;
            (noted.bytes, noted.parts) = (Some(file.bytes), Some(file.bytes.div_ceil(part_bytes).max(1)));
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
