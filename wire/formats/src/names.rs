//! Matches fields with columns whose names differ a little, or have changed.

use std::collections::{BTreeMap, BTreeSet};

/// The longest name that PostgreSQL keeps. The other targets take more.
const MAX_PLAIN_BYTES: usize = 63;
/// PostgreSQL has these in every table.
const SYSTEM_COLUMNS: [&str; 6] = ["cmax", "cmin", "ctid", "tableoid", "xmax", "xmin"];

/// Finds the column of a field: by its name, by an earlier name, or without case and spacing.
#[derive(Clone, Debug, Default)]
pub struct Matcher {
    exact: BTreeMap<String, usize>,
    renamed: BTreeMap<String, usize>,
    alike: BTreeMap<String, Vec<usize>>,
}

impl Matcher {
    /// A column's place is its index here.
    pub fn new<'a>(columns: impl IntoIterator<Item = &'a str>) -> Self {
        let mut matcher = Self::default();
        for (place, name) in columns.into_iter().enumerate() {
            matcher.exact.insert(name.to_owned(), place);
            matcher.alike.entry(bare(name)).or_default().push(place);
        }
        matcher
    }

    /// Lets each field fill the column of another name, if there is one.
    #[must_use]
    pub fn with_renamed(mut self, renamed: &BTreeMap<String, String>) -> Self {
        self.renamed.extend(
            renamed
                .iter()
                .filter_map(|(field, column)| Some((field.clone(), *self.exact.get(column)?))),
        );
        self
    }

    /// The place of the column with just this name.
    pub fn exact(&self, field: &str) -> Option<usize> {
        self.exact.get(field).copied()
    }

    /// The place of the column that the field has been renamed to.
    pub fn renamed(&self, field: &str) -> Option<usize> {
        self.renamed.get(field).copied()
    }

    /// For a field without a column of its name: the only free column that it can mean.
    pub fn other(&self, field: &str, is_free: impl Fn(usize) -> bool) -> Option<usize> {
        if let Some(place) = self.renamed(field) {
            return is_free(place).then_some(place);
        }
        let mut free = self
            .alike
            .get(&bare(field))?
            .iter()
            .copied()
            .filter(|place| is_free(*place));
        free.next().filter(|_| free.next().is_none())
    }

    /// The column of each field. Of two fields that are only like a column, neither gets it.
    pub fn pair(&self, fields: &[impl AsRef<str>]) -> Vec<Option<usize>> {
        let names = || fields.iter().map(AsRef::as_ref);
        let mut claims: BTreeMap<usize, usize> = names()
            .filter_map(|field| Some((self.exact(field)?, 0)))
            .collect();
        let is_free = |place| !claims.contains_key(&place);
        let places: Vec<_> = names()
            .map(|field| self.exact(field).or_else(|| self.other(field, is_free)))
            .collect();
        for place in places.iter().flatten() {
            *claims.entry(*place).or_default() += 1;
        }
        places
            .into_iter()
            .map(|place| place.filter(|place| claims.get(place) == Some(&1)))
            .collect()
    }

    /// The same for a CSV header. Spaces after its separators would also stay in each value, so
    /// they count.
    pub fn pair_header(&self, header: &[String]) -> Vec<Option<usize>> {
        if header.iter().any(|field| has_indent(field)) {
            header.iter().map(|field| self.exact(field)).collect()
        } else {
            self.pair(header)
        }
    }

    /// For each column, the header's spelling of its name.
    pub fn respell(&self, columns: &[String], header: &[String]) -> Vec<String> {
        let fields: BTreeMap<_, _> = self.pair_header(header).into_iter().zip(header).collect();
        columns
            .iter()
            .enumerate()
            .map(|(place, name)| fields.get(&Some(place)).copied().unwrap_or(name).clone())
            .collect()
    }
}

/// For each wanted name, the header's spelling of it. A field counts only if it fits no other name,
/// and the name no other field.
pub fn respell(wanted: &[String], header: &[String]) -> Vec<String> {
    Matcher::new(wanted.iter().map(String::as_str)).respell(wanted, header)
}

/// Whether it begins with a space.
pub fn has_indent(field: &str) -> bool {
    field.starts_with(char::is_whitespace)
}

/// Without case, spaces, underscores and hyphens.
pub fn bare(name: &str) -> String {
    name.chars()
        .filter(|letter| !letter.is_whitespace() && !matches!(letter, '_' | '-'))
        .flat_map(char::to_lowercase)
        .collect()
}

/// Names that need no quotes in a query, apart from reserved words: `Order ID` becomes `order_id`.
/// No two are equal.
pub fn plain(names: &[String]) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let mut repeats = BTreeMap::<String, usize>::new();
    let mut unique = |base: String| loop {
        let count = repeats.entry(base.clone()).or_default();
        *count += 1;
        let suffix = if *count == 1 {
            String::new()
        } else {
            format!("_{count}")
        };
        let kept = base
            .get(..base.floor_char_boundary(MAX_PLAIN_BYTES - suffix.len()))
            .unwrap_or_default();
        let name = format!("{kept}{suffix}");
        if taken.insert(name.clone()) {
            return name;
        }
    };
    (1..)
        .zip(names)
        .map(|(place, name)| unique(plain_name(name, place)))
        .collect()
}

fn plain_name(name: &str, place: usize) -> String {
    let mut spaced = String::new();
    let mut before = ' ';
    for letter in name.replace('%', " percent ").chars() {
        if letter.is_uppercase() && before.is_lowercase() {
            spaced.push(' ');
        }
        spaced.extend(letter.to_lowercase());
        before = letter;
    }
    let name = Vec::from_iter(
        spaced
            .split(|letter: char| !letter.is_alphanumeric())
            .filter(|word| !word.is_empty()),
    )
    .join("_");
    match name.chars().next() {
        None => format!("column_{place}"),
        Some(first) if first.is_numeric() => format!("_{name}"),
        Some(_) if SYSTEM_COLUMNS.contains(&&*name) => name + "_",
        Some(_) => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_names_are_unique_and_short_enough() {
        let long = "ä".repeat(40);
        let names = [
            "Order ID",
            "orderId",
            "order_id_2",
            "",
            "Sepal.Length",
            "1990",
            "xmin",
            "Größe (%)",
            "%",
            &long,
            &long,
        ];
        let [cut, second] = ["ä".repeat(31), "ä".repeat(30) + "_2"];
        assert_eq!(
            plain(&names.map(String::from)),
            [
                "order_id",
                "order_id_2",
                "order_id_2_2",
                "column_4",
                "sepal_length",
                "_1990",
                "xmin_",
                "größe_percent",
                "percent",
                &cut,
                &second
            ]
        );
    }

    #[test]
    fn a_field_is_taken_only_where_no_other_reading_exists() {
        let list = |text: &str| text.split(',').map(String::from).collect::<Vec<_>>();
        for (wanted, header, expected) in [
            (
                "id,first_name,übung",
                "ÜBUNG,First Name ,ID",
                "ID,First Name ,ÜBUNG",
            ),
            ("created_at", "createdAt", "createdAt"),
            ("id", "ID,Id", "id"),
            ("id", "id,ID", "id"),
            ("a_b,ab", "AB", "a_b,ab"),
            ("a_b,ab", "ab,A B", "A B,ab"),
            ("id,note", "ID, note", "id,note"),
            ("price", "price %", "price"),
        ] {
            assert_eq!(
                respell(&list(wanted), &list(header)),
                list(expected),
                "{header}"
            );
        }
    }
}
