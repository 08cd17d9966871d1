//! Tests specific to PostgreSQL: refusals and their messages, session settings, and creating and
//! replacing a ledger.

use std::sync::Arc;

use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{AssertSqlSafe, ConnectOptions, Executor, raw_sql};
use url::Url;
use weir_ledger::{
    Decided, Ledger, LedgerError, LedgerReader, PostgresFiles, PostgresLedger, PostgresUrl,
};
use weir_protocol::PipelineState;

use crate::postgres;
use crate::proxy::Proxy;
use crate::support::*;

fn new_url() -> PostgresUrl {
    PostgresUrl::parse(&postgres::url_of_new_schema()).unwrap()
}

/// A new schema's URL with something else changed in it.
fn changed(change: impl FnOnce(&mut Url)) -> PostgresUrl {
    let mut url = Url::parse(&postgres::url_of_new_schema()).unwrap();
    change(&mut url);
    PostgresUrl::parse(url.as_str()).unwrap()
}

/// An administrator's connection to a ledger's schema.
async fn admin(url: &PostgresUrl) -> PgConnection {
    let options: PgConnectOptions = postgres::url().parse().unwrap();
    options
        .options([("search_path", url.schema())])
        .connect()
        .await
        .unwrap()
}

async fn does(conn: &mut PgConnection, sql: String) {
    raw_sql(AssertSqlSafe(sql)).execute(conn).await.unwrap();
}

/// The message of a permanent failure to open.
async fn refused(url: &PostgresUrl, create: bool) -> String {
    match PostgresLedger::open(url, create).await {
        Err(error @ LedgerError::CannotOpen { .. }) => error.to_string(),
        other => panic!("expected a refusal, got {other:?}"),
    }
}

/// Recreates a role that can log in.
async fn role(name: &str, settings: &str) {
    let mut conn = admin(&new_url()).await;
    let name = format!("weir_test_{}_{name}", std::process::id());
    does(
        &mut conn,
        format!("DROP ROLE IF EXISTS {name}; CREATE ROLE {name} LOGIN PASSWORD 'known' {settings}"),
    )
    .await;
}

fn as_role(name: &str) -> PostgresUrl {
    changed(|url| {
        url.set_username(&format!("weir_test_{}_{name}", std::process::id()))
            .unwrap();
        url.set_password(Some("known")).unwrap();
    })
}

#[tokio::test]
async fn a_wrong_password_and_a_missing_database_are_refused_in_the_servers_words() {
    let message = refused(
        &changed(|url| url.set_password(Some("s3cret")).unwrap()),
        true,
    )
    .await;
    assert!(
        message.contains("authentication failed") && !message.contains("s3cret"),
        "{message}"
    );
    let message = refused(&changed(|url| url.set_path("/nowhere")), true).await;
    assert!(message.contains("\"nowhere\" does not exist"), "{message}");
    let message = refused(
        &changed(|url| url.set_query(Some("sslmode=verify-full"))),
        true,
    )
    .await;
    assert!(message.contains("TLS"), "{message}");
}

#[tokio::test]
async fn a_user_without_the_right_to_make_a_schema_is_told_so_and_needs_none_in_its_own() {
    role("poor", "").await;
    let url = as_role("poor");
    let message = refused(&url, true).await;
    assert!(message.contains("may not create a schema"), "{message}");
    does(
        &mut admin(&url).await,
        format!(
            "CREATE SCHEMA {} AUTHORIZATION weir_test_{}_poor",
            url.schema(),
            std::process::id()
        ),
    )
    .await;
    assert!(PostgresLedger::open(&url, true).await.unwrap().1);
}

/// A user's or a database's own settings cannot weaken a decision, nor end its COMMIT.
#[tokio::test]
async fn the_settings_of_a_user_do_not_count() {
    role("odd", "SUPERUSER").await;
    let name = format!("weir_test_{}_odd", std::process::id());
    let mut conn = admin(&new_url()).await;
    for setting in [
        "synchronous_commit = off",
        "statement_timeout = '1ms'",
        "default_transaction_read_only = on",
        "search_path = public",
    ] {
        does(&mut conn, format!("ALTER ROLE {name} SET {setting}")).await;
    }
    let ledger: Arc<dyn Ledger> =
        Arc::new(PostgresLedger::open(&as_role("odd"), true).await.unwrap().0);
    Host::start(ledger).await.run(3).await;
}

#[tokio::test]
async fn a_ledger_is_created_only_if_that_is_wanted_and_keeps_its_id() {
    let url = new_url();
    assert!(
        PostgresLedger::open_read_only(&url)
            .await
            .unwrap()
            .is_none()
    );
    assert!(refused(&url, false).await.contains("has no ledger"));
    assert!(
        PostgresLedger::open_read_only(&url)
            .await
            .unwrap()
            .is_none(),
        "a look makes nothing"
    );
    let (ledger, created) = PostgresLedger::open(&url, true).await.unwrap();
    let (again, created_again) = PostgresLedger::open(&url, true).await.unwrap();
    assert!(created && !created_again);
    assert_eq!(ledger.id(), again.id());
    assert_eq!(
        PostgresLedger::open_read_only(&url)
            .await
            .unwrap()
            .unwrap()
            .id(),
        ledger.id()
    );
}

#[tokio::test]
async fn of_hosts_that_create_one_ledger_at_once_one_does() {
    let url = new_url();
    let opened =
        futures_util::future::join_all((0..6).map(|_| PostgresLedger::open(&url, true))).await;
    let opened: Vec<_> = opened.into_iter().map(|opened| opened.unwrap()).collect();
    assert_eq!(opened.iter().filter(|(_, created)| *created).count(), 1);
    assert!(
        opened
            .iter()
            .all(|(ledger, _)| ledger.id() == opened[0].0.id())
    );
}

#[tokio::test]
async fn somebody_elses_tables_are_refused_and_stay_as_they_are() {
    let url = new_url();
    let mut conn = admin(&url).await;
    does(
        &mut conn,
        format!(
            "CREATE SCHEMA {0}; CREATE TABLE {0}.ledger (id TEXT)",
            url.schema()
        ),
    )
    .await;
    assert!(refused(&url, true).await.contains("not a ledger's"));
    assert!(PostgresLedger::open_read_only(&url).await.is_err());
    let tables: i64 = sqlx::query_scalar("SELECT count(*) FROM pg_tables WHERE schemaname = $1")
        .bind(url.schema())
        .fetch_one(&mut conn)
        .await
        .unwrap();
    assert_eq!(tables, 1);
}

#[tokio::test]
async fn a_ledger_of_a_newer_program_is_refused() {
    let url = new_url();
    PostgresLedger::open(&url, true).await.unwrap();
    let mut conn = admin(&url).await;
    conn.execute(
        "UPDATE _sqlx_migrations SET version = 999 WHERE version = (SELECT max(version) FROM \
         _sqlx_migrations)",
    )
    .await
    .unwrap();
    assert!(refused(&url, true).await.contains("schema version 999"));
    let error = PostgresLedger::open_read_only(&url).await.unwrap_err();
    assert!(error.to_string().contains("schema version 999"), "{error}");
}

#[tokio::test]
async fn a_ledger_put_in_anothers_place_under_a_running_host_stops_it() {
    let url = new_url();
    let mut host = Host::start(Arc::new(PostgresLedger::open(&url, true).await.unwrap().0)).await;
    host.run(2).await;
    let draft = host.draft();
    let mut conn = admin(&url).await;
    does(&mut conn, format!("DROP SCHEMA {} CASCADE", url.schema())).await;
    let gone = host.ledger.decide(&draft, &[]).await.unwrap_err();
    assert!(matches!(gone, LedgerError::Corrupt { .. }), "{gone}");
    PostgresLedger::open(&url, true).await.unwrap();
    let other = host.ledger.decide(&draft, &[]).await.unwrap_err();
    assert!(
        matches!(other, LedgerError::Corrupt { .. })
            && other.to_string().contains("another ledger"),
        "{other}"
    );
}

#[tokio::test]
async fn what_was_changed_by_hand_is_damage_and_is_named() {
    for (change, words) in [
        (
            "UPDATE decision SET body = body || ' '",
            "do not have the hash",
        ),
        ("DELETE FROM decision WHERE epoch = 2", "is out of order"),
        ("UPDATE pipeline SET head_hash = repeat('0', 64)", "EO-4"),
        ("DELETE FROM generation", "manifest is missing"),
    ] {
        let url = new_url();
        let mut host =
            Host::start(Arc::new(PostgresLedger::open(&url, true).await.unwrap().0)).await;
        host.run(3).await;
        admin(&url).await.execute(change).await.unwrap();
        let error = host.ledger.peek(&pipeline()).await.unwrap_err();
        assert!(
            matches!(error, LedgerError::Corrupt { .. }),
            "{change}: {error}"
        );
        assert!(error.to_string().contains(words), "{change}: {error}");
    }
}

#[tokio::test]
async fn a_reader_sees_every_decision_while_a_host_writes() {
    let url = new_url();
    let mut host = Host::start(Arc::new(PostgresLedger::open(&url, true).await.unwrap().0)).await;
    let reader = PostgresLedger::open_read_only(&url).await.unwrap().unwrap();
    for epoch in 1..=30 {
        host.run(1).await;
        let facts = reader.peek(&pipeline()).await.unwrap().unwrap();
        assert_eq!(facts.head.epoch.0, epoch);
        PipelineState::from_facts(&facts).unwrap();
    }
    assert_eq!(
        reader
            .history(&pipeline())
            .await
            .unwrap()
            .unwrap()
            .decisions
            .len(),
        30
    );
    assert_eq!(reader.times(&pipeline()).await.unwrap().decided.len(), 30);
    assert_eq!(reader.holder().await.unwrap(), None);
    assert_eq!(reader.pipelines().await.unwrap().len(), 1);
}

/// The server can end an idle session without harm.
#[tokio::test]
async fn sessions_that_the_server_has_ended_are_replaced_unseen() {
    let url = new_url();
    let mut host = Host::start(Arc::new(PostgresLedger::open(&url, true).await.unwrap().0)).await;
    let mut conn = admin(&url).await;
    for _ in 0..3 {
        let end = sqlx::query(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1",
        );
        let ended = end
            .bind(format!("weir {}", url.schema()))
            .fetch_all(&mut conn)
            .await
            .unwrap();
        assert!(!ended.is_empty());
        let decision = host.draft();
        assert!(matches!(
            host.ledger.decide(&decision, &[]).await.unwrap(),
            Decided::Made(_)
        ));
        host.state = PipelineState::from_facts(&host.facts().await).unwrap();
        host.confirm(&decision).await;
    }
}

#[tokio::test]
async fn a_pooler_that_drops_the_settings_is_refused_before_anything_is_made() {
    role("pooled", "SUPERUSER").await;
    let name = format!("weir_test_{}_pooled", std::process::id());
    let mut direct = Url::parse(&postgres::url_of_new_schema()).unwrap();
    direct.set_username(&name).unwrap();
    direct.set_password(Some("known")).unwrap();
    let schema = PostgresUrl::parse(direct.as_str())
        .unwrap()
        .schema()
        .to_owned();
    let proxy = Proxy::before(direct.as_str()).await;
    proxy.drop_settings();
    let url = PostgresUrl::parse(proxy.url()).unwrap();
    assert!(
        refused(&url, true)
            .await
            .contains("search_path is \"$user\", public")
    );
    // If the role and the schema share a name, the tables are found, but the limits are still
    // missing.
    let mut conn = admin(&new_url()).await;
    for (setting, words) in [
        (format!("search_path = {schema}"), "lock_timeout is 0"),
        (
            "lock_timeout = '6s'".to_owned(),
            "idle_in_transaction_session_timeout is 0",
        ),
        (
            "idle_in_transaction_session_timeout = '4s'".to_owned(),
            "does not sync commits",
        ),
    ] {
        does(
            &mut conn,
            format!(
                "ALTER ROLE {name} SET synchronous_commit = off; ALTER ROLE {name} SET {setting}"
            ),
        )
        .await;
        let message = refused(&url, true).await;
        assert!(message.contains(words), "{message}");
    }
    let made: i64 =
        sqlx::query_scalar("SELECT count(*) FROM pg_tables WHERE schemaname IN ('public', $1)")
            .bind(&schema)
            .fetch_one(&mut conn)
            .await
            .unwrap();
    assert_eq!(made, 0);
}

/// Failover to a lagging standby.
#[tokio::test]
async fn a_server_that_lacks_what_this_host_has_decided_is_noticed_at_the_next_connection() {
    let url = new_url();
    let mut host = Host::start(Arc::new(PostgresLedger::open(&url, true).await.unwrap().0)).await;
    host.run(5).await;
    let draft = host.draft();
    let mut conn = admin(&url).await;
    does(
        &mut conn,
        "UPDATE pipeline SET head_epoch = 2, head_hash = (SELECT hash FROM decision WHERE epoch = \
         2); DELETE FROM decision WHERE epoch > 2"
            .to_owned(),
    )
    .await;
    let end = sqlx::query(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1",
    );
    end.bind(format!("weir {}", url.schema()))
        .fetch_all(&mut conn)
        .await
        .unwrap();
    for _ in 0..2 {
        let error = host.ledger.decide(&draft, &[]).await.unwrap_err();
        assert!(
            matches!(error, LedgerError::Older { .. })
                && error
                    .to_string()
                    .contains("epochs 3 to 5 of pipeline orders"),
            "{error}"
        );
        let error = host
            .ledger
            .raise_generation(&pipeline(), host.generation, &manifest())
            .await
            .unwrap_err();
        assert!(matches!(error, LedgerError::Older { .. }), "{error}");
    }
    // A restarted host knows only the server's state, so it has to ask the targets.
    let mut host = Host::start(Arc::new(PostgresLedger::open(&url, false).await.unwrap().0)).await;
    assert_eq!(host.run(1).await[0].epoch.0, 3);
}

#[tokio::test]
async fn a_window_s_file_of_several_rows_is_completed_by_a_repeat_and_belongs_to_its_pipeline() {
    let url = new_url();
    let files = PostgresFiles::new(&url, PostgresLedger::open(&url, true).await.unwrap().0.id());
    let other = "other".parse().unwrap();
    let large = b"0123456".repeat(1_300_000);
    files
        .create(&pipeline(), "a", &large[..8 << 20])
        .await
        .unwrap();
    files.create(&pipeline(), "a", &large).await.unwrap();
    files.remove(&other, "a").await.unwrap();
    assert!(files.read(&pipeline(), "a").await.unwrap() == Some(large));
    assert_eq!(
        (
            files.list(&pipeline()).await.unwrap(),
            files.list(&other).await.unwrap()
        ),
        (vec!["a".to_owned()], Vec::new())
    );
    files.remove(&pipeline(), "a").await.unwrap();
    assert_eq!(files.read(&pipeline(), "a").await.unwrap(), None);

    // A missing table must not look like a missing file, which an operator would give up.
    does(&mut admin(&url).await, "DROP TABLE state_file".to_owned()).await;
    files.read(&pipeline(), "a").await.unwrap_err();
}
