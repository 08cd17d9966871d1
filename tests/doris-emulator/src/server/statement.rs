//! `POST /api/query/{catalog}/{db}` (FE `StmtExecutionAction.java`, commit 00247e5c).
//! `answers.jsonl` has a real front end's answers.

mod jobs;
mod parse;
mod query;
mod rules;
mod show;

use std::time::Duration;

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
use crate::table::TableSpec;
use crate::transactions::{At, Manager, Refusal};
pub(super) use jobs::Statements;
use parse::{Action, Statement};

const MAX_BODY_BYTES: usize = 1 << 20;
const BUSY: &str = "Task java.util.concurrent.FutureTask@1[Not completed] rejected from SQL \
                    submitter java.util.concurrent.ThreadPoolExecutor@2[Running, pool size = 2, \
                    active threads = 2, queued tasks = 0]";
const NO_ADMIN: &str =
    "Access denied; you need (at least one of) the Admin_priv privilege(s) for this operation";

const NO_BACK_END: &str = "No backend available as scan node, please check the status of your \
                           backends.[10002: not alive]";

/// A result, or the detail of an error.
type Outcome<T = Value> = Result<T, String>;

/// One statement's view of the cluster.
struct Session<'a> {
    state: &'a State,
    manager: &'a mut Manager,
    at: At<'a>,
    db: &'a str,
    user: &'a Credentials,
}

pub(super) async fn answer(state: &State, head: &Head, body: Incoming) -> Answer {
    let body = Limited::new(body, MAX_BODY_BYTES)
        .collect()
        .await
        .map_err(|_| Dropped)?
        .to_bytes();
    if let Some(refused) = authorized(state, head) {
        return Ok(refused);
    }
    let sql = serde_json::from_slice::<Value>(&body)
        .ok()
        .and_then(|body| Some(body.get("stmt")?.as_str()?.to_owned()));
    let text = match (
        &head.method,
        head.path().as_slice(),
        sql.zip(Credentials::of(&head.headers)),
    ) {
        (&Method::POST, [_, _, "default_cluster" | "internal", db], Some((sql, user))) => {
            submit(state, db, &user, &sql).await
        }
        _ => entity("Bad Request", 403, "Missing statement request body".into()),
    };
    // The answer is otherwise streamed in another form, which the emulator does not imitate.
    Ok(ok(if head.header("x-doris-stream") == Some("false") {
        text
    } else {
        String::new()
    }))
}

async fn submit(state: &State, db: &str, user: &Credentials, sql: &str) -> String {
    let settings = state.settings();
    let failed = |why: String| {
        entity(
            "Error",
            1,
            format!("Failed to execute sql: java.sql.SQLException: (conn=1) {why}").into(),
        )
    };
    if settings.enable_all_http_auth && !user.is_owner(state) {
        return entity("Unauthorized", 401, NO_ADMIN.into());
    }
    let Ok(_turn) = state.statements.turns.try_acquire() else {
        state.count(|traffic| traffic.statements_refused += 1);
        return entity("Internal Error", 500, BUSY.into());
    };
    if settings.statement_ms > 0 {
        tokio::time::sleep(Duration::from_millis(settings.statement_ms)).await;
    }
    if settings.binds_users && !user.is_owner(state) {
        let denied = Refusal::AccessDenied {
            user: user.user.clone(),
            ip: "127.0.0.1".into(),
            with_password: !user.password.is_empty(),
        };
        return failed(denied.text(settings.dialect));
    }
    match state.decide(|manager, at| {
        Session {
            state,
            manager,
            at,
            db,
            user,
        }
        .run(sql)
    }) {
        Ok(data) => entity("success", 0, data),
        Err(why) => failed(format!("errCode = 2, detailMessage = {why}")),
    }
}

impl Session<'_> {
    fn run(&mut self, sql: &str) -> Outcome {
        self.state.statements.finish_rewrites(self.manager, self.at);
        if self.db != "information_schema" && !self.manager.has_database(self.db) {
            return Err(format!("Unknown database '{}'", self.db));
        }
        match parse::statement(self.db, sql)? {
            // Since version 4, even a variable is selected by a back end.
            Statement::Variable(_)
                if self.at.settings.dialect.is_newest() && self.state.back_ends().0 == 0 =>
            {
                Err(NO_BACK_END.to_owned())
            }
            Statement::ShowZone => Ok(show::zone(self.at.settings)),
            Statement::Variable(name) => show::variable(&name, self.at.settings),
            Statement::CreateDatabase(name) => self.as_owner("CREATE", |own| {
                own.manager
                    .create_database(&name)
                    .map_err(|it| own.text(&it))
            }),
            Statement::Create(spec) => self.as_owner("CREATE", |own| own.create(*spec)),
            Statement::On(table, action) => {
                let (spec, _) = self
                    .manager
                    .spec(self.db, &table)
                    .ok_or_else(|| format!("Unknown table '{table}'"))?;
                self.act(&spec, action)
            }
        }
    }

    fn act(&mut self, spec: &TableSpec, action: Action) -> Outcome {
        match action {
            Action::ShowCreate => Ok(show::create(spec)),
            Action::ShowColumns => Ok(show::columns(spec)),
            Action::ShowJobs => Ok(self.state.statements.show(spec, self.at)),
            Action::AnyRow => self.any_row(spec),
            Action::Select(columns, page) => self.select(spec, &columns, &page),
            Action::Insert(columns, from) => {
                self.as_owner("LOAD", |own| own.insert(spec, &columns, &from))
            }
            Action::Drop => self.as_owner("DROP", |own| {
                own.manager
                    .drop_table(own.db, &spec.table)
                    .map(drop)
                    .map_err(|it| own.text(&it))
            }),
            Action::Truncate => self.as_owner("LOAD", |own| {
                let dropped = own.manager.drop_table(own.db, &spec.table);
                dropped
                    .and_then(|_| own.manager.create_table(spec.clone()))
                    .map(drop)
                    .map_err(|it| own.text(&it))
            }),
            Action::Alter(change) => self.as_owner("ALTER TABLE", |own| own.alter(spec, change)),
        }
    }

    fn as_owner(&mut self, command: &str, run: impl FnOnce(&mut Self) -> Outcome<()>) -> Outcome {
        if !self.user.is_owner(self.state) {
            return Err(format!(
                "{command} command denied to user '{}'@'%'",
                self.user.user
            ));
        }
        run(self).map(|()| json!({ "type": "exec_status", "status": {}, "time": 0 }))
    }

    fn create(&mut self, spec: TableSpec) -> Outcome<()> {
        self.check_free(&spec.table)?;
        rules::check_table(&spec, self.at.settings)?;
        let (replicas, (alive, _)) = (show::replicas(&spec), self.state.back_ends());
        if replicas > alive {
            return Err(format!(
                "replication num should be less than the number of available backends. \
                 replication num is {replicas}, available backend num is {alive}"
            ));
        }
        self.manager
            .create_table(spec)
            .map(drop)
            .map_err(|it| self.text(&it))
    }

    fn check_free(&self, table: &str) -> Outcome<()> {
        self.manager
            .spec(self.db, table)
            .map_or(Ok(()), |_| Err(format!("Table '{table}' already exists")))
    }

    fn text(&self, refusal: &Refusal) -> String {
        refusal.text(self.at.settings.dialect)
    }
}
