//! The sink `doris-decoupled`, a deferred sink. It sends each decided part as one load without
//! two-phase commit, with the part's idempotency key as the label. Doris refuses a label that it
//! already knows. docs/internals/design/deferred-sinks.md lists the sequences of events that could
//! duplicate a part.

mod body;
mod marker_load;

use std::time::Duration;

use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::{Cause, refused, unavailable};
use weir_sdk::http::{Endpoint, WasiHttp};
use weir_sdk::migration::stored::StoredTable;
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::{Error, ErrorKind, Profile, Role, Setup, Wishes};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::reply::{DorisReply, LabelState};
use crate::client::verdict::{load_failure, refusal};
use crate::config::checked::{DorisConfig, SHORTEST_LOAD_TIMEOUT};
use crate::config::keys::Keys;
use crate::sinks::needs::NEEDS;
use crate::sinks::prepared::check_counts;
use crate::sinks::writer::TableWriter;
use crate::table::catalogue::MissingObject;
use body::LoadBody;
use marker_load::MarkerLoads;

/// The preferred size of a part. Each load adds a version to its tablets, so Doris works best with
/// few, large loads.
const PART_BYTES: u32 = 32 << 20;

/// The sink for a Doris cluster in compute-storage decoupled mode, where two-phase commit is not
/// usable.
pub struct Decoupled {
    client: DorisClient<WasiHttp>,
    writer: TableWriter,
    marker_loads: MarkerLoads,
}

/// Whether an earlier Stream Load has stored the records that the sink is about to send again.
enum EarlierAttempt {
    Stored,
    NotStored,
    /// The table holds no row, and so none of this part.
    TableIsEmpty,
}

impl DeferredSink for Decoupled {
    const NAME: &str = "doris-decoupled";
    const SUMMARY: &str = "Exactly-once loads into Apache Doris with decoupled storage";
    const DOCUMENTATION: &str = include_str!("../../../README.md");
    const NEEDS: &[(&str, &str)] = NEEDS;
    type Config = Keys;

    fn open(keys: Keys, setup: &Setup) -> Result<Self, Error> {
        let mut config = DorisConfig::check(keys).map_err(refused)?;
        // A load whose sender has died blocks its label until it times out, so keep that short.
        config.load_timeout_s = config.load_timeout_s.min(SHORTEST_LOAD_TIMEOUT);
        let mut client = DorisClient::new(WasiHttp, config, setup.call_limit_ms, setup.lane);
        client.take_version()?;
        let mut writer = TableWriter::new(&client.config, setup)?;
        if let Some(keeper) = &mut writer.keeper {
            keeper.options.is_deferred = true;
        }
        let mut marker_loads = MarkerLoads::new(&client.config);
        client.look_for_earlier_run()?;
        let deadline = client.start_call();
        if setup.role == Role::Probe {
            writer.set_input(&setup.input, &client.config)?;
            client.probe_table(&mut writer, setup, deadline)?;
            if writer.catalogue.missing != Some(MissingObject::Database) {
                // Detecting the storage mode contacts a back end, which reveals a missing grant.
                client.storage_mode(deadline)?;
                client.check_label_states(deadline)?;
            }
        } else {
            marker_loads.begin(&mut client, deadline);
        }
        Ok(Self {
            client,
            writer,
            marker_loads,
        })
    }

    fn target(&self) -> String {
        self.client.config.target()
    }

    fn profile(&self, default: Profile) -> Profile {
        let config = &self.client.config;
        Profile {
            also_known_as: config.other_names(),
            labels_kept_s: Some(config.labels_kept_s),
            ..default
        }
    }

    fn wishes(&self) -> Wishes {
        Wishes::default().max_part_bytes(PART_BYTES)
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        let deadline = self.client.start_call();
        // After an error, fetch the table again: the operator may fix it before the next attempt.
        self.deliver(key, part, deadline)
            .inspect_err(|_| self.writer.catalogue.fetched_ms = None)
    }
}

impl Migrate for Decoupled {
    fn keeps_copy(&self) -> bool {
        self.writer.keeps_copy()
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        self.writer.migrate(&mut self.client, request)
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        self.writer.move_aside(&mut self.client, suffix)
    }

    fn stored(&mut self) -> Result<StoredTable, Error> {
        self.writer.stored(&mut self.client)
    }

    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error> {
        self.writer.read_page(&mut self.client, columns, page)
    }
}

impl Decoupled {
    /// Loads a part unless Doris already has it. Sends it again uncompressed if Doris refuses the
    /// compression.
    fn deliver(&mut self, key: &str, part: Part<'_>, deadline: CallDeadline) -> Result<(), Error> {
        let stored_nothing = |error: Error| match error.known_cause() {
            Some(Cause::Unknown | Cause::DataLost) => error,
            _ => error.with_cause(Cause::StoredNothing),
        };
        loop {
            let Some(body) = self
                .body_to_send(key, part, deadline)
                .map_err(stored_nothing)?
            else {
                return Ok(());
            };
            let (server, reply) = body.send(&mut self.client, key, deadline)?;
            // If Doris has refused the compression, retry here. After an error, the host would
            // start a new instance, which would compress the part again.
            if !self.client.disable_compression_if_refused(&reply) {
                return self.check_load_reply(key, &body, &server, reply, deadline);
            }
        }
    }

    /// Encodes a part as the body of a load. Returns `None` if an earlier attempt has already
    /// stored the part.
    fn body_to_send(
        &mut self,
        key: &str,
        part: Part<'_>,
        deadline: CallDeadline,
    ) -> Result<Option<LoadBody>, Error> {
        let first_sent = part
            .sent_before
            .map(|age| marker_load::now().saturating_sub(age));
        self.writer.set_input(part.input, &self.client.config)?;
        self.writer.refresh(&mut self.client, deadline)?;
        // If the table does not exist, no earlier attempt can have stored the part.
        let mut is_new = self.writer.catalogue.missing.is_some();
        if !is_new && let Some(first_sent) = first_sent {
            match self.earlier_attempt(key, first_sent, deadline)? {
                EarlierAttempt::Stored => return Ok(None),
                EarlierAttempt::NotStored => {}
                EarlierAttempt::TableIsEmpty => is_new = true,
            }
        }
        let headers = self.writer.prepare(&mut self.client, deadline)?;
        self.marker_loads.renew(&mut self.client, is_new, deadline);
        LoadBody::of(part, headers, &mut self.writer, &mut self.client, deadline).map(Some)
    }

    /// Finds out whether an earlier request has stored the part with the label `key`. Fails if Doris
    /// may have forgotten the label. A request that is still in flight is harmless, because Doris
    /// accepts the label only once.
    fn earlier_attempt(
        &mut self,
        key: &str,
        first_sent: Duration,
        deadline: CallDeadline,
    ) -> Result<EarlierAttempt, Error> {
        // Query the part first and the marker load second. If Doris still knows the older marker
        // load, it had not forgotten the part at the time of the first query.
        match self.final_state(key, deadline)? {
            LabelState::Visible => return Ok(EarlierAttempt::Stored),
            LabelState::Aborted => return Ok(EarlierAttempt::NotStored),
            _ => {}
        }
        let client = &mut self.client;
        let marker_loads = &self.marker_loads;
        let is_empty = client.has_rows(deadline).map(|it| it == Some(false));
        if is_empty == Ok(true) {
            return Ok(EarlierAttempt::TableIsEmpty);
        }
        if marker_loads.exists_before(client, first_sent, deadline)?
            // Another lane may have found the table empty during the search.
            || marker_loads.exists_for_new_table(client, deadline)?
        {
            return Ok(EarlierAttempt::NotStored);
        }
        is_empty?;
        Err(refused(
            "Doris remembers neither the label of this load nor an older label of this sink, so \
             the sink cannot tell whether the records are already loaded",
        )
        .with_cause(Cause::Unknown))
    }

    /// Returns the state of the label `key`, after waiting for a running load with that label to
    /// end.
    fn final_state(&mut self, key: &str, deadline: CallDeadline) -> Result<LabelState, Error> {
        let database = self.client.config.database.clone();
        let mut attempt = 0;
        loop {
            match self.client.label_state(&database, key, deadline)? {
                state @ (LabelState::Visible | LabelState::Aborted | LabelState::Unknown) => {
                    return Ok(state);
                }
                _ if self.client.wait_before_retry(attempt, deadline) => attempt += 1,
                state => {
                    return Err(unavailable(format!(
                        "an earlier load with the label {key} is still running (state {state:?})"
                    )));
                }
            }
        }
    }

    /// Interprets a back end's reply to the load of a part. Succeeds only if the table holds the
    /// part.
    fn check_load_reply(
        &mut self,
        key: &str,
        body: &LoadBody,
        server: &Endpoint,
        reply: DorisReply,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let DorisReply::Load(load) = reply else {
            return Err(refusal(&reply));
        };
        match load.status.as_str() {
            "Success" | "Publish Timeout" if load.label != key => Err(refused(format!(
                "Doris has stored the load under a different label, {}; check whether a proxy \
                 drops the header `group_commit`",
                load.label
            ))
            .with_cause(Cause::Unknown)),
            // With either status, Doris has committed the load.
            "Success" | "Publish Timeout" => {
                check_counts(&load, body.rows, self.client.config.may_drop())
                    .map_err(|error| error.with_cause(Cause::PartlyStored))
            }
            "Label Already Exists"
                if load.existing_job_status == "FINISHED"
                    || self.final_state(key, deadline)? == LabelState::Visible =>
            {
                Ok(())
            }
            "Label Already Exists" => Err(unavailable(format!(
                "an earlier load with the label {key} has failed"
            ))),
            _ => {
                let error =
                    self.client
                        .with_rejected_rows(load_failure(&load), &load, server, deadline);
                // Bad data, or a load without a transaction, has stored nothing. Any other failure
                // may have happened after the commit.
                Err(if error.kind == ErrorKind::BadData || load.txn_id < 0 {
                    error.with_cause(Cause::StoredNothing)
                } else {
                    error
                })
            }
        }
    }
}
