//! The example in Java that uses the two-phase Stream Load of Doris.

use serde_json::{Value, json};
use tokio::task::block_in_place;
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{HostEnd, says};
use weir_tests::languages::{run_with_so_many_kills, slow_pipeline};
use weir_tests::paths;
use weir_tests::project::Project;

use super::run_pipeline;
use crate::languages::folder_sink::passes_verify;

const PLUGIN: &str = "doris-java";

fn config(doris: &Emulator) -> Value {
    json!({ "fe": doris.fe(), "database": "shop", "table": "orders", "user": "root", "settle_ms": 1000 })
}

fn grant(doris: &Emulator) -> Value {
    json!({ "http": serde_json::from_str::<Value>(&doris.grants()).unwrap() })
}

fn sink(doris: &Emulator, config: &Value) -> String {
    format!(
        "plugin: {PLUGIN}, config: {config}, grant: {}",
        grant(doris)
    )
}

async fn with_orders_table(project: &Project) -> Emulator {
    let doris = Emulator::start(&project.folder("doris")).await;
    doris.create_table("shop", "orders", ORDERS_COLUMNS).await;
    doris
}

/// Loads a file in a new pipeline, which does not restart, and has no checkpoint by time.
async fn load(sink: &str, format: &str, input: &str) -> HostEnd {
    let project = Project::default();
    project.write("in.txt", input);
    let pipeline = format!(
        "source: {{ file: {{ path: in.txt, format: {format} }} }}, checkpoint: {{ interval: 10m \
         }}, restart: {{ attempts: 0 }}, sinks: {{ out: {{ {sink} }} }}"
    );
    run_pipeline(&project, PLUGIN, &pipeline).await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_record_is_loaded_once_through_kills() {
    let project = Project::default();
    let doris = with_orders_table(&project).await;
    let pipeline = slow_pipeline(&sink(&doris, &config(&doris)));
    let visible = || {
        let counts = block_in_place(|| doris.client.table_counts("shop", "orders"));
        counts.unwrap().rows
    };
    let file = project.config(&paths::guests(), &pipeline);
    let sent = run_with_so_many_kills(10, &file, visible).await;

    let mut shown = sent.same_hashes();
    doris.add_visible("shop", "orders", &mut shown).await;
    let compared = sent.compare(&shown);
    assert_eq!(
        (compared.found, compared.missing, compared.duplicated),
        (sent.len(), 0, 0)
    );
    assert_eq!(doris.unfinished().await, 0);
    assert_eq!(doris.traffic().await.fe_bodies, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_passes_verify() {
    let project = Project::default();
    let doris = with_orders_table(&project).await;
    let mut config = config(&doris);
    // The suite commits the largest transaction only if it is small enough.
    config["max_load_bytes"] = 4_000_000.into();
    let setup = json!({
        "config": config,
        "grant": grant(&doris),
        "refused": { "quantity": "many" },
        "read": [paths::binary("read_rows"), doris.control(), "shop", "orders"],
    });
    passes_verify(&paths::guests().join(format!("{PLUGIN}.wasm")), &setup).await;
    assert_eq!(doris.unfinished().await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_may_be_larger_than_the_heap_and_ends_at_its_limit() {
    const ROWS: usize = 1_100;
    let project = Project::default();
    let doris = Emulator::start_discarding(&project.folder("doris"));
    doris.create_table("shop", "orders", ORDERS_COLUMNS).await;
    let mut config = config(&doris);
    // The heap has 96 MiB, and the input has 110 MB.
    config["max_load_bytes"] = 105_000_000.into();
    let row = json!({ "product": "x".repeat(100_000) });
    let input = format!("{row}\n").repeat(ROWS);

    let end = load(&sink(&doris, &config), "json", &input).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(doris.visible_rows("shop", "orders").await, ROWS as u64);
    assert_eq!(doris.loads_begun().await, 2, "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_setup_stops_the_pipeline_with_its_reason() {
    let project = Project::default();
    let doris = with_orders_table(&project).await;
    let row = "{\"id\":1}\n";
    for (option, reason) in [("password", "Access denied"), ("table", "table not found")] {
        let mut config = config(&doris);
        config[option] = "wrong".into();
        let end = load(&sink(&doris, &config), "json", row).await;
        says(&end.log, &["plugin-refused", reason]);
    }

    let sink = sink(&doris, &config(&doris));
    let end = load(&sink, "lines", row).await;
    says(&end.log, &["plugin-refused", "set `format: json`"]);
    let end = load(&sink, "json", row).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(doris.visible_rows("shop", "orders").await, 1);
}
