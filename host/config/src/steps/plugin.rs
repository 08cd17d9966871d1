//! Reads a step that a plugin runs, and lets the plugin check its config.

use std::sync::Arc;

use serde_json::json;
use weir_engine::{StepError, StepSetup};
use weir_protocol::Hash;
use weir_records::Input;
use weir_records::step::Step;
use weir_sources::DELETED;

use super::raw::Failing;
use super::{StepsReader, json_records, span};
use crate::draft::under;
use crate::node::{PathSegment, YamlNode};
use crate::{ConfigError, codes, pin, sinks};

/// The keys of a step whose value is a VRL program.
pub(crate) const PROGRAMS: [&str; 2] = ["filter", "map"];
/// The name of the plugin that runs `filter` and `map` programs.
const VRL: &str = "vrl";

/// The plugin that a step needs, if any.
pub(crate) fn name(step: &YamlNode) -> Option<&str> {
    if PROGRAMS.iter().any(|key| step.get(key).is_some()) {
        Some(VRL)
    } else {
        step.text_of("plugin")
    }
}

impl StepsReader<'_> {
    /// Reads a step that a plugin runs, and returns it with the plugin's digest. `kind` is `plugin`
    /// or one of [`PROGRAMS`], and `number` is the step's position, counted from 1.
    pub(super) async fn plugin(
        &mut self,
        at: &[PathSegment],
        kind: &str,
        number: usize,
        input: Option<Input>,
    ) -> Option<(Arc<dyn Step>, Hash)> {
        let limits = sinks::read_limits(self.draft, &under(at, "limits"));
        let at_kind = under(at, kind);
        let is_program = PROGRAMS.contains(&kind);
        let value: String = self.draft.value_at(&at_kind)?;
        let (name, label, at_config) = if is_program {
            (VRL, kind, at.to_vec())
        } else {
            (&*value, &*value, under(at, "config"))
        };
        let plugin = match self.catalog.step(name) {
            None if name == VRL => return self.refuse_missing_vrl(&at_kind),
            found => sinks::require_plugin(
                self.draft,
                &at_kind,
                name,
                found,
                &self.catalog.step_names(),
            )?,
        };
        pin::check(self.draft, at, name, plugin.digest())?;
        let config_json = if is_program {
            json!({ kind: value }).to_string()
        } else {
            sinks::read_config(
                self.draft,
                &at_config,
                name,
                &plugin.description().config_schema,
            )?
        };
        let is_filter = name == VRL && self.draft.has(&at_config, "filter");
        let mut setup = StepSetup {
            pipeline: self.pipeline.to_owned(),
            name: format!("step {number} ({label})"),
            is_filter,
            config_json,
            limits: limits?,
        };
        // A VRL program has the same mistakes with any input. If an earlier error has left the
        // input unknown, the program is therefore checked against JSON records.
        let checked_input = match &input {
            Some(input) => input.clone(),
            None if name == VRL => json_records(),
            None => return None,
        };
        match plugin.check(&setup, &checked_input).await {
            Ok(output) => self.input = input.and(Some(output)),
            Err(error) => self.refuse_config(&at_kind, &at_config, &setup.name, &error),
        }
        if self.draft.value_at(&under(at, "failing")) == Some(Failing::Delete) {
            // The condition was checked as it is written, so that an error points into its text.
            let program = format!(
                "if .{DELETED} != true {{\nweir_passes = {{\n{value}\n}}\nif weir_passes != true {{ .{DELETED} = true }}\n}}"
            );
            setup.config_json = json!({ "map": program }).to_string();
            setup.is_filter = false;
        }
        Some((plugin.step(setup), plugin.digest()))
    }

    /// Reports that the VRL plugin is not installed, unless the file already has this error.
    fn refuse_missing_vrl<T>(&mut self, at: &[PathSegment]) -> Option<T> {
        let message = "`filter` and `map` need the plugin vrl.wasm, which is not installed";
        if self
            .draft
            .errors
            .iter()
            .any(|error| error.message == message)
        {
            return None;
        }
        let help = "install Weir's package, which contains it; or run `make steps` in Weir's \
                    source, and copy build/steps/vrl.wasm into the plugin folder";
        self.draft
            .refuse(at, codes::CONFIG_PLUGIN_MISSING, message, help)
    }

    /// Reports the error that a step's plugin found in its config, at the text that the plugin
    /// points to. The plugin's message is withheld if it could reveal the value of a variable.
    fn refuse_config(
        &mut self,
        at_kind: &[PathSegment],
        at_config: &[PathSegment],
        step: &str,
        StepError { error, span }: &StepError,
    ) {
        let config = self.draft.node(at_config);
        let marked = span
            .as_ref()
            .and_then(|span| Some((config?.pointer(&span.pointer)?, &span.range)));
        let location = marked
            .map(|(node, range)| span::locate(&self.draft.text, node, range))
            .or_else(|| self.draft.location(at_kind));
        let plugin_message = error.message();
        let marks_variable = marked.is_some_and(|(node, range)| {
            node.text().is_some_and(|text| {
                text.variables()
                    .any(|value| value.start < range.end && range.start < value.end)
            })
        });
        let may_reveal_variable =
            marks_variable || config.is_some_and(|config| config.is_revealed_by(plugin_message));
        let (code, default_help) = if error.code() == weir_records::codes::STEP_REFUSED {
            (
                codes::CONFIG_STEP,
                "correct the step; docs/reference/steps.md has examples",
            )
        } else {
            (error.code(), error.code().remedy)
        };
        let (message, help) = if may_reveal_variable {
            (
                "the plugin reports an error here; its message is hidden, because it may contain \
                 a variable's value",
                "to see the message, write a value in place of the variable",
            )
        } else {
            plugin_message
                .split_once('\n')
                .unwrap_or((plugin_message, default_help))
        };
        let error = ConfigError::new(code, format!("{step}: {message}"), help);
        self.draft.errors.push(error.at(location, at_kind));
    }
}
