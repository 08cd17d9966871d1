//! Marker loads, which prove that Doris has not forgotten a label.
//!
//! Doris forgets the oldest labels of a database first. A *marker load* is an empty load whose
//! label names the second, the minute or the hour in which it was sent. While Doris knows a marker
//! load, it also knows each label that was used after that period. The labels begin with
//! `weir-witness-`.

use std::time::{Duration, SystemTime};

use weir_sdk::Error;
use weir_sdk::error::unavailable;
use weir_sdk::http::Transport;

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::messages::warn_once;
use crate::client::reply::{DorisReply, LabelState};
use crate::client::verdict::{load_failure, refusal};
use crate::config::checked::DorisConfig;
use crate::encode::headers::{BodyFormat, load_headers};
use crate::sinks::decoupled::body::LoadBody;

const SECOND: u64 = 1;
const MINUTE: u64 = 60;
const HOUR: u64 = 3_600;
/// The periods in which to search for a marker load, in order. Each entry has the length of a
/// period in seconds, and the number of periods to go back. Decoupled storage keeps labels for
/// three days.
const SEARCH_PERIODS: [(u64, u64); 4] = [(MINUTE, 1), (SECOND, 65), (MINUTE, 62), (HOUR, 72)];
/// How long after it is sent a marker load counts as older than a new part. The second in its label
/// must be over, and the host rounds a part's age up to whole seconds.
const USABLE_AFTER: Duration = Duration::from_millis(2_200);
/// The `load_headers` without which Doris may refuse even an empty load.
const NEEDED_HEADERS: [&str; 3] = [
    "cloud_cluster",
    "compute_group",
    "function_column.sequence_col",
];

/// Sends and finds the marker loads of one table.
pub(super) struct MarkerLoads {
    /// The beginning of each marker load's label, with a checksum of the table's name.
    prefix: String,
    /// The minute, counted from 1970, in which this instance has last sent marker loads.
    minute: Option<u64>,
}

/// The wall-clock time since 1970.
pub(super) fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

impl MarkerLoads {
    pub(super) fn new(config: &DorisConfig) -> Self {
        let mut table = flate2::Crc::new();
        table.update(config.table.as_bytes());
        Self {
            prefix: format!("weir-witness-{:08x}", table.sum()),
            minute: None,
        }
    }

    /// Sends the first marker loads when the sink opens. Unless Doris has an older one, waits for
    /// [`USABLE_AFTER`], so that one is older than the host's first decision. A failure is ignored
    /// here, because sending a part reports its cause.
    pub(super) fn begin<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) {
        let began = now();
        let deadline =
            deadline.sooner(client.transport.now_ms() + client.config.connect_timeout_ms);
        if self
            .send_for_periods(client, &[SECOND, MINUTE, HOUR], deadline)
            .is_ok()
            && self.exists_before(client, began.saturating_sub(USABLE_AFTER), deadline) != Ok(true)
        {
            client
                .transport
                .pause((began + USABLE_AFTER).saturating_sub(now()).as_millis() as u64);
        }
    }

    /// Sends the marker loads that are due, at most once a minute. Call this before each load.
    /// `is_new` says that the table has just been created, or is still empty.
    pub(super) fn renew<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        is_new: bool,
        deadline: CallDeadline,
    ) {
        let periods = match self.minute {
            None => &[SECOND, MINUTE, HOUR][..],
            Some(minute) if minute == now().as_secs() / MINUTE => &[],
            Some(_) => &[MINUTE, HOUR],
        };
        let first = if is_new {
            send_marker_load(client, &self.new_table_label(), deadline)
        } else {
            Ok(())
        };
        match first.and_then(|()| self.send_for_periods(client, periods, deadline)) {
            Err(error) if error.kind != weir_sdk::ErrorKind::Unavailable => {
                warn_once(format!(
                    "Doris rejects the empty load with which the sink checks how long labels are \
                     kept, so you may have to run `weir resolve` after a crash: {}",
                    error.message
                ));
            }
            _ => {}
        }
    }

    /// Whether Doris knows a committed marker load whose period ended before `time`, or the one
    /// that was sent when the table was created.
    pub(super) fn exists_before<T: Transport>(
        &self,
        client: &mut DorisClient<T>,
        time: Duration,
        deadline: CallDeadline,
    ) -> Result<bool, Error> {
        let database = client.config.database.clone();
        let of_period = |(length, count): (u64, u64)| {
            (0..time.as_secs() / length)
                .rev()
                .take(count as usize)
                .map(move |number| self.label(length, number))
        };
        for label in [self.new_table_label()]
            .into_iter()
            .chain(SEARCH_PERIODS.into_iter().flat_map(of_period))
        {
            if client.transport.now_ms() >= deadline.work_until_ms() {
                return Err(unavailable(
                    "the frontend (FE) answers too slowly to tell whether it has stored an earlier \
                     load; if that lasts, raise the sink's `limits.call`",
                ));
            }
            // Only a visible marker load counts. An aborted one may have ended much later than it
            // began.
            if client.label_state(&database, &label, deadline)? == LabelState::Visible {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether Doris knows the marker load that was sent before the table's first row.
    pub(super) fn exists_for_new_table<T: Transport>(
        &self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<bool, Error> {
        self.exists_before(client, Duration::ZERO, deadline)
    }

    /// Sends one marker load for the current period of each length in `periods`, in seconds.
    fn send_for_periods<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        periods: &[u64],
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let second = now().as_secs();
        for length in periods {
            send_marker_load(
                client,
                &self.label(*length, now().as_secs() / length),
                deadline,
            )?;
        }
        self.minute = Some(second / MINUTE);
        Ok(())
    }

    /// The label of the marker load for the period `number`, counted from 1970 in periods of
    /// `length` seconds.
    fn label(&self, length: u64, number: u64) -> String {
        format!("{}-{length}s-{number}", self.prefix)
    }

    /// The label of the marker load that is sent while the table is new or empty. That
    /// marker load is older than every part in the table.
    fn new_table_label(&self) -> String {
        format!("{}-new", self.prefix)
    }
}

/// Sends an empty load under `label`. A label that already exists is no error.
fn send_marker_load<T: Transport>(
    client: &mut DorisClient<T>,
    label: &str,
    deadline: CallDeadline,
) -> Result<(), Error> {
    let mut config = client.config.clone();
    if config.columns.is_none() {
        config.load_headers.retain(|(name, _)| {
            NEEDED_HEADERS
                .iter()
                .any(|needed| name.eq_ignore_ascii_case(needed))
        });
    }
    let body = LoadBody::empty(load_headers(&config, BodyFormat::Json, &[])?);
    let (_, reply) = body.send(client, label, deadline)?;
    match reply {
        DorisReply::Load(load) if load.status == "Fail" => Err(load_failure(&load)),
        DorisReply::Load(_) => Ok(()),
        reply => Err(refusal(&reply)),
    }
}
