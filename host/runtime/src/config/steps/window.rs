//! Reads a window with the pipeline's `time` and `state`, and checks that the pipeline can run it.

use std::str::FromStr;
use std::sync::Arc;

use weir_pipeline::window::{FileKind, FileName};
use weir_protocol::{Delivery, SinkId};
use weir_records::{Guarantee, Input};
use weir_sources::values::Time;
use weir_steps::WindowStep;
use weir_steps::window::{Adder, Aggregate, EventTime, Window};

use super::{StepsReader, json_records, raw};
use crate::config::DEAD_LETTER_SINK;
use crate::config::check::{keys, under};
use crate::config::node::Segment;
use crate::config::raw::DeliveryName;
use crate::config::spelling::{list, nearest};
use crate::error::code;

/// The value of `late` that names no sink.
const DROP: &str = "drop";
const FIELD_HELP: &str = "write a field such as `created` or `order.product`";

impl StepsReader<'_> {
    pub(super) fn window(&mut self, at: &[Segment], input: Option<Input>) -> Option<WindowStep> {
        self.input = Some(json_records());
        let window = self.definition(at, input);
        let wait = self.draft.field(at, "wait", raw::default_wait());
        let silence = self.draft.field(at, "silence", raw::default_silence());
        let late = self.late(&under(at, "late"));
        let at_state = under(self.at, "state");
        let memory = self.draft.field(&at_state, "memory", raw::State::default().memory);
        let abandon = self.abandon(&under(&at_state, "abandon"));
        self.require_exactly_once();
        Some(WindowStep {
            window: window?,
            wait: wait?.0,
            silence: silence?.0,
            late: late?,
            after: Vec::new(),
            memory: memory?.0,
            abandon,
            close_only: false,
            missing: Arc::default(),
        })
    }

    fn definition(&mut self, at: &[Segment], input: Option<Input>) -> Option<Arc<Window>> {
        let time = self.time();
        let every: Option<Time> = self.draft.section(&under(at, "every"));
        if every.is_some_and(|every| every.0.is_zero()) {
            let help = "write the length of a window, such as `1m`";
            self.draft.refuse::<()>(&under(at, "every"), code::CONFIG_BAD_VALUE, "`every` must be more than zero".to_owned(), help);
        }
        let by = self.draft.items(&under(at, "by")).iter().filter_map(|at| self.parse(at, FIELD_HELP)).collect();
        let at_rows = under(at, "rows");
        let names = keys(self.draft.node(&at_rows)).into_iter();
        let rows = names.filter_map(|name| self.aggregate(&under(&at_rows, &name)).map(|aggregate| (name, aggregate))).collect();
        let window = self.draft.clean(at).then_some(Arc::new(Window { time: time?, every: every?.0, by, rows }))?;
        if let Err(message) = window.check() {
            return self.refuse_with_advice(at, code::CONFIG_BAD_VALUE, &message, "correct the window; docs/windows.md has its rules");
        }
        // The time may be read before a filter, from a column that is gone by now.
        if let Some(Err(error)) = input.map(|input| Adder::new(window.clone(), &input, true)) {
            return self.refuse_with_advice(at, error.code, &error.message, error.code.remedy);
        }
        Some(window)
    }

    fn time(&mut self) -> Option<EventTime> {
        let at = under(self.at, "time");
        let Some(node) = self.draft.node(&at) else {
            let help = "beside `steps`, name the field that holds a record's time, such as `time: created`";
            return self.draft.refuse(&at, code::CONFIG_MISSING_KEY, "a pipeline with a window needs `time`".to_owned(), help);
        };
        let at_field = if node.is_map() { under(&at, "field") } else { at.clone() };
        let field = self.parse(&at_field, FIELD_HELP);
        let zone = self.parse(&under(&at, "zone"), "write an offset from UTC, such as `\"+01:00\"`").unwrap_or_default();
        let unit = self.parse(&under(&at, "unit"), "write the unit of the field's numbers, such as `s` or `ms`");
        Some(EventTime { field: field?, zone, unit })
    }

    fn aggregate(&mut self, at: &[Segment]) -> Option<Aggregate> {
        let text: String = self.draft.section(at)?;
        let word = text.split([' ', '(']).next().unwrap_or_default();
        match nearest(word, Aggregate::functions()).filter(|near| *near != word) {
            Some(near) => self.draft.refuse_quoting(
                at,
                code::CONFIG_BAD_VALUE,
                format!("a window has no function `{word}`"),
                &format!("write `{near}`"),
            ),
            None => self.parse(at, "write `count`, or a function and a field, such as `sum quantity`"),
        }
    }

    /// `None` if the value is absent or has an error.
    fn parse<T: FromStr<Err = String>>(&mut self, at: &[Segment], help: &str) -> Option<T> {
        let text: String = self.draft.section(at)?;
        text.parse().map_or_else(|message: String| self.refuse_with_advice(at, code::CONFIG_BAD_VALUE, &message, help), Some)
    }

    /// The outer `None` means an error.
    fn late(&mut self, at: &[Segment]) -> Option<Option<SinkId>> {
        let late: String = self.draft.section(at)?;
        let shown = self.draft.node(at)?.shown(&self.draft.text);
        let sinks = keys(self.draft.node(&under(self.at, "sinks")));
        let (message, help) = match (late == DROP, sinks.contains(&late)) {
            (true, false) => return Some(None),
            (false, true) if sinks.len() > 1 => return SinkId::try_from(late).ok().map(Some),
            (false, true) => (
                format!("{shown} is the only sink, so no sink would get the rows"),
                "add another sink for the late records and name it here, or write `drop`".to_owned(),
            ),
            (true, true) => ("`drop` drops late records, but a sink has that name too".to_owned(), "rename the sink".to_owned()),
            (false, false) => {
                let names = || sinks.iter().map(String::as_str);
                let help = match nearest(&late, names().chain([DROP])) {
                    Some(near) => format!("write `{near}`"),
                    None => format!("add that sink, or write `drop`; `sinks` has {}", list(names())),
                };
                (format!("{shown} is not one of this pipeline's `sinks`"), help)
            }
        };
        self.draft.refuse(at, code::CONFIG_BAD_VALUE, message, &help)
    }

    fn abandon(&mut self, at: &[Segment]) -> Option<String> {
        let name: String = self.draft.section(at)?;
        if FileName::parse(&name).is_some_and(|file| file.kind == FileKind::State) {
            return Some(name);
        }
        let help = "copy the name from the error `state-gone` or `window-changed`, without its folder";
        self.draft.refuse_quoting(at, code::CONFIG_BAD_VALUE, format!("`{name}` is not the name of a state file"), help)
    }

    /// After a crash, epochs are cut at other records. Output that a target showed before its
    /// decision could then come again with other values.
    fn require_exactly_once(&mut self) {
        let at = under(self.at, "delivery");
        if let Some(delivery) = self.draft.section::<DeliveryName>(&at).map(Delivery::from).filter(|it| *it != Delivery::ExactlyOnce) {
            let message = format!("a window needs exactly-once delivery; with {delivery}, a crash could give wrong or missing rows");
            self.draft.refuse::<()>(&at, code::CONFIG_GUARANTEE, message, "remove `delivery`");
        }
        let at_sinks = under(self.at, "sinks");
        let sinks = keys(self.draft.node(&at_sinks)).into_iter().map(|name| under(&at_sinks, &name));
        for at in sinks.chain([under(self.at, DEAD_LETTER_SINK)]).map(|at| under(&at, "plugin")) {
            let Some(plugin) = self.draft.section::<String>(&at) else { continue };
            if self.catalog.facts(&plugin).and_then(Result::ok).is_some_and(|facts| facts.guarantee() != Guarantee::ExactlyOnce) {
                let message =
                    format!("plugin {plugin} is not transactional, so a crash could leave wrong output of the window in its target");
                self.draft.refuse::<()>(&at, code::CONFIG_GUARANTEE, message, "use a plugin that `weir plugins` lists as transactional");
            }
        }
    }
}
