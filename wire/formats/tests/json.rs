//! Compares the quick ways to write and to read JSON with the general ones.

#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use serde_json::{Value, json};
use weir_formats::json;

/// The regular expression from which proptest draws strings. Most of its characters need an escape
/// in JSON.
const TEXT: &str = "[\\x00-\\x22\\\\a\\x7fé请😀]{0,40}";

proptest! {
    #[test]
    fn text_gets_the_escapes_that_serde_json_gives_it(before in TEXT, text in TEXT) {
        let mut out = before.clone().into_bytes();
        json::write_text(&text, &mut out);
        prop_assert_eq!(String::from_utf8(out).unwrap(), before + &json!(text).to_string());
    }

    #[test]
    fn bytes_are_written_only_if_they_are_utf8(text in TEXT, length in 0..80_usize) {
        let bytes = text.as_bytes().get(..length).unwrap_or(text.as_bytes());
        let mut out = Vec::new();
        let is_written = json::write_utf8(bytes, &mut out).is_some();
        let expected = str::from_utf8(bytes).ok().map(|text| json!(text).to_string());
        prop_assert_eq!(is_written, expected.is_some());
        prop_assert_eq!(out, expected.unwrap_or_default().into_bytes());
    }

    #[test]
    fn valid_json_has_the_same_parts_without_a_check(
        names in prop::collection::vec(TEXT, 0..4),
        is_indented: bool,
    ) {
        let member = |name: &String| (name.clone(), json!([name, { "a": [] }, -1.5, null]));
        for value in [Value::from_iter(names.iter().map(member)), json!(names), json!(null)] {
            let text = if is_indented { format!(" {value:#}") } else { value.to_string() };
            let bytes = text.as_bytes();
            prop_assert!(json::valid_members(&text).eq(json::members(bytes).into_iter().flatten()));
            prop_assert!(json::valid_items(&text).eq(json::items(bytes).into_iter().flatten()));
        }
    }
}
