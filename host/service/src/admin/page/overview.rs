//! The page with the table of all pipelines. Those with problems come first.

use maud::{Markup, html};
use weir_pipeline::progress::PipelineProgress;
use weir_protocol::PipelineId;
use weir_records::secrets::hide;

use super::problems::{Assessment, Severity};
use super::{PageParts, StatusPage, text};

/// One pipeline in the table.
struct PipelineRow<'a> {
    id: &'a PipelineId,
    pipeline: &'a PipelineProgress,
    health: Assessment,
}

impl PipelineRow<'_> {
    /// Whether each word of a search occurs in the pipeline's name, state, source, sinks or
    /// targets.
    fn matches(&self, search: &str) -> bool {
        let mut known = format!("{} {} {}", self.id, self.health.state, self.pipeline.source);
        for (sink, target) in &self.pipeline.targets {
            known += &format!(" {sink} {target}");
        }
        // A search in the unmasked text would reveal a password letter by letter.
        let known = hide(&known).to_lowercase();
        let search = search.to_lowercase();
        search.split_whitespace().all(|word| known.contains(word))
    }

    /// The first line of the message that explains why the pipeline is not healthy.
    fn problem(&self) -> Option<String> {
        let message = match self.health.reasons.first() {
            Some(worst) => &worst.message,
            None if self.health.severity >= Severity::Paused => return None,
            None => self.pipeline.note.as_ref()?,
        };
        hide(message).lines().next().map(str::to_owned)
    }
}

impl StatusPage<'_> {
    pub(in crate::admin) fn overview(&self) -> Markup {
        let mut rows = Vec::new();
        for (id, pipeline) in &self.progress.pipelines {
            let health = Assessment::of(id, pipeline, self.now);
            rows.push(PipelineRow {
                id,
                pipeline,
                health,
            });
        }
        rows.sort_by_key(|row| row.health.severity);
        let all = rows.len();
        let troubled = rows.partition_point(|row| row.health.severity < Severity::Paused);
        let not_fine = rows.partition_point(|row| row.health.severity < Severity::Fine);
        let (severity, summary) = match rows.first().map(|worst| worst.health.severity) {
            None => (Severity::Troubled, "Waiting for the ledger".to_owned()),
            Some(Severity::Fine) => (Severity::Fine, format!("Healthy pipelines: {all} of {all}")),
            Some(Severity::Paused) => (
                Severity::Paused,
                format!("Paused pipelines: {not_fine} of {all}"),
            ),
            Some(worst) => (
                worst,
                format!("Pipelines with problems: {troubled} of {all}"),
            ),
        };
        rows.retain(|row| row.matches(&self.query.q));
        rows.sort_by_key(|row| !row.id.as_str().eq_ignore_ascii_case(self.query.q.trim()));
        self.frame(PageParts {
            root: "./",
            severity,
            summary,
            controls: html! {
                form role="search" {
                    input #search type="search" name="q" value=(self.query.q) aria-label="Search pipelines"
                        placeholder="Search by name, state, source or target";
                    @if self.query.paused.is_some() { input type="hidden" name="paused"; }
                }
            },
            content: html! {
                @if rows.len() < all { p .soft { (rows.len()) " of " (all) " pipelines match." } }
                @if !rows.is_empty() { (self.table(&rows)) }
            },
        })
    }

    fn table(&self, rows: &[PipelineRow<'_>]) -> Markup {
        // A narrow window has room for one figure.
        let has_lag = rows
            .iter()
            .any(|row| text::lag(row.pipeline) != text::UNKNOWN);
        html! {
            table .pipelines {
                thead { tr {
                    th { "Pipeline" } th { "State" }
                    th .number .wide[!has_lag] { "Lag" }
                    th .number .wide { "Records/s" }
                    th .number .wide { "Delivered" }
                    th .number .wide[has_lag] { "Last delivery" }
                    th .number .wide title="Unresolved dead letters" { "Dead letters" }
                } }
                @for row in rows { (self.row(row, has_lag)) }
            }
        }
    }

    fn row(&self, row: &PipelineRow<'_>, has_lag: bool) -> Markup {
        let PipelineRow {
            id,
            pipeline,
            health,
        } = row;
        html! {
            tbody .(health.severity.class()) {
                tr {
                    td { a href={ "pipelines/" (id) (self.search_query()) } { (id) } " " span .soft .wide { (pipeline.source) } }
                    td .state { (health.state) }
                    td .number .wide[!has_lag] { (text::lag(pipeline)) }
                    td .number .wide { (self.rate(id)) }
                    td .number .wide { (text::number(pipeline.delivered())) }
                    td .number .wide[has_lag] { (text::last_delivery(pipeline, self.now)) }
                    td .number .wide { (text::unresolved(&self.progress, pipeline, self.now)) }
                }
                @if let Some(problem) = row.problem() {
                    tr { td colspan="7" { p .excerpt { (text::with_code(&problem)) } } }
                }
            }
        }
    }
}
