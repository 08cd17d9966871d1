//! A file of generated orders, and what DuckDB makes of it.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::ensure;
use weir_tests::parquet::Place;
use weir_tests::script::script;

use crate::cases::Bench;
use crate::measure::{self, Usage};

/// DuckDB reads a time without a zone faster than one with a zone.
const TYPES: [&str; 6] = [
    "id=bigint",
    "customer=varchar",
    "product=varchar",
    "quantity=integer",
    "price=decimal(12,2)",
    "created=timestamp",
];

pub(crate) struct Orders {
    pub(crate) file: PathBuf,
    pub(crate) records: u64,
}

impl Orders {
    pub(crate) fn flat(bench: &Bench, records: u64) -> anyhow::Result<Self> {
        Self::changed(bench, "flat", records, str::to_owned)
    }

    pub(crate) fn changed(
        bench: &Bench,
        name: &str,
        records: u64,
        mut change: impl FnMut(&str) -> String,
    ) -> anyhow::Result<Self> {
        let file = bench.join(&format!("{records}-{name}.jsonl"));
        let (mut out, mut failure) = (BufWriter::new(File::create(&file)?), None);
        let write = |order: &[u8]| {
            failure = writeln!(out, "{}", change(&String::from_utf8_lossy(order)))
                .err()
                .or(failure.take())
        };
        tokio::runtime::Runtime::new()?.block_on(weir_tests::orders::each(records, write));
        failure.map_or_else(|| out.flush(), Err)?;
        Ok(Self { file, records })
    }

    /// Selects columns into a file, whose name tells its format. For JSON, the time stays text.
    pub(crate) fn in_duckdb(
        &self,
        bench: &Bench,
        columns: &str,
        out: &Path,
    ) -> anyhow::Result<Usage> {
        let text = out
            .extension()
            .filter(|extension| *extension != "parquet")
            .map(|_| "created=varchar");
        measure::run(
            script("parquet.sh")
                .arg("convert")
                .arg(&self.file)
                .arg(out)
                .arg(columns)
                .args(TYPES)
                .args(text),
            &bench.log(),
        )
    }

    /// The digest of their rows in Parquet.
    pub(crate) fn digest(&self, bench: &Bench) -> anyhow::Result<Digest> {
        let out = bench.empty("duckdb")?;
        self.in_duckdb(bench, "*", &out.join("orders.parquet"))
            .map(|_| Digest(Place::folder(&out).digest()))
    }
}

impl Drop for Orders {
    fn drop(&mut self) {
        drop(std::fs::remove_file(&self.file));
    }
}

pub(crate) struct Digest(String);

impl Digest {
    pub(crate) fn expect_in(&self, place: &Place) -> anyhow::Result<()> {
        let found = place.digest();
        ensure!(
            found == self.0,
            "the count and the hash of the rows are {found} instead of {}",
            self.0
        );
        Ok(())
    }
}
