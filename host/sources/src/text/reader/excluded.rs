//! Skips the valid CSV rows that the key `exclude_rows` matches. Each row decides alone, so a replay
//! skips the same rows, wherever its batches end.

use bytes::Bytes;
use glob::Pattern;
use weir_formats::csv;
use weir_formats::cut::batch_buffer;

use super::FileReader;

impl FileReader {
    /// Returns the other records, and replaces `ends` with their ends.
    pub(super) fn without_excluded_rows(&self, records: &[u8], ends: &mut Vec<u32>) -> Bytes {
        let config = &self.settings.config;
        let separator = char::from(self.cutter.separator().unwrap_or(b','));
        let compile = |row: &String| -> Option<Vec<Pattern>> {
            let fields = row.split(separator);
            fields.map(|it| Pattern::new(it.trim()).ok()).collect()
        };
        let patterns = Vec::from_iter(config.exclude_rows.0.iter().filter_map(compile));
        let null = config.null.as_deref().unwrap_or_default();
        let mut kept = batch_buffer(&[]);
        let mut start = 0;
        for end in std::mem::take(ends) {
            let record = records.get(start..end as usize).unwrap_or_default();
            start = end as usize;
            if patterns.iter().any(|it| matches(it, record, null)) {
                self.count_skipped(memchr::memchr_iter(b'\n', record).count() as u64);
            } else {
                kept.extend_from_slice(record);
                ends.push(kept.len() as u32);
            }
        }
        kept.into()
    }
}

/// Whether the first fields of a record match `patterns`, apart from quotes and padding. `null` is
/// what the file has where the record has NULL.
fn matches(patterns: &[Pattern], record: &[u8], null: &str) -> bool {
    let mut fields = csv::fields(csv::without_line_end(record));
    patterns.iter().all(|pattern| match fields.next() {
        Some(Ok(Some(field))) => {
            pattern.matches(String::from_utf8_lossy(&field).replace('"', "").trim())
        }
        Some(Ok(None)) => pattern.matches(null),
        Some(Err(_)) | None => false,
    })
}
