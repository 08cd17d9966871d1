//! Buckets and Parquet files as sources.

mod on_s3;
mod parquet;

use std::fs;

use super::job::{JSON, Job};

/// The file that Weir's sink makes of JSON lines.
async fn parquet_of(lines: &str, types: &str, keys: &str) -> Vec<u8> {
    let sink = format!(
        "out: {{ plugin: file, config: {{ directory: out, prefix: o, format: parquet, {keys} }} }}"
    );
    let job = Job::new(JSON, &sink, &format!("lanes: 1, types: {{ {types} }}"));
    job.edit("weir.yaml", "records: 10,", "");
    job.write("in/a", lines);
    job.run(0).await;
    let [file] = &*job.files("out") else {
        panic!("several files")
    };
    fs::read(file).unwrap()
}
