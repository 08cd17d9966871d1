//! The host's metrics in OpenMetrics text format. Their names are stable, and
//! `docs/reference/metrics.md` lists them.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::time::Instant;
use weir_pipeline::progress::{Blocked, PartCounts, PipelineProgress, PipelineState, Progress};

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
    delivery(&mut registry, progress, now);
    counters(&mut registry, progress);
    gauges(&mut registry, progress);
    states(&mut registry, progress);
    ages(&mut registry, progress, now);
    sinks(registry.sub_registry_with_prefix("sink"), progress, now);
    parts(registry.sub_registry_with_prefix("sink"), progress);
    windows(registry.sub_registry_with_prefix("window"), progress);
    let mut text = String::new();
    encode(&mut text, &registry)?;
    Ok(text)
}

/// Each pipeline's progress, with the metric label that names the pipeline.
fn labels(progress: &Progress) -> impl Iterator<Item = (MetricLabels, &PipelineProgress)> {
    progress
        .pipelines
        .iter()
        .map(|(id, pipeline)| (vec![("pipeline", id.to_string())], pipeline))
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
fn delivery(registry: &mut Registry, progress: &Progress, now: Instant) {
    type Measure = fn(&PipelineProgress, Instant) -> Option<Duration>;
    let mut add = |name: &str, help: &str, measure: Measure| {
        let family: Family<MetricLabels, SecondsGauge> = Family::default();
        for (labels, pipeline) in labels(progress) {
            if let Some(time) = measure(pipeline, now) {
                family.get_or_create(&labels).set(time.as_secs_f64());
            }
        }
        registry.register(name, help, family);
    };
    add(
        "undelivered_seconds",
        "How long the pipeline has had work without delivering any, or 0",
        |pipeline, now| Some(pipeline.undelivered_for(now)),
    );
    add(
        "stalled_seconds",
        "How long the next delivery is overdue: the undelivered time beyond one checkpoint \
         interval, or 0",
        |pipeline, now| Some(pipeline.stalled_for(now)),
    );
    add(
        "source_silent_seconds",
        "How long the source, or a part of it, has not responded, or 0",
        |pipeline, now| Some(pipeline.source_silence(now)),
    );
    add(
        "checkpoint_duration_seconds",
        "Time from the barrier to the completion of the newest checkpoint; absent until one has \
         completed",
        |pipeline, _| Some(pipeline.history.checkpoints.front()?.duration),
    );
    add(
        "last_delivery_age_seconds",
        "Time since a target last confirmed records; absent until one has",
        |pipeline, now| Some(now.saturating_duration_since(pipeline.last_delivery?)),
    );
}

fn counters(registry: &mut Registry, progress: &Progress) {
    let mut add = |name: &str, help: &str, value: fn(&PipelineProgress) -> u64| {
        let family: Family<MetricLabels, Counter> = Family::default();
        for (labels, pipeline) in labels(progress) {
            family.get_or_create(&labels).inc_by(value(pipeline));
        }
        registry.register(name, help, family);
    };
    add(
        "records_read",
        "Records read since this process started, including those of incomplete checkpoints",
        |pipeline| pipeline.records,
    );
    add(
        "bytes_read",
        "Bytes of the records read since this process started",
        |pipeline| pipeline.bytes,
    );
    add(
        "dead_letters",
        "Dead letters since this process started",
        |pipeline| pipeline.dead_letters,
    );
    add(
        "records_lost",
        "Records that at-most-once delivery has lost since this process started",
        |pipeline| pipeline.lost,
    );
    add(
        "restarts",
        "Restarts after failures since this process started",
        |pipeline| u64::from(pipeline.restarts),
    );
}

fn gauges(registry: &mut Registry, progress: &Progress) {
    let mut add = |name: &str, help: &str, value: fn(&PipelineProgress) -> u64| {
        let family: Family<MetricLabels, Gauge> = Family::default();
        for (labels, pipeline) in labels(progress) {
            family
                .get_or_create(&labels)
                .set(i64::try_from(value(pipeline)).unwrap_or(i64::MAX));
        }
        registry.register(name, help, family);
    };
    add(
        "epoch",
        "The epoch that the pipeline is writing now",
        |pipeline| pipeline.epoch,
    );
    add(
        "decided_epoch",
        "The epoch of the newest completed checkpoint",
        |pipeline| pipeline.decided,
    );
    add(
        "unconfirmed_transactions",
        "Transactions of completed checkpoints whose commit is pending",
        |pipeline| u64::from(pipeline.unconfirmed),
    );
    add(
        "owed_sweeps",
        "Earlier generations whose leftover transactions are not yet aborted",
        |pipeline| u64::from(pipeline.sweeps),
    );
    let mut add_if_known = |name: &str, help: &str, value: fn(&PipelineProgress) -> Option<u64>| {
        let family: Family<MetricLabels, CountGauge> = Family::default();
        for (labels, value) in
            labels(progress).filter_map(|(labels, pipeline)| Some((labels, value(pipeline)?)))
        {
            family.get_or_create(&labels).set(value);
        }
        registry.register(name, help, family);
    };
    add_if_known(
        "source_lag_records",
        "Records in the source after the last completed checkpoint; absent if unknown",
        |pipeline| pipeline.lag,
    );
    add_if_known(
        "source_lag_bytes",
        "Bytes of files that the source has not read yet; absent if unknown",
        |pipeline| pipeline.unread_bytes,
    );
}

/// Registers the gauges that carry a state in their labels: blocked splits, copies that may differ,
/// and pipeline states.
fn states(registry: &mut Registry, progress: &Progress) {
    let blocked: Family<MetricLabels, Gauge> = Family::default();
    for (labels, pipeline) in labels(progress) {
        for Blocked { split, cause, .. } in &pipeline.blocked {
            let mut labels = labels.clone();
            labels.push(("split", split.clone()));
            labels.push(("cause", cause.name().to_owned()));
            blocked.get_or_create(&labels).set(1);
        }
    }
    registry.register(
        "source_blocked",
        "1 for each split that cannot be read to its end now",
        blocked,
    );
    let doubts: Family<MetricLabels, Gauge> = Family::default();
    let equal_at: Family<MetricLabels, Gauge> = Family::default();
    let heartbeat_at: Family<MetricLabels, Gauge> = Family::default();
    for (labels, pipeline) in labels(progress) {
        if let Some(at_ms) = pipeline.heartbeat_at {
            heartbeat_at.get_or_create(&labels).set(at_ms / 1000);
        }
        for (sink, at_ms) in &pipeline.equal_at {
            let mut labels = labels.clone();
            labels.push(("sink", sink.to_string()));
            equal_at.get_or_create(&labels).set(at_ms / 1000);
        }
        for doubt in &pipeline.doubts {
            let mut labels = labels.clone();
            labels.push(("sink", doubt.sink.to_string()));
            labels.push(("column", doubt.column.clone().unwrap_or_default()));
            labels.push(("reason", doubt.reason.clone()));
            doubts.get_or_create(&labels).set(1);
        }
    }
    registry.register(
        "copy_may_differ",
        "1 for each column in which a copy may differ from its source",
        doubts,
    );
    registry.register(
        "copy_equal_timestamp_seconds",
        "When `weir compare` has last found a copy equal to its source",
        equal_at,
    );
    registry.register(
        "source_heartbeat_timestamp_seconds",
        "When Debezium has sent its newest heartbeat",
        heartbeat_at,
    );
    let states: Family<MetricLabels, Gauge> = Family::default();
    for (labels, pipeline) in labels(progress) {
        for state in PipelineState::ALL {
            let mut labels = labels.clone();
            labels.push(("state", state.name().to_owned()));
            states
                .get_or_create(&labels)
                .set(i64::from(pipeline.state == *state));
        }
    }
    registry.register(
        "pipeline_state",
        "1 for the pipeline's current state, 0 for the other states",
        states,
    );
}

/// Registers the ages of the oldest transactions, and the time until a target may forget one.
fn ages(registry: &mut Registry, progress: &Progress, now: Instant) {
    let [open, oldest, left]: [Family<MetricLabels, SecondsGauge>; 3] = Default::default();
    for (labels, pipeline) in labels(progress) {
        open.get_or_create(&labels)
            .set(pipeline.oldest_open(now).unwrap_or_default().as_secs_f64());
        let prepared = pipeline.prepared;
        oldest.get_or_create(&labels).set(
            prepared
                .map_or(Duration::ZERO, |prepared| prepared.age(now))
                .as_secs_f64(),
        );
        if let Some(time) = prepared.and_then(|prepared| prepared.left(now)) {
            left.get_or_create(&labels).set(time.as_secs_f64());
        }
    }
    registry.register(
        "oldest_open_age_seconds",
        "Age of the oldest open transaction, whether or not its checkpoint has completed, or 0 if \
         there is none",
        open,
    );
    registry.register(
        "oldest_prepared_age_seconds",
        "Age of the oldest transaction with a pending commit, or 0 if there is none",
        oldest,
    );
    registry.register(
        "prepared_budget_seconds",
        "Shortest time until a target may forget a transaction with a pending commit; absent if \
         none can expire",
        left,
    );
}

fn sinks(registry: &mut Registry, progress: &Progress, now: Instant) {
    let [committed, letters]: [Family<MetricLabels, Counter>; 2] = Default::default();
    let [lag, unconfirmed]: [Family<MetricLabels, CountGauge>; 2] = Default::default();
    let [oldest, left, refused]: [Family<MetricLabels, SecondsGauge>; 3] = Default::default();
    for (labels, pipeline) in labels(progress) {
        for (id, sink) in &pipeline.sinks {
            let labels = [labels.as_slice(), &[("sink", id.to_string())]].concat();
            committed.get_or_create(&labels).inc_by(sink.committed);
            letters.get_or_create(&labels).inc_by(sink.dead_letters);
            lag.get_or_create(&labels).set(pipeline.lag_of(id));
            unconfirmed
                .get_or_create(&labels)
                .set(pipeline.waiting_at(id).count() as u64);
            refused.get_or_create(&labels).set(
                pipeline
                    .refusals
                    .get(id)
                    .map_or(0.0, |(since, _)| (now - *since).as_secs_f64()),
            );
            let prepared = || {
                pipeline
                    .waiting_at(id)
                    .filter_map(|waiting| waiting.prepared)
            };
            oldest.get_or_create(&labels).set(
                prepared()
                    .map(|prepared| prepared.age(now))
                    .max()
                    .unwrap_or_default()
                    .as_secs_f64(),
            );
            if let Some(time) = prepared().filter_map(|prepared| prepared.left(now)).min() {
                left.get_or_create(&labels).set(time.as_secs_f64());
            }
        }
    }
    registry.register(
        "records_committed",
        "Records whose commit the target has confirmed",
        committed,
    );
    registry.register(
        "dead_letters",
        "Records that the sink has rejected",
        letters,
    );
    registry.register(
        "lag_records",
        "Records of completed checkpoints that the sink has not committed yet",
        lag,
    );
    registry.register(
        "unconfirmed_transactions",
        "Transactions of completed checkpoints that the sink has not committed yet",
        unconfirmed,
    );
    registry.register(
        "refused_seconds",
        "How long the target has been rejecting records of a completed checkpoint, or 0",
        refused,
    );
    registry.register(
        "lag_seconds",
        "Age of the sink's oldest transaction with a pending commit, or 0 if there is none",
        oldest,
    );
    registry.register(
        "prepared_budget_seconds",
        "Time until the target may forget a transaction with a pending commit; absent if none can \
         expire",
        left,
    );
}

/// Registers the counter of sent parts, which only deferred sinks have.
fn parts(registry: &mut Registry, progress: &Progress) {
    let mut add = |name: &str, help: &str, value: fn(PartCounts) -> u64| {
        let family: Family<MetricLabels, Counter> = Family::default();
        for (labels, pipeline) in labels(progress) {
            for (id, counts) in pipeline
                .sinks
                .iter()
                .filter_map(|(id, sink)| Some((id, sink.parts?)))
            {
                family
                    .get_or_create(&[labels.as_slice(), &[("sink", id.to_string())]].concat())
                    .inc_by(value(counts));
            }
        }
        registry.register(name, help, family);
    };
    add(
        "parts_sent",
        "Parts (requests) that the target of a deferred sink has accepted, including those sent \
         again",
        |counts| counts.sent,
    );
}

fn windows(registry: &mut Registry, progress: &Progress) {
    let [time, next_close]: [Family<MetricLabels, SecondsGauge>; 2] = Default::default();
    let [open, keys, memory, held_back]: [Family<MetricLabels, CountGauge>; 4] = Default::default();
    let late: Family<MetricLabels, Counter> = Family::default();
    for (labels, window) in
        labels(progress).filter_map(|(labels, pipeline)| Some((labels, pipeline.window.as_ref()?)))
    {
        for (family, time_ms) in [(&time, window.time_ms), (&next_close, window.next_close_ms)] {
            if let Some(time_ms) = time_ms {
                family.get_or_create(&labels).set(time_ms as f64 / 1000.0);
            }
        }
        open.get_or_create(&labels).set(window.open_windows);
        keys.get_or_create(&labels).set(window.keys);
        memory
            .get_or_create(&labels)
            .set(window.memory_bytes.unwrap_or_default());
        late.get_or_create(&labels).inc_by(window.late_records);
        if let Some(split) = &window.held_back_by {
            held_back
                .get_or_create(&[labels, vec![("split", split.clone())]].concat())
                .set(1);
        }
    }
    registry.register(
        "time_seconds",
        "The watermark, in seconds since 1970; absent until there is one",
        time,
    );
    registry.register(
        "next_close_seconds",
        "The end of the oldest open window, in seconds since 1970; absent if none is open",
        next_close,
    );
    registry.register(
        "held_back",
        "1 for the split that holds back the watermark",
        held_back,
    );
    registry.register("open", "Open windows", open);
    registry.register("keys", "Group keys, summed over the open windows", keys);
    registry.register(
        "memory_bytes",
        "Estimated memory of the open windows",
        memory,
    );
    registry.register(
        "late_records",
        "Late records since the window was added to the pipeline",
        late,
    );
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use weir_pipeline::progress::SinkProgress;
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
