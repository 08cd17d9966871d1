//! `POST /api/query/{catalog}/{db}` (FE `StmtExecutionAction.java`, commit 00247e5c), for `CREATE TABLE` and `ADD COLUMN`.

mod parse;

use http_body_util::{BodyExt as _, Limited};
use hyper::Method;
use hyper::body::Incoming;
use serde_json::{Value, json};

use super::auth::Credentials;
use super::body::{Answer, Dropped};
use super::fe::{authorized, ok};
use super::listen::Head;
use super::reply::entity;
use super::state::State;
use crate::types::{Column, TableSpec};
use parse::Statement;

const MAX_BODY_BYTES: usize = 1 << 20;

pub(super) async fn answer(state: &State, head: &Head, body: Incoming) -> Answer {
    let body = Limited::new(body, MAX_BODY_BYTES).collect().await.map_err(|_| Dropped)?.to_bytes();
    let sql = serde_json::from_slice::<Value>(&body).ok().and_then(|body| Some(body.get("stmt")?.as_str()?.to_owned()));
    let is_known = head.method == Method::POST && matches!(head.path().as_slice(), [_, _, "default_cluster" | "internal", _]);
    Ok(authorized(state, head).unwrap_or_else(|| match sql.filter(|_| is_known).map(|sql| run(state, head, &sql)) {
        None => ok(entity("Bad Request", 403, "Missing statement request body".into())),
        // The answer is then streamed in another form, which the emulator does not imitate.
        Some(_) if head.header("x-doris-stream") != Some("false") => ok(String::new()),
        Some(Ok(())) => ok(entity("success", 0, json!({ "type": "exec_status", "status": {}, "time": 0 }))),
        Some(Err(why)) => ok(entity("Error", 1, format!("Failed to execute sql: errCode = 2, detailMessage = {why}").into())),
    }))
}

fn run(state: &State, head: &Head, sql: &str) -> Result<(), String> {
    if !Credentials::of(&head.headers).is_some_and(|credentials| credentials.is_owner(state)) {
        return Err("Access denied; you need (at least one of) the (CREATE, ALTER) privilege(s) for this operation".to_owned());
    }
    let (Statement { spec, replicas }, dialect) = (parse::statement(sql)?, state.settings().dialect);
    if replicas > state.addresses().map(|all| all.be.len()) {
        return Err("replication num should be less than the number of available backends".to_owned());
    }
    state.decide(|manager, _| {
        let old = manager.tables().into_iter().find(|old| (&old.db, &old.table) == (&spec.db, &spec.table));
        let done = match (replicas, old) {
            (Some(_), Some(_)) => return Err(format!("Table '{}' already exists", spec.table)),
            (Some(_), None) => {
                manager.create_table(TableSpec { columns: distinct(spec.columns, "Duplicate column name")?, ..spec }).map(drop)
            }
            (None, None) => manager.alter_table(spec),
            (None, Some(old)) => {
                let columns =
                    distinct([old.columns.clone(), spec.columns].concat(), "Can not add column which already exists in base table")?;
                manager.alter_table(TableSpec { columns, ..TableSpec::clone(&old) })
            }
        };
        done.map_err(|refusal| refusal.text(dialect))
    })
}

fn distinct(columns: Vec<Column>, complaint: &str) -> Result<Vec<Column>, String> {
    let mut seen = std::collections::BTreeSet::new();
    match columns.iter().find(|column| !seen.insert(column.name.to_lowercase())) {
        Some(repeated) => Err(format!("{complaint}: {}", repeated.name)),
        None => Ok(columns),
    }
}
