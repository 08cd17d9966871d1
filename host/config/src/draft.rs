//! Defines [`Draft`], a parsed configuration file with the errors found so far. Its methods read
//! the value at a path and record errors, and the other modules build their checks on them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_protocol::Code;

use crate::catalog::{Catalog, PluginFacts};
use crate::node::{FileLocation, PathSegment, YamlNode, descend, path_text};
use crate::report::{ConfigError, Report};
use crate::schema::{CompiledSchema, SchemaOwner, file_schema};
use crate::topic_pattern::{Copies, may_be_copy};
use crate::variables::{Variables, resolve, secret_files};
use crate::{codes, each, passwords, raw, route, short_source, steps, yaml};

/// The maximum size of a configuration file.
const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// A configuration file that is parsed but not yet fully checked, with the errors found so far.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The path of the file, as error messages show it.
    pub(crate) file: PathBuf,
    /// The absolute path of the folder at which relative paths start.
    pub(crate) folder: PathBuf,
    /// The file's text, from which error messages quote.
    pub(crate) text: String,
    /// The parsed file, with `each` and variables expanded.
    pub(crate) root: YamlNode,
    pub(crate) errors: Vec<ConfigError>,
    /// The files that the configuration reads with `${file:PATH}`.
    secret_files: Vec<PathBuf>,
    /// The parsed file with `each` expanded, but with its variables as they are written.
    pub(crate) unexpanded: YamlNode,
    /// The pipelines whose `each` is a pattern. In the trees, each has a sample copy under its name.
    pub(crate) patterns: BTreeMap<String, each::WrittenPattern>,
    /// The copies that those pipelines were given.
    pub(crate) copies: Copies,
}

impl Draft {
    /// Reads a configuration file. Fails only if the file cannot be read or parsed.
    /// [`Draft::check`] reports invalid values.
    pub fn read(file: &Path, variables: &dyn Variables) -> Result<Self, Report> {
        let (folder, text) = read_text(file, "`weir init` writes")?;
        Self::from_text(file, folder, text, variables)
    }

    /// Parses the text of a file. Relative paths start at `folder`.
    pub fn from_text(
        file: &Path,
        folder: PathBuf,
        text: String,
        variables: &dyn Variables,
    ) -> Result<Self, Report> {
        Self::parse(file, folder, text, variables, &file_schema(), Copies::new())
    }

    /// Parses a text, expands it, and validates it against `schema`. The file of `weir verify` and
    /// a worker's options have their own schemas.
    pub(crate) fn parse(
        file: &Path,
        folder: PathBuf,
        text: String,
        variables: &dyn Variables,
        schema: &serde_json::Value,
        copies: Copies,
    ) -> Result<Self, Report> {
        let mut errors = Vec::new();
        let Some(mut root) = yaml::parse(&text, &mut errors) else {
            return Err(Report::new(file, &text, errors));
        };
        short_source::expand(&mut root);
        let patterns = each::expand(&mut root, &copies, &mut errors);
        route::mark_templates(&mut root);
        let secret_files = secret_files(&root)
            .into_iter()
            .map(|path| folder.join(path))
            .collect();
        let unexpanded = root.clone();
        resolve(&mut root, variables, &folder, &mut Vec::new(), &mut errors);
        passwords::register(&root);
        match CompiledSchema::new(schema) {
            Ok(schema) => errors.extend(schema.check(SchemaOwner::File, &text, &mut root, &[])),
            Err(error) => errors.push(ConfigError::new(
                codes::INTERNAL,
                format!("the schema of the configuration is broken: {error}"),
                "report it; this is a bug",
            )),
        }
        Ok(Self {
            file: file.to_owned(),
            folder,
            text,
            root,
            errors,
            secret_files,
            unexpanded,
            patterns,
            copies,
        })
    }

    /// The absolute path of the plugin folder. `None` if the value of `plugins` is invalid.
    pub fn plugins_folder(&self) -> Option<PathBuf> {
        match self.root.get("plugins") {
            Some(node) if node.has_missing_variable() => None,
            Some(node) => node.text().map(|text| self.absolute(&text.text)),
            None => Some(self.absolute(raw::DEFAULT_PLUGINS)),
        }
    }

    /// Whether the file has the key `plugins`. If so, that folder must exist, because a built-in
    /// sink must not silently replace the user's own.
    pub fn names_plugins_folder(&self) -> bool {
        self.root.get("plugins").is_some()
    }

    /// The names of the plugins that the sinks and dead-letter sinks of all pipelines use.
    pub fn plugins_used(&self) -> BTreeSet<String> {
        let mut plugins = BTreeSet::new();
        for pipeline in self.root.entries_of("pipelines") {
            let sinks = pipeline.node.entries_of("sinks").iter().map(|it| &it.node);
            for sink in sinks.chain(pipeline.node.get("dead_letter")) {
                plugins.extend(sink.text_of("plugin").map(str::to_owned));
            }
        }
        plugins
    }

    /// The names of the plugins that the steps of all pipelines need.
    pub fn step_plugins_used(&self) -> BTreeSet<String> {
        self.pipeline_names()
            .iter()
            .flat_map(|pipeline| self.step_plugins_of(pipeline))
            .collect()
    }

    /// The names of the plugins that one pipeline's steps need.
    pub fn step_plugins_of(&self, pipeline: &str) -> BTreeSet<String> {
        let all = self
            .child(&pipeline_path(pipeline), "steps")
            .into_iter()
            .flat_map(YamlNode::list);
        all.filter_map(steps::plugin_name)
            .map(str::to_owned)
            .collect()
    }

    /// Parses the same text again, with the present contents of its secret files.
    pub fn with_current_secrets(&self, variables: &dyn Variables) -> Result<Self, Report> {
        self.with_copies(self.copies.clone(), variables)
    }

    /// Parses the same text again, and gives the pipelines with a pattern these copies.
    pub fn with_copies(&self, copies: Copies, variables: &dyn Variables) -> Result<Self, Report> {
        let folder = self.folder.clone();
        let text = self.text.clone();
        Self::parse(&self.file, folder, text, variables, &file_schema(), copies)
    }

    /// The files that the configuration reads with `${file:PATH}`.
    pub fn secret_files(&self) -> &[PathBuf] {
        &self.secret_files
    }

    /// The other files on which the configuration depends: its secret files, and the path of each
    /// used plugin in the plugin folder. Such a path need not exist, because the plugin may be
    /// built in or missing.
    pub fn files_used(&self) -> Vec<PathBuf> {
        let mut files = self.secret_files.clone();
        if let Some(folder) = self.plugins_folder() {
            files.extend(
                (&self.plugins_used() | &self.step_plugins_used())
                    .iter()
                    .map(|name| folder.join(format!("{name}.wasm"))),
            );
        }
        files
    }

    /// Turns the errors found so far into a report.
    pub fn report(self) -> Report {
        Report::new(&self.file, &self.text, self.errors)
    }

    /// The absolute path of the configuration file, which identifies the file across starts.
    pub(crate) fn identity(&self) -> String {
        self.file
            .file_name()
            .map_or_else(|| self.folder.clone(), |name| self.folder.join(name))
            .display()
            .to_string()
    }

    /// The names of all pipelines, including invalid ones. A pipeline with a pattern appears under
    /// its own name, although only its copies run.
    pub fn pipeline_names(&self) -> Vec<String> {
        keys(self.root.get("pipelines"))
    }

    /// Whether the file has this pipeline, or a pattern that could have made it.
    pub fn may_have(&self, pipeline: &str) -> bool {
        self.node(&pipeline_path(pipeline)).is_some() || self.pattern_of(pipeline).is_some()
    }

    /// Whether this is the name of a pipeline whose `each` is a pattern.
    pub fn is_pattern(&self, pipeline: &str) -> bool {
        self.patterns.contains_key(pipeline)
    }

    /// The pattern that could have made a pipeline which the file does not write out.
    pub fn pattern_of(&self, pipeline: &str) -> Option<&str> {
        let mut patterns = self.patterns.keys();
        let pattern = patterns.find(|pattern| may_be_copy(pipeline, pattern))?;
        let written = self.root.get("pipelines")?.get(pipeline);
        written.is_none().then_some(pattern)
    }

    /// The node at a path, whether or not it has errors.
    pub(crate) fn node(&self, at: &[PathSegment]) -> Option<&YamlNode> {
        descend(&self.root, at).map(|(node, _)| node)
    }

    /// The value of `key` in the mapping at `at`, whether or not it has errors.
    pub(crate) fn child(&self, at: &[PathSegment], key: &str) -> Option<&YamlNode> {
        self.node(at)?.get(key)
    }

    /// Whether the mapping at `at` has `key`.
    pub(crate) fn has(&self, at: &[PathSegment], key: &str) -> bool {
        self.child(at, key).is_some()
    }

    /// The path and the key of each entry of the mapping at `at`, in file order.
    pub(crate) fn entry_paths(&self, at: &[PathSegment]) -> Vec<(Vec<PathSegment>, String)> {
        let names = keys(self.node(at)).into_iter();
        names.map(|name| (under(at, &name), name)).collect()
    }

    /// The value at a path as an error message quotes it, or an empty string if there is none.
    pub(crate) fn shown(&self, at: &[PathSegment]) -> String {
        self.node(at)
            .map(|node| node.shown(&self.text))
            .unwrap_or_default()
    }

    /// The path and the name of each sink of a pipeline. The dead-letter sink comes last, and is
    /// listed even if the pipeline has none.
    pub(crate) fn all_sinks(&self, at_pipeline: &[PathSegment]) -> Vec<(Vec<PathSegment>, String)> {
        let mut sinks = self.entry_paths(&under(at_pipeline, "sinks"));
        sinks.push((
            under(at_pipeline, DEAD_LETTER_SINK),
            DEAD_LETTER_SINK.to_owned(),
        ));
        sinks
    }

    /// The description of the plugin that the sink at `at_sink` names, if that plugin is usable.
    pub(crate) fn plugin_facts<'c>(
        &self,
        at_sink: &[PathSegment],
        catalog: &'c dyn Catalog,
    ) -> Option<&'c dyn PluginFacts> {
        catalog.usable(self.node(at_sink)?.text_of("plugin")?)
    }

    /// The path of each item of the list at `at`.
    pub(crate) fn item_paths(&self, at: &[PathSegment]) -> Vec<Vec<PathSegment>> {
        (0..self.node(at).map_or(0, YamlNode::item_count))
            .map(|index| [at, &[PathSegment::Item(index)]].concat())
            .collect()
    }

    /// Deserializes the value at a path. Returns `None` if the value is absent or has an error.
    pub(crate) fn value_at<T: DeserializeOwned>(&mut self, at: &[PathSegment]) -> Option<T> {
        let node = self.node(at)?;
        if !self.is_valid_at(at) {
            return None;
        }
        match serde_json::from_value(node.to_json()) {
            Ok(value) => Some(value),
            // The value passed the schema, so its Rust type has a rule that the schema cannot
            // express.
            Err(error) => self.refuse_quoting(
                at,
                codes::CONFIG_BAD_VALUE,
                &error.to_string(),
                "see docs/reference/configuration.md for the allowed values",
            ),
        }
    }

    /// Deserializes the value of `key` in the mapping at `at`. Returns `default` if the key is
    /// absent, and `None` if its value has an error.
    pub(crate) fn value_or<T: DeserializeOwned>(
        &mut self,
        at: &[PathSegment],
        key: &str,
        default: T,
    ) -> Option<T> {
        let at = under(at, key);
        if self.node(&at).is_some() {
            self.value_at(&at)
        } else {
            Some(default)
        }
    }

    /// Makes a path from the configuration absolute, and removes its `.` components.
    pub(crate) fn absolute(&self, path: &str) -> PathBuf {
        self.folder.join(path).components().collect()
    }

    /// Formats the file system path from the value at `at` for an error message. If that value
    /// contains a variable, it is shown unexpanded.
    pub(crate) fn shown_path(&self, at: &[PathSegment], path: &Path) -> String {
        match self.node(at).filter(|node| node.holds_variables()) {
            Some(node) => node.shown(&self.text),
            None => path.display().to_string(),
        }
    }

    /// Whether no error has been reported at a path or below it.
    pub(crate) fn is_valid_at(&self, at: &[PathSegment]) -> bool {
        self.error_at(at).is_none()
    }

    /// The first error at a path or below it.
    pub(crate) fn error_at(&self, at: &[PathSegment]) -> Option<&ConfigError> {
        let path = path_text(at);
        self.errors.iter().find(|error| {
            error
                .path
                .strip_prefix(&path)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        })
    }

    /// Adds an error at a path, or at its nearest existing ancestor.
    pub(crate) fn add_error(
        &mut self,
        at: &[PathSegment],
        code: Code,
        message: impl Into<String>,
        help: &str,
    ) {
        let error = ConfigError::new(code, message, help).at(self.location(at), at);
        self.errors.push(error);
    }

    /// Adds an error and returns `None`, so that a function which reads a value can return the
    /// result directly.
    pub(crate) fn refuse<T>(
        &mut self,
        at: &[PathSegment],
        code: Code,
        message: impl Into<String>,
        help: &str,
    ) -> Option<T> {
        self.add_error(at, code, message, help);
        None
    }

    /// Like [`Self::refuse`], for the most common error: a value that is not allowed.
    pub(crate) fn refuse_value<T>(
        &mut self,
        at: &[PathSegment],
        message: impl Into<String>,
        help: &str,
    ) -> Option<T> {
        self.refuse(at, codes::CONFIG_BAD_VALUE, message, help)
    }

    /// Adds an error whose message may quote the value at `at`. If that value contains a variable,
    /// a general message is used instead, because the value may be a secret.
    pub(crate) fn refuse_quoting<T>(
        &mut self,
        at: &[PathSegment],
        code: Code,
        message: &str,
        help: &str,
    ) -> Option<T> {
        let message = if self.node(at).is_some_and(YamlNode::holds_variables) {
            "this value is not allowed here"
        } else {
            message
        };
        self.refuse(at, code, message, help)
    }

    pub(crate) fn refuse_missing_folder<T>(
        &mut self,
        at: &[PathSegment],
        folder: &Path,
    ) -> Option<T> {
        let message = format!("the folder {} does not exist", self.shown_path(at, folder));
        self.refuse(
            at,
            codes::CONFIG_PATH_MISSING,
            message,
            "create the folder; Weir does not, because a missing folder often means a missing \
             mount",
        )
    }

    /// Finds the text to underline for an error at a path. That is the value itself, unless it is a
    /// mapping with entries, in which case it is the key. For a path that does not exist, it is the
    /// key of the nearest existing ancestor.
    pub(crate) fn location(&self, at: &[PathSegment]) -> Option<FileLocation> {
        (0..=at.len()).rev().find_map(|length| {
            let (node, entry) = descend(&self.root, at.get(..length)?)?;
            if node.entries().is_empty() && length == at.len() {
                return Some(node.location);
            }
            Some(match entry {
                Some(entry) => entry.key_location,
                None => FileLocation {
                    length: 0,
                    ..node.location
                },
            })
        })
    }
}

/// The path that consists of these keys.
pub(crate) fn key_path(keys: &[&str]) -> Vec<PathSegment> {
    keys.iter()
        .map(|key| PathSegment::Key(key.to_string()))
        .collect()
}

pub(crate) fn pipeline_path(pipeline: &str) -> Vec<PathSegment> {
    key_path(&["pipelines", pipeline])
}

/// Appends a key to a path.
pub(crate) fn under(at: &[PathSegment], key: &str) -> Vec<PathSegment> {
    [at, &key_path(&[key])].concat()
}

/// The keys of a mapping in file order. Empty if the node is absent or not a mapping.
pub(crate) fn keys(node: Option<&YamlNode>) -> Vec<String> {
    node.map(YamlNode::entries)
        .unwrap_or_default()
        .iter()
        .map(|entry| entry.key.clone())
        .collect()
}

/// Reads a configuration file, and returns its absolute folder and its text. `example` completes
/// the advice "… one to begin with", which tells the user where to get such a file.
pub(crate) fn read_text(file: &Path, example: &str) -> Result<(PathBuf, String), Report> {
    let report = |message: String, help: &str| {
        let error = ConfigError::new(codes::CONFIG_UNREADABLE, message, help);
        Report::new(file, "", vec![error])
    };
    let unreadable = |message: String| {
        let mut help =
            format!("specify the file with `--config FILE`; {example} one to begin with");
        if let Some(name) = file
            .to_str()
            .filter(|it| it.parse::<weir_protocol::PipelineId>().is_ok())
        {
            help +=
                &format!(". To run only the pipeline {name}, write `weir run --pipeline {name}`");
        }
        report(message, &help)
    };
    let bytes = read_at_most(file, MAX_FILE_BYTES)
        .map_err(|error| unreadable(format!("the file cannot be read: {error}")))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(unreadable(format!(
            "the file has more than {MAX_FILE_BYTES} bytes"
        )));
    }
    let text = String::from_utf8(bytes).map_err(|error| {
        let help = "save it as UTF-8: editors on Windows ask for the encoding under \"Save as\"";
        let is_utf16 =
            error.as_bytes().starts_with(b"\xff\xfe") || error.as_bytes().starts_with(b"\xfe\xff");
        let message = if is_utf16 {
            "the file is UTF-16, not UTF-8".to_owned()
        } else {
            format!("the file is not UTF-8: {error}")
        };
        report(message, help)
    })?;
    let folder = std::path::absolute(file)
        .ok()
        .and_then(|path| path.parent().map(Path::to_owned));
    Ok((folder.unwrap_or_else(|| PathBuf::from("/")), text))
}

/// Reads up to `limit + 1` bytes of a file, so that the caller can tell whether it exceeds `limit`.
pub(crate) fn read_at_most(file: &Path, limit: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(file)?
        .take(limit.saturating_add(1))
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}
