//! The status page: one HTML document without scripts. `html!` escapes every value.

use std::collections::BTreeMap;

use axum::http::{HeaderName, header};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use tokio::time::Instant;
use weir_config::DEAD_LETTER_SINK;
use weir_pipeline::progress::{PipelineProgress, PipelineState, Progress, SinkProgress, Waiting};
use weir_protocol::PipelineId;

use super::Remedies;
use super::chart::chart;
use super::health::{self, ReasonKind};
use super::rates::Rates;
use crate::units::{ago, grouped, size, time};
use crate::window_status;

pub(super) const HEADERS: [(HeaderName, &str); 3] = [
    (header::CONTENT_TYPE, "text/html; charset=utf-8"),
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:",
    ),
    (header::CACHE_CONTROL, "no-store"),
];

const REFRESH_SECONDS: u32 = 3;
/// The page lists transactions that have waited this long. Most commit within milliseconds.
const LIST_AFTER_SECONDS: u64 = 2;
/// A pipeline that keeps running after an error is shown as troubled for this long. The time is
/// longer than the pause between two retries.
const RECENT_SECONDS: u64 = 60;
const UNKNOWN: &str = "–";

/// Everything that the status page shows, copied at the time of the request.
pub(super) struct StatusPage {
    pub(super) progress: Progress,
    pub(super) rates: Rates,
    pub(super) started: Instant,
    pub(super) now: Instant,
    /// A paused page does not reload, so that the reader can copy from it.
    pub(super) paused: bool,
    pub(super) remedies: Remedies,
}

/// How urgently a pipeline needs attention. The page lists pipelines in the order of these
/// variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Failed,
    Troubled,
    Fine,
}

impl Severity {
    fn class(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Troubled => "troubled",
            Self::Fine => "fine",
        }
    }
}

impl StatusPage {
    pub(super) fn render(&self) -> Markup {
        let pipelines = self.by_severity();
        let all = pipelines.len();
        let (severity, summary) = match (&self.progress.standing_by, pipelines.first()) {
            (Some(holder), _) => (
                Severity::Troubled,
                format!("Standing by: {holder} runs the pipelines"),
            ),
            (None, None) => (Severity::Troubled, "Waiting for the ledger".to_owned()),
            (None, Some((Severity::Fine, ..))) => {
                (Severity::Fine, format!("Healthy pipelines: {all} of {all}"))
            }
            (None, Some((worst, ..))) => {
                let troubled =
                    pipelines.partition_point(|(severity, ..)| *severity != Severity::Fine);
                (
                    *worst,
                    format!("Pipelines with problems: {troubled} of {all}"),
                )
            }
        };
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    @if !self.paused { meta http-equiv="refresh" content=(REFRESH_SECONDS); }
                    link rel="icon" href="data:,";
                    title { "Weir · " (summary) }
                    style { (PreEscaped(include_str!("page.css"))) }
                }
                body {
                    header .(severity.class()) {
                        h1 { "Weir" }
                        p .state { (summary) }
                        nav {
                            @if self.paused { a href="?" { "Resume updates" } } @else { a href="?paused" { "Pause updates" } }
                            a href="metrics" { "Metrics" }
                            a href="api/v1/status" { "JSON" }
                        }
                    }
                    main { @for (severity, id, pipeline) in pipelines { (self.pipeline(severity, id, pipeline)) } }
                    footer {
                        "Version " (env!("CARGO_PKG_VERSION")) ", started " (ago(self.now - self.started)) ". Counts are since that start."
                    }
                }
            }
        }
    }

    /// All pipelines with their severities, the worst first.
    fn by_severity(&self) -> Vec<(Severity, &PipelineId, &PipelineProgress)> {
        // The first reason of a pipeline is its worst.
        let reasons = health::reasons(&self.progress, self.now).into_iter().rev();
        let reasons: BTreeMap<PipelineId, ReasonKind> = reasons
            .filter_map(|reason| Some((reason.pipeline?, reason.reason)))
            .collect();
        let severity = |id, pipeline: &PipelineProgress| {
            let recent_error = pipeline
                .last_error
                .is_some_and(|(_, when)| (self.now - when).as_secs() < RECENT_SECONDS);
            match reasons.get(id) {
                Some(kind) if kind.is_tolerable() && *kind != ReasonKind::Refused => {
                    Severity::Troubled
                }
                Some(_) => Severity::Failed,
                None if recent_error || pipeline.state == PipelineState::BackingOff => {
                    Severity::Troubled
                }
                None => Severity::Fine,
            }
        };
        let mut all: Vec<_> = self
            .progress
            .pipelines
            .iter()
            .map(|(id, pipeline)| (severity(id, pipeline), id, pipeline))
            .collect();
        all.sort_by_key(|(severity, ..)| *severity);
        all
    }

    /// The key figures of a pipeline, by their captions. `rate` is its current records per second.
    /// A figure is `None` if it is unknown.
    fn figures(
        &self,
        pipeline: &PipelineProgress,
        rate: Option<f64>,
    ) -> [(&'static str, Option<String>); 8] {
        let record_sinks = pipeline
            .sinks
            .iter()
            .filter(|(id, _)| id.as_str() != DEAD_LETTER_SINK);
        let waiting = pipeline
            .sinks
            .keys()
            .map(|sink| pipeline.lag_of(sink))
            .max()
            .unwrap_or(0);
        let age = pipeline
            .prepared
            .map(|prepared| format!(", for {}", time(prepared.age(self.now))))
            .unwrap_or_default();
        let lag = pipeline
            .lag
            .map(|records| format!("{} records", number(records)))
            .or(pipeline.unread_bytes.map(size));
        [
            (
                "Delivered",
                record_sinks
                    .map(|(_, sink)| delivered(sink))
                    .min()
                    .map(number),
            ),
            ("Waiting", Some(number(waiting) + &age)),
            ("Records/s", rate.map(per_second)),
            ("Records read", Some(number(pipeline.records))),
            ("Lag", lag),
            ("Last checkpoint", Some(number(pipeline.decided))),
            ("Dead letters", Some(number(pipeline.dead_letters))),
            (
                "Unresolved dead letters",
                Some(number(pipeline.open_letters.unwrap_or(0))),
            ),
        ]
    }

    /// Renders the section of one pipeline.
    fn pipeline(&self, severity: Severity, id: &PipelineId, pipeline: &PipelineProgress) -> Markup {
        let samples = self.rates.get(id).into_iter().flatten();
        let (rates, lags): (Vec<_>, Vec<_>) = samples
            .map(|sample| (sample.rate, sample.lag as f64))
            .unzip();
        let refused_since = pipeline.refusals.values().map(|(since, _)| *since).min();
        let state = match refused_since {
            Some(since) if pipeline.state != PipelineState::Stopped => {
                format!("records rejected for {}", time(self.now - since))
            }
            _ => pipeline.state.to_string(),
        };
        let figures = self.figures(pipeline, rates.first().copied());
        html! {
            section .(severity.class()) {
                div { h2 { (id) } p .state { (state) } }
                dl { @for (name, value) in figures { div { dt { (name) } dd { (value.as_deref().unwrap_or(UNKNOWN)) } } } }
                div .charts {
                    (chart("Records/s", &rates, per_second))
                    @if pipeline.lag.is_some() { (chart("Lag in records", &lags, |lag| number(lag as u64))) }
                    @else if pipeline.unread_bytes.is_some() { (chart("Lag", &lags, |lag| size(lag as u64))) }
                }
                ul .sinks {
                    @if !pipeline.source.is_empty() { li { "From " code { (pipeline.source) } } }
                    @for (id, sink) in &pipeline.sinks {
                        li {
                            b { (id) } " to " code { (pipeline.targets.get(id).map_or(UNKNOWN, String::as_str)) } ": "
                            (number(delivered(sink))) " delivered"
                            @if sink.dead_letters > 0 { ", " (number(sink.dead_letters)) " rejected" }
                            @if let Some(parts) = sink.parts.filter(|parts| parts.set_aside > 0) { ", " (number(parts.records_set_aside)) " set aside" }
                        }
                    }
                }
                @if let Some(window) = &pipeline.window {
                    ul .window { @for line in window_status::explain(id, window) { li { (with_code(&line)) } } }
                }
                @if let Some(message) = pipeline.mostly_refused(id) { p .waiting { (with_code(&message)) } }
                @for blocked in &pipeline.blocked { p .waiting { (with_code(&blocked.message)) } }
                @for waiting in &pipeline.waiting { (self.transaction(waiting)) }
                (self.error(pipeline))
            }
        }
    }

    /// Renders a transaction that waits for its commit, unless it is younger than
    /// `LIST_AFTER_SECONDS`.
    fn transaction(
        &self,
        Waiting {
            transaction,
            records,
            prepared,
        }: &Waiting,
    ) -> Markup {
        html! {
            @if prepared.is_none_or(|prepared| prepared.age(self.now).as_secs() >= LIST_AFTER_SECONDS) {
                p .waiting {
                    "Epoch " (transaction.epoch) " has a pending commit in sink " b { (transaction.sink) } ", with " (number(*records)) " records. "
                    @if let Some(prepared) = prepared {
                        "Age: " (time(prepared.age(self.now))) ". Time left: "
                        b { (prepared.left(self.now).map_or_else(|| "no limit".to_owned(), time)) }
                        @if prepared.left(self.now).is_some() { " until the target may forget it" } ". "
                    }
                    code { (transaction.label) }
                }
            }
        }
    }

    /// Renders the pipeline's last error with its remedy, if there is one.
    fn error(&self, pipeline: &PipelineProgress) -> Markup {
        html! {
            @if let (Some(message), Some((code, when))) = (&pipeline.note, pipeline.last_error) {
                div .error {
                    p { b { "Last error" } ", " (ago(self.now - when)) }
                    pre { (message) }
                    p {
                        b { "What to do: " }
                        (with_code((self.remedies)(code).unwrap_or_default()))
                        " More: " code { "weir explain " (code) }
                    }
                }
            }
        }
    }
}

/// The records that reached a sink's target: the committed ones, minus those that were set aside.
fn delivered(sink: &SinkProgress) -> u64 {
    sink.committed
        .saturating_sub(sink.parts.map_or(0, |parts| parts.records_set_aside))
}

fn per_second(rate: f64) -> String {
    if (0.05..10.0).contains(&rate) {
        format!("{rate:.1}")
    } else {
        number(rate.round() as u64)
    }
}

/// Shows text between backticks as code.
fn with_code(text: &str) -> Markup {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

fn number(number: u64) -> String {
    grouped(number).replace('_', ",")
}
