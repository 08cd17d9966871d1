//! Replicas and fail-overs. MariaDB admits only staging while it keeps a binary log.

use serde_json::json;
use weir_protocol::Verdict::{Committed, Lost};
use weir_records::codes;
use weir_tests::host::says;
use weir_tests::mysql::Flavor;
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::sql::MODES;
use weir_tests::sql::target::{Table, check};

use super::{ROWS, on_both, redirect};

pub(super) const LOGGED: [&str; 2] = ["log-bin=log", "sync-binlog=1"];

on_both!(a_replica_is_left_alone_until_it_is_promoted);

pub(super) fn logged_modes(flavor: Flavor) -> &'static [&'static str] {
    flavor.choose(&MODES, &MODES[1..])
}

async fn a_replica_is_left_alone_until_it_is_promoted(flavor: Flavor) {
    let primary = flavor.start(&LOGGED);
    let db = flavor.database_on(&primary);
    let mut rigs = Vec::new();
    for mode in logged_modes(flavor) {
        let rig = Rig::prepared(Table::notes(&db, mode)).await;
        rigs.push((rig.permit(), rig, mode));
    }
    let (_server, copy) = db.replica().await;
    copy.admin("stop replica");
    let (port, position) = (
        copy.config(&json!({})).0["port"].clone(),
        flavor.choose("select @@gtid_executed", "select @@gtid_binlog_state"),
    );
    // A login that may write to a read-only server is the dangerous one.
    copy.admin(&format!("grant all on *.* to {}", db.name));
    let before = copy.admin(position);
    for (_, rig, _) in &mut rigs {
        rig.next_epoch();
        rig.prepare(&RECORDS.map(|record| record.replace("note\":\"", "note\":\"late ")))
            .await;
        redirect(rig, &port);
        assert_eq!(
            [
                rig.try_commit().await.unwrap_err().code(),
                rig.try_abort().await.unwrap_err().code()
            ],
            [codes::PLUGIN_UNAVAILABLE; 2]
        );
    }
    says(
        &check(
            &copy.sink(&json!({ "table": "staged", "mode": "staged" })),
            false,
        )
        .await,
        &["read-only", "primary"],
    );
    assert_eq!(copy.admin(position), before);

    drop(primary);
    copy.admin("set global read_only = 0");
    for (replicated, rig, mode) in rigs {
        assert_eq!(
            [rig.commit_by(replicated).await.unwrap(), rig.commit().await],
            [Committed, Lost]
        );
        assert_eq!(
            copy.admin(&format!("select * from {mode} order by id")),
            ROWS
        );
    }
    assert_eq!(copy.unfinished(), 0);
}
