//! `weir:table/refused-rows` and `weir:table/earlier-runs`.

use std::sync::OnceLock;

use wasmtime::component::{ComponentType, Lift, Linker, Lower};
use weir_protocol::SplitId;
use weir_records::secrets::hide;
use weir_records::sink::MAX_REASON_BYTES;
use weir_records::sink::findings::{
    EarlierRunSign, MAX_REFUSED_ROWS, RefusedRows, RowsFate, id_prefix,
};
use weir_records::text::clean_line;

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

#[derive(ComponentType, Lift)]
#[component(record)]
struct Row {
    id: String,
    reason: String,
}

#[derive(Clone, Copy, ComponentType, Lower)]
#[component(enum)]
#[repr(u8)]
enum Fate {
    #[component(name = "unsettled")]
    Unsettled,
    #[component(name = "stored")]
    Stored,
    #[component(name = "skipped")]
    Skipped,
}

pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut refused = linker.instance(REFUSED_ROWS)?;
    refused.func_wrap("id-prefix", |_, (split,): (String,)| {
        let split = SplitId::try_from(split).ok();
        Ok((split.as_ref().map(id_prefix).unwrap_or_default(),))
    })?;
    refused.func_wrap(
        "report",
        |store, (count, place, rows): (u64, String, Vec<Row>)| {
            let table = &store.data().schemas.table;
            let (Some(inbox), Some(label)) = (&table.facts.refused_rows, &table.committing) else {
                return Ok((Fate::Skipped,));
            };
            let reasons = rows.iter().take(MAX_REFUSED_ROWS);
            let rows = RefusedRows {
                count,
                place: shown(&place),
                reasons: reasons
                    .map(|it| (shown(&it.id), shown(&it.reason)))
                    .collect(),
            };
            Ok((match inbox.report(label, rows) {
                None => Fate::Unsettled,
                Some(RowsFate::Stored) => Fate::Stored,
                Some(RowsFate::Skipped) => Fate::Skipped,
            },))
        },
    )?;
    let mut earlier = linker.instance(EARLIER_RUNS)?;
    earlier.func_wrap("label-mark", |store, (): ()| {
        let search = store.data().schemas.table.facts.earlier_run.as_ref();
        Ok((search.map(|it| it.label_mark.clone()),))
    })?;
    earlier.func_wrap("report", |store, (sign, is_own): (String, bool)| {
        if let Some(search) = &store.data().schemas.table.facts.earlier_run {
            search.report(&sign, is_own);
        }
        Ok(())
    })
}

fn shown(text: &str) -> String {
    clean_line(&hide(text), MAX_REASON_BYTES)
}
