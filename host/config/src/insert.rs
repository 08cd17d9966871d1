//! Adds a pipeline or a key to the text of a configuration, and leaves all other lines as they are.

use serde_json::Value;

use crate::yaml;

/// Why a pipeline was not added.
#[derive(Debug, PartialEq, Eq)]
pub enum NotAdded {
    /// The configuration already has a pipeline with this name.
    NameIsTaken,
    /// The text is invalid, or does not list its pipelines on lines below `pipelines:`.
    NoPlace,
}

/// Returns `text` with the pipeline `name` added after the last pipeline. `block` is the new
/// pipeline's YAML, which begins with its name and is not indented.
pub fn add_pipeline(text: &str, name: &str, block: &str) -> Result<String, NotAdded> {
    let root = yaml::parse(text, &mut Vec::new()).ok_or(NotAdded::NoPlace)?;
    let pipelines = root.get("pipelines").ok_or(NotAdded::NoPlace)?;
    if pipelines.get(name).is_some() {
        return Err(NotAdded::NameIsTaken);
    }
    let last = pipelines
        .entries()
        .last()
        .ok_or(NotAdded::NoPlace)?
        .key_location;
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    let is_inside = |line: &&&str| line.starts_with([' ', '#']) || line.trim().is_empty();
    let mut end = last.line + lines.iter().skip(last.line).take_while(is_inside).count();
    // Unindented comments after the last pipeline belong to the next top-level key.
    while end > last.line
        && lines
            .get(end - 1)
            .is_some_and(|line| !line.starts_with(' '))
    {
        end -= 1;
    }
    let (before, after) = lines.split_at(end.min(lines.len()));
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let indent = " ".repeat(last.column.saturating_sub(1));
    let mut new = before.concat();
    if !new.ends_with('\n') {
        new += line_end;
    }
    new.extend(
        block
            .lines()
            .map(|line| format!("{indent}{line}{line_end}")),
    );
    new += &after.concat();

    // Parse the result, to verify that the new pipeline is the only change.
    let mut now = yaml::parse(&new, &mut Vec::new())
        .ok_or(NotAdded::NoPlace)?
        .to_json();
    let added = now
        .get_mut("pipelines")
        .and_then(Value::as_object_mut)
        .and_then(|all| all.remove(name));
    if added.is_some() && now == root.to_json() {
        Ok(new)
    } else {
        Err(NotAdded::NoPlace)
    }
}

/// The value at a path of keys, with its variables as they are written.
pub fn value_at(text: &str, path: &[&str]) -> Option<Value> {
    let root = yaml::parse(text, &mut Vec::new())?;
    Some(
        path.iter()
            .try_fold(&root, |node, key| node.get(key))?
            .to_json(),
    )
}

/// Returns `text` with `line` in the mapping at `path`. The line sets `key`, and replaces an earlier
/// line for it. Returns `None` unless each key of that mapping has a line of its own.
pub fn set_key(text: &str, path: &[&str], key: &str, line: &str) -> Option<String> {
    let root = yaml::parse(text, &mut Vec::new())?;
    let mapping = path.iter().try_fold(&root, |node, key| node.get(key))?;
    let old = mapping.entry(key);
    let place = old.or(mapping.entries().last())?.key_location;
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let line = format!(
        "{}{line}{line_end}",
        " ".repeat(place.column.saturating_sub(1))
    );
    let mut lines = Vec::from_iter(text.split_inclusive('\n'));
    let index = place
        .line
        .checked_sub(1)
        .filter(|index| *index < lines.len())?;
    lines.splice(index..index + usize::from(old.is_some()), [line.as_str()]);
    let new = lines.concat();

    // Parse the result, to verify that the key is the only change.
    let without_key = |text: &str| {
        let mut all = value_at(text, &[])?;
        let mapping = path
            .iter()
            .try_fold(&mut all, |value, key| value.get_mut(key))?;
        let had_key = mapping.as_object_mut()?.remove(key).is_some();
        Some((all, had_key))
    };
    (without_key(&new)? == (without_key(text)?.0, true)).then_some(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_added_or_replaced_only_on_a_line_of_its_own() {
        let set = |text| set_key(text, &["a"], "x", "x: 2");
        assert_eq!(
            set("a:\n  x: 1\n  y: 1\n").as_deref(),
            Some("a:\n  x: 2\n  y: 1\n")
        );
        assert_eq!(set("a:\n  y: 1").as_deref(), Some("a:\n  x: 2\n  y: 1"));
        assert_eq!(set("a: { x: 1, y: 1 }\n"), None);
    }

    #[test]
    fn a_pipeline_follows_the_last_one() {
        let add = |text| add_pipeline(text, "b", "b:\n  x: 2\n");
        assert_eq!(
            add("pipelines:\n  a: { x: 1 }").as_deref(),
            Ok("pipelines:\n  a: { x: 1 }\n  b:\n    x: 2\n")
        );
        assert_eq!(
            add("pipelines:\r\n    a:\r\n# old\r\n        x: 1\r\n\r\n# The page.\r\nadmin: x\r\n")
                .as_deref(),
            Ok(
                "pipelines:\r\n    a:\r\n# old\r\n        x: 1\r\n    b:\r\n      x: 2\r\n\r\n# \
                 The page.\r\nadmin: x\r\n"
            )
        );
        assert_eq!(add("pipelines:\n  b: {}\n"), Err(NotAdded::NameIsTaken));
        for text in ["pipelines: { a: 1 }\n", "admin: x\n", "pipelines: [\n"] {
            assert_eq!(add(text), Err(NotAdded::NoPlace), "{text}");
        }
    }
}
