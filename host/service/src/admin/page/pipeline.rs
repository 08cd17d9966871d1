//! The page of one pipeline: its problems, figures, sinks, partitions and recent history.

use maud::{Markup, html};
use weir_pipeline::progress::{PastError, PipelineProgress, PipelineState, Waiting};
use weir_protocol::PipelineId;
use weir_records::source::PartitionLag;

use super::chart::chart;
use super::problems::{self, Assessment, Severity};
use super::text::{self, UNKNOWN, number, short_time, with_code};
use super::{PageParts, StatusPage};
use crate::admin::rates::RateSample;
use crate::units::{ago, size, time};
use crate::window_status;

/// The page lists transactions that have waited this long. Most commit within milliseconds.
const LIST_AFTER_SECONDS: u64 = 2;
/// The most problems that the page explains. One broker can block hundreds of partitions.
const PROBLEMS_SHOWN: usize = 5;

impl StatusPage<'_> {
    pub(in crate::admin) fn pipeline(
        &self,
        id: &PipelineId,
        pipeline: &PipelineProgress,
    ) -> Markup {
        let health = Assessment::of(id, pipeline, self.now);
        let not_shown = health.reasons.len().saturating_sub(PROBLEMS_SHOWN);
        let content = html! {
            @for reason in health.reasons.iter().take(PROBLEMS_SHOWN) { (problems::explained(reason)) }
            @if not_shown > 0 { p { (not_shown) " more problems are listed by " a href="../health" { "/health" } "." } }
            section .(health.severity.class()) {
                div .heading { h2 { (id) } p .state { (health.state) } }
                p .soft { "From " code { (pipeline.source) } }
                @if pipeline.state == PipelineState::Paused {
                    p {
                        "The pipeline reads nothing until you run " code { "weir resume " (id) } "."
                        @if pipeline.source.starts_with("kafka") { " " code { "weir offsets " (id) } " shows its lag." }
                    }
                }
                (self.figures(id, pipeline))
                (self.charts(id))
            }
            (self.errors(pipeline))
            (self.sinks(pipeline))
            @if let Some(window) = &pipeline.window {
                section {
                    h3 { "Window" }
                    @for line in window_status::explain(id, window) { p { (with_code(&line)) } }
                }
            }
            (self.dead_letters(id, pipeline))
            div .columns { (self.checkpoints(id, pipeline)) (partitions(&pipeline.partitions)) }
        };
        self.frame(PageParts {
            root: "../",
            severity: health.severity,
            summary: format!("{id}: {}", health.state),
            controls: self.link_to_overview(),
            content,
        })
    }

    /// The page for a name that is not one of this host's pipelines.
    pub(in crate::admin) fn unknown_pipeline(&self, name: &str) -> Markup {
        self.frame(PageParts {
            root: "../",
            severity: Severity::Troubled,
            summary: "No such pipeline".to_owned(),
            controls: self.link_to_overview(),
            content: html! { p { "This host does not run a pipeline " code { (name) } "." } },
        })
    }

    fn link_to_overview(&self) -> Markup {
        html! { p { a href={ "../" (self.search_query()) } { "← All pipelines" } } }
    }

    fn figures(&self, id: &PipelineId, pipeline: &PipelineProgress) -> Markup {
        let waiting = pipeline
            .sinks
            .keys()
            .map(|sink| pipeline.lag_of(sink))
            .max();
        let mut waiting = number(waiting.unwrap_or(0));
        if let Some(prepared) = pipeline.prepared {
            waiting += &format!(", for {}", time(prepared.age(self.now)));
        }
        let unresolved = text::unresolved(&self.progress, pipeline, self.now);
        let figures = [
            ("Delivered", number(pipeline.delivered())),
            ("Last delivery", text::last_delivery(pipeline, self.now)),
            ("Lag", text::lag(pipeline)),
            ("Waiting", waiting),
            ("Records/s", self.rate(id)),
            ("Read by this host", number(pipeline.records)),
            ("Last checkpoint", number(pipeline.decided)),
            ("Restarts", number(pipeline.restarts.into())),
            ("New dead letters", number(pipeline.dead_letters)),
            ("Unresolved dead letters", unresolved),
        ];
        html! {
            dl { @for (name, value) in figures { div { dt { (name) } dd { (value) } } } }
            @if let Some(epoch) = pipeline.counted_from.filter(|epoch| *epoch > 1) {
                p .soft { "Delivered records count from epoch " (number(epoch)) "." }
            }
        }
    }

    fn charts(&self, id: &PipelineId) -> Markup {
        let series = |value: fn(&RateSample) -> Option<f64>| {
            Vec::from_iter(self.rates.get(id).into_iter().flatten().map(value))
        };
        let rates = series(|sample| Some(sample.rate));
        let records = series(|sample| sample.lag.map(|lag| lag as f64));
        let bytes = series(|sample| sample.unread_bytes.map(|lag| lag as f64));
        html! {
            div .columns {
                (chart("Records/s", &rates, text::per_second))
                (chart("Lag in records", &records, |lag| number(lag as u64)))
                (chart("Lag", &bytes, |lag| size(lag as u64)))
            }
        }
    }

    fn errors(&self, pipeline: &PipelineProgress) -> Markup {
        let mut errors = pipeline.history.errors.iter();
        let Some(last) = errors.next() else {
            return html! {};
        };
        html! {
            section {
                h3 { "Last error" }
                (self.error(last))
                p {
                    b { "What to do: " }
                    (with_code(&last.code.advice().unwrap_or_default()))
                }
                @if errors.len() > 0 { h3 { "Earlier errors" } }
                @for error in errors { (self.error(error)) }
            }
        }
    }

    fn error(&self, error: &PastError) -> Markup {
        let lasted = error.last - error.first;
        html! {
            div .error {
                p .soft {
                    (ago(self.now - error.last))
                    @if lasted.as_secs() > 0 { ", repeated for " (time(lasted)) }
                    ". More: " code { "weir explain " (error.code) }
                }
                pre { (with_code(&error.message)) }
            }
        }
    }

    fn sinks(&self, pipeline: &PipelineProgress) -> Markup {
        html! {
            @if !pipeline.sinks.is_empty() {
                section {
                    h3 { "Sinks" }
                    table {
                        thead { tr {
                            th { "Sink and target" }
                            th .number { "Delivered" } th .number { "Waiting" } th .number { "Rejected" }
                        } }
                        @for (id, sink) in &pipeline.sinks {
                            tbody { tr {
                                td { b { (id) } " " code { (pipeline.targets.get(id).map_or(UNKNOWN, String::as_str)) } }
                                td .number { (number(sink.delivered())) }
                                td .number { (number(pipeline.lag_of(id))) }
                                td .number { (number(sink.dead_letters)) }
                            } }
                        }
                    }
                    @for (id, at_ms) in &pipeline.equal_at {
                        p { "The copy of sink " b { (id) } " was last proven equal to its source " (ago(crate::clock::since(*at_ms))) "." }
                    }
                    @for waiting in &pipeline.waiting { (self.transaction(waiting)) }
                }
            }
        }
    }

    /// Renders a transaction that waits for its commit, unless it is younger than
    /// `LIST_AFTER_SECONDS`.
    fn transaction(&self, waiting: &Waiting) -> Markup {
        let Waiting {
            transaction,
            records,
            prepared,
        } = waiting;
        html! {
            @if prepared.is_none_or(|prepared| prepared.age(self.now).as_secs() >= LIST_AFTER_SECONDS) {
                p {
                    "Epoch " (transaction.epoch) " has a pending commit in sink " b { (transaction.sink) } ", with " (number(*records)) " records. "
                    @if let Some(prepared) = prepared {
                        "Age: " (time(prepared.age(self.now))) ". Time left: "
                        b { (prepared.left(self.now).map_or_else(|| "no limit".to_owned(), time)) }
                        @if prepared.left(self.now).is_some() { " until the target may forget it" } ". "
                    }
                    code .soft { (transaction.label) }
                }
            }
        }
    }

    fn dead_letters(&self, id: &PipelineId, pipeline: &PipelineProgress) -> Markup {
        let newest = &pipeline.history.dead_letters;
        html! {
            @if pipeline.open_letters.is_some() || !newest.is_empty() {
                section {
                    h3 { "Newest dead letters" }
                    @for (when, letter) in newest {
                        p {
                            span .soft { (ago(self.now - *when)) ", record " (letter.record) ": " }
                            @for refusal in &letter.refusals {
                                @if let Some(sink) = &refusal.sink { "sink " b { (sink) } ": " }
                                (refusal.reason) " "
                            }
                        }
                    }
                    p .soft {
                        code { "weir letters " (id) } " lists the unresolved dead letters, and "
                        code { "weir replay " (id) } " delivers them after a fix."
                    }
                }
            }
        }
    }

    fn checkpoints(&self, id: &PipelineId, pipeline: &PipelineProgress) -> Markup {
        let checkpoints = &pipeline.history.checkpoints;
        html! {
            section {
                h3 { "Recent checkpoints" }
                @if checkpoints.is_empty() { p { "No checkpoint has completed since the host started." } } @else {
                    table {
                        thead { tr {
                            th { "Epoch" } th .number { "Completed" } th .number { "Records" }
                            th .number title="From the checkpoint barrier until the ledger had the checkpoint" { "Duration" }
                            th .number title="From then until the last sink had committed" { "Commit" }
                        } }
                        @for checkpoint in checkpoints {
                            tbody { tr {
                                td { (number(checkpoint.epoch)) }
                                td .number { (ago(self.now - checkpoint.completed)) }
                                td .number { (number(checkpoint.records)) }
                                td .number { (short_time(checkpoint.duration)) }
                                td .number { (checkpoint.commit_duration.map_or_else(|| "pending".to_owned(), short_time)) }
                            } }
                        }
                    }
                }
                p .soft { code { "weir epochs " (id) } " lists earlier checkpoints." }
            }
        }
    }
}

fn partitions(partitions: &[PartitionLag]) -> Markup {
    let offsets = |count: Option<i64>| match count {
        Some(count) => number(count.max(0).unsigned_abs()),
        None => UNKNOWN.to_owned(),
    };
    html! {
        @if !partitions.is_empty() {
            section {
                h3 { "Partitions" }
                table {
                    thead { tr {
                        th { "Partition" }
                        th .number title="The first offset after the last completed checkpoint" { "Offset" }
                        th .number { "End" } th .number { "Lag" }
                    } }
                    @for partition in partitions {
                        tbody { tr {
                            td { (partition.topic) "/" (partition.index) }
                            td .number { (offsets(Some(partition.offset))) }
                            td .number { (offsets(partition.end)) }
                            td .number { (offsets(partition.end.map(|end| end - partition.offset))) }
                        } }
                    }
                }
            }
        }
    }
}
