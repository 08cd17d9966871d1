//! The status pages: a table of all pipelines, and a page for each. The server renders them, and
//! `html!` escapes every value. Their one script only fetches the same page again.
//!
//! This file has the frame that all pages share. `overview` and `pipeline` fill it, `problems`
//! rates and explains the reasons of `health`, and `chart` and `text` format figures.

mod chart;
mod overview;
mod pipeline;
mod problems;
mod text;

use std::time::{Duration, UNIX_EPOCH};

use axum::http::{HeaderName, header};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde::Deserialize;
use tokio::time::Instant;
use weir_pipeline::progress::Progress;
use weir_protocol::PipelineId;

use super::health;
use super::rates::Rates;
use crate::clock;
use crate::units::ago;
use problems::Severity;

pub(super) const HEADERS: [(HeaderName, &str); 3] = [
    (header::CONTENT_TYPE, "text/html; charset=utf-8"),
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:; script-src 'self'; \
         connect-src 'self'",
    ),
    (header::CACHE_CONTROL, "no-store"),
];

/// The script that keeps a page up to date.
pub(super) const SCRIPT: &str = include_str!("page/update.js");

const REFRESH_SECONDS: u32 = 3;

/// The query in the URL of a page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageQuery {
    /// The words that a pipeline must match to be listed.
    q: String,
    /// If this is present, the page does not update itself, so that the reader can copy from it.
    paused: Option<String>,
}

/// Everything that a status page shows, as of the time of the request.
pub(super) struct StatusPage<'a> {
    pub(super) progress: Progress,
    pub(super) rates: &'a Rates,
    pub(super) query: PageQuery,
    pub(super) started: Instant,
    pub(super) now: Instant,
}

/// The parts in which the pages differ.
struct PageParts {
    /// The relative URL of the server's root. All links are relative, so that a proxy can serve the
    /// pages under any path.
    root: &'static str,
    severity: Severity,
    /// The state in a few words, for the header and the browser's tab.
    summary: String,
    /// Input fields, which an update of the page must not replace.
    controls: Markup,
    content: Markup,
}

impl StatusPage<'_> {
    /// A pipeline's current records per second.
    fn rate(&self, id: &PipelineId) -> String {
        let newest = self.rates.get(id).and_then(|samples| samples.front());
        newest.map_or_else(
            || text::UNKNOWN.to_owned(),
            |sample| text::per_second(sample.rate),
        )
    }

    /// The query with which a link keeps the search. It is empty without one.
    fn search_query(&self) -> String {
        let encoded = self.query.q.bytes().map(|byte| format!("%{byte:02X}"));
        match String::from_iter(encoded) {
            none if none.is_empty() => none,
            search => format!("?q={search}"),
        }
    }

    /// Puts the parts of a page into the frame. A problem of the whole host shows on every page.
    fn frame(&self, parts: PageParts) -> Markup {
        let root = parts.root;
        let reasons = health::host_reasons(&self.progress, self.now);
        let mut severity = parts.severity;
        let mut summary = parts.summary;
        if let Some(worst) = reasons
            .iter()
            .min_by_key(|reason| Severity::of(reason.reason))
            && (Severity::of(worst.reason) <= severity || self.progress.pipelines.is_empty())
        {
            severity = Severity::of(worst.reason);
            summary = problems::title(worst.reason).to_owned();
        }
        let updates = self.query.paused.is_none();
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    @if updates { noscript { meta http-equiv="refresh" content=(REFRESH_SECONDS); } }
                    link rel="icon" href="data:,";
                    title { "Weir · " (summary) }
                    style { (PreEscaped(include_str!("page/style.css"))) }
                    script src={ (root) "update.js" } defer {}
                }
                body data-update-seconds=[updates.then_some(REFRESH_SECONDS)] {
                    header {
                        h1 { a href=(root) { "Weir" } }
                        p #summary .state .(severity.class()) data-live { (summary) }
                        nav {
                            form {
                                input #kept-search type="hidden" name="q" value=(self.query.q);
                                @if updates { button name="paused" { "Stop updates" } } @else { button { "Resume updates" } }
                            }
                            a href={ (root) "metrics" } { "Metrics" }
                            a href={ (root) "api/v1/status" } { "JSON" }
                        }
                    }
                    p #offline .problem .failed role="alert" hidden {
                        b { "The host does not respond." } " This page shows its last known state."
                    }
                    div #host data-live {
                        @if !updates {
                            p .problem .paused {
                                "Updates are stopped. This page shows the state of "
                                (humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(clock::now_ms().unsigned_abs()))) "."
                            }
                        }
                        @for reason in &reasons { (problems::explained(reason)) }
                    }
                    (parts.controls)
                    main #content data-live { (parts.content) }
                    footer #footer data-live {
                        "Version " (env!("CARGO_PKG_VERSION")) ", started " (ago(self.now - self.started)) "."
                    }
                }
            }
        }
    }
}
