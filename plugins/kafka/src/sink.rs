//! The lifecycle of an instance.

use std::time::Duration;

use weir_sdk::{
    Batch, Error, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict, Wishes,
};

use crate::config::{Config, Timestamp};
use crate::error::classify;
use crate::fields::Fields;
use crate::handle::Handle;
use crate::network::Sockets;
use crate::produce::{Open, REQUEST_BYTES};
use crate::records::Records;
use crate::retention::Retention;
use crate::route::Router;
use crate::{Client, probe, settle};

/// How long `open` retries. After that, the host reports the error and reopens the sink after a
/// pause.
const OPEN_LIMIT: Duration = Duration::from_secs(8);
/// An abort fences the writer. Only a dead writer's `InitProducerId` can come later, and it leaves
/// an id without records.
const SETTLE_MS: u32 = 1000;
/// The default of `transactional.id.expiration.ms`.
const LABELS_KEPT_S: u32 = 7 * 24 * 3600;

pub(crate) struct Sink {
    config: Config,
    client: Client,
    /// How long a call may retry.
    patience: Duration,
    fields: Option<Fields>,
    retention: Retention,
}

impl Sink {
    pub(crate) fn new(config: Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        // A committer settles debts regardless of the pipeline's current input and the state of the
        // topic.
        let fields = if setup.role == Role::Committer {
            None
        } else {
            Fields::new(&config, &setup.input)?
        };
        let brokers = config
            .brokers
            .iter()
            .map(|broker| broker.parse())
            .collect::<Result<_, _>>()
            .map_err(classify)?;
        let mut client = Client::new(Sockets { tls: config.tls }, brokers, config.sasl.clone())
            .with_client_id(&config.client_id);
        let patience = Duration::from_millis(u64::from(setup.call_limit_ms) / 2);
        client.allow(patience.min(OPEN_LIMIT));
        let cluster = client.retry(Client::identify).map_err(classify)?;
        match setup.role {
            Role::Committer => {}
            Role::Writer => probe::check_topic(&mut client, &config)?,
            Role::Probe => {
                client.allow(patience);
                probe::check_all(&mut client, &config, &setup.pipeline)?;
            }
        }
        let profile = Profile {
            target: format!(
                "kafka://{cluster}/{}",
                config.topic.as_deref().unwrap_or("*")
            ),
            ends: true,
            keys: config.key_field.is_none(),
            timestamps: config.timestamp != Some(Timestamp::Now),
            headers: true,
            max_batch_bytes: REQUEST_BYTES as u32,
            max_batch_records: 0,
            prepared_lifetime_s: Some(config.timeout_ms.unsigned_abs() / 1000),
            settle_ms: SETTLE_MS,
            also_known_as: Vec::new(),
            labels_kept_s: Some(LABELS_KEPT_S),
        };
        Ok((
            Self {
                config,
                client,
                patience,
                fields,
                retention: Retention::default(),
            },
            profile,
        ))
    }
}

impl weir_sdk::Sink for Sink {
    type Open = (Box<Open>, Router);
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        self.client.allow(self.patience);
        // Each transaction sees the topics as they are now, with new partitions.
        self.client.forget_topics();
        let router = Router::new(&transaction.label);
        Ok((
            Open::begin(
                &mut self.client,
                transaction.label.clone(),
                self.config.timeout_ms,
            )?
            .into(),
            router,
        ))
    }

    fn invoke(
        &mut self,
        (mut open, mut router): Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        self.client.allow(self.patience);
        let mut records = Records::new(batch, &self.config)?;
        let routes = router.route(
            &mut self.client,
            &self.config,
            self.fields.as_mut(),
            &mut records,
        )?;
        if self.config.timestamp.is_none() && !weir_sdk::context::is_repair() {
            self.retention.check(&mut self.client, &records, &routes)?;
        }
        open.write(&mut self.client, &self.config, &mut records, routes)?;
        Ok(((open, router), records.rejections))
    }

    fn precommit(&mut self, (mut open, _): Self::Open) -> Result<Prepared, Error> {
        self.client.allow(self.patience);
        open.flush(&mut self.client, &self.config)?;
        let (handle, records) = open.finish();
        if records == 0 {
            // A refused batch may have opened the transaction, and its commit will not ask the
            // broker.
            settle::abort(&mut self.client, &handle.label, self.config.topic.as_ref())?;
        }
        Ok(Prepared {
            handle: handle.encode()?,
            records: u32::try_from(records).ok(),
        })
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        self.client.allow(self.patience);
        settle::commit(&mut self.client, &Handle::decode(handle, label)?)
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        self.client.allow(self.patience);
        settle::abort(&mut self.client, label, self.config.topic.as_ref())
    }
}
