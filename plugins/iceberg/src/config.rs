//! The sink's keys. Users read their doc comments in the schema.

use std::collections::BTreeMap;
use std::rc::Rc;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_s3::{Credentials, Encryption};
use weir_s3_link::Limits;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;
use weir_sdk::files::table::Field;
use weir_sdk::files::{Keys, Settings};
use weir_sdk::formats::names::Matcher;
use weir_sdk::schema::{self, Column, Schema};
use weir_sdk::{Error, Input, Profile, Setup};
use weir_table::model::{self, Keeper};
use weir_table::{Unknown, ddl};

use crate::catalog::Catalog;
use crate::login::{Login, RawLogin};
use crate::model::{Statements, quoted};
use crate::session::Session;
use crate::store::Store;
use crate::table::Table;
use crate::transform::Transform;

/// A commit must find them all within its call.
const MAX_FILES: usize = 50_000;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Apache Iceberg sink", transform = only_keys_of_tables)]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-needs-fields" = true, "x-weir-reach" = {
    "http": ["/catalog", "/endpoint", "/login/token_url", "/credentials/sts", "/credentials/url", "/credentials/instance_url"],
    "files": ["/login/token_file", "/credentials/file", "/credentials/token_file"],
}))]
#[schemars(extend("x-weir-first-config" = { "catalog": "http://localhost:8181", "table": "shop.NAME", "endpoint": "http://localhost:9000" }))]
#[schemars(extend("x-weir-adds" = { "what": "snapshots", "most_a_day": 1000, "joins_lanes": true }))]
pub(crate) struct Raw {
    /// The URL of the REST catalog, without `/v1`.
    #[schemars(extend("examples" = ["https://catalog.example:8181/api/catalog"]))]
    catalog: String,
    /// The warehouse, if the catalog has several. For Glue it is the account's id, and for S3
    /// Tables the bucket's ARN.
    warehouse: Option<String>,
    /// How to authenticate to the catalog: with a token, OAuth2 client credentials, or an AWS
    /// signature.
    login: Option<RawLogin>,
    /// Additional headers for each request to the catalog.
    #[schemars(extend("examples" = [{ "Polaris-Realm": "shop" }]))]
    headers: Option<BTreeMap<String, String>>,
    /// The part of the catalog's URL paths after `/v1`. Set it if the catalog does not report it.
    prefix: Option<String>,
    /// The table, as `namespace.table`. If one of the names contains a dot, write the names as a
    /// list.
    #[schemars(extend("examples" = ["sales.orders"]))]
    table: Name,
    /// Create the table and its namespace if they are missing. It is on by default if `columns` is
    /// set.
    create: Option<bool>,
    /// Add an optional column for each new field in the records' types. If `columns` is set, the
    /// sink by default adds only the columns that it lists.
    add_columns: Option<bool>,
    #[serde(flatten)]
    model: model::Keys,
    /// For a new table: the partition fields. Each is a column, or a `year`, `month`, `day`,
    /// `hour`, `bucket` or `truncate` transform of a column.
    #[schemars(extend("examples" = [["day(created)", "bucket(16, id)"]]))]
    partition_by: Option<Vec<String>>,
    /// For a new table: its properties.
    #[schemars(extend("examples" = [{ "format-version": "3" }]))]
    properties: Option<BTreeMap<String, String>>,
    /// For a new table: its folder, such as `s3://lake/orders`. By default, the catalog chooses it.
    location: Option<String>,
    /// The region of the object store. By default, the catalog provides it.
    region: Option<String>,
    /// The URL of an object store other than AWS S3. By default, the catalog provides it.
    endpoint: Option<String>,
    /// With `endpoint`: put the bucket's name in the host name (virtual-hosted style) instead of
    /// the path.
    bucket_in_host: Option<bool>,
    /// The credentials for the object store and for `login.aws`. Without them, the sink requests
    /// access keys from the catalog.
    credentials: Option<Credentials>,
    /// The server-side encryption to request. Without this option, the catalog's setting or the
    /// bucket's default applies.
    encryption: Option<Encryption>,
    /// The id or ARN of a KMS key, for `encryption: aws:kms` or `aws:kms:dsse`.
    kms_key: Option<String>,
    #[serde(flatten)]
    files: Keys,
    /// The memory that one writer may use for open files. Above this limit, the sink closes the
    /// largest files early. Set the sink's `limits.memory` to at least twice this size plus 64 MiB.
    #[schemars(range(min = 1 << 20, max = 1 << 30), extend("default" = Limits::DEFAULT.buffer_bytes))]
    buffer_bytes: Option<usize>,
    /// The age at which your table maintenance removes orphan files.
    #[schemars(extend("default" = "3d"))]
    orphans_after: Option<Duration>,
    /// The age at which your table maintenance expires snapshots.
    #[schemars(extend("default" = "5d"))]
    labels_kept: Option<Duration>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(untagged)]
enum Name {
    Dotted(String),
    Levels(Vec<String>),
}

fn only_keys_of_tables(schema: &mut schemars::Schema) {
    if let Some(keys) = schema
        .get_mut("properties")
        .and_then(|keys| keys.as_object_mut())
    {
        keys.retain(|key, _| !Keys::NOT_FOR_TABLES.contains(&key.as_str()));
    }
    for (key, text) in [
        (
            "columns",
            "The names and types of the columns to create or add. By default, the sink uses the \
             types of the records.",
        ),
        (
            "roll_bytes",
            "Start a new file when a file has reached this many bytes. By default, the sink uses \
             the target file size in the table's properties.",
        ),
        (
            "time_unit",
            "The unit of a number in a date or timestamp column, counted from 1970. Without this \
             option, such a column rejects numbers.",
        ),
        (
            "time_zone",
            "The time zone of text that has no offset, in a `timestamptz` column. The default is \
             UTC.",
        ),
    ] {
        schema
            .pointer_mut(&format!("/properties/{key}/description"))
            .into_iter()
            .for_each(|old| *old = text.into());
    }
}

/// The checked keys that writers use.
pub(crate) struct Config {
    pub(crate) input: Input,
    pub(crate) files: Settings,
    pub(crate) limits: Limits,
    /// The key `columns`.
    declared: Option<Rc<Schema>>,
    /// Whether the records' own types count.
    takes_own_types: bool,
    pub(crate) ignores_unknown: bool,
    pub(crate) ddl: ddl::Keys,
    model: model::Keys,
    /// The table's name in SQL.
    relation: String,
    /// Each with the name of its column.
    pub(crate) partition_by: Vec<(Transform, String)>,
    pub(crate) properties: BTreeMap<String, String>,
    pub(crate) location: Option<String>,
}

impl Raw {
    pub(crate) fn check(self, setup: &Setup) -> Result<(Config, Catalog, Store, Profile), Error> {
        let levels: Vec<_> = match self.table {
            Name::Dotted(name) => name.split('.').map(str::to_owned).collect(),
            Name::Levels(levels) => levels,
        };
        let relation = Vec::from_iter(levels.iter().map(|name| quoted(name))).join(".");
        let url = self.catalog.trim_end_matches('/');
        let login = Login::new(
            self.login.unwrap_or_default(),
            url,
            self.credentials.as_ref().zip(self.region.as_deref()),
        )?;
        let session = Session::new(login, self.headers.unwrap_or_default())?;
        let catalog = Catalog::new(url, self.warehouse, self.prefix, levels, session)?;
        let Self {
            region,
            endpoint,
            bucket_in_host,
            encryption,
            kms_key,
            ..
        } = self;
        let (url, credentials) = Default::default();
        let keys = weir_s3::Config {
            url,
            credentials,
            region,
            endpoint,
            bucket_in_host,
            encryption,
            kms_key,
            acl: None,
            expected_owner: None,
        };
        let (files, declared) = self.files.check_for_table()?;
        let declared = Some(Rc::new(declared)).filter(|declared| declared.id() != 0);
        let ignores_unknown = files.options(&setup.input).rules.unknown_fields == Unknown::Ignore;
        let config = Config {
            input: setup.input.clone(),
            files: files.with_renamed(self.model.renamed.clone()),
            limits: Limits {
                buffer_bytes: self.buffer_bytes.unwrap_or(Limits::DEFAULT.buffer_bytes),
                files: MAX_FILES,
                ..Limits::DEFAULT
            },
            ddl: ddl::Keys::new(
                self.create.unwrap_or(declared.is_some()),
                self.add_columns.unwrap_or(declared.is_some()),
            ),
            // With `unknown_fields: ignore`, `columns` chooses some of the fields.
            takes_own_types: declared.is_none()
                || self.add_columns == Some(true) && !ignores_unknown,
            ignores_unknown,
            model: self.model,
            relation,
            declared,
            partition_by: self
                .partition_by
                .iter()
                .flatten()
                .map(|text| Transform::parse_term(text))
                .collect::<Result<_, _>>()?,
            properties: self.properties.unwrap_or_default(),
            location: self.location,
        };
        // It needs no time to settle: an abort stops each late commit, and any other late request
        // leaves an orphan.
        let profile = Profile {
            ends: true,
            max_batch_bytes: Settings::LARGE_BATCH_BYTES,
            prepared_lifetime_s: Some(seconds("orphans_after", self.orphans_after, "3d")?),
            labels_kept_s: Some(seconds("labels_kept", self.labels_kept, "5d")?),
            ..Profile::new(catalog.target())
        };
        Ok((
            config,
            catalog,
            Store::new(keys, self.credentials)?,
            profile,
        ))
    }
}

impl Config {
    /// `roll_bytes` goes before the table's own size of files.
    pub(crate) fn files_of(
        &self,
        table @ Table { options, .. }: &Table,
    ) -> Result<Settings, Error> {
        let mut files = self
            .files
            .with_codec(options.codec)?
            .with_renamed(self.renamed(table));
        files.roll_bytes = Some(
            files
                .roll_bytes
                .unwrap_or(options.file_bytes)
                .min(self.limits.file_bytes),
        );
        Ok(files)
    }

    /// Call it in `open`. The flag says whether the records can have types.
    pub(crate) fn keeper(&self, catalog: &Catalog, setup: &Setup) -> (Keeper, bool) {
        schema::table::ask_for_headers();
        let has_types = self.takes_own_types && schema::ask(false) || self.declared.is_some();
        let mut options = self.files.options(&self.input);
        options.ddl = self.ddl;
        options.keys = self.model.clone();
        options.rules.relation = catalog.to_string();
        // A field without a type can then only be judged in each record.
        if self.declared.is_some() || self.ddl.add_columns {
            options.rules.unknown_fields = Unknown::Ignore;
        }
        options.declared.extend(
            self.declared
                .iter()
                .flat_map(|declared| declared.columns())
                .map(|column| column.name.clone()),
        );
        let statements = Statements {
            shown: catalog.to_string(),
            relation: self.relation.clone(),
        };
        (
            Keeper::with_types(has_types, options, statements, setup),
            has_types,
        )
    }

    /// The schemas of the running call, with `columns`.
    pub(crate) fn in_hand(&self) -> Vec<Rc<Schema>> {
        let own = if self.takes_own_types {
            schema::all_in_hand()
        } else {
            Vec::new()
        };
        match &self.declared {
            Some(declared) if own.is_empty() => vec![declared.clone()],
            Some(declared) => own
                .iter()
                .map(|own| own.with_declared(declared).into())
                .collect(),
            None => own,
        }
    }

    /// The table's fields, for records of these types. Types are matched with columns by name.
    pub(crate) fn fields_of(&self, table: &Table, types: &Schema) -> Result<Vec<Field>, Error> {
        let columns: Vec<_> = crate::model::fields(&table.schema)
            .filter_map(|field| field["name"].as_str())
            .collect();
        let matcher = Matcher::new(columns.iter().copied()).with_renamed(&self.renamed(table));
        let places = matcher.pair(&Vec::from_iter(
            types.columns().iter().map(|field| &field.name),
        ));
        let rename = |(field, place): (&Column, Option<usize>)| {
            Some(Column {
                name: (*columns.get(place?)?).to_owned(),
                ..field.clone()
            })
        };
        let renamed = types.columns().iter().zip(places).filter_map(rename);
        crate::schema::fields(&table.schema, &renamed.collect())
    }

    fn renamed(&self, table: &Table) -> BTreeMap<String, String> {
        table
            .renamed
            .clone()
            .into_iter()
            .chain(self.model.renamed.clone())
            .collect()
    }
}

fn seconds(key: &str, time: Option<Duration>, default: &str) -> Result<u32, Error> {
    let time = time.unwrap_or_else(|| Duration(default.into()));
    time.seconds(1..).ok_or_else(|| {
        refused(format!(
            "{key} cannot be {:?}; write a time such as {default}",
            time.0
        ))
    })
}
