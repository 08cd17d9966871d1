//! What Doris would drop or change silently is rejected, or named in the log.

use doris_emulator::{ColumnType, TableSpec};
use weir_tests::emulator::Emulator;
use weir_tests::host::says;
use weir_tests::paths;
use weir_tests::pipeline::{doris, letters_into_files};
use weir_tests::project::Project;

#[tokio::test(flavor = "multi_thread")]
async fn a_late_key_and_a_second_object_are_rejected_and_a_missing_order_is_named_once() {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    let table = TableSpec::any("shop", "orders")
        .column("id", ColumnType::Bigint)
        .nullable("at", ColumnType::Datetime);
    tokio::task::block_in_place(|| emulator.client.create_table(&table.unique(&["id"]))).unwrap();
    let line = |id| match id {
        700 => "{\"id\":700}{\"id\":-1}\n".to_owned(),
        500.. => format!("{{\"id\":{id},\"colour\":\"blue\"}}\n"),
        _ => format!("{{\"id\":{id},\"at\":\"2024-01-01T00:00:00Z\"}}\n"),
    };
    project.folder("in");
    project.write("in/a.jsonl", (0..1_000).map(line).collect::<String>());
    project.folder("dead");
    let pipeline = format!(
        "orders:\n  source: {{ file: {{ path: in/a.jsonl, format: json }} }}\n  lanes: 2\n  \
         checkpoint: {{ records: 100 }}\n  sinks: {{ db: {{ {} }} }}\n  dead_letter: {{ {} }}",
        doris(&emulator, "shop", "orders").join(", "),
        letters_into_files()
    );
    project.config(&paths::plugins(), &pipeline);
    let log = project.run(0).await;
    // One lane reads the file, with two writers in turn. Only the first is told about the order.
    assert_eq!(log.matches("an older value can win").count(), 1, "{log}");
    let letters = weir_tests::letters::visible_in_folder(&project.join("dead"));
    says(letters[0].reason(), &["the field \"colour\" has no column"]);
    assert_eq!(letters.len(), 500);
    assert_eq!(emulator.visible_rows("shop", "orders").await, 500);
}
