//! The host-side state and resource limits of one instance.

use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;
use wasmtime::component::ResourceTable;
use wasmtime::{ResourceLimiter, Store};
use wasmtime_wasi::{FsPerms, WasiCtx, WasiCtxView, WasiView};
use wasmtime_wasi_http::{WasiHttpCtx, WasiHttpCtxView, WasiHttpView};
use weir_protocol::Code;
use weir_records::codes;
use weir_tls::TlsError;

use std::sync::Arc;

use crate::capabilities::Grants;
use crate::imports::faults::Faults;
use crate::imports::file::is_local;
use crate::imports::frozen;
use crate::imports::http::{Client, Hooks};
use crate::imports::log::Log;
use crate::imports::sqlite_lock::Databases;
use crate::imports::tcp::Sockets;
use crate::kind::Kind;
use crate::limits::{MAX_CORE_ITEMS, MAX_RANDOM_BYTES, MAX_RESOURCES, MAX_TABLE_ELEMENTS};

/// Holds the memory and the state of one instance.
pub(crate) type PluginStore = Store<State>;

/// The data of a store.
pub(crate) struct State {
    wasi: WasiCtx,
    http: WasiHttpCtx,
    pub(crate) hooks: Hooks,
    pub(crate) tls: TlsConnector,
    /// The certificates of `grant.ca_file`, in DER.
    pub(crate) authorities: Vec<Vec<u8>>,
    pub(crate) sockets: Arc<Sockets>,
    /// The server's certificate in the last handshake.
    pub(crate) last_server: Option<Vec<u8>>,
    pub(crate) databases: Databases,
    /// Stays untouched unless a conformance suite has opened the instance.
    pub(crate) faults: Faults,
    /// See [`Grants::files`].
    pub(crate) files: Vec<(String, std::path::PathBuf)>,
    pub(crate) log: Arc<Log>,
    pub(crate) schemas: crate::imports::schema::Schemas,
    table: ResourceTable,
    limiter: Limiter,
    /// How many threads of the host's may wait for a write. One is always left, and a network mount
    /// gets none.
    pub(crate) spare_threads: usize,
    mount_threads: Option<Handle>,
}

impl Drop for State {
    fn drop(&mut self) {
        // Closing a file on a network mount waits until all that was written to it has arrived.
        if let Some(threads) = &self.mount_threads {
            let table = std::mem::take(&mut self.table);
            drop(threads.spawn_blocking(move || drop(table)));
        }
    }
}

impl State {
    /// How much memory the instance has, in bytes, all its memories together. The heap of collected
    /// objects is one of them.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.limiter.memory
    }

    /// The most that it may have.
    pub(crate) fn memory_limit(&self) -> usize {
        self.limiter.memory_limit
    }
}

/// The granted files and folders, opened.
pub(crate) struct Opened {
    log: Arc<Log>,
    files: Vec<(String, std::path::PathBuf)>,
    pub(crate) tls: TlsConnector,
    /// The certificates of `grant.ca_file`, in DER.
    pub(crate) authorities: Vec<Vec<u8>>,
    pub(crate) sockets: Arc<Sockets>,
    wasi: WasiCtx,
    /// Where to wait for a network mount, if a folder is on one.
    mount_threads: Option<Handle>,
}

impl Opened {
    /// Runs on a thread for file operations of the instance, since a network mount may not answer.
    /// The error is a message with its code.
    pub(crate) fn open(
        kind: Kind,
        grants: &Grants,
        log: &Arc<Log>,
    ) -> Result<Self, (Code, String)> {
        let coded = |error| match error {
            TlsError::Authorities(_) => (codes::GRANT_CA, error.to_string()),
            TlsError::Identity(_) => (codes::GRANT_CERTIFICATE, error.to_string()),
        };
        let tls = weir_tls::client(
            grants.ca_file.as_deref(),
            grants.cert_file.as_deref(),
            grants.key_file.as_deref(),
        )
        .map_err(coded)?
        .into();
        let authorities = grants
            .ca_file
            .as_deref()
            .map(weir_tls::authorities)
            .transpose()
            .map_err(coded)?
            .unwrap_or_default();
        let sockets = Sockets::new(grants.tcp.clone(), log.clone());
        let wasi = wasi(kind, grants, log, &sockets)?;
        let all_local = grants.folders.iter().all(|folder| is_local(&folder.host));
        Ok(Self {
            log: log.clone(),
            files: grants.files.clone(),
            tls,
            authorities,
            sockets,
            wasi,
            mount_threads: (!all_local).then(Handle::current),
        })
    }
}

/// Creates an instance's store, with its grants and limits.
pub(crate) fn new_store(
    engine: &wasmtime::Engine,
    kind: Kind,
    opened: Opened,
    memory_bytes: usize,
    client: &Arc<Client>,
) -> PluginStore {
    let mut table = ResourceTable::new();
    table.set_max_capacity(MAX_RESOURCES);
    let state = State {
        wasi: opened.wasi,
        files: opened.files,
        http: WasiHttpCtx::new(),
        hooks: Hooks {
            client: client.clone(),
            failure: None,
            body_starts: Default::default(),
        },
        tls: opened.tls,
        authorities: opened.authorities,
        sockets: opened.sockets,
        last_server: None,
        log: opened.log,
        schemas: Default::default(),
        databases: Databases::new(opened.mount_threads.is_none()),
        faults: Faults::default(),
        table,
        limiter: Limiter {
            memory_limit: memory_bytes,
            memory: 0,
            table_elements: 0,
        },
        spare_threads: match Handle::try_current() {
            Ok(runtime) if opened.mount_threads.is_none() => {
                runtime.metrics().num_workers().saturating_sub(1)
            }
            _ => 0,
        },
        mount_threads: opened.mount_threads,
    };
    let mut store = Store::new(engine, state);
    store.limiter(|state| &mut state.limiter);
    store.set_hostcall_fuel(kind.transfer_bytes());
    store.set_max_component_handles(MAX_RESOURCES);
    // Yield at every tick and continue. The time-out ends a call, and also covers waits in the
    // host.
    store.set_epoch_deadline(1);
    store.epoch_deadline_async_yield_and_update(1);
    store
}

fn wasi(
    kind: Kind,
    grants: &Grants,
    log: &Arc<Log>,
    sockets: &Arc<Sockets>,
) -> Result<WasiCtx, (Code, String)> {
    let mut wasi = WasiCtx::builder();
    wasi.stdout(log.stdout()).stderr(log.stderr());
    wasi.max_random_size(MAX_RANDOM_BYTES);
    sockets.lend(&mut wasi);
    if kind == Kind::Step {
        frozen::lend(&mut wasi);
    }
    for (name, value) in &grants.env {
        wasi.env(name, value);
    }
    for folder in &grants.folders {
        let perms = if folder.write {
            FsPerms::ReadWrite
        } else {
            FsPerms::ReadOnly
        };
        wasi.preopened_dir(&folder.host, &folder.guest, perms)
            .map_err(|error| {
                let message = format!(
                    "the folder {} granted as `{}` cannot be opened: {error:#}",
                    folder.host.display(),
                    folder.guest
                );
                (codes::GRANT_FOLDER, message)
            })?;
    }
    Ok(wasi.build())
}

impl WasiView for State {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView {
            ctx: &mut self.wasi,
            table: &mut self.table,
        }
    }
}

impl WasiHttpView for State {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        WasiHttpCtxView {
            hooks: &mut self.hooks,
            table: &mut self.table,
            ctx: &mut self.http,
        }
    }
}

/// Counts memory and tables over all core instances of the component. Traps at the limit, because a
/// plugin whose allocation fails usually crashes without a useful message.
#[derive(Debug)]
struct Limiter {
    memory_limit: usize,
    memory: usize,
    table_elements: usize,
}

/// Growth that was refused. It is the cause of the trap.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum GrowthRefused {
    #[error("it needs {wanted_mib} MiB of memory, but its limit is {limit_mib} MiB")]
    Memory { wanted_mib: usize, limit_mib: usize },
    #[error("it needs tables of {wanted} elements, but the limit is {MAX_TABLE_ELEMENTS}")]
    Table { wanted: usize },
}

impl ResourceLimiter for Limiter {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let wanted = self.memory.saturating_add(desired.saturating_sub(current));
        if wanted > self.memory_limit {
            let refused = GrowthRefused::Memory {
                wanted_mib: wanted.div_ceil(1 << 20),
                limit_mib: self.memory_limit >> 20,
            };
            return Err(refused.into());
        }
        self.memory = wanted;
        Ok(true)
    }

    fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let wanted = self
            .table_elements
            .saturating_add(desired.saturating_sub(current));
        if wanted > MAX_TABLE_ELEMENTS {
            return Err(GrowthRefused::Table { wanted }.into());
        }
        self.table_elements = wanted;
        Ok(true)
    }

    fn instances(&self) -> usize {
        MAX_CORE_ITEMS
    }

    fn tables(&self) -> usize {
        MAX_CORE_ITEMS
    }

    fn memories(&self) -> usize {
        MAX_CORE_ITEMS
    }
}
