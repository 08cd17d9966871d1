//! The queries of the Grafana dashboard.

use serde_json::Value;
use weir_tests::host::eventually;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::project::Project;

use super::fixture::{FILES, FOLDER, QUICK, Watched, pipeline, records};
use super::prometheus::Prometheus;

/// Fills in the dashboard's variables, as Grafana does if "All" is selected.
fn interpolated(query: &Value) -> String {
    let query = query.as_str().unwrap();
    query
        .replace("$job", ".*")
        .replace("$pipeline", ".*")
        .replace("$__rate_interval", "1m")
}

#[tokio::test(flavor = "multi_thread")]
async fn every_query_of_the_dashboard_gives_series_with_the_labels_of_its_legend() {
    let kafka = Kafka::shared();
    let topic = kafka.topic(1);
    kafka.write(&topic, records(0..10).map(Record::of));
    let source = kafka.source(&format!("topics: [{topic}], format: json"));
    let pipelines = [("orders", FILES), ("events", &source)]
        .map(|(name, source)| pipeline(name, source, &FOLDER.replace("orders", name), QUICK));
    let project = Project::default();
    let weir = Watched::start(&project, "", &pipelines.concat()).await;
    weir.add(0..10);
    weir.has_written(20).await;
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;

    let dashboard = std::fs::read(paths::root().join("docs/grafana.json")).unwrap();
    let dashboard: Value = serde_json::from_slice(&dashboard).unwrap();
    // Each query, with the labels that its series must have.
    let mut queries: Vec<(String, Vec<String>)> = Vec::new();
    for panel in dashboard["panels"].as_array().unwrap() {
        for target in panel["targets"].as_array().unwrap() {
            let legend = target["legendFormat"].as_str().unwrap();
            let labels = legend.split("{{").filter_map(|part| part.split_once("}}"));
            let labels = labels.map(|(label, _)| label.to_owned()).collect();
            queries.push((interpolated(&target["expr"]), labels));
        }
    }
    let variables = dashboard["templating"]["list"].as_array().unwrap();
    for variable in variables
        .iter()
        .filter(|variable| variable["type"] == "query")
    {
        let query = interpolated(&variable["query"]);
        let arguments = query.strip_prefix("label_values(").unwrap();
        let (series, label) = arguments.trim_end_matches(')').rsplit_once(", ").unwrap();
        queries.push((series.to_owned(), vec![label.to_owned()]));
    }
    assert!(queries.len() > 10, "{queries:?}");
    for (query, labels) in queries {
        let has_labels = |series: &Value| {
            labels
                .iter()
                .all(|label| series["metric"][label].is_string())
        };
        eventually(&query, async || {
            let found = prometheus.query(&query).await;
            !found.is_empty() && found.iter().all(has_labels)
        })
        .await;
    }
}
