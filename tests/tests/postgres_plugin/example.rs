//! `examples/files-to-postgres`, with only its port changed.

use weir_tests::database::Database;
use weir_tests::host::{Host, says};
use weir_tests::project::Project;
use weir_tests::{letters, paths};

#[tokio::test(flavor = "multi_thread")]
async fn the_example_loads_three_orders_and_rejects_one() {
    let (db, project) = (Database::default(), Project::default());
    let read = |file| {
        std::fs::read_to_string(paths::root().join("examples/files-to-postgres").join(file))
            .unwrap()
    };
    db.sql(&read("orders.sql"));
    project.write("orders.csv", read("orders.csv"));
    project.write("password", format!("{}\n", db.password));
    let (config, rejected) = (
        project.write(
            "weir.yaml",
            read("weir.yaml").replace("5432", &db.sql("show port")[0]),
        ),
        project.folder("rejected"),
    );
    let end = Host::start_as(
        "example",
        &config,
        &[],
        &[("PGDATABASE", &db.name), ("PGUSER", &db.name)],
    )
    .wait()
    .await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(
        db.sql(
            "select id, product, quantity, price, (ordered_at at time zone 'UTC')::time from \
             orders where loaded_at < now() order by id"
        ),
        [
            "1|drill|1|347.72|09:00:00",
            "2|screws, 4 mm|200|0.05|09:30:00",
            "4|ladder|1||10:00:00"
        ]
    );
    let [letter] = &letters::in_folder(&rejected)[..] else {
        panic!("one dead letter was expected")
    };
    says(letter.reason(), &["orders_quantity_check", "saw"]);
}
