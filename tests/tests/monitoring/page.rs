//! The status page of a Kafka pipeline.

use weir_tests::host::{eventually, says};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;

use super::fixture::{FOLDER, QUICK, Watched, pipeline, records};
use crate::end_to_end::admin::get;

#[tokio::test(flavor = "multi_thread")]
async fn the_page_has_the_topic_and_the_offset_and_lag_of_each_partition() {
    let kafka = Kafka::shared();
    let topic = kafka.topic(1);
    kafka.write(&topic, records(0..7).map(Record::of));
    // No consumer may read these three records yet.
    let open = kafka.write_open(&topic, records(7..10).map(Record::of));
    let source = kafka.source(&format!("topics: [{topic}], format: json"));
    let project = Project::default();
    let weir = Watched::start(&project, "", &pipeline("orders", &source, FOLDER, QUICK)).await;
    weir.has_written(7).await;

    let cells = [7, 10, 3].map(|figure| format!(r#"<td class="number">{figure}</td>"#));
    let row = format!("<td>{topic}/0</td>{}", cells.concat());
    eventually(&row, async || {
        get(&weir.admin, "/pipelines/orders").1.contains(&row)
    })
    .await;
    let found = get(&weir.admin, &format!("/?q={topic}")).1;
    says(
        &found,
        &["pipelines/orders", &format!("kafka {topic}"), "3 records"],
    );
    kafka.end(&open, false);
}
