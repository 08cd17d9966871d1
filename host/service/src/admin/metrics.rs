//! The host's metrics in OpenMetrics text format. Their names are stable, and
//! `docs/reference/metrics.md` lists them.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Metric, Registry};
use tokio::time::Instant;
use weir_pipeline::progress::{PipelineProgress, PipelineState, Progress};

pub(super) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type MetricLabels = Vec<(&'static str, String)>;
type CountGauge = Gauge<u64, AtomicU64>;
type SecondsGauge = Gauge<f64, AtomicU64>;

/// Renders all metrics from the current progress. Each request builds a new registry. `started_ms`
/// is the host's start time since 1970 UTC.
pub(super) fn text(
    progress: &Progress,
    started_ms: i64,
    now: Instant,
) -> Result<String, fmt::Error> {
    let mut registry = Registry::with_prefix("weir");
    host(&mut registry, progress, started_ms, now);
    let mut pipelines = Subjects::pipelines(&mut registry, progress);
    delivery(&mut pipelines, now);
    counts(&mut pipelines);
    states(&mut pipelines);
    ages(&mut pipelines, now);
    sinks(registry.sub_registry_with_prefix("sink"), progress, now);
    windows(registry.sub_registry_with_prefix("window"), progress);
    let mut text = String::new();
    encode(&mut text, &registry)?;
    Ok(text)
}

/// Things of one kind, such as pipelines or sinks, each with the metric labels that name it. Each
/// metric has one sample for every subject that has a value for it.
struct Subjects<'r, T> {
    registry: &'r mut Registry,
    all: Vec<(MetricLabels, T)>,
}

type Pipelines<'r, 'p> = Subjects<'r, &'p PipelineProgress>;

impl<'r, 'p> Pipelines<'r, 'p> {
    fn pipelines(registry: &'r mut Registry, progress: &'p Progress) -> Self {
        let all = progress
            .pipelines
            .iter()
            .map(|(id, pipeline)| (vec![("pipeline", id.to_string())], pipeline))
            .collect();
        Self { registry, all }
    }
}

impl<T: Copy> Subjects<'_, T> {
    /// The things that `list` finds in each subject. `labels` gives each its further labels.
    fn parts<I: IntoIterator<Item: Copy>>(
        &mut self,
        list: impl Fn(T) -> I,
        labels: impl Fn(I::Item) -> MetricLabels,
    ) -> Subjects<'_, (T, I::Item)> {
        let mut all = Vec::new();
        for (own, subject) in &self.all {
            for part in list(*subject) {
                all.push(([own.clone(), labels(part)].concat(), (*subject, part)));
            }
        }
        Subjects {
            registry: self.registry,
            all,
        }
    }

    /// Registers a metric of the type that `set` writes to.
    fn add<M: Default, V>(
        &mut self,
        name: &str,
        help: &str,
        set: fn(&M, V) -> V,
        value: impl Fn(T) -> Option<V>,
    ) where
        Family<MetricLabels, M>: Metric,
    {
        let family = Family::<MetricLabels, M>::default();
        for (labels, subject) in &self.all {
            if let Some(value) = value(*subject) {
                set(&family.get_or_create(labels), value);
            }
        }
        self.registry.register(name, help, family);
    }

    fn counter(&mut self, name: &str, help: &str, value: impl Fn(T) -> u64) {
        self.add(name, help, <Counter>::inc_by, |it| Some(value(it)));
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl Fn(T) -> u64) {
        self.add(name, help, CountGauge::set, |it| Some(value(it)));
    }

    fn seconds(&mut self, name: &str, help: &str, time: impl Fn(T) -> Option<Duration>) {
        self.add(name, help, SecondsGauge::set, |it| {
            Some(time(it)?.as_secs_f64())
        });
    }
}

/// Registers the metrics of the whole host.
fn host(registry: &mut Registry, progress: &Progress, started_ms: i64, now: Instant) {
    let build: Family<MetricLabels, Gauge> = Family::default();
    build
        .get_or_create(&vec![("version", env!("CARGO_PKG_VERSION").to_owned())])
        .set(1);
    registry.register(
        "build",
        "Always 1; the label `version` has the version of Weir",
        build,
    );
    let mut add = |name: &str, help: &str, value: i64| {
        let gauge = Gauge::<i64>::default();
        gauge.set(value);
        registry.register(name, help, gauge);
    };
    add(
        "standing_by",
        "1 while this host is a standby, because another host holds the ledger's lease",
        progress.standing_by.is_some().into(),
    );
    add(
        "standby_outdated",
        "1 while this standby does not take over, because its configuration has been replaced",
        progress.is_outdated.into(),
    );
    add(
        "reload_refused",
        "1 from a refused reload until a reload succeeds",
        progress.refused_reload().is_some().into(),
    );
    add(
        "start_time_seconds",
        "When this process started, in seconds since 1970",
        started_ms / 1000,
    );
    let silence = SecondsGauge::default();
    silence.set(progress.ledger.silence(now).as_secs_f64());
    registry.register(
        "ledger_silent_seconds",
        "How long the ledger has not responded to this host, or 0",
        silence,
    );
}

/// Registers the measures from which a pipeline's health follows.
fn delivery(pipelines: &mut Pipelines, now: Instant) {
    pipelines.seconds(
        "undelivered_seconds",
        "How long the pipeline has had work without delivering any, or 0",
        |pipeline| Some(pipeline.undelivered_for(now)),
    );
    pipelines.seconds(
        "stalled_seconds",
        "How long the next delivery is overdue: the undelivered time beyond one checkpoint \
         interval, or 0",
        |pipeline| Some(pipeline.stalled_for(now)),
    );
    pipelines.seconds(
        "source_silent_seconds",
        "How long the source, or a part of it, has not responded, or 0",
        |pipeline| Some(pipeline.source_silence(now)),
    );
    pipelines.seconds(
        "checkpoint_duration_seconds",
        "Time from the barrier to the completion of the newest checkpoint; absent until one has \
         completed",
        |pipeline| Some(pipeline.history.checkpoints.front()?.duration),
    );
    pipelines.seconds(
        "last_delivery_age_seconds",
        "Time since a target last confirmed records; absent until one has",
        |pipeline| Some(now.saturating_duration_since(pipeline.last_delivery?)),
    );
}

fn counts(pipelines: &mut Pipelines) {
    pipelines.counter(
        "records_read",
        "Records read since this process started, including those of incomplete checkpoints",
        |pipeline| pipeline.records,
    );
    pipelines.counter(
        "bytes_read",
        "Bytes of the records read since this process started",
        |pipeline| pipeline.bytes,
    );
    pipelines.counter(
        "dead_letters",
        "Dead letters since this process started",
        |pipeline| pipeline.dead_letters,
    );
    pipelines.counter(
        "records_lost",
        "Records that at-most-once delivery has lost since this process started",
        |pipeline| pipeline.lost,
    );
    pipelines.counter(
        "restarts",
        "Restarts after failures since this process started",
        |pipeline| pipeline.restarts.into(),
    );
    pipelines.gauge(
        "epoch",
        "The epoch that the pipeline is writing now",
        |pipeline| pipeline.epoch,
    );
    pipelines.gauge(
        "decided_epoch",
        "The epoch of the newest completed checkpoint",
        |pipeline| pipeline.decided,
    );
    pipelines.gauge(
        "unconfirmed_transactions",
        "Transactions of completed checkpoints whose commit is pending",
        |pipeline| pipeline.unconfirmed.into(),
    );
    pipelines.gauge(
        "owed_sweeps",
        "Earlier generations whose leftover transactions are not yet aborted",
        |pipeline| pipeline.sweeps.into(),
    );
    pipelines.add(
        "source_lag_records",
        "Records in the source after the last completed checkpoint; absent if unknown",
        CountGauge::set,
        |pipeline| pipeline.lag,
    );
    pipelines.add(
        "source_lag_bytes",
        "Bytes of files that the source has not read yet; absent if unknown",
        CountGauge::set,
        |pipeline| pipeline.unread_bytes,
    );
}

/// Registers the gauges that carry a state in their labels: blocked splits, copies that may differ,
/// and pipeline states.
fn states(pipelines: &mut Pipelines) {
    let mut blocked = pipelines.parts(
        |pipeline| &pipeline.blocked,
        |it| {
            vec![
                ("split", it.split.clone()),
                ("cause", it.cause.name().to_owned()),
            ]
        },
    );
    blocked.gauge(
        "source_blocked",
        "1 for each split that cannot be read to its end now",
        |_| 1,
    );
    let mut doubts = pipelines.parts(
        |pipeline| &pipeline.doubts,
        |doubt| {
            vec![
                ("sink", doubt.sink.to_string()),
                ("column", doubt.column.clone().unwrap_or_default()),
                ("reason", doubt.reason.clone()),
            ]
        },
    );
    doubts.gauge(
        "copy_may_differ",
        "1 for each column in which a copy may differ from its source",
        |_| 1,
    );
    let mut copies = pipelines.parts(
        |pipeline| &pipeline.equal_at,
        |(sink, _)| vec![("sink", sink.to_string())],
    );
    copies.add(
        "copy_equal_timestamp_seconds",
        "When `weir compare` has last found a copy equal to its source",
        <Gauge>::set,
        |(_, (_, at_ms))| Some(at_ms / 1000),
    );
    pipelines.add(
        "source_heartbeat_timestamp_seconds",
        "When Debezium has sent its newest heartbeat",
        <Gauge>::set,
        |pipeline| Some(pipeline.heartbeat_at? / 1000),
    );
    let mut states = pipelines.parts(
        |_| PipelineState::ALL,
        |state| vec![("state", state.name().to_owned())],
    );
    states.gauge(
        "pipeline_state",
        "1 for the pipeline's current state, 0 for the other states",
        |(pipeline, state)| (pipeline.state == *state).into(),
    );
}

/// Registers the ages of the oldest transactions, and the time until a target may forget one.
fn ages(pipelines: &mut Pipelines, now: Instant) {
    pipelines.seconds(
        "oldest_open_age_seconds",
        "Age of the oldest open transaction, whether or not its checkpoint has completed, or 0 if \
         there is none",
        |pipeline| Some(pipeline.oldest_open(now).unwrap_or_default()),
    );
    pipelines.seconds(
        "oldest_prepared_age_seconds",
        "Age of the oldest transaction with a pending commit, or 0 if there is none",
        |pipeline| Some(pipeline.prepared.map_or(Duration::ZERO, |it| it.age(now))),
    );
    pipelines.seconds(
        "prepared_budget_seconds",
        "Shortest time until a target may forget a transaction with a pending commit; absent if \
         none can expire",
        |pipeline| pipeline.prepared?.left(now),
    );
}

fn sinks(registry: &mut Registry, progress: &Progress, now: Instant) {
    let mut pipelines = Subjects::pipelines(registry, progress);
    let mut sinks = pipelines.parts(
        |pipeline| &pipeline.sinks,
        |(id, _)| vec![("sink", id.to_string())],
    );
    sinks.counter(
        "records_committed",
        "Records whose commit the target has confirmed",
        |(_, (_, sink))| sink.committed,
    );
    sinks.counter(
        "dead_letters",
        "Records that the sink has rejected",
        |(_, (_, sink))| sink.dead_letters,
    );
    sinks.gauge(
        "lag_records",
        "Records of completed checkpoints that the sink has not committed yet",
        |(pipeline, (id, _))| pipeline.lag_of(id),
    );
    sinks.gauge(
        "unconfirmed_transactions",
        "Transactions of completed checkpoints that the sink has not committed yet",
        |(pipeline, (id, _))| pipeline.waiting_at(id).count() as u64,
    );
    sinks.seconds(
        "refused_seconds",
        "How long the target has been rejecting records of a completed checkpoint, or 0",
        |(pipeline, (id, _))| {
            let refusal = pipeline.refusals.get(id);
            Some(refusal.map_or(Duration::ZERO, |(since, _)| now - *since))
        },
    );
    sinks.seconds(
        "lag_seconds",
        "Age of the sink's oldest transaction with a pending commit, or 0 if there is none",
        |(pipeline, (id, _))| {
            let ages = pipeline
                .waiting_at(id)
                .filter_map(|it| Some(it.prepared?.age(now)));
            Some(ages.max().unwrap_or_default())
        },
    );
    sinks.seconds(
        "prepared_budget_seconds",
        "Time until the target may forget a transaction with a pending commit; absent if none can \
         expire",
        |(pipeline, (id, _))| {
            pipeline
                .waiting_at(id)
                .filter_map(|it| it.prepared?.left(now))
                .min()
        },
    );
    // Only deferred sinks have parts.
    sinks.add(
        "parts_sent",
        "Parts (requests) that the target of a deferred sink has accepted, including those sent \
         again",
        <Counter>::inc_by,
        |(_, (_, sink))| Some(sink.parts?.sent),
    );
}

fn windows(registry: &mut Registry, progress: &Progress) {
    let mut pipelines = Subjects::pipelines(registry, progress);
    let mut windows = pipelines.parts(|pipeline| &pipeline.window, |_| Vec::new());
    windows.add(
        "time_seconds",
        "The watermark, in seconds since 1970; absent until there is one",
        SecondsGauge::set,
        |(_, window)| Some(window.time_ms? as f64 / 1000.0),
    );
    windows.add(
        "next_close_seconds",
        "The end of the oldest open window, in seconds since 1970; absent if none is open",
        SecondsGauge::set,
        |(_, window)| Some(window.next_close_ms? as f64 / 1000.0),
    );
    let mut splits = windows.parts(
        |(_, window)| &window.held_back_by,
        |split| vec![("split", split.clone())],
    );
    splits.gauge(
        "held_back",
        "1 for the split that holds back the watermark",
        |_| 1,
    );
    windows.gauge("open", "Open windows", |(_, window)| window.open_windows);
    windows.gauge(
        "keys",
        "Group keys, summed over the open windows",
        |(_, window)| window.keys,
    );
    windows.gauge(
        "memory_bytes",
        "Estimated memory of the open windows",
        |(_, window)| window.memory_bytes.unwrap_or_default(),
    );
    windows.counter(
        "late_records",
        "Late records since the window was added to the pipeline",
        |(_, window)| window.late_records,
    );
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use weir_pipeline::progress::{Blocked, PartCounts, SinkProgress};
    use weir_pipeline::window::WindowProgress;

    use weir_records::source::BlockCause;

    use super::super::health::{self, ReasonKind};
    use super::*;

    #[test]
    fn a_blocked_split_is_named_at_once_and_makes_the_host_unhealthy_after_five_minutes() {
        let since = crate::clock::now();
        let message = "orders/1 has no leader".to_owned();
        let blocked = vec![Blocked {
            split: "orders/1".to_owned(),
            cause: BlockCause::Unavailable,
            message,
            since,
        }];
        let pipelines = [(
            "p".parse().unwrap(),
            PipelineProgress {
                blocked,
                ..PipelineProgress::default()
            },
        )]
        .into();
        let progress = Progress {
            pipelines,
            ..Progress::default()
        };
        let text = text(&progress, 0, since).unwrap();
        assert!(
            text.lines().any(|line| line
                == r#"weir_source_blocked{pipeline="p",split="orders/1",cause="unavailable"} 1"#),
            "{text}"
        );
        for (seconds, kind, is_healthy) in [
            (299, ReasonKind::SplitBlocked, true),
            (300, ReasonKind::SplitStuck, false),
        ] {
            let reasons = health::reasons(&progress, since + Duration::from_secs(seconds));
            assert_eq!(
                (reasons[0].reason, health::is_healthy(&reasons)),
                (kind, is_healthy)
            );
            assert_eq!(reasons[0].message, "orders/1 has no leader");
        }
    }

    #[test]
    fn so_does_a_refusal() {
        let since = crate::clock::now();
        let refusals = [("out".parse().unwrap(), (since, "401".to_owned()))].into();
        let pipelines = [(
            "p".parse().unwrap(),
            PipelineProgress {
                refusals,
                ..PipelineProgress::default()
            },
        )]
        .into();
        let progress = Progress {
            pipelines,
            ..Progress::default()
        };
        for (seconds, kind, is_healthy) in [
            (299, ReasonKind::Refused, true),
            (300, ReasonKind::StillRefused, false),
        ] {
            let reasons = health::reasons(&progress, since + Duration::from_secs(seconds));
            assert_eq!(
                (reasons[0].reason, health::is_healthy(&reasons)),
                (kind, is_healthy)
            );
        }
    }

    #[test]
    fn a_refused_reload_shows_until_one_succeeds() {
        let (sender, progress) = tokio::sync::watch::channel(Progress::default());
        let report = |refusal: Option<&str>| {
            let report = weir_pipeline::progress::ReloadReport {
                refusal: refusal.map(str::to_owned),
                ..Default::default()
            };
            sender.send_modify(|progress| progress.reload = Some(report));
        };
        let now = crate::clock::now();
        let shows = |line| text(&progress.borrow(), 0, now).unwrap().contains(line);

        report(Some("weir.yaml:3:1: unknown key"));
        let reasons = health::reasons(&progress.borrow(), now + Duration::from_secs(86_400));
        assert_eq!(reasons[0].reason, ReasonKind::ReloadRefused);
        assert!(reasons[0].message.ends_with("weir.yaml:3:1: unknown key"));
        assert!(health::is_healthy(&reasons) && shows("\nweir_reload_refused 1\n"));

        report(None);
        assert_eq!(health::reasons(&progress.borrow(), now), []);
        assert!(shows("\nweir_reload_refused 0\n"));
    }

    #[test]
    fn the_alert_rules_and_the_dashboard_use_the_metrics_of_the_manual() {
        let queries = concat!(
            include_str!("../../../../docs/alerts.yml"),
            include_str!("../../../../docs/grafana.json")
        );
        let words = queries.split(|letter: char| !letter.is_ascii_lowercase() && letter != '_');
        for name in words.filter(|word| word.starts_with("weir_")) {
            assert!(
                include_str!("../../../../docs/reference/metrics.md")
                    .contains(&format!("`{name}`")),
                "{name}"
            );
        }
    }

    #[test]
    fn only_a_deferred_sink_counts_parts() {
        let deferred = SinkProgress {
            parts: Some(PartCounts { sent: 3 }),
            ..SinkProgress::default()
        };
        let sinks = [
            ("hook".parse().unwrap(), deferred),
            ("table".parse().unwrap(), SinkProgress::default()),
        ]
        .into();
        let pipelines = [(
            "p".parse().unwrap(),
            PipelineProgress {
                sinks,
                ..PipelineProgress::default()
            },
        )]
        .into();
        let text = text(
            &Progress {
                pipelines,
                ..Progress::default()
            },
            0,
            crate::clock::now(),
        )
        .unwrap();
        let lines: Vec<&str> = text
            .lines()
            .filter(|line| {
                line.starts_with("weir_sink_parts") || line.starts_with("weir_sink_records_set")
            })
            .collect();
        let expected = [r#"weir_sink_parts_sent_total{pipeline="p",sink="hook"} 3"#];
        assert_eq!(lines, expected);
    }

    #[test]
    fn the_name_of_a_split_stays_inside_its_label() {
        let window = Some(WindowProgress {
            held_back_by: Some("a\"b\\c\nd".to_owned()),
            ..WindowProgress::default()
        });
        let pipelines = [(
            "orders".parse().unwrap(),
            PipelineProgress {
                window,
                ..PipelineProgress::default()
            },
        )]
        .into();
        let text = text(
            &Progress {
                pipelines,
                ..Progress::default()
            },
            0,
            crate::clock::now(),
        )
        .unwrap();
        assert!(
            text.lines()
                .any(|line| line
                    == r#"weir_window_held_back{pipeline="orders",split="a\"b\\c\nd"} 1"#),
            "{text}"
        );
    }
}
