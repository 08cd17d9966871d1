//! A digest of the records in files: their count, and the sum of two hashes of each. Missing,
//! duplicated or changed records change the sum, but their order does not.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, bail};
use twox_hash::XxHash3_64;

/// How much is read at a time.
const BLOCK_BYTES: usize = 1 << 20;
/// The second hash begins elsewhere.
const OTHER_SEED: u64 = 0x5eed;

/// The records of some files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Content {
    /// How many.
    pub(crate) records: u64,
    sums: (u64, u64),
}

impl Content {
    /// Adds a record, without its line feed.
    pub(crate) fn add(&mut self, record: &[u8]) {
        self.records += 1;
        self.sums.0 = self.sums.0.wrapping_add(XxHash3_64::oneshot(record));
        self.sums.1 = self
            .sums
            .1
            .wrapping_add(XxHash3_64::oneshot_with_seed(OTHER_SEED, record));
    }

    /// The lines of every file below a folder that readers may look at: those without a leading
    /// dot.
    pub(crate) fn of_folder(folder: &Path) -> anyhow::Result<Self> {
        let mut content = Self::default();
        for_each_line(folder, &mut |line| content.add(line))?;
        Ok(content)
    }

    /// Fails if the contents differ.
    pub(crate) fn expect(&self, expected: &Self) -> anyhow::Result<()> {
        if self != expected {
            bail!(
                "{} records at the target, {} expected, and their contents differ",
                self.records,
                expected.records
            );
        }
        Ok(())
    }
}

/// Refuses a folder that does not hold the records 0 to `records` - 1, each once. A record begins
/// with `prefix` and its number.
pub(crate) fn expect_numbers(folder: &Path, prefix: &[u8], records: u64) -> anyhow::Result<()> {
    let mut seen = vec![false; usize::try_from(records)?];
    let mut wrong = 0_u64;
    for_each_line(folder, &mut |line| {
        let digits = line
            .strip_prefix(prefix)
            .unwrap_or_default()
            .iter()
            .take_while(|byte| byte.is_ascii_digit());
        let number = digits
            .map(|digit| usize::from(digit - b'0'))
            .reduce(|number, digit| number.saturating_mul(10).saturating_add(digit));
        match number.and_then(|number| seen.get_mut(number)) {
            Some(seen) if !*seen => *seen = true,
            _ => wrong += 1,
        }
    })?;
    let missing = seen.iter().filter(|seen| !**seen).count();
    if wrong > 0 || missing > 0 {
        bail!("{missing} of {records} records are missing, and {wrong} are doubled or foreign");
    }
    Ok(())
}

/// Every line of every file below a folder, but for files and folders whose name begins with a dot.
fn for_each_line(folder: &Path, act: &mut dyn FnMut(&[u8])) -> anyhow::Result<()> {
    for entry in
        std::fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?
    {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            for_each_line(&entry.path(), act)?;
        } else {
            lines_of(&entry.path(), act)
                .with_context(|| format!("cannot read {}", entry.path().display()))?;
        }
    }
    Ok(())
}

fn lines_of(path: &Path, act: &mut dyn FnMut(&[u8])) -> anyhow::Result<()> {
    let mut file = File::open(path)?;
    let mut block = vec![0; BLOCK_BYTES];
    let mut kept = 0;
    loop {
        let free = block
            .get_mut(kept..)
            .filter(|free| !free.is_empty())
            .context("a record is longer than a block")?;
        let read = file.read(free)?;
        if read == 0 {
            break;
        }
        let held = block.get(..kept + read).unwrap_or_default();
        let whole = held
            .iter()
            .rposition(|&byte| byte == b'\n')
            .map_or(0, |at| at + 1);
        let lines = held.get(..whole).unwrap_or_default();
        lines
            .strip_suffix(b"\n")
            .into_iter()
            .flat_map(|lines| lines.split(|&byte| byte == b'\n'))
            .for_each(&mut *act);
        block.copy_within(whole..kept + read, 0);
        kept = kept + read - whole;
    }
    if kept > 0 {
        bail!("its last line has no end");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        reason = "a test that cannot go on must say so and end"
    )]

    use super::*;

    fn of(files: &[(&str, &str)]) -> Content {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::create_dir_all(folder.path().join(name).parent().unwrap()).unwrap();
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        Content::of_folder(folder.path()).unwrap()
    }

    #[test]
    fn order_and_files_do_not_matter_and_everything_else_does() {
        let content = of(&[("a", "1\n2\n"), ("b/c", "3\n"), (".hidden", "4\n")]);
        assert_eq!(content, of(&[("a", "3\n1\n2\n")]));
        assert!(content.expect(&of(&[("a", "3\n1\n2\n")])).is_ok());
        for other in [
            "1\n2\n",
            "1\n2\n3\n3\n",
            "1\n2\n4\n",
            "1\n2\n\n",
            "1\n2\n3\n4\n",
        ] {
            assert!(content.expect(&of(&[("a", other)])).is_err(), "{other:?}");
        }
    }

    #[test]
    fn numbers_are_there_once_each() {
        let holds = |text: &str| {
            let folder = tempfile::tempdir().unwrap();
            std::fs::write(folder.path().join("a"), text).unwrap();
            expect_numbers(folder.path(), b"id:", 3).is_ok()
        };
        assert!(holds("id:2,x\nid:0,y\nid:1\n"));
        for wrong in [
            "id:0\nid:1\n",
            "id:0\nid:1\nid:2\nid:2\n",
            "id:0\nid:1\nid:3\n",
            "id:0\nid:1\n2\n",
            "id:0\nid:1\nid:\n",
        ] {
            assert!(!holds(wrong), "{wrong:?}");
        }
    }

    #[test]
    fn records_across_blocks_are_whole_and_a_half_one_is_refused() {
        let long = format!("{}\n", "x".repeat(BLOCK_BYTES - 3));
        assert_eq!(of(&[("a", &format!("{long}{long}y\n"))]).records, 3);
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("a"), "1\n2").unwrap();
        assert!(Content::of_folder(folder.path()).is_err());
    }
}
