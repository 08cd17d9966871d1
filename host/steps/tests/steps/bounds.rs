//! Windows by the clocks of a zone.

use std::time::Duration;

use weir_steps::window::{Every, Window};

use crate::window::{add, window};
use crate::{JSON, texts};

const fn minutes(minutes: u64) -> Every {
    Every::Fixed(Duration::from_mins(minutes))
}

const HOUR: Every = minutes(60);
const DAY: Every = minutes(24 * 60);

fn zoned(zone: &str, every: Every) -> Window {
    Window {
        every,
        zone: zone.parse().unwrap(),
        ..window(&[], &["count"])
    }
}

#[test]
fn days_weeks_and_months_follow_the_zone() {
    for (zone, every, time, bounds) in [
        (
            "Asia/Shanghai",
            DAY,
            "2024-02-29 16:00Z",
            ["2024-03-01T00:00:00+08:00", "2024-03-02T00:00:00+08:00"],
        ),
        (
            "+05:45",
            HOUR,
            "2024-03-01 00:00Z",
            ["2024-03-01T05:00:00+05:45", "2024-03-01T06:00:00+05:45"],
        ),
        // A day of 23 hours, and one of 25.
        (
            "America/New_York",
            DAY,
            "2026-03-09 03:59Z",
            ["2026-03-08T00:00:00-05:00", "2026-03-09T00:00:00-04:00"],
        ),
        (
            "America/New_York",
            DAY,
            "2026-11-02 04:59Z",
            ["2026-11-01T00:00:00-04:00", "2026-11-02T00:00:00-05:00"],
        ),
        // The hour before a skipped one, and both passes of a repeated one.
        (
            "America/New_York",
            HOUR,
            "2026-03-08 06:30Z",
            ["2026-03-08T01:00:00-05:00", "2026-03-08T03:00:00-04:00"],
        ),
        (
            "America/New_York",
            HOUR,
            "2026-11-01 05:30Z",
            ["2026-11-01T01:00:00-04:00", "2026-11-01T01:00:00-05:00"],
        ),
        (
            "America/New_York",
            HOUR,
            "2026-11-01 06:30Z",
            ["2026-11-01T01:00:00-05:00", "2026-11-01T02:00:00-05:00"],
        ),
        (
            "Europe/Berlin",
            minutes(360),
            "2024-10-27 01:30Z",
            ["2024-10-27T00:00:00+02:00", "2024-10-27T06:00:00+01:00"],
        ),
        // Days without a midnight, with two, and before a day that was left out.
        (
            "America/Sao_Paulo",
            DAY,
            "2016-10-16 12:00Z",
            ["2016-10-16T01:00:00-02:00", "2016-10-17T00:00:00-02:00"],
        ),
        (
            "America/Havana",
            DAY,
            "2024-11-03 05:30Z",
            ["2024-11-03T00:00:00-04:00", "2024-11-04T00:00:00-05:00"],
        ),
        (
            "Pacific/Apia",
            DAY,
            "2011-12-30 09:00Z",
            ["2011-12-29T00:00:00-10:00", "2011-12-31T00:00:00+14:00"],
        ),
        (
            "Europe/Berlin",
            Every::Weeks(1),
            "2023-10-29 00:00Z",
            ["2023-10-23T00:00:00+02:00", "2023-10-30T00:00:00+01:00"],
        ),
        (
            "UTC",
            minutes(7 * 24 * 60),
            "2023-10-29 00:00Z",
            ["2023-10-26T00:00:00Z", "2023-11-02T00:00:00Z"],
        ),
        (
            "Europe/London",
            Every::Months(1),
            "2024-03-31 23:00Z",
            ["2024-04-01T00:00:00+01:00", "2024-05-01T00:00:00+01:00"],
        ),
        (
            "UTC",
            Every::Months(3),
            "1969-12-31 00:00Z",
            ["1969-10-01T00:00:00Z", "1970-01-01T00:00:00Z"],
        ),
        (
            "Europe/Berlin",
            Every::Months(12),
            "1880-06-01 00:00Z",
            ["1879-12-31T23:06:32Z", "1880-12-31T23:06:32Z"],
        ),
    ] {
        let window = zoned(zone, every);
        let [start, end] = bounds;
        let rows = add(&window, &JSON, &[format!(r#"{{"t":"{time}"}}"#)])
            .0
            .close(&window, i64::MAX)
            .rows;
        assert_eq!(
            texts(&rows[0]),
            [format!(
                r#"{{"window_start":"{start}","window_end":"{end}","count":1}}"#
            )],
            "{zone}"
        );
    }
}

/// In 2010 and 2011, these clocks moved by half an hour, by two hours, by a day, and across
/// midnight.
#[test]
fn windows_have_no_gap_and_no_overlap_where_clocks_change() {
    const HOUR_MS: i64 = 3_600_000;
    let lengths = [
        minutes(7),
        minutes(45),
        HOUR,
        minutes(90),
        minutes(120),
        DAY,
        Every::Weeks(1),
        Every::Months(1),
    ];
    for name in [
        "Australia/Lord_Howe",
        "Antarctica/Troll",
        "Pacific/Apia",
        "America/St_Johns",
        "America/Sao_Paulo",
        "America/Havana",
    ] {
        let zone = zoned(name, DAY).zone;
        let days = (14_610..15_340).map(|day| day * 24 * HOUR_MS);
        let changes: Vec<_> = days
            .filter_map(|day| zone.change_between(day, day + 24 * HOUR_MS))
            .collect();
        assert!(changes.len() >= 4, "{name}");
        for window in lengths.map(|every| zoned(name, every)) {
            for time in changes
                .iter()
                .flat_map(|change| (-18..18).map(move |step| change + step * HOUR_MS / 6))
            {
                let bounds = window.bounds(time);
                let neighbours = (
                    window.bounds(bounds.start - 1).end,
                    window.bounds(bounds.end).start,
                );
                assert!(
                    bounds.contains(&time) && neighbours == (bounds.start, bounds.end),
                    "{window} at {time}"
                );
                assert_eq!(
                    [window.bounds(bounds.start), window.bounds(bounds.end - 1)],
                    [bounds.clone(), bounds],
                    "{window} at {time}"
                );
            }
        }
    }
    assert!(
        zoned("Europe/Berlin", Every::Months(1))
            .bounds(i64::MIN)
            .end
            < weir_formats::time::YEARS.start
    );
}
