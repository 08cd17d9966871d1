//! Many tables, and many deletes.

mod on_postgres {
    use std::time::Duration;

    use serde_json::json;
    use weir_tests::database::Database;
    use weir_tests::host::{Host, eventually, says, weir};
    use weir_tests::project::Project;
    use weir_tests::{paths, postgres};

    #[tokio::test(flavor = "multi_thread")]
    async fn two_hundred_tables_leave_twenty_of_a_hundred_connections() {
        let server = postgres::Server::start_with(&["max_connections=100"]);
        let db = Database::on(&server);
        let project = Project::default();
        project.write("in.json", "{\"id\":1}\n");
        let pipeline = |number| {
            let sink = db
                .sink(&json!({ "table": format!("t{number}"), "mode": "upsert", "create": true }));
            format!(
                "p{number}: {{ source: {{ file: {{ path: in.json, format: json, follow: true, \
                 ordered: true }} }}, types: {{ id: int key }}, sinks: {{ db: {{ {sink} }} }}, \
                 checkpoint: {{ interval: 2s }} }}\n"
            )
        };
        let config = project.config(
            &paths::plugins(),
            &String::from_iter((0..200).map(pipeline)),
        );
        let check = weir(&config, &["check", "--connect"]).await;
        says(&format!("{check:?}"), &["Some(0)", "connections"]);

        let host = Host::start(&config, &[]);
        let mut most = 0;
        for table in (0..200).map(|number| format!("t{number}")) {
            eventually("the table fills", async || {
                most = db.sessions("true").max(most);
                tokio::time::sleep(Duration::from_millis(10)).await;
                db.count(&format!("pg_tables where tablename = '{table}'")) == 1
                    && db.count(&table) == 1
            })
            .await;
        }
        println!("at most {most} connections");
        // The server reserves three.
        assert!(
            (1..=77).contains(&most) && !host.read_log().contains("WARN weir_pipeline"),
            "{most} connections: {}",
            host.read_log()
        );
    }
}

mod on_mysql {
    use serde_json::json;
    use weir_tests::mysql::Flavor;

    use crate::tables::job::Job;
    use crate::tables::source::{Field, events};
    use crate::tables::target::{Kind, Target};

    #[tokio::test(flavor = "multi_thread")]
    async fn add_columns_at_most_doubles_the_statements_of_deletes() {
        let server = Flavor::MySql.start(&[]);
        let observer = Flavor::MySql.database_on(&server);
        let asked = || {
            observer
                .admin("show global status like 'Questions'")
                .concat()
                .split_once('|')
                .unwrap()
                .1
                .parse::<u64>()
                .unwrap()
        };
        let fields = ["id int key required", "n int"].map(Field::parse);
        let mut counts = Vec::new();
        for follows in [false, true] {
            let target = |_: &_| Target::MySql(Flavor::MySql.database_on(&server));
            let mut job = Job::with_target(
                Kind::MySql,
                target,
                &json!({ "create": follows, "add_columns": follows }),
                1,
            );
            job.target
                .run("create table @ (id int primary key, n int, __version bigint not null)");
            for (op, left) in [("c", 1000), ("d", 0)] {
                job.send(
                    (0..1000)
                        .flat_map(|id| events(op, &fields, &json!({ "id": id, "n": 1 })))
                        .collect(),
                );
                let before = asked();
                assert_eq!(job.run().await, None);
                counts.extend((op == "d").then(|| asked() - before));
                assert_eq!(job.target.rows().len(), left);
            }
        }
        println!("statements: {counts:?}");
        assert!(counts[1] <= 2 * counts[0], "{counts:?}");
    }
}
