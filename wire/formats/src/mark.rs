//! Reads numbers as countries write them.

/// What may stand between thousands, besides the other mark.
const GROUP_MARKS: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '\u{2019}'];

/// The mark before the decimals of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// `1,234.5`
    Point,
    /// `1.234,5`
    Comma,
}

impl Mark {
    /// Rewrites a number such as `1.234,5` as `1234.5`. Thousands must be in groups of three, so
    /// `1.5` is never taken for 15. Other text is left to later checks.
    pub fn with_point(self, number: &str) -> Option<String> {
        let (point, other) = if self == Self::Comma {
            (',', '.')
        } else {
            ('.', ',')
        };
        let number = number.trim();
        let (whole, fraction) = number
            .split_once(point)
            .map_or((number, None), |(whole, fraction)| (whole, Some(fraction)));
        let is_mark = |letter| letter == other || GROUP_MARKS.contains(&letter);
        let is_group = |group: &str, least| {
            (least..=3).contains(&group.len()) && group.bytes().all(|byte| byte.is_ascii_digit())
        };
        let is_grouped = whole
            .trim_start_matches(['+', '-'])
            .split_once(is_mark)
            .is_none_or(|(first, rest)| {
                is_group(first, 1)
                    && !first.starts_with('0')
                    && rest.split(is_mark).all(|group| is_group(group, 3))
            });
        if !is_grouped || fraction.is_some_and(|fraction| fraction.contains([point, other])) {
            return None;
        }
        Some(
            whole.replace(is_mark, "")
                + &fraction
                    .map(|fraction| format!(".{fraction}"))
                    .unwrap_or_default(),
        )
    }
}
