//! Creates or recognises the ledger at a URL. Any other schema is refused and left unchanged.

use sqlx::migrate::MigrateError;
use sqlx::postgres::PgConnection;
use sqlx::{AssertSqlSafe, Connection as _, Row, query, query_scalar};
use tokio::time::timeout;
use weir_protocol::LedgerId;

use super::session::{ANSWER_TIMEOUT, Connection, Purpose, answered, connect, explain};
use super::url::PostgresUrl;
use crate::LedgerError;
use crate::contents::Contents;
use crate::migrations::POSTGRES as MIGRATIONS;
use crate::rows;
use crate::step::{self, Step};

/// The first key of the advisory lock for creating a ledger: "Weir". The second key is a hash of
/// the schema's name.
const CREATION_LOCK: i32 = 0x5765_6972;

/// Creates or migrates the ledger if needed. Returns its id, and whether it was created.
pub(super) async fn prepare(
    url: &PostgresUrl,
    create: bool,
) -> Result<(LedgerId, bool), LedgerError> {
    let mut connection = connect(url, Purpose::Decide).await?;
    connection.check_server(Purpose::Decide).await?;
    let created = match contents(&mut connection, url).await? {
        Contents::Ledger => false,
        Contents::Nothing if create => write_schema(&mut connection, url).await?,
        Contents::OlderLedger => write_schema(&mut connection, url).await?,
        other => return Err(refusal(url, other)),
    };
    Ok((rows::ledger_id(&mut connection).await?, created))
}

/// Inspects a schema without changing it.
pub(super) async fn contents(
    connection: &mut Connection,
    url: &PostgresUrl,
) -> Result<Contents, LedgerError> {
    answered(
        url,
        ANSWER_TIMEOUT,
        timeout(ANSWER_TIMEOUT, look(connection.conn(), url.schema())).await,
    )
}

async fn look(conn: &mut PgConnection, schema: &str) -> Result<Contents, sqlx::Error> {
    let select = query(
        "SELECT count(*) AS tables, count(*) FILTER (WHERE relname IN ('ledger', \
         '_sqlx_migrations')) AS ours
         FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE \
         n.nspname = $1 AND c.relkind = 'r'",
    );
    let row = select.bind(schema).fetch_one(&mut *conn).await?;
    match (
        row.try_get::<i64, _>("tables")?,
        row.try_get::<i64, _>("ours")?,
    ) {
        (0, _) => return Ok(Contents::Nothing),
        (_, 2) => {}
        (_, _) => return Ok(Contents::Other),
    }
    let newest: Option<i64> = query_scalar("SELECT max(version) FROM _sqlx_migrations")
        .fetch_one(conn)
        .await?;
    Ok(match newest {
        Some(version) => Contents::of_ledger(version, &MIGRATIONS),
        None => Contents::Other,
    })
}

/// The message for a schema that cannot be used as it is.
pub(super) fn refusal(url: &PostgresUrl, contents: Contents) -> LedgerError {
    let schema = url.schema();
    let message = contents.explain(
        &format!("the schema {schema} has no ledger"),
        &format!(
            "the schema {schema} holds tables that are not a ledger's; choose another schema with \
             `?schema=`"
        ),
    );
    cannot_open(url, message)
}

pub(super) fn cannot_open(url: &PostgresUrl, message: String) -> LedgerError {
    LedgerError::CannotOpen {
        url: url.to_string(),
        message,
    }
}

/// Why creation or migration failed.
enum Failure {
    Sql(sqlx::Error),
    Migration(MigrateError),
    Refused(Contents),
    Random(getrandom::Error),
}

impl From<sqlx::Error> for Failure {
    fn from(error: sqlx::Error) -> Self {
        Self::Sql(error)
    }
}

impl Failure {
    fn into_ledger_error(self, url: &PostgresUrl) -> LedgerError {
        match self {
            Self::Sql(error)
            | Self::Migration(
                MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _),
            ) => match explain(url, &error) {
                LedgerError::CannotOpen { url, message }
                    if message.contains("permission denied for database") =>
                {
                    let message = format!(
                        "{message}: this user may not create a schema in it; ask an administrator \
                         to create a schema that this user owns"
                    );
                    LedgerError::CannotOpen { url, message }
                }
                error => error,
            },
            Self::Migration(error) => cannot_open(url, error.to_string()),
            Self::Refused(contents) => refusal(url, contents),
            Self::Random(error) => {
                cannot_open(url, format!("cannot generate its random id: {error}"))
            }
        }
    }
}

/// Creates or migrates the ledger. Returns whether it is new.
async fn write_schema(connection: &mut Connection, url: &PostgresUrl) -> Result<bool, LedgerError> {
    match timeout(ANSWER_TIMEOUT, migrate(connection.conn(), url.schema())).await {
        Ok(Ok(created)) => Ok(created),
        Ok(Err(failure)) => Err(failure.into_ledger_error(url)),
        Err(elapsed) => answered(url, ANSWER_TIMEOUT, Err(elapsed)),
    }
}

/// Runs in one transaction, so that a kill changes nothing. Another host may have done the work
/// first.
async fn migrate(conn: &mut PgConnection, schema: &str) -> Result<bool, Failure> {
    let mut tx = conn.begin().await?;
    query("SELECT pg_advisory_xact_lock($1, hashtext($2))")
        .bind(CREATION_LOCK)
        .bind(schema)
        .execute(&mut *tx)
        .await?;
    let created = match look(&mut tx, schema).await? {
        Contents::Ledger => return Ok(false),
        Contents::Nothing => true,
        Contents::OlderLedger => false,
        other @ (Contents::NewerLedger { .. } | Contents::Other) => {
            return Err(Failure::Refused(other));
        }
    };
    if created {
        let exists: bool = query_scalar("SELECT to_regnamespace($1) IS NOT NULL")
            .bind(schema)
            .fetch_one(&mut *tx)
            .await?;
        if !exists {
            // The name has only lowercase letters, digits and underscores. It is quoted because it
            // may be an SQL keyword.
            query(AssertSqlSafe(format!("CREATE SCHEMA \"{schema}\"")))
                .execute(&mut *tx)
                .await?;
        }
    }
    MIGRATIONS
        .run_direct(None, &mut *tx, false)
        .await
        .map_err(Failure::Migration)?;
    if created {
        let mut random = [0; 8];
        getrandom::fill(&mut random).map_err(Failure::Random)?;
        let id = LedgerId::from_random(random).to_string();
        query("INSERT INTO ledger (one, id) VALUES (1, $1)")
            .bind(id)
            .execute(&mut *tx)
            .await?;
    }
    step::commit(Step::Create, tx.commit()).await?;
    Ok(created)
}
