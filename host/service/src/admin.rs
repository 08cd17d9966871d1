//! The admin server: a status page, health checks, metrics and a small HTTP API. The server has no
//! authentication.
//!
//! | module | task |
//! | --- | --- |
//! | `health` | decides whether the host needs an operator |
//! | `metrics` | writes the metrics in OpenMetrics format |
//! | `page` | renders the status pages |
//! | `rates` | samples throughput and lag for the charts |

mod health;
mod metrics;
mod page;
mod rates;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::Markup;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;
use weir_pipeline::checkpoint::{CheckpointError, Checkpoints};
use weir_pipeline::codes::INTERNAL;
use weir_pipeline::progress::{HIDDEN, PipelineProgress, PipelineState, Progress};
use weir_protocol::{Code, PipelineId};

use crate::exit::Exit;
use crate::supervisor::RunError;
use crate::{clock, codes};
use page::{PageQuery, StatusPage};

/// The timeout of a checkpoint request that sets none.
const DEFAULT_CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest timeout that a checkpoint request may set.
const MAX_CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(3600);

/// The error codes with which the API can refuse or fail a checkpoint request.
pub const CODES: &[Code] = &[
    codes::USAGE_UNKNOWN_PIPELINE,
    codes::CHECKPOINT_NOT_MADE,
    codes::CHECKPOINT_TIMEOUT,
    codes::ADMIN_BAD_REQUEST,
];

/// The exit code of a command that receives the error `code` from the API.
pub fn exit(code: Code) -> Exit {
    if code == codes::USAGE_UNKNOWN_PIPELINE || code == codes::ADMIN_BAD_REQUEST {
        Exit::Usage
    } else {
        Exit::NotPossible
    }
}

/// The URL path to which a client posts a request for a checkpoint of `pipeline`.
pub fn checkpoint_path(pipeline: &PipelineId) -> String {
    format!("/api/v1/pipelines/{pipeline}/checkpoint")
}

/// The state that the handlers share.
#[derive(Debug)]
struct AdminState {
    progress: watch::Receiver<Progress>,
    rates: watch::Receiver<rates::Rates>,
    checkpoints: Checkpoints,
    started: Instant,
    /// The time of `started`, in milliseconds since 1970 UTC.
    started_ms: i64,
    /// Whether the texts that can quote the values of records are hidden.
    hides_values: bool,
}

impl AdminState {
    /// Copies the progress, so that no pipeline waits for its lock while a response is rendered.
    fn progress(&self, now: Instant) -> Progress {
        let mut progress = self.progress.borrow().as_of(now);
        if self.hides_values {
            progress.hide_values();
        }
        progress
    }

    /// Calls `render` with the data of a status page. A malformed query counts as an empty one.
    fn page(
        &self,
        query: Result<Query<PageQuery>, QueryRejection>,
        render: impl FnOnce(&StatusPage<'_>) -> (StatusCode, Markup),
    ) -> Response {
        let rates = self.rates.borrow();
        let now = clock::now();
        let (status, html) = render(&StatusPage {
            progress: self.progress(now),
            rates: &rates,
            query: query.map(|Query(query)| query).unwrap_or_default(),
            started: self.started,
            now,
        });
        (status, page::HEADERS, html.into_string()).into_response()
    }
}

/// Binds the admin server's address. Call this after the configuration is checked and before
/// anything else is opened.
pub async fn listen(address: SocketAddr) -> Result<TcpListener, RunError> {
    let failed = |error: std::io::Error| RunError {
        code: codes::ADMIN_CANNOT_LISTEN,
        message: format!(
            "the admin server cannot listen on {address}: {error}. Set the option `admin` to \
             another address, or remove it"
        ),
        exit: Exit::NotPossible,
    };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    tracing::info!(address = %bound, "the admin server listens");
    Ok(listener)
}

/// Serves admin requests on `listener` until the task is aborted.
pub async fn serve(
    listener: TcpListener,
    progress: watch::Receiver<Progress>,
    checkpoints: Checkpoints,
    hides_values: bool,
) {
    let rates = rates::measure(progress.clone());
    let host = Arc::new(AdminState {
        progress,
        rates,
        checkpoints,
        started: clock::now(),
        started_ms: clock::now_ms(),
        hides_values,
    });
    let routes = Router::new()
        .route("/", get(status_page))
        .route("/pipelines/{pipeline}", get(pipeline_page))
        .route("/pipelines/{pipeline}/", get(without_slash))
        .route("/health", get(health))
        .route("/live", get(live))
        .route("/ready", get(ready))
        .route("/metrics", get(metrics))
        .route("/api/v1/status", get(status))
        .route("/api/v1/pipelines/{pipeline}/checkpoint", post(checkpoint))
        .layer(axum::middleware::map_response(without_passwords))
        // The script quotes no configuration, and masking a word in it would break it.
        .route("/update.js", get(page_script))
        .with_state(host);
    if let Err(error) = axum::serve(listener, routes).await {
        tracing::error!(%error, "the admin server stopped; the pipelines keep running");
    }
}

/// Masks known passwords in a response, because any message or name in it may quote the
/// configuration.
async fn without_passwords(response: Response) -> Response {
    let (mut head, body) = response.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX)
        .await
        .unwrap_or_default();
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(
        head,
        weir_records::secrets::hide(&String::from_utf8_lossy(&body))
            .into_owned()
            .into(),
    )
}

async fn status_page(
    State(host): State<Arc<AdminState>>,
    query: Result<Query<PageQuery>, QueryRejection>,
) -> Response {
    host.page(query, |page| (StatusCode::OK, page.overview()))
}

async fn pipeline_page(
    State(host): State<Arc<AdminState>>,
    Path(name): Path<String>,
    query: Result<Query<PageQuery>, QueryRejection>,
) -> Response {
    host.page(query, |page| {
        let mut pipelines = page.progress.pipelines.iter();
        match pipelines.find(|(id, _)| id.as_str() == name) {
            Some((id, pipeline)) => (StatusCode::OK, page.pipeline(id, pipeline)),
            None => (StatusCode::NOT_FOUND, page.unknown_pipeline(&name)),
        }
    })
}

/// The links of a pipeline's page are relative, so the page cannot be served below its own path.
async fn without_slash(Path(name): Path<String>) -> Redirect {
    let page =
        PipelineId::try_from(name).map_or_else(|_| "../../".to_owned(), |id| format!("../{id}"));
    Redirect::to(&page)
}

async fn page_script() -> Response {
    let content_type = (header::CONTENT_TYPE, "text/javascript; charset=utf-8");
    ([content_type], page::SCRIPT).into_response()
}

async fn health(State(host): State<Arc<AdminState>>) -> Response {
    let now = clock::now();
    let reasons = health::reasons(&host.progress(now), now);
    let healthy = health::is_healthy(&reasons);
    check_response(healthy, &json!({ "healthy": healthy, "reasons": reasons }))
}

/// The liveness probe. It depends on no other system, because a restart ends no outage.
async fn live() -> Response {
    check_response(true, &json!({ "live": true }))
}

/// The readiness probe: whether this host runs the pipelines, or could take them over.
async fn ready(State(host): State<Arc<AdminState>>) -> Response {
    let is_ready = {
        let progress = host.progress.borrow();
        progress.sees_ledger(clock::now()) && !progress.is_outdated
    };
    check_response(is_ready, &json!({ "ready": is_ready }))
}

fn check_response(has_passed: bool, body: &Value) -> Response {
    let status = if has_passed {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    json_response(status, body)
}

async fn metrics(State(host): State<Arc<AdminState>>) -> Response {
    let now = clock::now();
    match metrics::text(&host.progress(now), host.started_ms, now) {
        Ok(text) => ([(header::CONTENT_TYPE, metrics::CONTENT_TYPE)], text).into_response(),
        Err(error) => failure(
            StatusCode::INTERNAL_SERVER_ERROR,
            INTERNAL,
            &error.to_string(),
        ),
    }
}

/// One pipeline's progress, with ages computed at the time of the request.
#[derive(Serialize)]
struct PipelineStatusBody<'a> {
    #[serde(flatten)]
    progress: &'a PipelineProgress,
    /// The age of the oldest prepared transaction, in milliseconds.
    oldest_ms: Option<u64>,
    /// The shortest time until a target may forget a prepared transaction, in milliseconds.
    left_ms: Option<u64>,
    /// How long the pipeline has had work without delivering any, in milliseconds.
    undelivered_ms: u64,
    /// How long the next delivery is overdue, in milliseconds.
    stalled_ms: u64,
    /// How long the source has not responded, in milliseconds.
    source_silent_ms: u64,
}

impl<'a> PipelineStatusBody<'a> {
    fn of(progress: &'a PipelineProgress, now: Instant) -> Self {
        let oldest = progress.prepared.map(|prepared| prepared.age(now));
        let left = progress.prepared.and_then(|prepared| prepared.left(now));
        Self {
            progress,
            oldest_ms: oldest.map(milliseconds),
            left_ms: left.map(milliseconds),
            undelivered_ms: milliseconds(progress.undelivered_for(now)),
            stalled_ms: milliseconds(progress.stalled_for(now)),
            source_silent_ms: milliseconds(progress.source_silence(now)),
        }
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

async fn status(State(host): State<Arc<AdminState>>) -> Response {
    let now = clock::now();
    let progress = host.progress(now);
    let shown = |(id, one): (&PipelineId, &PipelineProgress)| {
        (id.to_string(), json!(PipelineStatusBody::of(one, now)))
    };
    let pipelines: serde_json::Map<String, Value> = progress.pipelines.iter().map(shown).collect();
    let body = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "pid": std::process::id(),
        "uptime_ms": milliseconds(now.saturating_duration_since(host.started)),
        "standing_by": progress.standing_by,
        "ledger_silent_ms": milliseconds(progress.ledger.silence(now)),
        "refused_reload": progress.refused_reload(),
        "pipelines": pipelines,
    });
    json_response(StatusCode::OK, &body)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckpointQuery {
    timeout: Option<String>,
}

/// Handles a checkpoint request. Responds when the targets have committed the checkpoint, or when
/// the timeout has passed.
async fn checkpoint(
    State(host): State<Arc<AdminState>>,
    Path(pipeline): Path<String>,
    query: Result<Query<CheckpointQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Response {
    // A web page in a local browser can reach this server, too. Its requests carry `Origin`.
    if headers.contains_key(header::ORIGIN) {
        return failure(
            StatusCode::FORBIDDEN,
            codes::ADMIN_BAD_REQUEST,
            "requests from web pages are not allowed",
        );
    }
    let timeout = match timeout(query) {
        Ok(timeout) => timeout,
        Err(message) => {
            return failure(StatusCode::BAD_REQUEST, codes::ADMIN_BAD_REQUEST, &message);
        }
    };
    let pipelines = host.checkpoints.pipelines();
    let Some(pipeline) = pipelines.iter().find(|id| id.as_str() == pipeline) else {
        let message = format!(
            "this host does not run that pipeline; it has {}",
            weir_config::list(pipelines.iter().map(PipelineId::as_str))
        );
        return failure(
            StatusCode::NOT_FOUND,
            codes::USAGE_UNKNOWN_PIPELINE,
            &message,
        );
    };
    let not_made = |why: &str| failure(StatusCode::CONFLICT, codes::CHECKPOINT_NOT_MADE, why);
    let holder = host.progress.borrow().standing_by.clone();
    if let Some(holder) = holder {
        let message = format!(
            "this host stands by: {holder} holds the ledger's lease; send the request to that host"
        );
        return not_made(&message);
    }
    let state = host
        .progress
        .borrow()
        .pipelines
        .get(pipeline)
        .map(|one| one.state);
    if state == Some(PipelineState::Paused) {
        let message = format!("pipeline {pipeline} is paused; run `weir resume {pipeline}`");
        return not_made(&message);
    }
    match tokio::time::timeout(timeout, host.checkpoints.checkpoint(pipeline)).await {
        Ok(Ok(epoch)) => json_response(
            StatusCode::OK,
            &json!({ "pipeline": pipeline, "epoch": epoch }),
        ),
        Ok(Err(CheckpointError::Failed(_))) if host.hides_values => not_made(HIDDEN),
        Ok(Err(why)) => not_made(&format!("pipeline {pipeline}: {why}")),
        Err(_) => {
            let message = format!(
                "pipeline {pipeline} did not commit the checkpoint within {} and keeps trying; \
                 `weir transactions {pipeline}` lists the waiting transactions",
                humantime::format_duration(timeout)
            );
            failure(
                StatusCode::GATEWAY_TIMEOUT,
                codes::CHECKPOINT_TIMEOUT,
                &message,
            )
        }
    }
}

/// Reads the timeout from the query of a checkpoint request. The error is a message for the client.
fn timeout(query: Result<Query<CheckpointQuery>, QueryRejection>) -> Result<Duration, String> {
    let Query(query) = query.map_err(|error| error.body_text())?;
    let Some(text) = query.timeout else {
        return Ok(DEFAULT_CHECKPOINT_TIMEOUT);
    };
    let timeout = humantime::parse_duration(&text)
        .map_err(|_| format!("`{text}` is not a time; write one such as `30s`"))?;
    if timeout > MAX_CHECKPOINT_TIMEOUT {
        return Err(format!(
            "the timeout {text} is too long; the maximum is {}",
            humantime::format_duration(MAX_CHECKPOINT_TIMEOUT)
        ));
    }
    Ok(timeout)
}

/// An error response, with the code and the message as JSON.
fn failure(status: StatusCode, code: Code, message: &str) -> Response {
    json_response(status, &json!({ "code": code, "message": message }))
}

fn json_response(status: StatusCode, body: &Value) -> Response {
    (
        status,
        [(header::CONTENT_TYPE, "application/json")],
        format!("{body}\n"),
    )
        .into_response()
}
