//! A pool of blocking Kafka clients, for async callers.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use weir_kafka::{Address, Cluster, Error, Login};
use weir_records::source::SourceError;

use super::codes::{self, coded};
use super::config::{KafkaSourceConfig, unchecked};
use super::network::Sockets;
use crate::tasks::interrupted;

pub(super) type Client = Cluster<Sockets>;

pub(super) struct Brokers {
    sockets: Sockets,
    bootstrap: Vec<Address>,
    login: Option<Login>,
    client_id: String,
    timeout: Duration,
    idle: Mutex<Vec<Client>>,
}

impl Brokers {
    pub(super) fn new(config: &KafkaSourceConfig, folder: &Path) -> Result<Arc<Self>, SourceError> {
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

    /// Starts the work at once on a thread that may block, and retries it for the configured time.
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
        let job = tokio::task::spawn_blocking(move || {
            let idle = || pool.idle.lock().unwrap_or_else(PoisonError::into_inner);
            let mut client = idle().pop().unwrap_or_else(|| {
                Cluster::new(
                    pool.sockets.clone(),
                    pool.bootstrap.clone(),
                    pool.login.clone(),
                )
                .with_client_id(&pool.client_id)
            });
            client.allow(limit.min(pool.timeout));
            let answer = client.retry(work);
            idle().push(client);
            answer
        });
        async {
            job.await
                .map_err(|error| interrupted(&error))?
                .map_err(coded)
        }
    }
}
