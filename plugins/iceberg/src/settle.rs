//! Commits and aborts. Each verdict comes from the table, and without proof it is `unknown`.

use weir_s3::Call;
use weir_s3_link::Platform;
use weir_sdk::error::{Cause, conflict, refused};
use weir_sdk::{Error, Transaction, Verdict, info};

use crate::handle::Handle;
use crate::lake::Lake;
use crate::manifest;
use crate::marks::{Birth, MAX_MARKS, Outcome};
use crate::snapshot::{self, Ending};
use crate::table::Table;

/// The labels whose commit the catalog has confirmed to this instance, each with the table just before.
#[derive(Default)]
pub(crate) struct Confirmed(Vec<(String, Birth)>);

impl Confirmed {
    /// Those that the table should still show, and does not.
    fn take_forgotten(&mut self, table: &Table) -> Vec<String> {
        let Some(marks) = &table.marks else { return Vec::new() };
        self.0.drain(..self.0.len().saturating_sub(MAX_MARKS));
        self.0.retain(|(_, before)| marks.reach_back_to(before));
        self.0.extract_if(.., |(label, _)| marks.outcome(label).is_none()).map(|(label, _)| label).collect()
    }
}

/// Settles all transactions in one snapshot, and gives their verdicts in order.
pub(crate) fn commit(
    lake: &mut Lake<impl Platform>,
    all: &[(&Transaction, Handle)],
    confirmed: &mut Confirmed,
) -> Result<Vec<Verdict>, Error> {
    let (labels, mut whole): (Vec<_>, _) = (all.iter().map(|(_, handle)| &*handle.label).collect(), vec![None; all.len()]);
    lake.contend(|lake| {
        let (table, mut verdicts, mut endings) = (lake.load(&labels)?, Vec::new(), Vec::new());
        if let forgotten @ [_, ..] = &*confirmed.take_forgotten(&table) {
            let lost = refused(format!("the catalog has confirmed the commit of {}, but {} lacks it", forgotten.join(", "), lake.catalog));
            return Err(lost
                .with_cause(Cause::DataLost)
                .with_advice("use a catalog that checks and commits in one step, and load those records again"));
        }
        for ((transaction, handle @ Handle { label, birth, .. }), whole) in all.iter().zip(&mut whole) {
            verdicts.push(match table.outcome(label).filter(|_| table.uuid == birth.table) {
                Some(Outcome::Committed) => Verdict::AlreadyCommitted,
                Some(Outcome::Lost) => Verdict::Lost,
                None if !table.remembers_since(birth) => Verdict::Unknown,
                None => {
                    // Looking at many files in each try would let a busy writer always come first.
                    *whole = Some(whole.map_or_else(|| has_all_files(lake, handle), Ok)?);
                    let handle = Some(handle).filter(|_| *whole == Some(true) && table.spec(handle.spec).is_some());
                    endings.push(Ending { transaction, born: birth.born, handle });
                    handle.map_or(Verdict::Lost, |_| Verdict::Committed)
                }
            });
        }
        if !endings.is_empty() {
            let Some(sequence) = snapshot::append(lake, &table, &endings)? else { return Ok(None) };
            let handles = endings.iter().filter_map(|ending| ending.handle);
            confirmed.0.extend(handles.map(|handle| (handle.label.clone(), Birth { born: sequence - 1, ..handle.birth.clone() })));
        }
        Ok(Some(verdicts))
    })
}

fn has_all_files(lake: &mut Lake<impl Platform>, handle: &Handle) -> Result<bool, Error> {
    let manifest = lake.get(&handle.manifest)?.filter(|file| file.len() as u64 == handle.length).and_then(|file| manifest::read(&file));
    let Some((_, files)) = manifest.filter(|(birth, _)| *birth == handle.birth) else { return Ok(false) };
    Ok(!lake.each(&locations(&files), |key, ()| Call::exists(key))?.contains(&false))
}

/// Deletes files only once the table says that they are lost.
pub(crate) fn abort(lake: &mut Lake<impl Platform>, transaction @ Transaction { label, .. }: &Transaction) -> Result<(), Error> {
    lake.contend(|lake| {
        let Some(table) = lake.find(&[label])? else { return Ok(Some(())) };
        let (outcome, location) = (table.outcome(label), manifest::location(&table, label));
        if outcome == Some(Outcome::Committed) {
            return Err(conflict(format!("{label} is committed in {}", lake.catalog)));
        }
        let manifest = lake.get(&location)?.and_then(|file| manifest::read(&file));
        // Without proof, the files may be part of the table.
        let Some((birth, files)) = manifest.filter(|(birth, _)| outcome.is_some() || table.remembers_since(birth)) else {
            return Ok(Some(()));
        };
        if outcome.is_none() && snapshot::append(lake, &table, &[Ending { transaction, born: birth.born, handle: None }])?.is_none() {
            return Ok(None);
        }
        // The login may lack this right.
        if let Err(error) = lake.each(&locations(&files), |key, ()| Call::delete(key)).and_then(|_| lake.one(&location, Call::delete)) {
            info!("the files of {label} stay as orphans: {}", error.message);
        }
        Ok(Some(()))
    })
}

fn locations(files: &[String]) -> Vec<(&str, ())> {
    files.iter().map(|file| (file.as_str(), ())).collect()
}
