//! The main job, in a size that a real Doris can show through its front end.

use std::collections::BTreeSet;

use serde_json::json;
use weir_tests::project::Project;

use super::target::Kind;

const ORDERS: usize = 9_000;
const TYPES: &str = "types: { id: long, customer: string, product: string, quantity: int, price: \
                     double, created: timestamp }";

async fn check(kind: Kind, points: &[&str]) {
    let project = Project::default();
    let target = kind.open(&project);
    project.quick_config(
        &format!("generate: {{ records: {ORDERS}, rate: 3000 }}"),
        &target.sink(&json!({ "compression": "gzip" })),
        TYPES,
    );
    for point in points {
        project.crash_at(point).await;
    }
    project.run(0).await;
    let rows = target.rows();
    assert_eq!(
        (
            rows.len(),
            BTreeSet::from_iter(rows.iter().map(|row| &row["id"])).len()
        ),
        (ORDERS, ORDERS)
    );
}

mod on_doris {
    #[tokio::test(flavor = "multi_thread")]
    async fn each_order_arrives_once() {
        let points = [
            "sink.begin.after",
            "sink.invoke.after",
            "sink.precommit.after",
            "sink.commit.before",
            "sink.commit.after",
        ];
        super::check(super::Kind::Doris, &points).await;
    }
}

mod on_decoupled_doris {
    #[tokio::test(flavor = "multi_thread")]
    async fn each_order_arrives_once() {
        super::check(
            super::Kind::Decoupled,
            &[
                "sink.send.before",
                "sink.send.after",
                "sink.commit.after",
                "sink.send.before",
            ],
        )
        .await;
    }
}
