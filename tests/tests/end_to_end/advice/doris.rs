//! The errors of a target, on the Doris emulator.

use doris_emulator::ColumnType;
use tokio::task::block_in_place;
use weir_tests::emulator::Emulator;
use weir_tests::host::says;

use crate::end_to_end::job::{DEAD, JSON, Job, STOPPED, orders, sorted};

struct Load {
    job: Job,
    doris: Emulator,
}

impl Load {
    /// It has delivered 20 records, and its next file has these.
    async fn before(next: &str, keys: &str) -> Self {
        let job = Job::new(JSON, "SINKS", &format!("lanes: 1, {keys}"));
        let doris = Emulator::start(&job.project.folder("doris")).await;
        doris
            .create_strict_table("shop", "orders", &[("id", ColumnType::Int)])
            .await;
        let config = format!(
            "fe: ['{}'], database: shop, table: orders, user: root, settle: 1",
            doris.fe()
        );
        job.edit(
            "weir.yaml",
            "SINKS",
            &format!(
                "db: {{ plugin: doris, config: {{ {config} }}, grant: {{ http: {} }} }}",
                doris.grants()
            ),
        );
        job.write("in/a", orders(1..=20));
        job.run(0).await;
        job.write("in/b", next);
        Self { job, doris }
    }

    async fn stops_with(&self, code: &str) {
        says(&self.job.run(STOPPED).await, &[code]);
    }

    async fn delivers(&self, lines: &str) {
        self.job.run(0).await;
        let rows = block_in_place(|| self.doris.client.rows("shop", "orders")).unwrap();
        assert_eq!(sorted(&rows.join("\n")), sorted(lines));
    }
}

fn with_bad_rows() -> String {
    orders(21..=50)
        .replace(":35}", ":9990}")
        .replace(":36}", ":9991}")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_target_refuses_a_transaction() {
    let load = Load::before(&with_bad_rows(), "").await;
    load.stops_with("plugin-bad-data").await;
    load.job.replace("in/b", orders(21..=50));
    load.delivers(&orders(1..=50)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_finds_too_many_records() {
    let load = Load::before(
        &with_bad_rows(),
        &DEAD.replace("} }", "}, narrow_at_most: 1 }"),
    )
    .await;
    load.stops_with("narrow-limit").await;
    load.job
        .edit("weir.yaml", "narrow_at_most: 1", "narrow_at_most: 2");
    load.delivers(&(orders(1..=34) + &orders(37..=50))).await;
    assert_eq!(load.job.lines("dead").len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_login_is_wrong() {
    let load = Load::before(&orders(21..=50), "").await;
    load.job
        .edit("weir.yaml", "user: root", "user: root, password: wrong");
    load.stops_with("plugin-refused").await;
    load.job.edit("weir.yaml", ", password: wrong", "");
    load.delivers(&orders(1..=50)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_is_not_granted() {
    let load = Load::before(&orders(21..=50), "").await;
    let good = load.job.read("weir.yaml");
    load.job
        .edit("weir.yaml", &format!(", \"{}\"", load.doris.be()), "");
    load.stops_with("http-not-granted").await;
    load.job.write("weir.yaml", good);
    load.delivers(&orders(1..=50)).await;
}
