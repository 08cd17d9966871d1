//! Parses lists of columns, such as the key `columns` and the header `hidden_columns`.

/// The plain names in a column list such as `a, b, c = f(a, b)`, without the entries that are
/// expressions. These are the fields that Doris reads from a record.
pub(crate) fn field_names(list: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut quote = None;
    let entries = list.split(|mark| {
        match (quote, mark) {
            (Some(open), _) if open == mark => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"' | '`') => quote = Some(mark),
            (None, '(') => depth += 1,
            (None, ')') => depth -= 1,
            (None, _) => {}
        }
        mark == ',' && depth == 0 && quote.is_none()
    });
    entries
        .map(|entry| entry.trim().trim_matches('`'))
        .filter(|entry| !entry.is_empty() && !entry.contains('='))
        .collect()
}
