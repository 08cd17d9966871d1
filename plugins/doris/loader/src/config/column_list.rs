//! Parses lists of columns, such as the key `columns` and the header `hidden_columns`.

/// The plain names in a column list such as `a, b, c = f(a, b)`, without the entries that are
/// expressions. These are the fields that Doris reads from a record.
pub(crate) fn field_names(list: &str) -> Vec<&str> {
    entries(list)
        .map(unquoted)
        .filter(|entry| !entry.is_empty() && !entry.contains('='))
        .collect()
}

/// The names of the columns that an expression of the list fills, such as `c` in `c = f(a, b)`.
pub(crate) fn computed_names(list: &str) -> Vec<&str> {
    entries(list)
        .filter_map(|entry| Some(unquoted(entry.split_once('=')?.0)))
        .collect()
}

fn unquoted(entry: &str) -> &str {
    entry.trim().trim_matches('`')
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    let mut quote = None;
    list.split(move |mark| {
        match (quote, mark) {
            (Some(open), _) if open == mark => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"' | '`') => quote = Some(mark),
            (None, '(') => depth += 1,
            (None, ')') => depth -= 1,
            (None, _) => {}
        }
        mark == ',' && depth == 0 && quote.is_none()
    })
}
