//! Draws a small SVG line chart of the last five minutes.

use std::fmt::Write as _;

use maud::{Markup, html};

use crate::admin::rates::HISTORY;

const HEIGHT: f64 = 40.0;

/// Draws `values`, which holds one value per second, newest first. The line has a gap where a value
/// is unknown, and the vertical axis begins at zero. `show` formats the peak for the caption. If no
/// value is known, there is no chart.
pub(super) fn chart(title: &str, values: &[Option<f64>], show: impl Fn(f64) -> String) -> Markup {
    let Some(peak) = values.iter().flatten().copied().reduce(f64::max) else {
        return html! {};
    };
    let mut path = String::new();
    let mut command = 'M';
    for (age, value) in values.iter().enumerate() {
        let Some(value) = value else {
            command = 'M';
            continue;
        };
        let depth = HEIGHT * (1.0 - value / peak.max(f64::MIN_POSITIVE));
        // Writing into a string cannot fail.
        let _ = write!(path, "{command}{},{depth:.0}", HISTORY - age);
        command = 'L';
    }
    html! {
        figure {
            figcaption { (title) ", last " (HISTORY / 60) " minutes. Peak: " (show(peak)) }
            svg viewBox={ "0 0 " (HISTORY) " " (HEIGHT) } preserveAspectRatio="none" aria-hidden="true" {
                path d=(path) {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_newest_value_is_at_the_right_the_peak_at_the_top_and_an_unknown_value_a_gap() {
        for (values, path, peak) in [
            ([Some(8.0), Some(2.0), Some(0.0)], "M300,0L299,30L298,40", 8),
            ([Some(0.0); 3], "M300,40L299,40L298,40", 0),
            ([Some(4.0), None, Some(2.0)], "M300,0M298,20", 4),
        ] {
            let svg = super::chart("Lag", &values, |peak| peak.to_string()).into_string();
            assert!(
                svg.contains(path) && svg.contains(&format!("Peak: {peak}<")),
                "{svg}"
            );
        }
    }
}
