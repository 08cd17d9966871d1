//! The times of epochs, from the host's log.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context as _, bail};

use crate::report::Percentiles;

/// Makes a host write the lines that [`Times`] reads.
pub(crate) fn log_epochs(host: &mut Command) -> &mut Command {
    host.env("WEIR_LOG", "info,weir_pipeline::running::driver=debug")
        .args(["--log-format", "json"])
}

/// When each epoch was where.
#[derive(Debug, Default)]
pub(crate) struct Times {
    pub(crate) barriers: BTreeMap<u64, SystemTime>,
    pub(crate) decided: BTreeMap<u64, SystemTime>,
    /// When the last sink showed it.
    pub(crate) visible: BTreeMap<u64, SystemTime>,
}

impl Times {
    pub(crate) fn of(log: &str) -> anyhow::Result<Self> {
        let mut times = Self::default();
        for line in log.lines() {
            let Ok(line) = serde_json::from_str::<serde_json::Value>(line) else {
                continue;
            };
            let text = |key: &str| line.get(key).and_then(serde_json::Value::as_str);
            let of_epochs = match text("message") {
                Some("barrier") => &mut times.barriers,
                Some("decided") => &mut times.decided,
                Some("visible") => &mut times.visible,
                _ => continue,
            };
            let epoch = text("epoch")
                .and_then(|epoch| epoch.parse().ok())
                .context("a log line names no epoch")?;
            let at =
                humantime::parse_rfc3339(text("timestamp").context("a log line has no time")?)?;
            of_epochs.insert(epoch, at);
        }
        Ok(times)
    }

    /// How long epochs took from one to the other.
    pub(crate) fn between(
        &self,
        from: &BTreeMap<u64, SystemTime>,
        to: &BTreeMap<u64, SystemTime>,
    ) -> anyhow::Result<Percentiles> {
        let took = to
            .iter()
            .filter_map(|(epoch, to)| to.duration_since(*from.get(epoch)?).ok());
        let milliseconds: Vec<f64> = took.map(|took| took.as_secs_f64() * 1e3).collect();
        if milliseconds.is_empty() {
            bail!("the host's log has no epochs");
        }
        Ok(Percentiles::of(milliseconds))
    }
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        reason = "a test that cannot go on must say so and end"
    )]

    use super::*;

    #[test]
    fn epochs_are_timed_from_the_log() {
        let line = |second: &str, message: &str, epoch: u64| {
            format!(
                "{{\"timestamp\":\"2026-01-01T00:00:{second}Z\",\"message\":\"{message}\",\"epoch\":\"{epoch}\"}}\n"
            )
        };
        let log = [
            line("01.000", "barrier", 1),
            line("01.004", "decided", 1),
            line("01.005", "visible", 1),
            line("01.009", "visible", 1),
            line("02.000", "barrier", 2),
            "a line of a plugin\n".to_owned(),
        ];
        let times = Times::of(&log.concat()).unwrap();
        let near = |found: Percentiles, expected: f64| {
            (found.p99 - expected).abs() < 1e-6 && found.count == 1
        };
        assert!(near(
            times.between(&times.barriers, &times.decided).unwrap(),
            4.0
        ));
        assert!(near(
            times.between(&times.decided, &times.visible).unwrap(),
            5.0
        ));
    }
}
