//! Health, probes and alerts in real outages, under a real Prometheus with the shipped rules.
//!
//! The host runs with its shipped limits. Only the durations in the rules are shorter, by the
//! factor `prometheus::SPEED_UP`. `tests/monitoring/alerts.test.yml` checks the shipped durations.

mod dashboard;
mod fixture;
mod ledger;
mod page;
mod prometheus;
mod quiet;
mod source;
mod target;
