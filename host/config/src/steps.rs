//! Reads a pipeline's `steps`. Each step is opened with the output format of the step before it, so
//! that its mistakes are found before the pipeline runs.

mod plugin;
pub(crate) mod raw;
mod span;
mod warnings;
mod window;

use std::sync::Arc;

use weir_protocol::{Code, Hash};
use weir_records::schema::{Column, Schema};
use weir_records::step::Step;
use weir_records::{Format, Input};
use weir_steps::Steps;
use weir_steps::format::Convert;

use crate::catalog::Catalog;
use crate::codes;
use crate::draft::{Draft, under};
use crate::node::{PathSegment, YamlNode};
use crate::spelling::list;

pub(crate) use plugin::{PROGRAMS, name as plugin_name};

/// The keys that decide what a step does. A step must have exactly one of them.
const KINDS: [&str; 5] = ["filter", "map", "window", "format", "plugin"];

/// Reads the steps of one pipeline, and adds their errors to the draft.
pub(crate) struct StepsReader<'a> {
    pub(crate) draft: &'a mut Draft,
    pub(crate) catalog: &'a dyn Catalog,
    /// The pipeline's name.
    pub(crate) pipeline: &'a str,
    /// The path of keys to the pipeline's mapping.
    pub(crate) at: &'a [PathSegment],
    /// The format and columns that the next step receives. `None` if they are unknown because of an
    /// earlier error.
    pub(crate) input: Option<Input>,
}

impl StepsReader<'_> {
    /// Returns the valid steps, and the digests of their plugins.
    pub(crate) async fn read(mut self) -> (Steps, Vec<Hash>) {
        let mut steps = Steps::default();
        let mut digests = Vec::new();
        let mut has_window = false;
        for (number, at) in (1..).zip(self.draft.item_paths(&under(self.at, "steps"))) {
            let input = self.input.take();
            let step = match self.kind(&at) {
                None => None,
                Some("window") if has_window => {
                    let help = "remove this window, or move it to a separate pipeline";
                    self.draft.refuse_value(
                        &under(&at, "window"),
                        "a pipeline can have only one window",
                        help,
                    )
                }
                Some("window") => {
                    has_window = true;
                    steps.window = self.window(&under(&at, "window"), input);
                    None
                }
                Some("format") => self.format(&under(&at, "format"), number, input).await,
                Some(kind) => {
                    let (step, digest) = self.plugin(&at, kind, number, input).await.unzip();
                    digests.extend(digest);
                    step
                }
            };
            match &mut steps.window {
                Some(window) => window.after.extend(step),
                None => steps.before.extend(step),
            }
        }
        // A step with an error may be a misspelt window, so `time` and `state` are refused only if
        // all steps are valid.
        if !has_window && self.draft.is_valid_at(&under(self.at, "steps")) {
            for key in ["time", "state"] {
                self.refuse_unused(self.at, key, "without a window");
            }
        }
        if let Some(window) = &mut steps.window {
            window.warnings = self.warnings(window);
        }
        steps.types = self.draft.types(self.at);
        (steps, digests)
    }

    /// Finds which of [`KINDS`] the step at `at` has, and refuses keys that do not go with that
    /// kind.
    fn kind(&mut self, at: &[PathSegment]) -> Option<&'static str> {
        let kinds: Vec<_> = KINDS
            .into_iter()
            .filter(|kind| self.draft.has(at, kind))
            .collect();
        match *kinds.as_slice() {
            [kind] => {
                let context = format!("beside `{kind}`");
                let has_plugin = !matches!(kind, "window" | "format");
                for (key, is_used) in [
                    ("config", kind == "plugin"),
                    ("failing", kind == "filter"),
                    ("limits", has_plugin),
                    ("sha256", has_plugin),
                ] {
                    if !is_used {
                        self.refuse_unused(at, key, &context);
                    }
                }
                Some(kind)
            }
            [] if !self.draft.is_valid_at(at) => None,
            [] => self.draft.refuse(
                at,
                codes::CONFIG_MISSING_KEY,
                "this step does nothing",
                &format!("add one of {}", list(KINDS)),
            ),
            _ => {
                let message = format!("one step cannot combine {}", list(kinds));
                self.draft
                    .refuse_value(at, message, "begin each step with its own `- `")
            }
        }
    }

    /// Refuses `key` if the mapping at `at` has it. `context` ends the message "… has no effect".
    fn refuse_unused(&mut self, at: &[PathSegment], key: &str, context: &str) {
        let at = under(at, key);
        if self.draft.node(&at).is_some() {
            self.draft.add_error(
                &at,
                codes::CONFIG_UNKNOWN_KEY,
                format!("`{key}` has no effect {context}"),
                "remove it",
            );
        }
    }

    /// Reports an error text from `weir-steps`. Whatever follows its first sentence is advice and
    /// replaces `help`, unless the value has a variable that the advice could reveal.
    fn refuse_with_advice<T>(
        &mut self,
        at: &[PathSegment],
        code: Code,
        text: &str,
        help: &str,
    ) -> Option<T> {
        let is_secret = self.draft.node(at).is_some_and(YamlNode::holds_variables);
        let (message, help) = match text.split_once(". ") {
            Some(message_and_advice) if !is_secret => message_and_advice,
            _ => (text, help),
        };
        self.draft.refuse_quoting(at, code, message, help)
    }

    async fn format(
        &mut self,
        at: &[PathSegment],
        number: usize,
        input: Option<Input>,
    ) -> Option<Arc<dyn Step>> {
        let (to, columns) = match self.draft.value_at(at)? {
            raw::Format::Name(to) => (to, Vec::new()),
            raw::Format::Full { to, columns } => (to, columns),
        };
        let step = Convert::new(format!("step {number} (format)"), to.into(), columns);
        match step.open(&input?).await {
            Ok(instance) => self.input = Some(instance.output().clone()),
            Err(error) => {
                let help = "write `format: json`, `format: lines` or `format: { to: csv, columns: \
                            [id, price] }`";
                return self.refuse_with_advice(at, error.code, &error.message, help);
            }
        }
        Some(Arc::new(step))
    }
}

fn json_records() -> Input {
    Input {
        format: Format::Json,
        columns: Vec::new(),
    }
}

impl Draft {
    /// Reads the key `types` of the mapping at `at` into a schema. Columns with an error are left
    /// out.
    pub(crate) fn types(&mut self, at: &[PathSegment]) -> Schema {
        self.types_at(&under(at, "types"))
    }

    /// Reads the mapping of types at `at` into a schema.
    pub(crate) fn types_at(&mut self, at: &[PathSegment]) -> Schema {
        self.entry_paths(at)
            .iter()
            .filter_map(|(at, name)| self.read_column(at, name))
            .collect()
    }

    /// Reads the type that `types` declares for the column `name`.
    fn read_column(&mut self, at: &[PathSegment], name: &str) -> Option<Column> {
        match Column::declare(name, &self.value_at::<String>(at)?) {
            Ok(column) => Some(column),
            Err(help) => self.refuse_value(at, "this is not a valid field type", &help),
        }
    }
}
