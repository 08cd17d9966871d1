//! Warns about a checkpoint interval so short that its many files or snapshots slow down a target's
//! readers.

use serde::Deserialize;
use weir_config::PipelineConfig;
use weir_config::hints::Hint;
use weir_records::text::clean_line;

use crate::endpoints::Plugins;
use crate::units::grouped;

const MINUTES_A_DAY: f64 = 24.0 * 60.0;
/// The length limit for the plugin's text in a warning.
const MAX_TEXT: usize = 100;

/// A hint in a plugin's config schema. It says what each transaction adds to the target, such as a
/// file, and how many of them a day are harmless.
#[derive(Deserialize)]
struct AddsHint {
    what: String,
    most_a_day: std::num::NonZeroU32,
    /// Whether all lanes of an epoch together add only one item.
    #[serde(default)]
    joins_lanes: bool,
}

impl Hint for AddsHint {
    const KEYWORD: &str = "x-weir-adds";
}

pub(super) fn warnings(pipeline: &PipelineConfig, plugins: &Plugins) -> Vec<String> {
    if !pipeline.source.kind().follows() {
        return Vec::new();
    }
    let warnings = pipeline.sinks.iter().filter_map(|(sink, config)| {
        let AddsHint {
            what,
            most_a_day,
            joins_lanes,
        } = AddsHint::of(plugins.get(&config.plugin)?)?;
        let lanes = if joins_lanes {
            1
        } else {
            pipeline.settings.lanes
        };
        let lane_minutes = f64::from(lanes) * MINUTES_A_DAY;
        let a_day =
            (lane_minutes * 60.0 / pipeline.settings.checkpoint.interval.as_secs_f64()).round();
        let most = f64::from(most_a_day.get());
        (a_day > most).then(|| {
            let count = grouped(a_day as u64);
            let what = clean_line(&what, MAX_TEXT);
            let minutes = (lane_minutes / most).ceil();
            format!(
                "in a day, sink {sink} can add {count} {what}, which slows down readers; set \
                 `checkpoint: {{ interval: {minutes}m }}` or more"
            )
        })
    });
    warnings.collect()
}
