//! A *segment*: a folder with one file that holds a transaction's chunks until a roll joins them.
//!
//! The file is a series of frames. A frame is two lengths (32 bits, little-endian), a text and a
//! body. The first frame has the format and the layout, with the CSV header as its body. Each other
//! frame has a stem and a chunk. So a roll needs nothing from the writer's configuration.

use super::files::Layout;
use crate::error::{During, Error};
use crate::folder::{Folder, steps};
use crate::name;
use crate::transaction::Output;

const FORMAT: &str = "weir-segment-1 ";
const READ_BYTES: u64 = 1 << 20;
/// More than the longest record and a full buffer together.
const FRAME_BYTES: u64 = 48 << 20;

/// The path of a segment's file.
pub(crate) fn records(segment: &str) -> String {
    format!("{segment}/.records")
}

pub(crate) struct Writer<F: Folder> {
    path: String,
    output: Output<F::File>,
    frames: u64,
}

impl<F: Folder> Writer<F> {
    pub(crate) fn create(folder: &F, stage: &str, layout: &Layout) -> Result<Self, Error> {
        let path = records(stage);
        let file = folder.create(&path).during(|| format!("create {path}"))?;
        let mut writer = Self {
            output: Output::new(path.clone(), file),
            path,
            frames: 0,
        };
        let json = serde_json::to_string(layout).map_err(Error::encode)?;
        writer.append(&format!("{FORMAT}{json}"), &layout.header)?;
        Ok(writer)
    }

    pub(crate) fn append(&mut self, text: &str, body: &[u8]) -> Result<(), Error> {
        if body.len() as u64 > FRAME_BYTES {
            return Err(Error::Contract(format!(
                "a batch has about {} bytes",
                body.len()
            )));
        }
        self.frames += 1;
        let [text_bytes, body_bytes] =
            [text.len(), body.len()].map(|length| (length as u32).to_le_bytes());
        [&text_bytes, &body_bytes, text.as_bytes(), body]
            .into_iter()
            .try_for_each(|bytes| self.output.append(bytes))
    }

    /// An upper bound for the number of files that a roll makes of this segment.
    pub(crate) fn most_files(&self, stems: u64, layout: &Layout) -> u64 {
        let room = layout
            .roll_bytes
            .unwrap_or(u64::MAX)
            .saturating_sub(layout.header.len() as u64)
            .max(1);
        (stems + self.output.size() / room).min(self.frames - 1)
    }

    /// Makes the file durable in its folder. Returns its size in bytes.
    pub(crate) fn finish(self, folder: &F) -> Result<u64, Error> {
        let bytes = self.output.finish()?;
        steps::sync(folder, steps::parent(&self.path))?;
        if steps::size(folder, &self.path)? == Some(bytes) {
            Ok(bytes)
        } else {
            Err(Error::Disturbed { name: self.path })
        }
    }
}

/// Reads a segment. Its methods return none if the file is missing, short or malformed.
pub(crate) struct Reader {
    path: String,
    bytes: u64,
    position: u64,
    /// Bytes that were read ahead, and their offset in the file.
    window: (Vec<u8>, u64),
}

impl Reader {
    pub(crate) fn open(
        folder: &impl Folder,
        segment: &str,
        bytes: u64,
    ) -> Result<Option<(Self, Layout)>, Error> {
        let mut reader = Self {
            path: records(segment),
            bytes,
            position: 0,
            window: (Vec::new(), 0),
        };
        let layout = reader.frame(folder)?.and_then(|(text, header)| {
            Some(Layout {
                header: header.to_vec(),
                ..serde_json::from_str(text.strip_prefix(FORMAT)?).ok()?
            })
        });
        Ok(layout.map(|layout| (reader, layout)))
    }

    pub(crate) fn at_end(&self) -> bool {
        self.position == self.bytes
    }

    pub(crate) fn frame(&mut self, folder: &impl Folder) -> Result<Option<(&str, &[u8])>, Error> {
        let Some((&[text_bytes, body_bytes], _)) = self.take(folder, 8)?.map(<[u8]>::as_chunks)
        else {
            return Ok(None);
        };
        let [text_bytes, body_bytes] =
            [text_bytes, body_bytes].map(|length| u64::from(u32::from_le_bytes(length)));
        if text_bytes.max(body_bytes) > FRAME_BYTES {
            return Ok(None);
        }
        Ok(self
            .take(folder, text_bytes + body_bytes)?
            .and_then(|frame| {
                let (text, body) = frame.split_at_checked(text_bytes as usize)?;
                Some((
                    str::from_utf8(text)
                        .ok()
                        .filter(|text| name::is_visible(text))?,
                    body,
                ))
            }))
    }

    fn take(&mut self, folder: &impl Folder, count: u64) -> Result<Option<&[u8]>, Error> {
        let (window, offset) = &mut self.window;
        let buffered_to = *offset + window.len() as u64;
        if self.position + count > buffered_to {
            let limit = (self.position + count - buffered_to)
                .max(READ_BYTES)
                .min(self.bytes - buffered_to);
            let more = folder
                .read(&self.path, buffered_to, limit)
                .during(|| format!("read {}", self.path))?;
            window.drain(..(self.position - *offset) as usize);
            window.append(&mut more.unwrap_or_default());
            *offset = self.position;
        }
        let start = (self.position - *offset) as usize;
        Ok(window
            .get(start..start + count as usize)
            .inspect(|_| self.position += count))
    }
}
