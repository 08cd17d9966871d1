//! The sink `doris-decoupled`. Each decided part is one plain load, with the part's key as its
//! label. Doris refuses a label that it knows. Design note 43 has the sequences that could double a
//! part.

mod body;
mod witness;

use std::time::Duration;

use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::{Cause, refused, unavailable};
use weir_sdk::http::{Endpoint, Transport as _, WasiHttp};
use weir_sdk::{Error, ErrorKind, Profile, Role, Setup, Wishes};

use crate::catalogue::Missing;
use crate::client::{Client, Deadline};
use crate::config::{Config, Keys, SHORTEST_LOAD_TIMEOUT};
use crate::prepared::check_counts;
use crate::reply::{LabelState, Reply};
use crate::verdict::{load_failure, refusal};
use crate::writer::Writer;
use body::Body;
use witness::Witnesses;

/// Each load adds a version to its tablets, so Doris wants few and large ones.
const PART_BYTES: u32 = 32 << 20;

/// The sink for a cluster whose storage is a service of its own.
pub struct Decoupled {
    client: Client<WasiHttp>,
    writer: Writer,
    witnesses: Witnesses,
}

impl DeferredSink for Decoupled {
    const NAME: &str = "doris-decoupled";
    const SUMMARY: &str = "Exactly-once loads into Apache Doris with decoupled storage";
    const DOCUMENTATION: &str = include_str!("../../README.md");
    const NEEDS: &[(&str, &str)] = crate::NEEDS;
    type Config = Keys;

    fn open(keys: Keys, setup: &Setup) -> Result<Self, Error> {
        let mut config = Config::check(keys).map_err(refused)?;
        // A load whose sender has died can hold its label for this long.
        config.load_timeout_s = config.load_timeout_s.min(SHORTEST_LOAD_TIMEOUT);
        let mut writer = Writer::new(&config, setup)?;
        writer
            .keeper
            .iter_mut()
            .for_each(|keeper| keeper.options.is_deferred = true);
        let mut witnesses = Witnesses::new(&config);
        let mut client = Client::new(WasiHttp, config, setup.call_limit_ms, setup.lane);
        let deadline = client.start_call();
        if setup.role == Role::Probe {
            writer.set_input(&setup.input, &client.config)?;
            client.probe_table(&mut writer, setup, deadline)?;
            if writer.catalogue.missing != Some(Missing::Database) {
                // This reaches a back end, and so finds a missing grant.
                client.storage(deadline)?;
                client.states_are_told(deadline)?;
            }
        } else {
            witnesses.begin(&mut client, deadline);
        }
        Ok(Self {
            client,
            writer,
            witnesses,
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
        // The operator may mend the table before the next try.
        self.deliver(key, part, deadline)
            .inspect_err(|_| self.writer.catalogue.seen_ms = None)
    }
}

impl Decoupled {
    fn deliver(&mut self, key: &str, part: Part<'_>, deadline: Deadline) -> Result<(), Error> {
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
            // After an error, a new instance would compress the part again.
            if !self.client.stops_compressing(&reply) {
                return self.judge(key, &body, (server, reply), deadline);
            }
        }
    }

    /// `None` if Doris has the part.
    fn body_to_send(
        &mut self,
        key: &str,
        part: Part<'_>,
        deadline: Deadline,
    ) -> Result<Option<Body>, Error> {
        let first_sent = part
            .sent_before
            .map(|age| witness::now().saturating_sub(age));
        self.writer.set_input(part.input, &self.client.config)?;
        self.writer.refresh(&mut self.client, deadline)?;
        // A table that does not exist holds no part.
        let is_new = self.writer.catalogue.missing.is_some();
        if let Some(first_sent) = first_sent.filter(|_| !is_new)
            && self.has_arrived(key, first_sent, deadline)?
        {
            return Ok(None);
        }
        let headers = self.writer.prepare(&mut self.client, deadline)?;
        self.witnesses.keep_up(&mut self.client, is_new, deadline);
        Body::of(part, headers, &mut self.writer, &mut self.client, deadline).map(Some)
    }

    /// False only if no earlier request has stored the part. One that is still on its way will meet
    /// the label.
    fn has_arrived(
        &mut self,
        key: &str,
        first_sent: Duration,
        deadline: Deadline,
    ) -> Result<bool, Error> {
        // Another lane may have created the table a moment ago, and not yet left its witness.
        for pause_ms in [0, 2_000] {
            self.client.transport.pause(pause_ms);
            // The witness is asked second, so Doris has not forgotten the part in between.
            match self.final_state(key, deadline)? {
                LabelState::Visible => return Ok(true),
                LabelState::Aborted => return Ok(false),
                _ if self
                    .witnesses
                    .has_one_before(&mut self.client, first_sent, deadline)? =>
                {
                    return Ok(false);
                }
                _ => {}
            }
        }
        Err(
            refused("Doris knows neither its label nor an older one of this sink")
                .with_cause(Cause::Unknown),
        )
    }

    /// Waits while a load with this label is running.
    fn final_state(&mut self, key: &str, deadline: Deadline) -> Result<LabelState, Error> {
        let database = self.client.config.database.clone();
        let mut attempt = 0;
        loop {
            match self.client.label_state(&database, key, deadline)? {
                state @ (LabelState::Visible | LabelState::Aborted | LabelState::Unknown) => {
                    return Ok(state);
                }
                _ if self.client.wait_for_another_try(attempt, deadline) => attempt += 1,
                state => {
                    return Err(unavailable(format!(
                        "an earlier load with the label {key} is still running, as {state:?}"
                    )));
                }
            }
        }
    }

    /// Succeeds if the answer of a back end says that the table holds the part.
    fn judge(
        &mut self,
        key: &str,
        body: &Body,
        (server, reply): (Endpoint, Reply),
        deadline: Deadline,
    ) -> Result<(), Error> {
        let Reply::Load(load) = reply else {
            return Err(refusal(&reply));
        };
        match load.status.as_str() {
            "Success" | "Publish Timeout" if load.label != key => Err(refused(format!(
                "Doris has stored it under the label {}; a proxy may drop the header \
                 `group_commit`",
                load.label
            ))
            .with_cause(Cause::Unknown)),
            // Both are committed.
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
                        .with_bad_rows(load_failure(&load), &load, &server, deadline);
                // Any other failure may have come after the commit.
                Err(if error.kind == ErrorKind::BadData || load.txn_id < 0 {
                    error.with_cause(Cause::StoredNothing)
                } else {
                    error
                })
            }
        }
    }
}
