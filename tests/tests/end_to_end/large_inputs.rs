//! `weir init` on files of many batches.

use std::fmt::Write as _;

use weir_tests::host::{says, weir};
use weir_tests::parquet::Place;
use weir_tests::project::Project;

/// Returns the configuration that `weir init` writes for a file.
async fn init(project: &Project, name: &str, contents: &str) -> String {
    let (file, config) = (project.write(name, contents), project.join("weir.yaml"));
    let target = format!("parquet:{}", project.join("out").display());
    let arguments = ["init", "--from", file.to_str().unwrap(), "--to", &target];
    let end = weir(&config, &arguments).await;
    assert_eq!(end.code, Some(0), "{end:?}");
    std::fs::read_to_string(config).unwrap()
}

/// Until the last row, the commas may separate thousands, and the month may come first.
#[tokio::test(flavor = "multi_thread")]
async fn the_last_row_of_a_large_file_decides_how_all_rows_are_read() {
    let mut rows = "id;price;day;amount;code\n".to_owned();
    for id in 0..100_000 {
        writeln!(rows, "{id};1,250;01.02.2026;7;{id}").unwrap();
    }
    rows.push_str("100000;19,999;13.02.2026;NA;007\n100001;0,125;13.02.2026;8;1\n");
    let config = init(&Project::default(), "sales.csv", &rows).await;
    #[rustfmt::skip]
    says(&config, &[
        "from all 100_002 records", "decimal_mark: comma", "date_order: dmy", "null: NA",
        "id: long", "decimal(18,3)", "day: date", "amount: long", "code: string",
    ]);
    assert!(!config.contains("lanes"), "{config}");
}

mod with_parquet {
    use super::*;

    const RECORDS: usize = 70_000;

    /// Lanes can share a file of JSON lines, but not a CSV file, whose quotes may hold line feeds.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_large_file_gets_several_lanes_only_if_they_can_share_it() {
        let text = "x".repeat(500);
        let json = (0..RECORDS).map(|id| format!("{{\"id\":{id},\"text\":\"{text}\"}}\n"));
        let csv = (0..RECORDS).map(|id| format!("{id},{text}\n"));
        let has_cores = std::thread::available_parallelism().unwrap().get() > 1;
        for (name, contents) in [
            ("a.jsonl", String::from_iter(json)),
            ("a.csv", format!("id,text\n{}", String::from_iter(csv))),
        ] {
            let project = Project::default();
            let config = init(&project, name, &contents).await;
            assert_eq!(config.contains("lanes: 2"), has_cores, "{config}");
            assert!(!config.contains("multiline"), "{config}");
            project.run(0).await;
            let digest = Place::folder(&project.join("out")).digest();
            assert!(digest.starts_with(&format!("{RECORDS} ")), "{digest}");
        }
    }
}
