//! Formats numbers, durations and sizes for people.

use std::time::Duration;

/// Formats a number with an underscore between groups of three digits, such as `1_000`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push('_');
        }
        out.push(digit);
    }
    out
}

/// A number with its noun, such as `1 key` or `2 keys`.
pub fn counted(number: u64, noun: &str) -> String {
    format!(
        "{} {noun}{}",
        grouped(number),
        if number == 1 { "" } else { "s" }
    )
}

/// Formats a duration in whole seconds, such as `1m 5s`.
pub fn time(time: Duration) -> String {
    humantime::format_duration(Duration::from_secs(time.as_secs())).to_string()
}

/// An age, such as `5s ago`.
pub fn ago(age: Duration) -> String {
    format!("{} ago", time(age))
}

/// Formats a number of bytes with a binary unit, such as `1.5 MiB`.
pub fn size(bytes: u64) -> String {
    bytesize::ByteSize::b(bytes).display().iec().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_grouped_by_three() {
        assert_eq!(
            [0, 999, 1000, 1_234_567].map(grouped),
            ["0", "999", "1_000", "1_234_567"]
        );
    }
}
