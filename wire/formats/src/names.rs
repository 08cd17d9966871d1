//! Finds the CSV fields that people have named a little differently from their columns.

/// For each wanted name, the header's spelling of it. A field counts only if it fits no other name,
/// and the name no other field.
pub fn respell(wanted: &[String], header: &[String]) -> Vec<String> {
    // A space after the separator would also stay in each value.
    if header.iter().any(|field| has_indent(field)) {
        return wanted.to_vec();
    }
    let without = |all: &[String], others: &[String]| -> Vec<(String, String)> {
        all.iter().filter(|name| !others.contains(name)).map(|name| (bare(name), name.clone())).collect()
    };
    let (names, fields) = (without(wanted, header), without(header, wanted));
    let only = |all: &[(String, String)], bare: &str| {
        let mut alike = all.iter().filter(|(other, _)| other == bare);
        alike.next().filter(|_| alike.next().is_none()).map(|(_, name)| name.clone())
    };
    let spelling = |name: &String| {
        let bare = bare(name);
        only(&names, &bare).filter(|only| only == name).and(only(&fields, &bare))
    };
    wanted.iter().map(|name| spelling(name).unwrap_or_else(|| name.clone())).collect()
}

/// Whether it begins with a space.
pub fn has_indent(field: &str) -> bool {
    field.starts_with(char::is_whitespace)
}

/// Without case, spaces, underscores and hyphens.
pub fn bare(name: &str) -> String {
    name.chars().filter(|letter| !letter.is_whitespace() && !matches!(letter, '_' | '-')).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_taken_only_where_no_other_reading_exists() {
        let list = |text: &str| text.split(',').map(String::from).collect::<Vec<_>>();
        for (wanted, header, expected) in [
            ("id,first_name,übung", "ÜBUNG,First Name ,ID", "ID,First Name ,ÜBUNG"),
            ("created_at", "createdAt", "createdAt"),
            ("id", "ID,Id", "id"),
            ("id", "id,ID", "id"),
            ("a_b,ab", "AB", "a_b,ab"),
            ("a_b,ab", "ab,A B", "A B,ab"),
            ("id,note", "ID, note", "id,note"),
            ("price", "price %", "price"),
        ] {
            assert_eq!(respell(&list(wanted), &list(header)), list(expected), "{header}");
        }
    }
}
