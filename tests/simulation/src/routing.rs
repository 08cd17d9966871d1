//! The runs whose pipeline has `route`. Each sink of the plan is the sink of one table, and has
//! that table's name.

use weir_protocol::{SinkId, SplitId};
use weir_steps::route::Route;

use crate::flow::Flow;
use crate::plan::Plan;
use crate::records::{Record, is_one_in, scatter};

const SKIPPED_TABLE: &str = "skipped";
const INVALID_TABLE: &str = "no/table";

/// Says which table each record names.
#[derive(Clone, Debug)]
pub(crate) struct Routing {
    tables: Vec<SinkId>,
    /// One record in so many names an invalid table; none if 0.
    invalid_one_in: u64,
    undecodable_one_in: u64,
}

impl Plan {
    /// Turns a drawn plan into one that routes its records.
    pub(crate) fn route(&mut self) {
        let of_records = self.sinks.iter().filter(|(_, sink)| !sink.dead_letters);
        self.routing = Some(Routing {
            tables: of_records.map(|(id, _)| id.clone()).collect(),
            invalid_one_in: if self.has_letters() { 40 } else { 0 },
            undecodable_one_in: self.undecodable_one_in,
        });
        self.flow = Flow::default();
        self.left_out = None;
    }
}

impl Routing {
    /// The pipeline's `route`. Its buffer ends some epochs.
    pub(crate) fn settings(&self) -> Route {
        Route {
            field: "table".to_owned(),
            is_field_appended: false,
            pattern: "^[a-z0-9]+$".parse().unwrap(),
            skip: [SKIPPED_TABLE.to_owned()].into(),
            max_tables: self.tables.len(),
            buffer_bytes: 1_000,
        }
    }

    /// Later records name more tables, so that new ones appear in the middle of a run.
    fn table(&self, split: &SplitId, number: u64) -> &str {
        if is_one_in(split, number, self.invalid_one_in, "invalid") {
            return INVALID_TABLE;
        }
        let choices = (self.tables.len() as u64 + 1).min(1 + number / 15);
        let index = (scatter(split, number, "table") % choices) as usize;
        self.tables.get(index).map_or(SKIPPED_TABLE, SinkId::as_str)
    }

    /// Whether a sink must get a record, or a dead letter must stand for it.
    pub(crate) fn concerns(&self, sink: &SinkId, split: &SplitId, number: u64) -> bool {
        is_one_in(split, number, self.undecodable_one_in, "source")
            || [sink.as_str(), INVALID_TABLE].contains(&self.table(split, number))
    }

    /// Whether a record belongs to the table of a sink.
    pub(crate) fn is_in_table(&self, sink: &SinkId, split: &SplitId, number: u64) -> bool {
        !is_one_in(split, number, self.undecodable_one_in, "source")
            && self.table(split, number) == sink.as_str()
    }

    /// A record as the source gives it.
    pub(crate) fn line(&self, record: &Record) -> String {
        let table = self.table(&record.split, record.number);
        format!(r#"{{"id":"{}","table":"{table}"}}"#, record.id())
    }
}
