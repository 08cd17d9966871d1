//! The warnings of a running window. Each is logged once, and names the configuration key that
//! helps.

use weir_steps::window::{Groups, Retiming, format_time};
use weir_steps::{AtEnd, BeforeEnd};

use super::WindowSetup;
use super::watermark::Closes;
use crate::status::progress::Publisher;

/// The most that clocks go back at the end of daylight saving time, in milliseconds.
const LONGEST_REPEAT_MS: i64 = 2 * 3_600_000;

/// Warns of late records, and of a step that changes the event time. `late` has the number of the
/// epoch's late records, and the event time of one of them.
pub(super) fn of_records(setup: &WindowSetup, late: Option<(u64, i64)>, progress: &Publisher) {
    let pipeline = progress.pipeline();
    if let Some((late, time)) = late
        && progress.is_new_warning("late records")
    {
        let fate = setup
            .step
            .late
            .as_ref()
            .map_or("are dropped".to_owned(), |sink| {
                format!("go to sink {sink}")
            });
        let example = format_time(time);
        let advice = advice_on_late(setup, time);
        tracing::warn!(
            %pipeline,
            "late records {fate} ({late} in this epoch, such as one with the event time \
             {example}); `weir status` counts further ones. {advice}"
        );
    }
    if !setup.bounded
        && setup.retiming(Retiming::Unknown) == Retiming::Changed
        && progress.is_new_warning("time changed")
    {
        tracing::warn!(
            %pipeline,
            "a step after a filter changes the event time, so records that the filter drops do \
             not advance the watermark. If windows close too rarely, move that step before the \
             filter"
        );
    }
}

fn advice_on_late(setup: &WindowSetup, time: i64) -> String {
    let step = &setup.step;
    let zone = &setup.step.window.time.zone;
    let mut advice = match (setup.bounded, step.before_end) {
        (true, BeforeEnd::Keep) => {
            "An earlier run has closed their windows, or `state.memory` was full"
        }
        (true, BeforeEnd::Close) => "Remove `before_end: close`, or raise `wait`",
        (false, _) => {
            "Raise `wait` if records are out of order. Raise `silence` if a split pauses, or if \
             the files of one period arrive at different times. If the source's folder was empty, \
             `wait` must cover the time span of one file"
        }
    }
    .to_owned();
    if setup.has_filter && setup.retiming(Retiming::Unknown) == Retiming::Kept {
        advice += ". Records that a filter drops also advance the watermark, unless a filter \
                   reads the time field";
    }
    if zone.offset_ms(time + LONGEST_REPEAT_MS) < zone.offset_ms(time) {
        advice += &format!(
            ". The clocks of {zone} go back at that time, and Weir reads a repeated local time \
             without an offset as the earlier one: set `wait: 1h`"
        );
    }
    advice
}

/// Warns of windows that stay open at the end of the input.
pub(super) fn of_closing(setup: &WindowSetup, closes: Closes, open: &Groups, progress: &Publisher) {
    let step = &setup.step;
    let pipeline = progress.pipeline();
    if closes != Closes::All {
        return;
    }
    let now = setup.wall_clock.now_ms();
    if let Some((start, _)) = open.windows().find(|(start, _)| *start > now) {
        tracing::warn!(
            %pipeline,
            "windows that start at {} or later stay open, because they are in the future",
            format_time(start)
        );
    }
    if let Some((start, _)) = open
        .windows()
        .next()
        .filter(|(start, _)| *start <= now && step.at_end == AtEnd::Keep)
    {
        tracing::info!(
            %pipeline,
            "windows that start at {} or later stay open for a later run, because of `at_end: \
             keep`",
            format_time(start)
        );
    }
}
