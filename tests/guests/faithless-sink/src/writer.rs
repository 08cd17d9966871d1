//! A transaction until it is prepared: the hidden file `.<label>.part`, one line a record.

use std::fs::File;
use std::io::Write as _;

use contract::types::{Error, ErrorKind, Framing, Prepared, RecordBatch, Rejection, Role};

use crate::config::Breach;
use crate::folder::Folder;
use crate::{broken, conflict, error, io};

/// More batches than `refuses-many-batches` takes.
const MANY_BATCHES: u32 = 100;
/// A larger batch than `refuses-large-batches` takes, in bytes.
const LARGE_BATCH_BYTES: usize = 64 * 1024;
/// A longer label than `refuses-long-labels` takes.
const LONG_LABEL: usize = 60;

pub(crate) struct Writer {
    folder: Folder,
    role: Role,
    breach: Option<Breach>,
    open: Option<Open>,
    epochs: u32,
    /// The memory that `keeps-epochs` leaks.
    kept: Vec<Vec<u8>>,
}

struct Open {
    label: String,
    file: File,
    records: u32,
    batches: u32,
    /// What `buffers-epochs` writes at the end.
    buffer: Vec<u8>,
}

impl Writer {
    pub(crate) fn new(folder: &Folder, role: Role, breach: Option<Breach>) -> Self {
        Self {
            folder: folder.clone(),
            role,
            breach,
            open: None,
            epochs: 0,
            kept: Vec::new(),
        }
    }

    pub(crate) fn begin(&mut self, label: &str) -> Result<(), Error> {
        self.expect_writer()?;
        if let Some(open) = &self.open {
            return Err(broken(format!(
                "begin of {label} while {} is open",
                open.label
            )));
        }
        if self.is(Breach::RefusesLongLabels) && label.len() > LONG_LABEL {
            return Err(error(ErrorKind::Refused, "the label is too long"));
        }
        if self.is(Breach::OneEpochOnly) && self.epochs > 0 {
            return Err(broken("one epoch was enough"));
        }
        if self.is(Breach::Locks) {
            File::create_new(self.folder.lock()).map_err(|found| io("lock the folder", &found))?;
        }
        self.check_label(label)?;
        let path = if self.is(Breach::WritesThrough) {
            self.folder.data(label)
        } else {
            self.folder.part(label)
        };
        let file = File::create(path).map_err(|found| io("begin", &found))?;
        self.open = Some(Open {
            label: label.to_owned(),
            file,
            records: 0,
            batches: 0,
            buffer: Vec::new(),
        });
        Ok(())
    }

    fn check_label(&self, label: &str) -> Result<(), Error> {
        let known = match self.breach {
            Some(Breach::BeginTakesAnyLabel) => false,
            Some(Breach::LostIsNotFinal) => {
                self.folder.forget_abort(label)?;
                self.folder.knows(label)
            }
            _ => self.folder.knows(label),
        };
        if known {
            Err(conflict(format!("{label} is taken")))
        } else {
            Ok(())
        }
    }

    pub(crate) fn invoke(
        &mut self,
        label: &str,
        batch: &RecordBatch,
    ) -> Result<Vec<Rejection>, Error> {
        self.expect_writer()?;
        let lines = self.changed(lines(batch)?);
        let (rejections, taken) = self.judge(batch)?;
        if self.open.is_none() && self.is(Breach::WritesWithoutBegin) {
            self.folder.show(label, &lines)?;
            return Ok(rejections);
        }
        let (buffers, drops, keeps) = (
            self.is(Breach::BuffersEpochs),
            self.is(Breach::DropsRecords),
            self.is(Breach::KeepsEpochs),
        );
        let (too_many, ignores) = (
            self.is(Breach::RefusesManyBatches),
            self.is(Breach::IgnoresFailedWrites),
        );
        let open = self.open.as_mut().filter(|open| open.label == label);
        let open = open.ok_or_else(|| broken(format!("invoke of {label}, which is not open")))?;
        open.batches += 1;
        open.records += taken;
        if too_many && open.batches > MANY_BATCHES {
            return Err(error(ErrorKind::Refused, "too many batches"));
        }
        if keeps {
            self.kept.push(lines.clone());
        }
        if buffers {
            open.buffer.extend_from_slice(&lines);
        } else if !(drops && open.batches == 2) {
            open.file.write_all(&lines).or_else(|found| {
                if ignores {
                    Ok(())
                } else {
                    Err(io("write", &found))
                }
            })?;
        }
        Ok(rejections)
    }

    /// Both breaches keep the number of lines.
    fn changed(&self, lines: Vec<u8>) -> Vec<u8> {
        let mut each = lines.split_inclusive(|byte| *byte == b'\n');
        match self.breach {
            Some(Breach::ChangesBytes) => lines.to_ascii_uppercase(),
            Some(Breach::RepeatsARecord) => {
                each.next().unwrap_or_default().repeat(1 + each.count())
            }
            _ => lines,
        }
    }

    /// The records that are not taken: those without a value.
    fn judge(&self, batch: &RecordBatch) -> Result<(Vec<Rejection>, u32), Error> {
        let refused = match self.breach {
            Some(Breach::RefusesOneRecord) => batch.count == 1,
            Some(Breach::RefusesLargeBatches) => batch.values.bytes.len() > LARGE_BATCH_BYTES,
            Some(Breach::RefusesBareRecords) => batch.framing == Framing::Bare,
            _ => false,
        };
        if refused {
            return Err(error(ErrorKind::Refused, "it does not like this batch"));
        }
        if self.is(Breach::TrapsOnNull) && !batch.values.absent.is_empty() {
            panic!("this sink does not expect null values");
        }
        let reason = "a null value is no line";
        let rejections: Vec<_> = batch
            .values
            .absent
            .iter()
            .map(|index| Rejection {
                index: *index,
                reason: reason.to_owned(),
            })
            .collect();
        let taken = batch.count - rejections.len() as u32;
        Ok((rejections, taken))
    }

    pub(crate) fn precommit(&mut self, label: &str) -> Result<Prepared, Error> {
        self.expect_writer()?;
        let Some(mut open) = self.open.take_if(|open| open.label == label) else {
            return Err(broken(format!("precommit of {label}, which is not open")));
        };
        if self.is(Breach::PreparesInTwoSteps) {
            self.folder.publish(label)?;
            self.folder.hide(label)?;
        }
        open.file
            .write_all(&open.buffer)
            .and_then(|()| open.file.sync_all())
            .map_err(|found| io("prepare", &found))?;
        self.folder.sync()?;
        self.epochs += 1;
        match self.breach {
            Some(Breach::Locks) => std::fs::remove_file(self.folder.lock())
                .map_err(|found| io("unlock the folder", &found))?,
            Some(Breach::VisibleAtPrecommit) => self.folder.publish(label)?,
            Some(Breach::WritesInAnyRole) if self.role != Role::Writer => {
                self.folder.publish(label)?
            }
            _ => {}
        }
        let said = open.records + u32::from(self.is(Breach::CountsWrongly));
        Ok(Prepared {
            handle: format!("{label} {}", open.records).into_bytes(),
            records: Some(said),
        })
    }

    pub(crate) fn forget(&mut self, label: &str) {
        self.open.take_if(|open| open.label == label);
    }

    fn expect_writer(&self) -> Result<(), Error> {
        let expected = self.role == Role::Writer || self.is(Breach::WritesInAnyRole);
        if expected {
            Ok(())
        } else {
            Err(broken(format!("a {:?} is no writer", self.role)))
        }
    }

    fn is(&self, breach: Breach) -> bool {
        self.breach == Some(breach)
    }
}

/// The records that have a value, each with its line feed.
fn lines(batch: &RecordBatch) -> Result<Vec<u8>, Error> {
    if batch.framing == Framing::LineFeed {
        return Ok(batch.values.bytes.clone());
    }
    let mut lines = Vec::with_capacity(batch.values.bytes.len() + batch.values.ends.len());
    let mut from = 0;
    for (index, end) in (0..batch.count).zip(&batch.values.ends) {
        let record = batch
            .values
            .bytes
            .get(from..*end as usize)
            .ok_or_else(|| broken("the batch's ends do not fit its bytes"))?;
        from = *end as usize;
        if !batch.values.absent.contains(&index) {
            lines.extend_from_slice(record);
            lines.push(b'\n');
        }
    }
    Ok(lines)
}
