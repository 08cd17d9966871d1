//! The optional export `weir:table/copy`.

use wasmtime::component::{Instance, TypedFunc};
use weir_contract::stored::{StoredColumn, StoredTable};
use weir_records::migration::{Applied, Outcome, Request};
use weir_records::secrets::hide;
use weir_records::text::clean_line;

use super::generated::exports::weir::table::copy as wit;
use super::{Answer, ErrorKind, RawError, function};
use crate::limits::{MAX_MESSAGE_BYTES, MAX_TABLE_COLUMNS};
use crate::store::PluginStore;
use crate::version::MIGRATION;

type Fallible<T> = (Result<T, wit::Failure>,);

#[derive(Clone, Copy)]
pub(crate) struct Migrations {
    stored: TypedFunc<(), Fallible<wit::StoredTable>>,
    read_page: TypedFunc<(Vec<String>, u32), Fallible<Vec<u8>>>,
    keeps_copy: TypedFunc<(), (bool,)>,
    migrate: TypedFunc<(wit::Request,), Fallible<wit::Outcome>>,
    move_aside: TypedFunc<(String,), Fallible<Option<String>>>,
}

impl Migrations {
    /// Finds the functions in an instance that has the export, and checks their types.
    pub(super) fn find(
        store: &mut PluginStore,
        instance: &Instance,
    ) -> wasmtime::Result<Option<Self>> {
        if instance
            .get_export_index(&mut *store, None, MIGRATION)
            .is_none()
        {
            return Ok(None);
        }
        Ok(Some(Self {
            stored: function(store, instance, MIGRATION, "stored")?.typed(&*store)?,
            read_page: function(store, instance, MIGRATION, "read-page")?.typed(&*store)?,
            keeps_copy: function(store, instance, MIGRATION, "keeps-copy")?.typed(&*store)?,
            migrate: function(store, instance, MIGRATION, "migrate")?.typed(&*store)?,
            move_aside: function(store, instance, MIGRATION, "move-aside")?.typed(&*store)?,
        }))
    }

    pub(crate) async fn keeps_copy(self, store: &mut PluginStore) -> Answer<bool> {
        Ok(Ok(self.keeps_copy.call_async(store, ()).await?.0))
    }

    pub(crate) async fn stored(self, store: &mut PluginStore) -> Answer<StoredTable> {
        let column = |raw: wit::StoredColumn| StoredColumn {
            name: raw.name,
            sql: shown(&raw.sql_type),
            kind: raw.kind.parse().ok(),
            decimals: raw.decimals,
            zone: raw.zone,
        };
        let table = |raw: wit::StoredTable| StoredTable {
            name: shown(&raw.name),
            columns: bounded(raw.columns).into_iter().map(column).collect(),
            key: bounded(raw.key),
            now_ms: raw.now_ms,
            is_replica: raw.is_replica,
        };
        Ok(self
            .stored
            .call_async(store, ())
            .await?
            .0
            .map(table)
            .map_err(error))
    }

    pub(crate) async fn read_page(
        self,
        store: &mut PluginStore,
        request: (Vec<String>, u32),
    ) -> Answer<Vec<u8>> {
        Ok(self
            .read_page
            .call_async(store, request)
            .await?
            .0
            .map_err(error))
    }

    pub(crate) async fn migrate(
        self,
        store: &mut PluginStore,
        request: Request,
    ) -> Answer<Outcome> {
        let request = wit::Request {
            number: request.number,
            defaults: request.defaults,
            removed_earlier: request.removed_earlier,
            may_stop: request.may_stop,
            renamed: request.answers.renamed,
            dropped: request.answers.dropped,
            kept: request.answers.kept,
            columns_at_stop: request.columns_at_stop,
            truncates: request.truncates,
        };
        let (answer,) = self.migrate.call_async(store, (request,)).await?;
        Ok(answer.map(outcome).map_err(error))
    }

    pub(crate) async fn move_aside(
        self,
        store: &mut PluginStore,
        suffix: String,
    ) -> Answer<Option<String>> {
        let (answer,) = self.move_aside.call_async(store, (suffix,)).await?;
        Ok(answer
            .map(|statement| statement.as_deref().map(shown))
            .map_err(error))
    }
}

fn outcome(raw: wit::Outcome) -> Outcome {
    checked(match raw {
        wit::Outcome::Stop(wit::Stop { message, columns }) => Outcome::Stop { message, columns },
        wit::Outcome::Applied(raw) => Outcome::Applied(Applied {
            has_changed_table: raw.has_changed_table,
            renamed: bounded(raw.renamed),
            replaced: bounded(raw.replaced),
            converted: bounded(raw.converted),
            doubts: bounded(raw.doubts),
        }),
    })
}

/// Prepares the texts of an outcome for people.
pub(super) fn checked(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Stop { message, columns } => Outcome::Stop {
            message: shown(&message),
            columns: bounded(columns),
        },
        Outcome::Applied(mut applied) => {
            for (_, reason) in &mut applied.doubts {
                *reason = shown(reason);
            }
            Outcome::Applied(applied)
        }
    }
}

fn error(failure: wit::Failure) -> RawError {
    let kind = if failure.is_temporary {
        ErrorKind::Unavailable
    } else {
        ErrorKind::Refused
    };
    RawError::new(kind, failure.message)
}

/// Prepares a plugin's text for people: one line of limited length, without passwords.
pub(super) fn shown(text: &str) -> String {
    clean_line(&hide(text), MAX_MESSAGE_BYTES)
}

fn bounded<T>(mut list: Vec<T>) -> Vec<T> {
    list.truncate(MAX_TABLE_COLUMNS);
    list
}
