//! Gives the table layer the facts of a call, and takes its reports.

use std::sync::atomic::Ordering;

use weir_contract::host::{Facts, Reports};
use weir_contract::{Rejection, Role, Setup};
use weir_records::OpenRequest;

use crate::store::State;

pub(super) fn layer_setup(request: &OpenRequest, role: Role, call_limit_ms: u32) -> Setup {
    Setup {
        pipeline: request.pipeline.to_string(),
        sink: request.sink.to_string(),
        lane: request.lane.0,
        lanes: request.lanes,
        role,
        input: request.input.clone(),
        config: request.config_json.clone(),
        call_limit_ms,
    }
}

pub(super) fn facts(state: &mut State) -> Facts {
    let own = &mut state.schemas;
    let schemas = (0..own.in_hand.len()).map(|index| own.visible(index).as_deref().cloned());
    let schemas = schemas.collect();
    let table = &own.table;
    Facts {
        schemas,
        declared: table.declared(),
        header: table.header.as_deref().filter(|it| !it.is_empty()).cloned(),
        separator: table.facts.separator,
        has_filled: table.facts.has_filled.load(Ordering::Relaxed),
        first_records: own.visible_first_records(),
    }
}

pub(super) fn take_reports(state: &mut State, reports: Reports) {
    for (is_warning, line) in reports.log {
        state.log.add(is_warning, &line);
    }
    for statement in reports.statements {
        state.schemas.plan(&statement);
    }
    for Rejection { index, reason } in reports.rejections {
        state.schemas.table.would_reject(index, &reason);
    }
}
