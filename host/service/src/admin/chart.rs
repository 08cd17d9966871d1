//! Draws a small SVG line chart of the last five minutes, for the status page.

use maud::{Markup, html};

use super::rates::HISTORY;

const HEIGHT: f64 = 40.0;

/// Draws `values`, which holds one value per second, newest first. The vertical axis begins at
/// zero. `show` formats the peak for the caption.
pub(super) fn chart(title: &str, values: &[f64], show: impl Fn(f64) -> String) -> Markup {
    let peak = values.iter().copied().fold(0.0, f64::max);
    let point = |(age, value): (usize, &f64)| {
        format!(
            "{},{:.0} ",
            HISTORY - age,
            HEIGHT * (1.0 - value / peak.max(f64::MIN_POSITIVE))
        )
    };
    html! {
        figure {
            figcaption { (title) ", last " (HISTORY / 60) " minutes. Peak: " (show(peak)) }
            svg viewBox={ "0 0 " (HISTORY) " " (HEIGHT) } preserveAspectRatio="none" aria-hidden="true" {
                polyline points=(values.iter().enumerate().map(point).collect::<String>()) {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_newest_value_is_at_the_right_and_the_peak_at_the_top() {
        for (values, points) in [
            ([8.0, 2.0, 0.0], "300,0 299,30 298,40 "),
            ([0.0; 3], "300,40 299,40 298,40 "),
        ] {
            let svg = super::chart("Lag", &values, |peak| peak.to_string()).into_string();
            assert!(
                svg.contains(points) && svg.contains(&format!("Peak: {}<", values[0])),
                "{svg}"
            );
        }
    }
}
