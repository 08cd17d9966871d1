//! Warns about windows that are valid, but whose rows will probably surprise the user.

use std::time::Duration;

use serde::Deserialize;
use weir_steps::window::{Every, Field, TimeZone, Window};
use weir_steps::{WindowStep, mentions};

use super::{PROGRAMS, StepsReader};
use crate::draft::{keys, under};
use crate::hints::{self, Hint};

const WEEK: Duration = Duration::from_hours(7 * 24);

/// The hint of a sink that puts dates into its file names. Each field names a key of the sink's
/// config.
#[derive(Deserialize)]
struct DatedNames {
    template: String,
    time: String,
    zone: Option<String>,
}

impl Hint for DatedNames {
    const KEYWORD: &str = "x-weir-dated-names";
}

impl StepsReader<'_> {
    /// Returns the warnings about a window, which `weir check` and `weir run` show.
    pub(super) fn warnings(&self, step: &WindowStep) -> Vec<String> {
        let window = &step.window;
        let mut warnings = Vec::new();
        if window.every == Every::Fixed(WEEK) {
            warnings.push(
                "windows of `every: 7d` start on a Thursday. For weeks that start on a Monday, \
                 write `1w`"
                    .to_owned(),
            );
        }
        for field in &window.by {
            warnings.extend(self.nested_key_warning(window, field));
        }
        for sink in keys(self.draft.child(self.at, "sinks")) {
            let gets_rows = step.late.as_ref().is_none_or(|late| late.as_str() != sink);
            if gets_rows {
                warnings.extend(self.dated_files_warning(window, &sink));
            }
        }
        warnings
    }

    /// Warns if a program after the window reads a nested `by` field as an object. A row has `a.b`
    /// as one flat key, so the program finds no object `a` in it.
    fn nested_key_warning(&self, window: &Window, field: &Field) -> Option<String> {
        let name = field.name();
        let (outer, _) = name
            .split_once('.')
            .filter(|(outer, _)| window.rows.iter().all(|(row, _)| row != outer))?;
        let quoted = format!("\"{name}\"");
        let steps = self.draft.item_paths(&under(self.at, "steps"));
        let after = (1..)
            .zip(steps.iter().filter_map(|at| self.draft.node(at)))
            .skip_while(|(_, step)| step.get("window").is_none());
        let programs = after.filter_map(|(number, step)| {
            Some((number, PROGRAMS.iter().find_map(|key| step.text_of(key))?))
        });
        // The search ends at a program that reads the flat key, because it may build the object for
        // the later programs.
        let (number, _) = programs
            .take_while(|(_, program)| !program.contains(&quoted))
            .find(|(_, program)| mentions(program, &['.'], outer))?;
        Some(format!(
            "step {number} reads `.{outer}`, which is null in every row, because the rows of a \
             window have no nested fields. Write `.{quoted}`"
        ))
    }

    /// Warns if a sink dates its files by the clock or in UTC, although it gets a window's rows. A
    /// sink knows neither the pipeline's event time nor the window's time zone.
    fn dated_files_warning(&self, window: &Window, sink: &str) -> Option<String> {
        let node = self.draft.child(self.at, "sinks")?.get(sink)?;
        let DatedNames {
            template,
            time,
            zone,
        } = hints::of_sink(node, self.catalog)?;
        let config = node.get("config").filter(|config| {
            config
                .text_of(&template)
                .is_some_and(|names| names.contains('%'))
        })?;
        if config.get(&time).is_none() {
            let template = template.escape_debug();
            let time = time.escape_debug();
            return Some(format!(
                "sink {sink} fills the date in its `{template}` from the current time, and not \
                 from the window's rows. Add `{time}: window_start` to its config"
            ));
        }
        let zone =
            zone.filter(|zone| window.zone != TimeZone::default() && config.get(zone).is_none())?;
        Some(format!(
            "sink {sink} uses UTC dates in its file names, so the file of a local day can get the \
             previous day's date. Set `{}` in its config to the window's time zone",
            zone.escape_debug()
        ))
    }
}
