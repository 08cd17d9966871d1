//! The engine: one for a process, shared by all plugins and threads.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use weir_protocol::Code;
use weir_records::codes;

use wasmtime::component::{Component, HasSelf, Linker};

use crate::bindings::Maker;
use crate::cache::Cache;
use crate::component::{self, Inspection, Location};
use crate::error::EngineError;
use crate::imports::generated::OwnImports;
use crate::imports::{file, http, single_files, sqlite_lock, tcp, tls};
use crate::kind::{AnyPlugin, Kind};
use crate::limits::{EPOCH_TICK, GUARD_BYTES, SPARE_ADDRESS_BYTES, address_space_limit};
use crate::names::stem_of;
use crate::native::Natives;
use crate::plugin::Plugin;
use crate::step::StepPlugin;
use crate::store::State;
use crate::{preview1, wasi_0_3};

/// Loads plugins. Cheap to clone; every clone is the same engine.
#[derive(Clone)]
pub struct Engine {
    shared: Arc<Shared>,
}

struct Shared {
    wasm: wasmtime::Engine,
    linker: Linker<State>,
    cache: Option<Cache>,
    natives: Natives,
    /// How to make the engine for the plugins that the quick compiler cannot take.
    fallback: Option<EngineOptions>,
}

/// Turns plugins into machine code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compiler {
    /// Cranelift, whose code is fast.
    #[default]
    Optimizing,
    /// Winch, which takes a fraction of the time, and gives slower code. It lacks exceptions,
    /// garbage collection and tail calls, and leaves such plugins to Cranelift.
    Quick,
}

/// How an engine is made.
#[derive(Clone, Debug, Default)]
pub struct EngineOptions {
    /// The folder for compiled plugins. Any user who can write to it is trusted. Without it, each
    /// start compiles.
    pub cache: Option<PathBuf>,
    /// Sinks that are compiled into this host and take the place of plugins, to measure what the
    /// sandbox costs. None by default.
    pub natives: Natives,
    /// Each has its own entries in the cache.
    pub compiler: Compiler,
}

impl Engine {
    /// Starts the engine and the thread that interrupts running plugins, which ends with the
    /// engine's last clone and its last plugin.
    pub fn new(options: EngineOptions) -> Result<Self, EngineError> {
        let start = |error: wasmtime::Error| {
            EngineError::load(codes::ENGINE_START, "engine", format!("{error:#}"))
        };
        let wasm = wasmtime::Engine::new(&config(options.compiler)).map_err(start)?;
        let linker = linker(&wasm).map_err(start)?;
        let fallback = (options.compiler == Compiler::Quick).then(|| EngineOptions {
            compiler: Compiler::Optimizing,
            ..options.clone()
        });
        let cache = options
            .cache
            .map(|folder| Cache::open(&folder, &wasm))
            .transpose()?;
        tick(&wasm).map_err(|error| {
            EngineError::load(
                codes::ENGINE_START,
                "engine",
                format!("cannot start its clock thread: {error}"),
            )
        })?;
        Ok(Self {
            shared: Arc::new(Shared {
                wasm,
                linker,
                cache,
                natives: options.natives,
                fallback,
            }),
        })
    }

    /// Checks a sink's file, compiles it or takes it from the cache, and calls `describe` without
    /// grants.
    pub async fn load(&self, path: &Path) -> Result<Plugin, EngineError> {
        self.load_from(
            Location {
                path: path.to_owned(),
                bytes: None,
            },
            Some(Kind::Sink),
        )
        .await?
        .into_sink()
    }

    /// Like [`Engine::load`], for a step.
    pub async fn load_step(&self, path: &Path) -> Result<StepPlugin, EngineError> {
        self.load_from(
            Location {
                path: path.to_owned(),
                bytes: None,
            },
            Some(Kind::Step),
        )
        .await?
        .into_step()
    }

    /// Like [`Engine::load`], for a sink or a step.
    pub async fn load_any(&self, path: &Path) -> Result<AnyPlugin, EngineError> {
        self.load_from(
            Location {
                path: path.to_owned(),
                bytes: None,
            },
            None,
        )
        .await
    }

    /// Loads a plugin that is inside the host's binary. It passes the same checks as a file, and
    /// runs in the same sandbox.
    pub async fn load_built_in(
        &self,
        name: &str,
        component: &'static [u8],
    ) -> Result<Plugin, EngineError> {
        self.load_from(
            Location {
                path: format!("{name}.wasm").into(),
                bytes: Some(component.into()),
            },
            Some(Kind::Sink),
        )
        .await?
        .into_sink()
    }

    /// Like [`Engine::load_any`], for a file that is not on disk yet.
    pub async fn load_bytes(
        &self,
        name: &str,
        component: Vec<u8>,
    ) -> Result<AnyPlugin, EngineError> {
        self.load_from(
            Location {
                path: format!("{name}.wasm").into(),
                bytes: Some(component.into()),
            },
            None,
        )
        .await
    }

    async fn load_from(
        &self,
        location: Location,
        wanted: Option<Kind>,
    ) -> Result<AnyPlugin, EngineError> {
        let Some(fallback) = &self.shared.fallback else {
            return self.load_here(location, wanted).await;
        };
        match self.load_here(location.clone(), wanted).await {
            Err(error) if error.code() == codes::PLUGIN_COMPILE => {
                Self::new(fallback.clone())?
                    .load_here(location, wanted)
                    .await
            }
            loaded => loaded,
        }
    }

    async fn load_here(
        &self,
        location: Location,
        wanted: Option<Kind>,
    ) -> Result<AnyPlugin, EngineError> {
        let path = &location.path;
        let name = stem_of(path);
        if let Some(factory) = name.and_then(|name| self.shared.natives.get(&name)) {
            return Plugin::describe(
                component::read(&location, wanted)?.0,
                Maker::Native(self.shared.wasm.clone(), factory),
            )
            .await
            .map(AnyPlugin::Sink);
        }
        let engine = self.clone();
        let file = location.clone();
        let compiled = tokio::task::spawn_blocking(move || engine.compile(&file, wanted));
        let (inspection, component) = compiled.await.map_err(|error| {
            EngineError::load(
                codes::PLUGIN_COMPILE,
                path.display(),
                format!("the compiler failed: {error}"),
            )
        })??;
        let subject = path.display();
        let pre = self
            .shared
            .linker
            .instantiate_pre(&component)
            .map_err(|error| {
                EngineError::load(
                    codes::PLUGIN_IMPORT,
                    subject,
                    format!("an import cannot be satisfied: {error:#}"),
                )
            })?;
        let contract = inspection.contract;
        match inspection.kind {
            Kind::Sink => Plugin::describe(inspection, Maker::Wasm(pre, contract))
                .await
                .map(AnyPlugin::Sink),
            Kind::Step => StepPlugin::describe(inspection, pre)
                .await
                .map(AnyPlugin::Step),
        }
    }

    /// Loads every `.wasm` file of a folder, in the order of their names. A file that is no plugin
    /// is an entry with its error; the others can be used. Fails only if the folder itself cannot
    /// be read.
    pub async fn discover(
        &self,
        folder: &Path,
    ) -> Result<Vec<(String, Result<AnyPlugin, EngineError>)>, EngineError> {
        let fail = |error: std::io::Error| {
            EngineError::load(
                codes::PLUGIN_FOLDER,
                folder.display(),
                format!("it cannot be read: {error}"),
            )
        };
        let mut paths = Vec::new();
        for entry in fs::read_dir(folder).map_err(fail)? {
            let path = entry.map_err(fail)?.path();
            if path
                .extension()
                .is_some_and(|ext| ext.eq_ignore_ascii_case("wasm"))
            {
                paths.push(path);
            }
        }
        paths.sort();
        let mut found = Vec::with_capacity(paths.len());
        for path in paths {
            let stem = path
                .file_stem()
                .map(|stem| stem.to_string_lossy().into_owned())
                .unwrap_or_default();
            found.push((stem, self.load_any(&path).await));
        }
        Ok(found)
    }

    fn compile(
        &self,
        location: &Location,
        wanted: Option<Kind>,
    ) -> Result<(Inspection, Component), EngineError> {
        let (inspection, bytes) = component::read(location, wanted)?;
        let is_module = wasmparser::Parser::is_core_wasm(&bytes);
        let key = if is_module {
            preview1::cache_key(&inspection.digest)
        } else {
            inspection.digest
        };
        if let Some(component) = self
            .shared
            .cache
            .as_ref()
            .and_then(|cache| cache.load(&self.shared.wasm, &key))
        {
            return Ok((inspection, component));
        }
        let refuse = |(code, message): (Code, String)| {
            EngineError::load(code, location.path.display(), message)
        };
        let bytes = match is_module {
            true => preview1::wrap(bytes.into_owned(), inspection.contract.export())
                .map_err(refuse)?
                .into(),
            false => bytes,
        };
        let component = Component::from_binary(&self.shared.wasm, &bytes).map_err(|error| {
            let other = || {
                (
                    codes::PLUGIN_COMPILE,
                    format!("it cannot be compiled: {error:#}"),
                )
            };
            refuse(
                wasi_0_3::check_component(&bytes)
                    .err()
                    .unwrap_or_else(other),
            )
        })?;
        if let Some(cache) = &self.shared.cache {
            cache.store(&key, &component);
        }
        Ok((inspection, component))
    }
}

fn config(compiler: Compiler) -> wasmtime::Config {
    let mut config = wasmtime::Config::new();
    if compiler == Compiler::Quick {
        config.strategy(wasmtime::Strategy::Winch);
    }
    config.epoch_interruption(true);
    config.parallel_compilation(true);
    // WASI 0.2 plugins do not need it, and a call costs a quarter as much without it.
    config.concurrency_support(false);
    if std::env::var_os("WEIR_PERF_MAP").is_some() {
        config.profiler(wasmtime::ProfilingStrategy::PerfMap);
    }
    // By default each memory reserves 4 GiB of addresses, which saves a check at each access. The
    // heap of collected objects follows these settings.
    if address_space_limit().is_some() {
        config
            .memory_reservation(0)
            .memory_reservation_for_growth(SPARE_ADDRESS_BYTES)
            .memory_guard_size(GUARD_BYTES);
    }
    config
}

pub(crate) fn linker(wasm: &wasmtime::Engine) -> wasmtime::Result<Linker<State>> {
    let mut linker = Linker::new(wasm);
    wasmtime_wasi::p2::add_to_linker_async(&mut linker)?;
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(&mut linker)?;
    OwnImports::add_to_linker::<_, HasSelf<_>>(&mut linker, |state| state)?;
    tls::add_to_linker(&mut linker)?;
    // The rest replaces functions of wasmtime's.
    linker.allow_shadowing(true);
    file::add_to_linker(&mut linker)?;
    http::add_to_linker(&mut linker)?;
    single_files::add_to_linker(&mut linker)?;
    sqlite_lock::add_to_linker(&mut linker)?;
    tcp::add_to_linker(&mut linker)?;
    linker.allow_shadowing(false);
    Ok(linker)
}

/// Advances the engine's epoch, so that running plugins yield to time-outs and other work.
fn tick(wasm: &wasmtime::Engine) -> std::io::Result<()> {
    let weak = wasm.weak();
    std::thread::Builder::new()
        .name("weir-epoch".to_owned())
        .spawn(move || {
            loop {
                std::thread::sleep(EPOCH_TICK);
                match weak.upgrade() {
                    Some(engine) => engine.increment_epoch(),
                    None => return,
                }
            }
        })?;
    Ok(())
}
