//! `tests/data/upgrade-0.3.0/write.sh` created the data. Each host crashed with decided
//! transactions that no target had committed. `expected/` holds what version 0.3.0 itself made of
//! the rest.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};
use weir_tests::letters::{self, Letter};
use weir_tests::paths;
use weir_tests::webhook::{Reply, Webhook};

use super::left::{Left, files};

const VERSION: &str = "0.3.0";

#[tokio::test(flavor = "multi_thread")]
async fn a_half_sent_spool_finishes_under_its_keys() {
    finish_spool(|_| {}).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_spool_is_repaired_under_the_same_keys() {
    finish_spool(|left| fs::remove_dir_all(left.project.join("weir.db.spool")).unwrap()).await;
}

async fn finish_spool(harm: impl Fn(&Left)) {
    let webhook = Webhook::start();
    webhook.reply(|_, request| {
        if request.text().contains(r#""id":30,"#) {
            Reply::status(422, "")
        } else {
            Reply::Accept
        }
    });
    let left = Left::unpack(
        VERSION,
        "spool",
        &[("PORT", webhook.address.rsplit_once(':').unwrap().1)],
    );
    harm(&left);
    left.finish().await;

    let (mut stored, released) = (left.requests("sent"), left.requests("expected/requests"));
    let sent: Vec<_> = webhook
        .stored()
        .iter()
        .map(|request| (request.key.clone().unwrap(), request.text()))
        .collect();
    assert!(
        sent.iter().any(|(key, _)| stored.contains_key(key)),
        "no part was repeated under its key"
    );
    // The decided epochs hold at least the first 200 orders.
    let unsent = released
        .into_iter()
        .find(|(_, body)| body.contains(r#""id":200,"#))
        .unwrap();
    assert!(
        !stored.contains_key(&unsent.0) && sent.contains(&unsent),
        "an unsent part has changed"
    );
    for (key, body) in sent {
        assert_eq!(*stored.entry(key).or_insert_with(|| body.clone()), body);
    }
    let letters = ["refused", "rejected"].map(|it| letters::in_folder(&left.project.join(it)));
    // A part that was set aside before its spool was lost is refused again, as dead letters.
    let refused = letters.iter().flatten().map(Letter::value);
    let refused = BTreeSet::from_iter(refused.map(|value| String::from_utf8(value).unwrap()));
    assert_eq!(
        refused.len(),
        left.expected("refused").len() + left.expected("rejected").len()
    );
    let mut all: Vec<_> = stored
        .values()
        .flat_map(|body| body.lines())
        .map(str::to_owned)
        .chain(refused)
        .collect();
    all.sort();
    assert_eq!(all, left.input());
}

/// The state is a base with three change files, and the rows of the last decision are not
/// committed.
async fn finish_windows(left: &Left, is_lost: bool) {
    if is_lost {
        left.lose_transactions().await;
    }
    left.assert_same_files(&left.finish().await);
    assert_eq!(
        files(&left.project.join("out"))
            .iter()
            .any(|file| file.to_str().unwrap().contains("-a2.")),
        is_lost
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn windows_continue_from_change_files_in_a_folder() {
    finish_windows(&Left::unpack(VERSION, "state-folder", &[]), false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_rows_are_written_again_from_that_folder() {
    finish_windows(&Left::unpack(VERSION, "state-folder", &[]), true).await;
}

mod on_postgres {
    use weir_tests::postgres::Server;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_ledger_goes_on_with_the_change_files_in_it() {
        let server = Server::start();
        let left = Left::unpack(
            VERSION,
            "state-ledger",
            &[("LEDGER", &format!("{}&schema=upgraded", server.url()))],
        );
        left.load_ledger(&server);
        finish_windows(&left, false).await;
    }
}

pub(super) mod on_mysql {
    use weir_tests::mysql::{Flavor, client};
    use weir_tests::sql::{MODES, Product as _};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn prepared_and_staged_transactions_are_committed() {
        finish(VERSION, |_| {
            "show tables where tables_in_shop rlike '^weir_stage_[0-9a-f]{32}'".to_owned()
        })
        .await;
    }

    /// `staged` gets the names of the staging tables, and gives a query for the staged
    /// transactions.
    pub(crate) async fn finish(version: &str, staged: impl Fn(Vec<String>) -> String) {
        let server = Flavor::MySql.start(&[]);
        let (port, folder) = server.address.split_once(' ').unwrap();
        let left = Left::unpack(version, "mysql", &[("PORT", port)]);
        let run = |database, file| {
            assert!(
                client(folder, database)
                    .stdin(fs::File::open(file).unwrap())
                    .status()
                    .unwrap()
                    .success()
            )
        };
        run("mysql", paths::released(VERSION, "login.sql"));
        run("shop", left.project.join("database.sql"));
        files(&left.project.join("prepared"))
            .into_iter()
            .for_each(|file| run("shop", file));
        let mut db = Flavor::connect(folder, "shop");
        let unfinished = [
            "xa recover".to_owned(),
            staged(db.run("show tables like 'weir_stage%'")),
        ];
        assert!(unfinished.iter().all(|sql| !db.run(sql).is_empty()));

        let log = left.finish().await;
        let mut orders: Vec<Value> = left
            .input()
            .iter()
            .map(|line| line.parse().unwrap())
            .collect();
        orders.sort_by_key(|order| order["id"].as_u64());
        for table in MODES {
            let row = "json_object('id', id, 'at', cast(at as char), 'price', price, 'shop', \
                       shop, 'note', note)";
            let rows: Vec<Value> = db
                .run(&format!("select {row} from {table} order by id"))
                .iter()
                .map(|row| row.parse().unwrap())
                .collect();
            assert_eq!(rows, orders, "{table}\n{log}");
        }
        assert_eq!(db.run(&unfinished.join(";")), [""; 0]);
        assert_eq!(
            db.run(
                "select label from weir_labels where state = 'committed' and label not like '%-a1'"
            ),
            [""; 0],
            "a repair"
        );
    }
}

mod on_s3 {
    use weir_tests::lake::Lake;
    use weir_tests::rig::Target as _;
    use weir_tests::s3::{Bucket, Store};
    use weir_tests::script::Served;

    use super::*;

    /// An upload's id names its store, so the archive has MinIO's whole folder.
    fn with_its_store(name: &str) -> (Left, Served) {
        let mut store = Store::MinIo.start(&["MINIO_API_STALE_UPLOADS_EXPIRY=876000h"]);
        store.crash();
        let (port, folder) = store.address.split_once(' ').unwrap();
        let (left, data) = (
            Left::unpack(VERSION, name, &[("PORT", port)]),
            format!("{folder}/data"),
        );
        fs::remove_dir_all(&data).unwrap();
        fs::rename(left.project.join("minio"), data).unwrap();
        store.recover();
        (left, store)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn windows_continue_from_change_files_in_a_bucket() {
        let (left, _store) = with_its_store("state-s3");
        finish_windows(&left, false).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn prepared_uploads_are_completed() {
        let (left, store) = with_its_store("s3");
        let lake = Lake::new(Bucket::existing(&store, "lake", "us-east-1"), &json!({}));
        let decided: Vec<_> = lake
            .leftovers()
            .into_iter()
            .filter(|key| key.contains("-e4-"))
            .collect();
        assert_eq!(decided.len(), 3);
        left.finish().await;
        let mut visible = lake.visible();
        visible.sort();
        assert_eq!((visible, lake.leftovers()), (left.input(), Vec::new()));
        assert!(
            decided.iter().all(|key| lake.files().contains(key)),
            "a repair has replaced an upload"
        );
    }
}
