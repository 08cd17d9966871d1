//! A loaded sink plugin, which opens instances.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use weir_records::migration::{CopyState, Outcome, Request};
use weir_records::schema::{Schema, Wanted};
use weir_records::sink::close_after;
use weir_records::{
    Call, Committer, Description, Guarantee, Need, OpenRequest, PluginError, Profile, Role, Sender,
    SinkInstance, Writer, codes,
};

use weir_protocol::Hash;

use crate::bindings::{Exports, Maker, RawDescription};
use crate::capabilities::{self, Grants, MissingGrant};
use crate::component::{self, Inspection};
use crate::engine::linker;
use crate::error::EngineError;
use crate::imports::faults;
use crate::imports::findings::{EARLIER_RUNS, EarlierRunSearch};
use crate::imports::log::{Echoes, Origin};
use crate::imports::table::{self, TableFacts};
use crate::imports::versions;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::limits::{
    DESCRIBE_LIMIT, Limits, MAX_DESCRIPTION_ITEMS, MAX_DOCUMENTATION_BYTES, MAX_FORMAT_BYTES,
    MAX_NAME_BYTES, MAX_OTHER_NAMES, MAX_SCHEMA_BYTES, MAX_SUMMARY_BYTES, MAX_TARGET_BYTES,
};
use crate::names::is_name;
use crate::unordered::Unordered;
use crate::version::Contract;

/// A loaded sink plugin with its description. Cheap to clone.
#[derive(Clone)]
pub struct Plugin {
    shared: Arc<Shared>,
    /// See [`Plugin::with_schemas`].
    schemas: Option<Vec<Arc<Schema>>>,
    table: Arc<TableFacts>,
}

/// The answers of a probe.
#[derive(Debug)]
pub struct Probed {
    /// Its profile.
    pub profile: Profile,
    /// The statements that a writer would run.
    pub statements: Vec<String>,
    /// The reason for each of the [first records](TableFacts::first_records) that a writer would
    /// reject, by its index.
    pub rejected: BTreeMap<u32, String>,
}

struct Shared {
    inspection: Inspection,
    description: Description,
    /// The error is that of a plugin which could not be loaded; see [`Plugin::stand_in`].
    maker: Result<Maker, EngineError>,
    /// Makes instances that can be interrupted. Only a conformance suite asks for it.
    interruptible: OnceLock<Result<Maker, String>>,
    exports_timer: bool,
    is_table: bool,
    echoes: Arc<Echoes>,
}

impl fmt::Debug for Plugin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Plugin")
            .field("inspection", &self.shared.inspection)
            .finish_non_exhaustive()
    }
}

impl Plugin {
    /// Calls `describe` in a temporary instance without grants.
    pub(crate) async fn describe(
        inspection: Inspection,
        maker: Maker,
    ) -> Result<Self, EngineError> {
        let mut instance = start_to_describe(&maker, &inspection.name).await?;
        let description = described(&mut instance).await?;
        let exports_timer = instance.has_timer();
        let is_table = instance.target().is_some();
        drop(instance); // It was granted nothing, so it has nothing under way.
        Ok(Self::new(
            inspection,
            description,
            Ok(maker),
            exports_timer,
            is_table,
        ))
    }

    /// Takes the place of the plugin `name` in the file at `path`, which the engine has refused with
    /// `error`. It accepts any config, and fails to open. So a pipeline can still finish the pending
    /// commits of its other sinks.
    pub fn stand_in(name: &str, path: &Path, error: EngineError) -> Self {
        let bytes = component::read_bounded(path).unwrap_or_default();
        let inspection = Inspection {
            path: path.to_owned(),
            built_in: false,
            name: name.to_owned(),
            bytes: bytes.len() as u64,
            digest: Hash::of(&bytes),
            kind: Kind::Sink,
            contract: Contract::Sink,
            imports: Vec::new(),
        };
        let description = Description {
            name: name.to_owned(),
            version: String::new(),
            summary: String::new(),
            documentation: String::new(),
            config_schema: serde_json::json!({ "type": "object" }),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: Vec::new(),
            needs: Vec::new(),
        };
        Self::new(inspection, description, Err(error), false, false)
    }

    fn new(
        inspection: Inspection,
        description: Description,
        maker: Result<Maker, EngineError>,
        exports_timer: bool,
        is_table: bool,
    ) -> Self {
        Self {
            shared: Arc::new(Shared {
                inspection,
                description,
                maker,
                interruptible: OnceLock::new(),
                exports_timer,
                is_table,
                echoes: Arc::default(),
            }),
            schemas: None,
            table: Arc::default(),
        }
    }

    fn maker(&self) -> Result<&Maker, PluginError> {
        self.shared.maker.as_ref().map_err(|error| {
            PluginError::new(self.name(), Call::Start, error.code(), error.to_string())
        })
    }

    /// For records that can have types. `open` sees the schemas of the `next` ones.
    #[must_use]
    pub fn with_schemas(&self, next: Vec<Arc<Schema>>) -> Self {
        Self {
            schemas: Some(next),
            ..self.clone()
        }
    }

    /// With the answers for `weir:table`.
    #[must_use]
    pub fn with_table(&self, facts: TableFacts) -> Self {
        Self {
            table: facts.into(),
            ..self.clone()
        }
    }

    /// With records for a probe to try.
    #[must_use]
    pub fn with_first_records(&self, first_records: Vec<Vec<u8>>) -> Self {
        self.with_table(TableFacts {
            first_records,
            ..TableFacts::clone(&self.table)
        })
    }

    /// With a request to look for signs of an earlier run in `open`.
    #[must_use]
    pub fn searching(&self, search: Arc<EarlierRunSearch>) -> Self {
        self.with_table(TableFacts {
            earlier_run: Some(search),
            ..TableFacts::clone(&self.table)
        })
    }

    /// For instances that get no records, and so are not offered a version field.
    #[must_use]
    pub fn only_to_commit(&self) -> Self {
        let mut facts = TableFacts::clone(&self.table);
        facts
            .version
            .iter_mut()
            .for_each(|it| it.is_offered = false);
        self.with_table(facts)
    }

    /// Whether it exports `weir:table/target`, so that the host checks and converts its records.
    pub fn is_table(&self) -> bool {
        self.shared.is_table
    }

    /// Whether it is a table sink, or imports `weir:table/versions`.
    pub fn may_take_version(&self) -> bool {
        self.is_table()
            || self
                .inspection()
                .imports
                .iter()
                .any(|it| it == versions::INTERFACE)
    }

    /// Whether it is a table sink, or imports `weir:table/earlier-runs`.
    pub fn finds_earlier_runs(&self) -> bool {
        self.is_table()
            || self
                .inspection()
                .imports
                .iter()
                .any(|it| it == EARLIER_RUNS)
    }

    /// Whether it imports `weir:table`.
    pub fn knows_tables(&self) -> bool {
        self.inspection()
            .imports
            .iter()
            .any(|import| import == table::INTERFACE)
    }

    /// Calls `describe` twice in a new instance without grants. The contract requires both results
    /// to equal [`Plugin::description`].
    pub async fn describe_again(&self) -> Result<[Description; 2], PluginError> {
        let mut instance = start_to_describe(self.maker()?, self.name()).await?;
        Ok([
            described(&mut instance).await?,
            described(&mut instance).await?,
        ])
    }

    /// Its name: the stem of its file.
    pub fn name(&self) -> &str {
        &self.shared.inspection.name
    }

    /// The validated result of `describe`.
    pub fn description(&self) -> &Description {
        &self.shared.description
    }

    /// Whether it exports `weir:timer`.
    pub fn exports_timer(&self) -> bool {
        self.shared.exports_timer
    }

    /// Whether it exports `weir:deferred/sender`. It then has senders instead of writers and
    /// committers.
    pub fn is_deferred(&self) -> bool {
        self.shared.description.guarantee == Guarantee::Deferred
    }

    /// The facts read from its file.
    pub fn inspection(&self) -> &Inspection {
        &self.shared.inspection
    }

    /// The SHA-256 of its file.
    pub fn digest(&self) -> Hash {
        self.shared.inspection.digest
    }

    /// Whether a lane's next epoch must get no batch until the precommit of this one has returned.
    pub fn needs_ordered_epochs(&self) -> bool {
        self.shared
            .description
            .needs
            .iter()
            .any(|need| need.name == capabilities::ORDERED_EPOCHS)
    }

    /// The interfaces that it needs or imports without a grant, each with a remedy.
    pub fn missing_grants(&self, grants: &Grants) -> Vec<MissingGrant> {
        capabilities::missing(
            &self.shared.description,
            &self.shared.inspection.imports,
            grants,
        )
    }

    /// Asks a probe whether the target would accept this sink. Writes nothing at the target.
    pub async fn probe(
        &self,
        request: &OpenRequest,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Profile, PluginError> {
        Ok(self.plan(request, grants, limits).await?.profile)
    }

    /// The same, with what a writer would do.
    pub async fn plan(
        &self,
        request: &OpenRequest,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Probed, PluginError> {
        let (mut instance, profile) = self
            .open(self.maker()?, request, Role::Probe, grants, limits)
            .await?;
        let said = instance.schemas().map(|own| {
            (
                std::mem::take(&mut own.statements),
                std::mem::take(&mut own.table.rejected),
            )
        });
        let (statements, rejected) = said.unwrap_or_default();
        Box::new(instance).close().await?;
        Ok(Probed {
            profile,
            statements,
            rejected,
        })
    }

    /// Opens a writer for one lane of one sink.
    pub async fn open_writer(
        &self,
        request: &OpenRequest,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Writer, PluginError> {
        let (instance, profile) = self
            .open(self.maker()?, request, Role::Writer, grants, limits)
            .await?;
        Ok(Writer::new(Box::new(instance), profile, request))
    }

    /// Opens a committer for one sink.
    pub async fn open_committer(
        &self,
        request: &OpenRequest,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Committer, PluginError> {
        let (instance, profile) = self
            .open(self.maker()?, request, Role::Committer, grants, limits)
            .await?;
        Ok(Committer::new(
            Box::new(instance),
            profile,
            request,
            self.shared.description.handle_formats.clone(),
        ))
    }

    /// A name of its target, as a ledger or a checkpoint may keep it. A built-in sink puts no
    /// password there, so a table that is called like one keeps its name.
    pub fn stored_name(&self, name: &str) -> String {
        if self.inspection().built_in {
            name.to_owned()
        } else {
            weir_records::secrets::hide_in_name(name)
        }
    }

    /// Opens the sender of a deferred sink, in the role of a committer.
    pub async fn open_sender(
        &self,
        request: &OpenRequest,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Sender, PluginError> {
        let (instance, profile) = self
            .open(self.maker()?, request, Role::Committer, grants, limits)
            .await?;
        Ok(Sender::new(Box::new(instance), profile))
    }

    /// Lets a temporary committer change the table for a migration. `schemas` are the previous
    /// one, if it is known, and the new one.
    pub async fn migrate(
        &self,
        request: &OpenRequest,
        (grants, limits): (&Grants, &Limits),
        schemas: Vec<Arc<Schema>>,
        migration: Request,
    ) -> Result<Outcome, PluginError> {
        let (mut instance, _) = self
            .open(self.maker()?, request, Role::Committer, grants, limits)
            .await?;
        let outcome = instance.migrate(schemas, migration).await;
        let closed = Box::new(instance).close().await;
        outcome.and_then(|outcome| closed.map(|()| outcome))
    }

    /// Asks a temporary committer whether its table is a copy, and how to move that table aside
    /// under a name that ends in `suffix`. Writes nothing at the target.
    pub async fn copy_state(
        &self,
        request: &OpenRequest,
        (grants, limits): (&Grants, &Limits),
        suffix: &str,
    ) -> Result<CopyState, PluginError> {
        let (mut instance, profile) = self
            .open(self.maker()?, request, Role::Committer, grants, limits)
            .await?;
        let state = if profile.table.keeps_copy {
            instance.copy_state(suffix.to_owned()).await
        } else {
            Ok(CopyState::NoCopy)
        };
        let closed = Box::new(instance).close().await;
        state.and_then(|state| closed.map(|()| state))
    }

    /// Opens a committer to read the sink's table. Returns `None` if the sink cannot do that.
    pub async fn open_reader(
        &self,
        request: &OpenRequest,
        (grants, limits): (&Grants, &Limits),
    ) -> Result<Option<crate::TableReader>, PluginError> {
        let (mut instance, profile) = self
            .open(self.maker()?, request, Role::Committer, grants, limits)
            .await?;
        Ok(instance.stored().await?.map(|table| crate::TableReader {
            instance,
            table,
            keeps_copy: profile.table.keeps_copy,
        }))
    }

    /// Opens an instance for a conformance suite: of any role, to be called in any order, and to be
    /// interrupted.
    pub async fn open_unordered(
        &self,
        request: &OpenRequest,
        role: Role,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Unordered, PluginError> {
        let plain = self.maker()?;
        let maker = self
            .shared
            .interruptible
            .get_or_init(|| interruptible(plain).map_err(|error| format!("{error:#}")));
        let maker = maker.as_ref().map_err(|error| {
            PluginError::new(self.name(), Call::Start, codes::PLUGIN_START, error.clone())
        })?;
        let (instance, profile) = self.open(maker, request, role, grants, limits).await?;
        Ok(Unordered::new(instance, profile))
    }

    /// Whether it stores whole records by the key of their schema, as the SDKs' pattern `changes`
    /// does.
    fn has_pattern_changes(&self, profile: &Profile) -> bool {
        let description = self.description();
        !self.is_table()
            && description.guarantee == Guarantee::Idempotent
            && description
                .config_schema
                .pointer("/properties/deleted")
                .is_some()
            && profile.schemas == Wanted::Keys
    }

    async fn open(
        &self,
        maker: &Maker,
        request: &OpenRequest,
        role: Role,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<(Instance, Profile), PluginError> {
        let origin = Origin {
            plugin: self.name().to_owned(),
            pipeline: request.pipeline.to_string(),
            sink: request.sink.to_string(),
            lane: if role == Role::Writer {
                request.lane.0
            } else {
                0
            },
            role: role.as_str(),
            echoes: self.shared.echoes.clone(),
        };
        let mut instance: Instance = Instance::start(maker, origin, grants, limits).await?;
        if let Some((own, next)) = instance.schemas().zip(self.schemas.clone()) {
            own.are_offered = true;
            instance.announce(next);
        }
        if let Some(own) = instance.schemas() {
            own.table.facts = self.table.clone();
            own.table.first_header = request.input.columns.clone().into();
        }
        let opened = instance.open(request, role).await;
        let checked = opened.and_then(|profile| {
            check_profile(&profile)
                .map_err(|what| instance.broke(Call::Open, codes::PLUGIN_PROFILE, what))?;
            Ok(profile)
        });
        match checked {
            Ok(mut profile) => {
                if self.has_pattern_changes(&profile) {
                    profile.table.keeps_copy |= instance.guard(request, role);
                    profile.ends = true;
                }
                Ok((instance, profile))
            }
            Err(error) => Err(close_after(Box::new(instance), error).await),
        }
    }
}

/// Links the same component to functions that count its writes.
fn interruptible(maker: &Maker) -> wasmtime::Result<Maker> {
    let Maker::Wasm(pre, contract) = maker else {
        return Ok(maker.clone());
    };
    let mut linker = linker(pre.engine())?;
    faults::add_to_linker(&mut linker)?;
    Ok(Maker::Wasm(
        linker.instantiate_pre(pre.component())?,
        *contract,
    ))
}

/// Starts an instance without grants.
pub(crate) async fn start_to_describe<G: Exports>(
    maker: &G::Maker,
    plugin: &str,
) -> Result<Instance<G>, PluginError> {
    let limits = Limits {
        call: DESCRIBE_LIMIT,
        ..Limits::default()
    };
    Instance::start(
        maker,
        Origin::describing(plugin),
        &Grants::default(),
        &limits,
    )
    .await
}

async fn described(instance: &mut Instance) -> Result<Description, PluginError> {
    let raw = instance.describe().await?;
    let is_table = instance.target().is_some();
    check_description(raw)
        .and_then(|mut description| {
            if let Some(schema) = description
                .config_schema
                .as_object_mut()
                .filter(|_| is_table)
            {
                weir_rows::add_options_to_schema(schema)?;
            }
            Ok(description)
        })
        .map_err(|what| instance.broke(Call::Describe, codes::PLUGIN_DESCRIPTION, what))
}

fn check_description(raw: RawDescription) -> Result<Description, String> {
    let config_schema = check_texts(
        &raw.name,
        &raw.version,
        &raw.summary,
        &raw.documentation,
        &raw.config_schema,
    )?;
    if raw.handle_formats.is_empty() {
        return Err(
            "it lists no handle format, so nothing that it prepares could be committed".to_owned(),
        );
    }
    if raw.handle_formats.len() > MAX_DESCRIPTION_ITEMS || raw.needs.len() > MAX_DESCRIPTION_ITEMS {
        return Err(format!(
            "it lists more than {MAX_DESCRIPTION_ITEMS} handle formats or entries in `needs`"
        ));
    }
    for format in &raw.handle_formats {
        bounded("handle format", format, MAX_FORMAT_BYTES)?;
        if format.is_empty() || !format.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(
                "a handle format is empty, or has characters other than printable ASCII".to_owned(),
            );
        }
    }
    for (name, why) in &raw.needs {
        bounded("need", name, MAX_SUMMARY_BYTES)?;
        bounded("need", why, MAX_SUMMARY_BYTES)?;
        if name.is_empty()
            || name.contains('@')
            || name.chars().any(char::is_control)
            || why.chars().any(char::is_control)
        {
            return Err(
                "each entry in `needs` must have an interface name without a version, and a \
                 one-line reason"
                    .to_owned(),
            );
        }
    }
    Ok(Description {
        name: raw.name,
        version: raw.version,
        summary: raw.summary,
        documentation: weir_records::text::clean(&raw.documentation, MAX_DOCUMENTATION_BYTES),
        config_schema,
        guarantee: raw.guarantee,
        handle_formats: raw.handle_formats,
        needs: raw
            .needs
            .into_iter()
            .map(|(name, why)| Need { name, why })
            .collect(),
    })
}

/// Checks the part of a description that sinks and steps share. Returns the parsed schema.
pub(crate) fn check_texts(
    name: &str,
    version: &str,
    summary: &str,
    documentation: &str,
    config_schema: &str,
) -> Result<serde_json::Value, String> {
    bounded("name", name, MAX_NAME_BYTES)?;
    if !is_name(name, MAX_NAME_BYTES) {
        return Err("its name is not `[a-z0-9][a-z0-9_-]*`".to_owned());
    }
    bounded("version", version, MAX_NAME_BYTES)?;
    bounded("summary", summary, MAX_SUMMARY_BYTES)?;
    bounded("documentation", documentation, MAX_DOCUMENTATION_BYTES)?;
    bounded("config-schema", config_schema, MAX_SCHEMA_BYTES)?;
    for (what, text) in [("version", version), ("summary", summary)] {
        if text.trim().is_empty() || text.chars().any(char::is_control) {
            return Err(format!("its {what} is not one line of text"));
        }
    }
    let config_schema: serde_json::Value = serde_json::from_str(config_schema)
        .map_err(|error| format!("its config-schema is not JSON: {error}"))?;
    if !config_schema.is_object() {
        return Err("its config-schema is not a JSON object".to_owned());
    }
    Ok(config_schema)
}

fn check_profile(profile: &Profile) -> Result<(), String> {
    let others = profile
        .also_known_as
        .iter()
        .map(|name| ("a name under also-known-as", name));
    for (what, name) in std::iter::once(("the target", &profile.target)).chain(others) {
        if name.is_empty() || name.chars().any(char::is_control) {
            return Err(format!(
                "{what} in its profile is empty, or not one line of text"
            ));
        }
        if name.len() > MAX_TARGET_BYTES {
            return Err(format!(
                "{what} in its profile is longer than {MAX_TARGET_BYTES} bytes"
            ));
        }
    }
    if profile.also_known_as.len() > MAX_OTHER_NAMES {
        return Err(format!(
            "its profile has more than {MAX_OTHER_NAMES} names under also-known-as"
        ));
    }
    if profile
        .prepared_lifetime
        .is_some_and(|lifetime| lifetime.is_zero())
    {
        return Err("its profile says that a prepared transaction expires after 0 s".to_owned());
    }
    Ok(())
}

fn bounded(what: &str, text: &str, limit: usize) -> Result<(), String> {
    if text.len() > limit {
        Err(format!("its {what} is longer than {limit} bytes"))
    } else {
        Ok(())
    }
}
