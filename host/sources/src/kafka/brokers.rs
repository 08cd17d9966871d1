//! A pool of blocking Kafka clients, for async callers. Sources that connect in the same way share
//! one pool.

pub(super) mod idle;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use weir_kafka::{Address, Cluster, Error, Login};
use weir_protocol::Hash;
use weir_records::source::SourceError;

use super::codes::{self, coded};
use super::config::{KafkaSourceConfig, unchecked};
use super::network::Sockets;
use crate::tasks::{interrupted, lock};

use idle::IdleSources;

/// The most requests that a pool runs at once while its brokers answer, and the most clients that it
/// keeps. Each request takes a thread.
const CLIENTS: usize = 32;
/// How long a request waits for its turn. It then runs anyway, so that the requests to a silent
/// broker do not hold back all others.
const TURN_PATIENCE: Duration = Duration::from_millis(500);

/// The pools that are in use, by their keys, their folder and the contents of their PEM files.
static POOLS: Mutex<BTreeMap<PoolKey, Weak<Brokers>>> = Mutex::new(BTreeMap::new());

type PoolKey = (Hash, PathBuf, [Option<Vec<u8>>; 3]);

pub(super) type Client = Cluster<Sockets>;

pub(super) struct Brokers {
    sockets: Sockets,
    bootstrap: Vec<Address>,
    login: Option<Login>,
    client_id: String,
    timeout: Duration,
    idle: Mutex<Vec<Client>>,
    turns: Arc<Semaphore>,
    pub(super) idle_sources: IdleSources,
}

impl Brokers {
    pub(super) fn new(config: &KafkaSourceConfig, folder: &Path) -> Result<Arc<Self>, SourceError> {
        let Some(keys) = config.connection_keys else {
            return Self::unshared(config, folder);
        };
        let files = [&config.ca_file, &config.cert_file, &config.key_file]
            .map(|file| std::fs::read(folder.join(file.as_ref()?)).ok());
        let key = (keys, folder.to_owned(), files);
        let mut pools = lock(&POOLS);
        if let Some(pool) = pools.get(&key).and_then(Weak::upgrade) {
            return Ok(pool);
        }
        let pool = Self::unshared(config, folder)?;
        pools.retain(|_, pool| pool.strong_count() > 0);
        pools.insert(key, Arc::downgrade(&pool));
        Ok(pool)
    }

    fn unshared(config: &KafkaSourceConfig, folder: &Path) -> Result<Arc<Self>, SourceError> {
        let [ca, cert, key] = [&config.ca_file, &config.cert_file, &config.key_file]
            .map(|file| file.as_ref().map(|file| folder.join(file)));
        let login = config.sasl.clone().map(|login| login.in_folder(folder));
        let needs_tls = config.tls || login.as_ref().is_some_and(Login::has_tls_issuer);
        let tls = needs_tls
            .then(|| weir_tls::client(ca.as_deref(), cert.as_deref(), key.as_deref()))
            .transpose();
        let sockets = Sockets {
            tls: tls.map_err(|error| SourceError::stop(codes::REFUSED, error.to_string()))?,
            has_tls_brokers: config.tls,
        };
        let bootstrap = config.brokers().map_err(unchecked)?;
        Ok(Arc::new(Self {
            sockets,
            bootstrap,
            login,
            client_id: config.client_id.clone(),
            timeout: config.timeout.0,
            idle: Mutex::default(),
            turns: Semaphore::new(CLIENTS).into(),
            idle_sources: IdleSources::default(),
        }))
    }

    /// What a login would show a broker now.
    pub(super) async fn secret(self: Arc<Self>) -> Result<String, SourceError> {
        let get = move || {
            self.login
                .as_ref()
                .map(|login| login.secret(&self.sockets, self.timeout))
                .transpose()
        };
        Ok(tokio::task::spawn_blocking(get)
            .await
            .map_err(|error| interrupted(&error))?
            .map_err(coded)?
            .unwrap_or_default())
    }

    /// Starts the work on a thread that may block, and retries it for the configured time. The work
    /// goes on while the result is not awaited.
    pub(super) fn ask<T, W>(
        self: &Arc<Self>,
        work: W,
    ) -> impl Future<Output = Result<T, SourceError>> + use<T, W>
    where
        T: Send + 'static,
        W: FnMut(&mut Client) -> Result<T, Error> + Send + 'static,
    {
        self.ask_within(self.timeout, work)
    }

    /// Like `ask`, with a shorter time limit.
    pub(super) fn ask_within<T, W>(
        self: &Arc<Self>,
        limit: Duration,
        work: W,
    ) -> impl Future<Output = Result<T, SourceError>> + use<T, W>
    where
        T: Send + 'static,
        W: FnMut(&mut Client) -> Result<T, Error> + Send + 'static,
    {
        let pool = self.clone();
        let job = tokio::spawn(async move {
            let turn = tokio::time::timeout(TURN_PATIENCE, pool.turns.clone().acquire_owned());
            let turn = turn.await.ok().and_then(Result::ok);
            tokio::task::spawn_blocking(move || pool.work(limit, work, turn)).await
        });
        async {
            job.await
                .flatten()
                .map_err(|error| interrupted(&error))?
                .map_err(coded)
        }
    }

    /// Runs the work with an idle client or a new one. This call blocks.
    fn work<T>(
        &self,
        limit: Duration,
        work: impl FnMut(&mut Client) -> Result<T, Error>,
        _turn: Option<OwnedSemaphorePermit>,
    ) -> Result<T, Error> {
        let mut client = lock(&self.idle).pop().unwrap_or_else(|| {
            Cluster::new(
                self.sockets.clone(),
                self.bootstrap.clone(),
                self.login.clone(),
            )
            .with_client_id(&self.client_id)
        });
        client.allow(limit.min(self.timeout));
        let answer = client.retry(work);
        // A lasting error may come from what the client remembers, such as the cluster's id. The
        // pool outlives a pipeline's restart, which must not meet that client again.
        let is_spoiled = answer.as_ref().is_err_and(Error::is_lasting);
        let mut idle = lock(&self.idle);
        if !is_spoiled && idle.len() < CLIENTS {
            idle.push(client);
        }
        answer
    }
}
