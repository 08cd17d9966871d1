//! The properties of a table that say how to write it, from "Configuration" in Iceberg's manual.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::str::FromStr;

use weir_sdk::files::table::Codec;

use crate::entries;
use crate::table::Properties;

/// The beginnings of those that concern this sink. Each is obeyed or named.
const CONCERNS: [&str; 9] = [
    "commit.manifest",
    "write.folder-storage.",
    "write.format.",
    "write.location-provider.",
    "write.manifest.",
    "write.metadata.metrics.",
    "write.object-storage.",
    "write.parquet.",
    "write.target-file-size-bytes",
];
const OF_A_COLUMN: &str = "write.metadata.metrics.column.";
const USUAL_METRICS: Metrics = Metrics::Bounds(usize::MAX);

pub(crate) struct Options {
    pub(crate) codec: Codec,
    pub(crate) file_bytes: u64,
    /// Whether files go into folders by the hash of their names.
    pub(crate) spreads_files: bool,
    /// How many small manifests start a merge. `None` if merging is off.
    pub(crate) merge_from: Option<usize>,
    pub(crate) manifest_bytes: u64,
    default_metrics: Option<Metrics>,
    column_metrics: BTreeMap<String, Metrics>,
    /// Without a default, only so many columns get statistics.
    described_columns: usize,
    /// The names of the properties that the sink does not obey.
    pub(crate) ignored: Vec<String>,
}

/// What a manifest says about a column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Metrics {
    None,
    Counts,
    /// Also bounds, with at most so many characters.
    Bounds(usize),
}

impl Options {
    /// The defaults are Iceberg's, except for the codec and the length of bounds.
    pub(crate) fn of(properties: &Properties) -> Self {
        let concerned = properties
            .iter()
            .filter(|(key, _)| CONCERNS.iter().any(|start| key.starts_with(start)));
        let mut unread = Unread(
            concerned
                .filter_map(|(key, value)| Some((&**key, value.as_str()?.trim().to_lowercase())))
                .collect(),
        );
        unread.take("write.format.default", |format| {
            (format == "parquet").then_some(())
        });
        unread.take("write.object-storage.partitioned-paths", |flag| {
            (flag == "false").then_some(())
        });
        let least = unread
            .parse("commit.manifest.min-count-to-merge")
            .unwrap_or(100);
        let manifest_bytes = unread.take("commit.manifest.target-size-bytes", |text| {
            text.parse()
                .ok()
                .filter(|bytes| *bytes <= entries::MAX_BYTES)
        });
        let of_columns = properties.keys().filter_map(|key| {
            Some((
                key.strip_prefix(OF_A_COLUMN)?.to_owned(),
                unread.metrics(key)?,
            ))
        });
        Self {
            column_metrics: of_columns.collect(),
            default_metrics: unread.metrics("write.metadata.metrics.default"),
            described_columns: unread
                .parse("write.metadata.metrics.max-inferred-column-defaults")
                .unwrap_or(100),
            codec: unread
                .take("write.parquet.compression-codec", codec)
                .unwrap_or(Codec::Snappy),
            file_bytes: unread
                .parse("write.target-file-size-bytes")
                .map_or(512 << 20, NonZeroU64::get),
            spreads_files: unread
                .parse("write.object-storage.enabled")
                .unwrap_or(false),
            merge_from: unread
                .parse("commit.manifest-merge.enabled")
                .unwrap_or(true)
                .then_some(least),
            manifest_bytes: manifest_bytes.unwrap_or(8 << 20),
            ignored: unread.0.into_keys().map(str::to_owned).collect(),
        }
    }

    /// A struct's setting also holds for its fields.
    pub(crate) fn metrics(&self, place: usize, path: &str) -> Metrics {
        let mut outwards = std::iter::successors(Some(path), |path| {
            path.rsplit_once('.').map(|(outer, _)| outer)
        });
        let inferred = if place < self.described_columns {
            USUAL_METRICS
        } else {
            Metrics::None
        };
        outwards
            .find_map(|path| self.column_metrics.get(path).copied())
            .or(self.default_metrics)
            .unwrap_or(inferred)
    }
}

/// A property stays here if the sink cannot use its value.
struct Unread<'a>(BTreeMap<&'a str, String>);

impl Unread<'_> {
    fn take<T>(&mut self, key: &str, read: impl Fn(&str) -> Option<T>) -> Option<T> {
        read(self.0.get(key)?).inspect(|_| drop(self.0.remove(key)))
    }

    fn parse<T: FromStr>(&mut self, key: &str) -> Option<T> {
        self.take(key, |text| text.parse().ok())
    }

    /// `full` counts as ignored, because the writer cuts long bounds. A misspelled mode reveals
    /// nothing.
    fn metrics(&mut self, key: &str) -> Option<Metrics> {
        let otherwise = if self.0.get(key)? == "full" {
            USUAL_METRICS
        } else {
            Metrics::None
        };
        let read = |text: &str| match text {
            "none" => Some(Metrics::None),
            "counts" => Some(Metrics::Counts),
            _ => text
                .strip_prefix("truncate(")?
                .strip_suffix(')')?
                .parse()
                .ok()
                .map(Metrics::Bounds),
        };
        Some(self.take(key, read).unwrap_or(otherwise))
    }
}

fn codec(name: &str) -> Option<Codec> {
    match name {
        "zstd" => Some(Codec::Zstd),
        "snappy" => Some(Codec::Snappy),
        "gzip" => Some(Codec::Gzip),
        "uncompressed" => Some(Codec::None),
        _ => None,
    }
}
