//! `weir:table/refused-rows` and `weir:table/earlier-runs`.

use std::sync::OnceLock;

use weir_protocol::SplitId;
use weir_records::secrets::hide;
use weir_records::sink::MAX_REASON_BYTES;
use weir_records::sink::findings::{
    EarlierRunSign, MAX_REFUSED_ROWS, RefusedRows, RowsFate, id_prefix,
};
use weir_records::text::clean_line;

use super::generated::weir::table::earlier_runs;
use super::generated::weir::table::refused_rows::{self, Fate, Row};
use crate::store::State;

pub(crate) const REFUSED_ROWS: &str = "weir:table/refused-rows@0.2.0";
pub(crate) const EARLIER_RUNS: &str = "weir:table/earlier-runs@0.2.0";

/// The host's request for signs of an earlier run, and the instance's answer.
#[derive(Debug, Default)]
pub struct EarlierRunSearch {
    /// The text that all labels of the pipeline and the sink contain.
    pub label_mark: String,
    /// The first sign that the instance has reported.
    pub sign: OnceLock<EarlierRunSign>,
}

impl EarlierRunSearch {
    /// Keeps the first sign. `is_own` says whether it contains the label mark.
    pub(crate) fn report(&self, sign: &str, is_own: bool) {
        let text = shown(sign);
        self.sign.get_or_init(|| EarlierRunSign { text, is_own });
    }
}

impl refused_rows::Host for State {
    fn id_prefix(&mut self, split: String) -> String {
        let split = SplitId::try_from(split).ok();
        split.as_ref().map(id_prefix).unwrap_or_default()
    }

    fn report(&mut self, count: u64, place: String, rows: Vec<Row>) -> Fate {
        let table = &self.schemas.table;
        let (Some(inbox), Some(label)) = (&table.facts.refused_rows, &table.committing) else {
            return Fate::Skipped;
        };
        let reasons = rows.iter().take(MAX_REFUSED_ROWS);
        let rows = RefusedRows {
            count,
            place: shown(&place),
            reasons: reasons
                .map(|it| (shown(&it.id), shown(&it.reason)))
                .collect(),
        };
        match inbox.report(label, rows) {
            None => Fate::Unsettled,
            Some(RowsFate::Stored) => Fate::Stored,
            Some(RowsFate::Skipped) => Fate::Skipped,
        }
    }
}

impl earlier_runs::Host for State {
    fn label_mark(&mut self) -> Option<String> {
        let search = self.schemas.table.facts.earlier_run.as_ref();
        search.map(|it| it.label_mark.clone())
    }

    fn report(&mut self, sign: String, is_own: bool) {
        if let Some(search) = &self.schemas.table.facts.earlier_run {
            search.report(&sign, is_own);
        }
    }
}

fn shown(text: &str) -> String {
    clean_line(&hide(text), MAX_REASON_BYTES)
}
