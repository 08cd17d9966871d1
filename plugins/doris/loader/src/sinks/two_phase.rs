//! The sink `doris`. It implements the sink contract with one two-phase Stream Load for each
//! transaction.

use weir_sdk::error::{broken, refused};
use weir_sdk::http::{Transport, WasiHttp};
use weir_sdk::migration::stored::StoredTable;
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::schema::table::Fit;
use weir_sdk::schema::{self, Schema};
use weir_sdk::{
    About, Batch, Error, Guarantee, Look, Plugin, Prepared, Profile, Rejection, Role, Setup,
    Transaction, Verdict, Wishes,
};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::config::checked::DorisConfig;
use crate::config::error::DorisConfigError;
use crate::config::keys::Keys;
use crate::encode::rows::EncodedRows;
use crate::sinks::load::StreamLoad;
use crate::sinks::needs::NEEDS;
use crate::sinks::prepared::{HANDLE_FORMAT, Handle};
use crate::sinks::probe::{StorageMode, decoupled};
use crate::sinks::writer::TableWriter;
use crate::table::catalogue::MissingObject;

/// The preferred batch size. It fits one wasi:http write, and is close to Doris's read size.
const BATCH_BYTES: u32 = 1024 * 1024;

/// The sink for a Doris cluster whose back ends store the tables, which supports two-phase commit.
pub struct TwoPhase<T> {
    client: DorisClient<T>,
    /// The table writer. It is `None` in a probe. A committer uses it only for migrations.
    writer: Option<TableWriter>,
    /// Whether Doris has confirmed that its back ends store the tables. Until then, each load
    /// checks the storage mode again.
    is_integrated: bool,
}

impl Plugin for TwoPhase<WasiHttp> {
    const ABOUT: About = About {
        name: "doris",
        summary: "Exactly-once loads into an Apache Doris table: Stream Load with two-phase commit",
        documentation: include_str!("../../../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[HANDLE_FORMAT],
        needs: NEEDS,
    };
    type Config = Keys;

    fn open(keys: Keys, setup: &Setup) -> Result<(Self, Profile), Error> {
        Self::new(keys, setup, WasiHttp)
    }

    fn read_config(json: &str) -> Result<Keys, Error> {
        serde_json::from_str(json).map_err(|error| refused(DorisConfigError::Json(error)))
    }
}

impl<T: Transport> TwoPhase<T> {
    /// Opens the sink in the role that `setup` names. A probe runs all checks, a writer checks that
    /// it can use the target, and a committer sends no request.
    fn new(keys: Keys, setup: &Setup, transport: T) -> Result<(Self, Profile), Error> {
        let config = DorisConfig::check(keys).map_err(refused)?;
        let mut client = DorisClient::new(transport, config, setup.call_limit_ms, setup.lane);
        client.take_version()?;
        let writer = TableWriter::new(&client.config, setup);
        let profile = profile(&client.config);
        let mut sink = Self {
            client,
            writer: None,
            is_integrated: false,
        };
        // A committer must finish pending commits and aborts whatever the pipeline's current input
        // is, so it ignores an error of the writer.
        if setup.role == Role::Committer {
            sink.writer = writer.ok();
            sink.client.look_for_earlier_run()?;
        } else {
            sink.check(writer?, setup)?;
        }
        Ok((sink, profile))
    }

    /// Checks the target when a probe or a writer opens. A writer keeps `writer` for its loads.
    fn check(&mut self, mut writer: TableWriter, setup: &Setup) -> Result<(), Error> {
        let deadline = self.client.start_call();
        writer.set_input(&setup.input, &self.client.config)?;
        if setup.role == Role::Probe {
            self.client.probe_table(&mut writer, setup, deadline)?;
            return if writer.catalogue.missing == Some(MissingObject::Database) {
                Ok(())
            } else {
                self.client.probe_cluster(deadline)
            };
        }
        self.writer = Some(writer);
        let (writer, client) = self.checked_writer(deadline)?;
        writer.open(&client.config, setup).map(drop)
    }

    /// Returns the writer and the client, after refusing a cluster that cannot abort prepared
    /// loads, and refreshing the table's schema.
    fn checked_writer(
        &mut self,
        deadline: CallDeadline,
    ) -> Result<(&mut TableWriter, &mut DorisClient<T>), Error> {
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        if !self.is_integrated {
            match self.client.storage_mode(deadline) {
                Ok(StorageMode::Decoupled) => return Err(decoupled()),
                Ok(StorageMode::Integrated) => self.is_integrated = true,
                Ok(StorageMode::Unclear(_)) | Err(_) => {}
            }
        }
        writer.refresh(&mut self.client, deadline)?;
        Ok((writer, &mut self.client))
    }
}

impl<T: Transport> Look for TwoPhase<T> {
    fn look(&self, schema: &Schema) -> Fit {
        self.writer
            .as_ref()
            .map_or(Fit::Fits, |writer| writer.look(schema))
    }
}

impl<T: Transport> Migrate for TwoPhase<T> {
    fn keeps_copy(&self) -> bool {
        self.writer.as_ref().is_some_and(TableWriter::keeps_copy)
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        writer.migrate(&mut self.client, request)
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        writer.move_aside(&mut self.client, suffix)
    }

    fn stored(&mut self) -> Result<StoredTable, Error> {
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        writer.stored(&mut self.client)
    }

    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error> {
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        writer.read_page(&mut self.client, columns, page)
    }
}

impl<T: Transport> weir_sdk::Sink for TwoPhase<T> {
    /// An open transaction is a load whose body is being sent. Dropping it cuts the request off.
    type Open = StreamLoad<T::Upload>;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        let deadline = self.client.start_call();
        let (writer, client) = self.checked_writer(deadline)?;
        let mut headers = writer.prepare(client, deadline)?;
        headers.push(("two_phase_commit".into(), "true".into()));
        client.begin_stream(&transaction.label, &headers, deadline)
    }

    fn invoke(
        &mut self,
        load: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let deadline = self.client.start_call();
        let writer = self.writer.as_mut().ok_or_else(no_writer)?;
        let schema = schema::of_batch();
        let EncodedRows {
            bytes,
            count,
            rejections,
        } = writer.rows(&mut self.client, schema.as_deref(), batch, deadline)?;
        let load = self.client.write_rows(load, &bytes, count, deadline)?;
        Ok((load, rejections))
    }

    fn precommit(&mut self, load: Self::Open) -> Result<Prepared, Error> {
        let deadline = self.client.start_call();
        self.client.finish_load(load, deadline)
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let deadline = self.client.start_call();
        let handle = Handle::decode(handle)?;
        if handle.label != *label {
            return Err(broken(format!(
                "the handle belongs to {}, not to {label}",
                handle.label
            )));
        }
        self.client.commit(&handle, deadline)
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        let deadline = self.client.start_call();
        self.client.abort(label, deadline)
    }
}

fn no_writer() -> Error {
    broken("this instance is not a writer")
}

/// The profile that the sink reports to the host.
fn profile(config: &DorisConfig) -> Profile {
    Profile {
        ends: true,
        max_batch_bytes: BATCH_BYTES,
        prepared_lifetime_s: Some(config.prepared_lifetime_s),
        settle_ms: config.settle_ms,
        also_known_as: config.other_names(),
        labels_kept_s: Some(config.labels_kept_s),
        ..Profile::new(config.target())
    }
}

#[cfg(test)]
mod tests;
