//! `weir:table/facts` and `weir:table/rules`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use weir_protocol::Label;
use weir_records::schema::{Header, Schema, TableWishes, Wanted};
use weir_records::secrets::{hide, hide_in_name};
use weir_records::sink::MAX_REASON_BYTES;
use weir_records::sink::findings::RefusedRowsInbox;
use weir_records::text::clean_line;

use super::findings::EarlierRunSearch;
use super::generated::weir::table::{facts, rules};
use super::versions::VersionField;
use crate::limits::MAX_TARGET_BYTES;
use crate::store::State;

pub(crate) const INTERFACE: &str = "weir:table/facts@0.2.0";
pub(crate) const RULES: &str = "weir:table/rules@0.2.0";

/// What the host knows about a sink's table.
#[derive(Clone, Debug, Default)]
pub struct TableFacts {
    /// The pipeline's `types`.
    pub declared: Schema,
    /// Whether the ledger has delivered records there.
    pub has_filled: Arc<AtomicBool>,
    /// The connections that all sinks at its server could hold.
    pub wanted_connections: u32,
    /// The records that a probe may try.
    pub first_records: Vec<Vec<u8>>,
    /// The separator in the source's CSV files.
    pub separator: Option<char>,
    /// Takes the reports of rows that the target refuses at a commit. Without it, such rows stay at
    /// the target.
    pub refused_rows: Option<Arc<RefusedRowsInbox>>,
    /// Present if the source gives changes a version, and the sink's config does not name it.
    pub version: Option<VersionField>,
    /// Present if the instance is opened to look for signs of an earlier run.
    pub earlier_run: Option<Arc<EarlierRunSearch>>,
    /// Lets one lane of a table sink at a time read and change the table.
    pub ddl_lock: Arc<tokio::sync::Mutex<()>>,
}

/// What an instance can ask, and what it has said.
#[derive(Default)]
pub(crate) struct Table {
    pub(crate) facts: Arc<TableFacts>,
    pub(crate) wishes: TableWishes,
    /// The CSV header of the setup.
    pub(crate) first_header: Header,
    /// That of the batch in hand.
    pub(crate) header: Option<Header>,
    /// See [`weir_records::SendCall::has_first_rules`].
    pub(crate) has_first_rules: bool,
    /// The label of the last `commit`.
    pub(crate) committing: Option<Label>,
    pub(crate) takes_version: bool,
    pub(crate) shown_as: Option<String>,
    /// The reason for each of the first records that a writer would reject.
    pub(crate) rejected: BTreeMap<u32, String>,
}

impl Table {
    /// The names in the pipeline's `types`.
    pub(crate) fn declared(&self) -> Vec<String> {
        let columns = self.facts.declared.columns().iter();
        columns.map(|column| column.name.clone()).collect()
    }

    /// Notes that a writer would reject one of the first records.
    pub(crate) fn would_reject(&mut self, index: u32, reason: &str) {
        if (index as usize) < self.facts.first_records.len() {
            self.rejected
                .insert(index, clean_line(&hide(reason), MAX_REASON_BYTES));
        }
    }
}

impl rules::Host for State {
    fn has_first_rules(&mut self) -> bool {
        self.schemas.table.has_first_rules
    }
}

impl facts::Host for State {
    fn ask_for_types(&mut self) {
        self.schemas.wanted = self.schemas.wanted.max(Wanted::Values);
    }

    fn ask_for_headers(&mut self) {
        self.schemas.table.wishes.headers = true;
    }

    fn follow(&mut self) {
        self.schemas.table.wishes.follows = true;
    }

    fn limit_connections(&mut self, most: u32) -> bool {
        let own = &mut self.schemas.table;
        own.wishes.connections = Some(most);
        own.facts.wanted_connections <= most / 2
    }

    fn has_filled(&mut self) -> bool {
        self.schemas.table.facts.has_filled.load(Ordering::Relaxed)
    }

    fn declared(&mut self) -> Vec<String> {
        self.schemas.table.declared()
    }

    fn header(&mut self) -> Vec<String> {
        self.schemas
            .table
            .header
            .as_deref()
            .cloned()
            .unwrap_or_default()
    }

    fn show_as(&mut self, name: String) {
        self.schemas.table.shown_as = Some(clean_line(&hide_in_name(&name), MAX_TARGET_BYTES));
    }

    fn first_records(&mut self) -> Vec<Vec<u8>> {
        self.schemas.visible_first_records()
    }

    fn would_reject(&mut self, index: u32, reason: String) {
        self.schemas.table.would_reject(index, &reason);
    }

    fn separator(&mut self) -> Option<char> {
        self.schemas.table.facts.separator
    }

    fn details_of(&mut self, index: u32) -> facts::Details {
        let schema = self
            .schemas
            .in_hand
            .get(index as usize)
            .and_then(Option::as_deref);
        let details = schema.map(Schema::details).cloned().unwrap_or_default();
        facts::Details {
            key: details.key,
            bits: details.bits,
            only_nulls: details.only_nulls,
        }
    }
}
