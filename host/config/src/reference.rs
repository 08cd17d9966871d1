//! Generates `docs/reference/configuration.md` from `reference.md` and the schema. A test keeps the
//! page up to date.

use std::fmt::Write as _;

use schemars::schema_for;
use serde_json::Value as Json;
use weir_sources::values::{Count, Size, Time};

use crate::example::{flow, is_empty, resolve};
use crate::schema::file_schema;
use crate::schema_errors::written;

const BEGINNING: &str = include_str!("reference.md");
const WIDTH: usize = 100;
/// A section links to an earlier one if it shares at least this many options with it. Fewer options
/// are repeated, because that is easier to read than a link.
const MIN_SHARED_OPTIONS: usize = 5;

/// Generates the whole text of `docs/reference/configuration.md`.
pub fn markdown() -> String {
    let schema = file_schema();
    let mut page = ReferencePage {
        schema: &schema,
        out: BEGINNING.trim_end().to_owned(),
        sections: Vec::new(),
    };
    page.out.push_str(
        "\n\n<!-- Made from the types in host/config/src/raw.rs and those of the sources. -->\n",
    );
    page.object("", &schema);
    page.out.push('\n');
    page.out
}

/// The reference page while it is being written.
struct ReferencePage<'s> {
    schema: &'s Json,
    out: String,
    /// The sections that the page already has.
    sections: Vec<Section<'s>>,
}

/// The section of one mapping.
struct Section<'s> {
    schema: &'s Json,
    path: String,
    /// The options that this section explains itself, and not by a link.
    options: Vec<OptionText>,
}

/// What the page says about one option.
#[derive(PartialEq)]
struct OptionText {
    key: String,
    value: String,
    default: String,
    explanation: String,
}

impl<'s> ReferencePage<'s> {
    /// Writes the section of a mapping, then the sections of its nested mappings.
    fn object(&mut self, path: &str, object: &'s Json) {
        let _ = writeln!(self.out, "\n### {}", title(path));
        if let Some(first) = self.sections.iter().find(|one| one.schema == object) {
            let sentence = format!("The options are the same as in {}.", link(&first.path));
            self.paragraph(&sentence);
            return;
        }
        self.paragraph(&link_pages(&text(object, "description")));

        let mut options = Vec::new();
        let mut nested = Vec::new();
        let properties = object.get("properties").and_then(Json::as_object);
        for (key, property) in properties.into_iter().flatten() {
            options.push(self.option_text(object, key, property));
            nested.extend(self.nested_mappings(path, key, self.resolve(property)));
        }
        let shared = self.remove_shared(&mut options);
        self.table(path, &options, &nested);
        if let Some(sentence) = shared {
            self.paragraph(&sentence);
        }
        self.sections.push(Section {
            schema: object,
            path: path.to_owned(),
            options,
        });
        for (path, object) in nested {
            self.object(&path, object);
        }
    }

    fn paragraph(&mut self, text: &str) {
        let _ = writeln!(self.out, "\n{}", wrap(text, ""));
    }

    fn option_text(&self, object: &Json, key: &str, property: &'s Json) -> OptionText {
        let resolved = self.resolve(property);
        let is_required = object
            .get("required")
            .and_then(Json::as_array)
            .is_some_and(|all| all.iter().any(|one| one.as_str() == Some(key)));
        let default = match property.get("default").or_else(|| resolved.get("default")) {
            // A nested mapping lists its defaults in its own table.
            Some(value) if is_empty(value) || resolved.get("properties").is_some() => String::new(),
            Some(value) => code(value),
            None if is_required => "required".to_owned(),
            None => String::new(),
        };
        let about = [text(property, "description"), text(resolved, "description")]
            .into_iter()
            .find(|text| !text.is_empty())
            .unwrap_or_default();
        OptionText {
            key: key.to_owned(),
            value: self.value(property),
            default,
            explanation: format!("{} {}", link_pages(&about), self.examples(property)),
        }
    }

    /// If an earlier section explains many of `options` in the same words, removes those options
    /// and returns a sentence that links to that section.
    fn remove_shared(&self, options: &mut Vec<OptionText>) -> Option<String> {
        let (earlier, keys) = self.sections.iter().find_map(|section| {
            let keys: Vec<String> = options
                .iter()
                .filter(|option| section.options.contains(option))
                .map(|option| format!("`{}`", option.key))
                .collect();
            (keys.len() >= MIN_SHARED_OPTIONS).then_some((section, keys))
        })?;
        options.retain(|option| !earlier.options.contains(option));
        let also = if options.is_empty() { "" } else { "also " };
        Some(format!(
            "You can {also}set these options, which work as in {}: {}.",
            link(&earlier.path),
            keys.join(", ")
        ))
    }

    /// Writes the table of a section's options, and then their explanations. The value of an option
    /// that has a section among `nested` links to that section.
    fn table(&mut self, path: &str, options: &[OptionText], nested: &[(String, &'s Json)]) {
        if options.is_empty() {
            return;
        }
        self.out
            .push_str("\n| option | value | default |\n| --- | --- | --- |\n");
        for option in options {
            let own_path = child_path(path, &option.key);
            let section = nested.iter().find(|(inner, _)| {
                matches!(
                    inner.strip_prefix(own_path.as_str()),
                    Some("" | ".<name>" | "[]")
                )
            });
            let value = match section {
                Some((inner, _)) => format!("[{}](#{})", option.value, anchor(inner)),
                None => option.value.clone(),
            };
            let _ = writeln!(
                self.out,
                "| `{}` | {} | {} |",
                option.key,
                cell(&value),
                cell(&option.default)
            );
        }
        self.out.push('\n');
        for option in options {
            let item = format!("* `{}`: {}", option.key, option.explanation);
            let _ = writeln!(self.out, "{}", wrap(&item, "  "));
        }
    }

    /// The mappings below one key that need their own section, each with its path: the key's value
    /// itself, its values by name, or its list items.
    fn nested_mappings(
        &self,
        parent: &str,
        key: &str,
        schema: &'s Json,
    ) -> Vec<(String, &'s Json)> {
        let path = child_path(parent, key);
        let mut mappings = vec![(path.clone(), schema)];
        for (keyword, suffix) in [("additionalProperties", ".<name>"), ("items", "[]")] {
            if let Some(inner) = schema.get(keyword) {
                mappings.push((format!("{path}{suffix}"), self.resolve(inner)));
            }
        }
        mappings.retain(|(_, mapping)| mapping.get("properties").is_some());
        mappings
    }

    /// Describes the type of a key's value, briefly enough for a table cell.
    fn value(&self, property: &'s Json) -> String {
        let resolved = self.resolve(property);
        if let Some(options) = self.options(resolved) {
            return options.join(", ");
        }
        match resolved.get("title").and_then(Json::as_str) {
            Some(title) if resolved.get("properties").is_none() => title.to_owned(),
            _ => self.kind(resolved),
        }
    }

    /// A sentence with a key's examples, or an empty string.
    fn examples(&self, property: &'s Json) -> String {
        // The general examples of times, sizes and counts are omitted, because they do not fit the
        // range of every key. The page's introduction shows how to write these types.
        let common = [schema_for!(Time), schema_for!(Size), schema_for!(Count)];
        let all = property
            .get("examples")
            .or_else(|| self.resolve(property).get("examples"));
        if common.iter().any(|schema| schema.get("examples") == all) {
            return String::new();
        }
        let all: Vec<String> = all
            .and_then(Json::as_array)
            .into_iter()
            .flatten()
            .map(code)
            .collect();
        if all.is_empty() {
            String::new()
        } else {
            format!("Example: {}.", all.join(" or "))
        }
    }

    /// The allowed words of an enum's schema, each in backticks. `None` for any other schema.
    fn options(&self, schema: &Json) -> Option<Vec<String>> {
        let quoted = |word| format!("`{}`", written(word));
        if let Some(all) = schema.get("enum").and_then(Json::as_array) {
            return Some(all.iter().map(quoted).collect());
        }
        let all = schema.get("oneOf").and_then(Json::as_array)?;
        all.iter().map(|one| one.get("const").map(quoted)).collect()
    }

    fn kind(&self, schema: &'s Json) -> String {
        match schema
            .get("type")
            .and_then(Json::as_str)
            .unwrap_or_default()
        {
            "string" => "a string".to_owned(),
            "integer" => "a whole number".to_owned(),
            "boolean" => "`true` or `false`".to_owned(),
            "array" => match schema.get("items").map(|items| self.value(items)) {
                Some(item) => format!("a list of {}", plural(&item)),
                None => "a list".to_owned(),
            },
            "object" => match schema
                .get("additionalProperties")
                .filter(|more| more.is_object())
            {
                Some(entry) if self.resolve(entry).get("properties").is_none() => {
                    format!("a mapping whose values are {}", plural(&self.value(entry)))
                }
                Some(_) => "a mapping with one entry per name".to_owned(),
                None => "a mapping".to_owned(),
            },
            _ => "any YAML value".to_owned(),
        }
    }

    fn resolve(&self, schema: &'s Json) -> &'s Json {
        resolve(self.schema, schema)
    }
}

fn text(schema: &Json, key: &str) -> String {
    schema
        .get(key)
        .and_then(Json::as_str)
        .unwrap_or_default()
        .split('\n')
        .map(str::trim)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Turns "a string" into "strings".
fn plural(value: &str) -> String {
    match value.strip_prefix("a ") {
        Some(noun) if !noun.contains(' ') => format!("{noun}s"),
        _ => format!("values, each {value}"),
    }
}

fn child_path(parent: &str, key: &str) -> String {
    if parent.is_empty() {
        key.to_owned()
    } else {
        format!("{parent}.{key}")
    }
}

fn title(path: &str) -> String {
    if path.is_empty() {
        "Top-level options".to_owned()
    } else {
        format!("`{path}`")
    }
}

/// The anchor that GitHub and mdBook give to the heading of a mapping's section.
fn anchor(path: &str) -> String {
    title(path)
        .to_lowercase()
        .replace(' ', "-")
        .chars()
        .filter(|character| character.is_alphanumeric() || matches!(character, '-' | '_'))
        .collect()
}

fn link(path: &str) -> String {
    format!("[{}](#{})", title(path), anchor(path))
}

/// Turns each path of a manual page, such as `docs/reference/ledger.md`, into a Markdown link. Doc
/// comments have plain paths, because editors and error messages show them too.
fn link_pages(text: &str) -> String {
    let words: Vec<String> = text
        .split(' ')
        .map(|word| {
            let path = word.trim_end_matches(['.', ',', ';', ':', ')']);
            match page_link(path) {
                Some(link) => word.replacen(path, &link, 1),
                None => word.to_owned(),
            }
        })
        .collect();
    words.join(" ")
}

/// A link from the reference page to the page at `path`, which starts at the repository's root.
fn page_link(path: &str) -> Option<String> {
    if path == "plugins/README.md" {
        return Some(format!("[the list of sinks](../../{path})"));
    }
    let page = path.strip_prefix("docs/")?;
    let (stem, _) = page.rsplit('/').next()?.split_once(".md")?;
    let name = match stem {
        "cdc" | "s3" => stem.to_uppercase(),
        _ => stem.replace('-', " "),
    };
    Some(match page.strip_prefix("reference/") {
        Some(neighbour) => format!("[the {name} page]({neighbour})"),
        None => format!("[the {name} page](../{page})"),
    })
}

fn code(value: &Json) -> String {
    format!("`{}`", flow(value))
}

/// Wraps Markdown at 100 columns, but never inside a code span. Every line after the first begins
/// with `indent`.
pub fn wrap(text: &str, indent: &str) -> String {
    let mut in_code = false;
    let words = text.split(|character: char| {
        in_code ^= character == '`';
        character == ' ' && !in_code
    });
    let mut lines: Vec<String> = Vec::new();
    for word in words.filter(|word| !word.is_empty()) {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < WIDTH => {
                line.push(' ');
                line.push_str(word);
            }
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}

fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}
