//! Expands `${NAME}` and `${file:PATH}` in the strings of a configuration. The result is a string,
//! unless the schema takes only a number or a boolean there. No error shows a variable's value.

mod secret;

use std::path::{Path, PathBuf};

use weir_records::secrets::is_secret_name;

use crate::codes;
use crate::node::{PathSegment, StringOrigin, Substitution, YamlNode, YamlString, YamlValue};
use crate::report::ConfigError;
use crate::spelling::nearest;

const FILE_PREFIX: &str = "file:";

/// A source of environment variables. Tests supply their own, instead of the process's.
pub trait Variables {
    /// The value of the variable `name`. `None` if it is not set, or is not UTF-8.
    fn get(&self, name: &str) -> Option<String>;
    /// The names of all variables, from which an error suggests the nearest spelling.
    fn names(&self) -> Vec<String>;
}

/// The environment variables of this process.
#[derive(Clone, Copy, Debug)]
pub struct ProcessVariables;

impl Variables for ProcessVariables {
    fn get(&self, name: &str) -> Option<String> {
        std::env::var(name).ok()
    }

    fn names(&self) -> Vec<String> {
        std::env::vars_os()
            .filter_map(|(name, _)| name.into_string().ok())
            .collect()
    }
}

/// Replaces the variables in every string value. Keys are left alone. Relative paths of files start
/// at `folder`.
pub(crate) fn resolve(
    node: &mut YamlNode,
    variables: &dyn Variables,
    folder: &Path,
    path: &mut Vec<PathSegment>,
    errors: &mut Vec<ConfigError>,
) {
    match &mut node.value {
        YamlValue::Text(text) if text.text.contains("${") => {
            let found = expand(&text.text, variables, folder);
            for problem in &found.problems {
                errors.push(problem.at(node, path));
            }
            if let YamlValue::Text(text) = &mut node.value {
                text.text = found.text;
                text.substitutions = found.substitutions;
                let has_variables = text.variables().next().is_some();
                text.origin = match (found.problems.is_empty(), has_variables) {
                    (false, _) => StringOrigin::Unresolved,
                    (true, true) => StringOrigin::Variables,
                    (true, false) => StringOrigin::File,
                };
            }
        }
        YamlValue::List(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                path.push(PathSegment::Item(index));
                resolve(item, variables, folder, path, errors);
                path.pop();
            }
        }
        YamlValue::Map(entries) => {
            for entry in entries {
                path.push(PathSegment::Key(entry.key.clone()));
                resolve(&mut entry.node, variables, folder, path, errors);
                path.pop();
            }
        }
        YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) | YamlValue::Text(_) => {}
    }
}

/// The path of each `${file:PATH}` in a tree whose variables are not replaced yet.
pub(crate) fn secret_files(node: &YamlNode) -> Vec<&str> {
    let Some(text) = node.text() else {
        return node.children().flat_map(secret_files).collect();
    };
    let starts = text
        .text
        .match_indices("${")
        .filter_map(|(at, _)| text.text.split_at_checked(at));
    let unescaped = starts.filter(|(before, _)| !before.ends_with('$'));
    unescaped
        .filter_map(|(_, rest)| file_path(rest.get(2..)?.split_once('}')?.0))
        .collect()
}

/// Returns an expanded string with the present contents of its secret files. Returns `None` if one
/// of them cannot be read.
pub(crate) fn with_current_files(string: &YamlString, folder: &Path) -> Option<String> {
    let mut text = string.text.clone();
    for Substitution { written, value } in string.substitutions.iter().rev() {
        let name = written.strip_circumfix("${", '}');
        if let Some(path) = name.and_then(file_path) {
            text.replace_range(value.clone(), &secret::read(&folder.join(path)).ok()?);
        }
    }
    Some(text)
}

/// A string after the expansion of its variables. A variable with an error adds no text.
struct ExpandedString {
    text: String,
    substitutions: Vec<Substitution>,
    problems: Vec<VariableError>,
}

impl ExpandedString {
    fn replace(&mut self, written: String, value: &str) {
        self.substitutions.push(Substitution {
            written,
            value: self.text.len()..self.text.len() + value.len(),
        });
        self.text.push_str(value);
    }
}

/// Why a `${…}` could not be expanded.
enum VariableError {
    Missing {
        name: String,
        near: Option<String>,
    },
    Malformed {
        written: String,
    },
    Secret {
        file: PathBuf,
        why: secret::SecretFileError,
    },
}

impl VariableError {
    /// Words the error for the string `node`, which is at `path`.
    fn at(&self, node: &YamlNode, path: &[PathSegment]) -> ConfigError {
        let is_password = matches!(path.last(), Some(PathSegment::Key(key)) if is_secret_name(key));
        let (code, message, help) = match self {
            Self::Missing { name, near } => (
                codes::CONFIG_MISSING_VARIABLE,
                format!("the environment variable `{name}` is not set"),
                match near {
                    Some(near) => format!(
                        "`{near}` is set; did you mean it? Otherwise start with `{name}=… weir …`"
                    ),
                    None => format!(
                        "start with `{name}=… weir …`, or write the value here; write `$${{` for \
                         a literal `${{`"
                    ),
                },
            ),
            Self::Secret { file, why } => (
                codes::CONFIG_SECRET_FILE,
                format!("{} {why}", file.display()),
                why.help().to_owned(),
            ),
            Self::Malformed { .. } if is_password => (
                codes::CONFIG_BAD_VARIABLE,
                "this password contains a `${` that does not begin a valid variable".to_owned(),
                "write `${NAME}` or `${file:PATH}`; there are no defaults. Write `$${` for a \
                 literal `${`"
                    .to_owned(),
            ),
            Self::Malformed { written } if written.contains(FILE_PREFIX) => (
                codes::CONFIG_BAD_VARIABLE,
                format!("`{written}` does not contain a valid file path"),
                "write `${file:PATH}`, without variables in the path".to_owned(),
            ),
            Self::Malformed { written } => (
                codes::CONFIG_BAD_VARIABLE,
                format!("`{written}` is not a variable"),
                "write `${NAME}` with letters, digits and underscores; there are no defaults. \
                 Write `$${` for a literal `${`"
                    .to_owned(),
            ),
        };
        ConfigError::new(code, message, help).at(node.location, path)
    }
}

fn expand(text: &str, variables: &dyn Variables, folder: &Path) -> ExpandedString {
    let mut out = ExpandedString {
        text: String::with_capacity(text.len()),
        substitutions: Vec::new(),
        problems: Vec::new(),
    };
    let mut rest = text;
    while let Some(at) = rest.find("${") {
        let (before, tail) = rest.split_at(at);
        if let Some(before) = before.strip_suffix('$') {
            out.text.push_str(before);
            out.replace("$${".to_owned(), "${");
            rest = tail.get(2..).unwrap_or_default();
            continue;
        }
        out.text.push_str(before);
        let inside = tail.get(2..).unwrap_or_default();
        let Some((name, after)) = inside
            .split_once('}')
            .filter(|(name, _)| is_name(name) || file_path(name).is_some())
        else {
            let end = inside.find('}').map_or(tail.len(), |end| end + 3);
            let written = tail.get(..end).unwrap_or(tail);
            out.problems.push(VariableError::Malformed {
                written: written.to_owned(),
            });
            rest = tail.get(end..).unwrap_or_default();
            continue;
        };
        match look_up(name, variables, folder) {
            Ok(value) => out.replace(format!("${{{name}}}"), &value),
            Err(problem) => out.problems.push(problem),
        }
        rest = after;
    }
    out.text.push_str(rest);
    out
}

fn look_up(name: &str, variables: &dyn Variables, folder: &Path) -> Result<String, VariableError> {
    if let Some(path) = file_path(name) {
        let file = folder.join(path);
        return secret::read(&file).map_err(|why| VariableError::Secret { file, why });
    }
    variables.get(name).ok_or_else(|| {
        let names = variables.names();
        let near = nearest(name, names.iter().map(String::as_str)).map(str::to_owned);
        VariableError::Missing {
            name: name.to_owned(),
            near,
        }
    })
}

fn file_path(name: &str) -> Option<&str> {
    name.strip_prefix(FILE_PREFIX)
        .filter(|path| !path.is_empty() && !path.contains("${"))
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::collections::BTreeMap;

    use super::*;

    impl Variables for BTreeMap<String, String> {
        fn get(&self, name: &str) -> Option<String> {
            BTreeMap::get(self, name).cloned()
        }
        fn names(&self) -> Vec<String> {
            self.keys().cloned().collect()
        }
    }

    fn check(text: &str, expected: &str, problems: usize) {
        let variables: BTreeMap<String, String> = [
            ("A", "1"),
            ("NESTED", "${A}"),
            ("EMPTY", ""),
            ("file", "${file:a}"),
        ]
        .map(|(k, v)| (k.to_owned(), v.to_owned()))
        .into();
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("a"), "<${A}>").unwrap();
        let found = expand(text, &variables, folder.path());
        assert_eq!(
            (found.text.as_str(), found.problems.len()),
            (expected, problems),
            "{text}"
        );
    }

    #[test]
    fn variables_are_replaced_once_and_escapes_stay() {
        check("x${A}y${A}", "x1y1", 0);
        check("$${A}", "${A}", 0);
        check("$$${A}", "$${A}", 0);
        check("${NESTED}", "${A}", 0);
        check("${EMPTY}", "", 0);
        check("cost $5, $A, {A}", "cost $5, $A, {A}", 0);
        check("${B} ${A}", " 1", 1);
        check("${A:-x} ${A}", " 1", 1);
        check("${A", "", 1);
        check("${}", "", 1);
    }

    #[test]
    fn a_file_is_read_only_where_the_configuration_itself_names_it() {
        check("x${file:a}${A}", "x<${A}>1", 0);
        check("${file}", "${file:a}", 0);
        check("$${file:a}", "${file:a}", 0);
        check("file:a {file:a} $file:a", "file:a {file:a} $file:a", 0);
        check("${file:b}${file:}${file:a", "", 3);
    }
}
