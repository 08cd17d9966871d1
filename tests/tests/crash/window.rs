//! The input and the files of the scenarios with a window.
//!
//! Orders are a second apart, and an epoch has a hundred. So every epoch closes a window, and every
//! epoch but the first has late records. With `chained`, the windows stay open until the end
//! instead, so each epoch adds a change to the state, and the state is in its default place.

use std::path::Path;

use weir_pipeline::window::FileName;
use weir_tests::compare::Records;
use weir_tests::emulator::Emulator;
use weir_tests::pipeline;
use weir_tests::project::Project;
use weir_tests::window::{self, Order};

/// The sink of late records, and its table in Doris.
pub(crate) const LATE: &str = "late";
pub(crate) const STATE_FOLDER: &str = "state";

/// Writes one file of orders, and returns the rows and the late records that it must give.
pub(crate) fn write_input(project: &Project, records: u64, chained: bool) -> (Records, Records) {
    let is_late = |id: u64| !chained && id > 100 && id % 50 == 25;
    let orders = (0..records).map(|id| Order {
        id,
        second: if is_late(id) { id % 60 } else { id },
        product: id % 7,
    });
    project.write(
        "in/1.jsonl",
        orders
            .clone()
            .map(|order| format!("{order}\n"))
            .collect::<String>(),
    );
    let (mut rows, mut late) = (Records::default(), Records::default());
    window::rows(orders.clone().filter(|order| !is_late(order.id)))
        .iter()
        .for_each(|row| rows.add(row.as_bytes()));
    orders
        .filter(|order| is_late(order.id))
        .for_each(|order| late.add(order.to_string().as_bytes()));
    (rows, late)
}

/// The lines that follow the pipeline's other sinks.
pub(crate) fn yaml(emulator: &Emulator, chained: bool) -> String {
    let sink = pipeline::doris(emulator, "shop", LATE).join(", ");
    let closing = || {
        format!(
            "  state: {{ folder: {STATE_FOLDER} }}\n{}",
            window::yaml(&format!("{LATE}, before_end: close"))
        )
    };
    format!(
        "    {LATE}: {{ {sink} }}\n{}",
        if chained {
            window::yaml(LATE)
        } else {
            closing()
        }
    )
}

/// The window's files below a folder, which need not exist.
pub(crate) fn files(folder: &Path) -> Vec<FileName> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .map(Result::unwrap)
    {
        match FileName::parse(&entry.file_name().to_string_lossy()) {
            Some(file) => found.push(file),
            None => found.extend(files(&entry.path())),
        }
    }
    found
}
