//! Warns of epochs so short that their files or snapshots flood a target.

use serde::Deserialize;
use weir_config::PipelineConfig;
use weir_config::hints::Hint;
use weir_records::text::clean_line;

use crate::endpoints::Plugins;
use crate::units::grouped;

const MINUTES_A_DAY: f64 = 24.0 * 60.0;
const MAX_TEXT: usize = 100;

/// What each transaction adds to the target.
#[derive(Deserialize)]
struct Adds {
    what: String,
    most_a_day: std::num::NonZeroU32,
    /// All lanes of an epoch add only one.
    #[serde(default)]
    joins_lanes: bool,
}

impl Hint for Adds {
    const KEYWORD: &str = "x-weir-adds";
}

pub(super) fn warnings(pipeline: &PipelineConfig, plugins: &Plugins) -> Vec<String> {
    let sinks = pipeline
        .sinks
        .iter()
        .filter(|_| pipeline.source.kind().follows());
    let warnings = sinks.filter_map(|(sink, config)| {
        let Adds {
            what,
            most_a_day,
            joins_lanes,
        } = Adds::of(plugins.get(&config.plugin)?)?;
        let lane_minutes = f64::from(if joins_lanes {
            1
        } else {
            pipeline.settings.lanes
        }) * MINUTES_A_DAY;
        let a_day =
            (lane_minutes * 60.0 / pipeline.settings.checkpoint.interval.as_secs_f64()).round();
        let most = f64::from(most_a_day.get());
        (a_day > most).then(|| {
            let (count, what, minutes) = (
                grouped(a_day as u64),
                clean_line(&what, MAX_TEXT),
                (lane_minutes / most).ceil(),
            );
            format!(
                "in a day, sink {sink} can add {count} {what}, which slows down readers; set \
                 `checkpoint: {{ interval: {minutes}m }}` or more"
            )
        })
    });
    warnings.collect()
}
