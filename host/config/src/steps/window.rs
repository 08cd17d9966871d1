//! Reads a window with the pipeline's `time` and `state`, and checks that the pipeline can run it.

use std::str::FromStr;
use std::sync::Arc;

use weir_protocol::{Delivery, SinkId};
use weir_records::{Guarantee, Input};
use weir_sources::values::Time;
use weir_steps::window::{Adder, Aggregate, EventTime, Every, TimeZone, Window};
use weir_steps::{AtEnd, BeforeEnd, WindowStep};

use super::{StepsReader, json_records, raw};
use crate::codes;
use crate::draft::{keys, under};
use crate::node::PathSegment;
use crate::raw::DeliveryName;
use crate::spelling::{list, nearest};

/// The value of `late` that drops late records, instead of naming a sink for them.
const DROP: &str = "drop";
const FIELD_HELP: &str = "write a field such as `created` or `order.product`";
const ZONE_HELP: &str = "write a name such as `Asia/Shanghai`, or an offset such as `\"+01:00\"`";

impl StepsReader<'_> {
    /// Reads the window step at `at`. `input` describes the records that reach the window.
    pub(super) fn window(
        &mut self,
        at: &[PathSegment],
        input: Option<Input>,
    ) -> Option<WindowStep> {
        self.input = Some(json_records());
        let window = self.definition(at, input);
        let wait = self.draft.value_or(at, "wait", raw::default_wait());
        let silence = self.draft.value_or(at, "silence", raw::default_silence());
        let before_end = self
            .draft
            .value_or(at, "before_end", raw::default_before_end());
        let at_end: Option<raw::CloseMode> = self.draft.value_at(&under(at, "at_end"));
        let late = self.late(&under(at, "late"));
        let at_state = under(self.at, "state");
        let memory = self
            .draft
            .value_or(&at_state, "memory", raw::State::default().memory);
        self.require_exactly_once();
        Some(WindowStep {
            window: window?,
            wait: wait?.0,
            silence: silence?.0,
            before_end: match before_end? {
                raw::CloseMode::Keep => BeforeEnd::Keep,
                raw::CloseMode::Close => BeforeEnd::Close,
            },
            at_end: match at_end {
                Some(raw::CloseMode::Keep) | None => AtEnd::Keep,
                Some(raw::CloseMode::Close) => AtEnd::Close,
            },
            late: late?,
            after: Vec::new(),
            memory: memory?.0,
            close_only: false,
            missing: Arc::default(),
            warnings: Vec::new(),
        })
    }

    /// Reads the keys that define a window's rows, and checks them against the window's input.
    fn definition(&mut self, at: &[PathSegment], input: Option<Input>) -> Option<Arc<Window>> {
        let zone: TimeZone = self
            .parse(&under(at, "zone"), ZONE_HELP)
            .unwrap_or_default();
        let time = self.time(&zone);
        let every = self.every(&under(at, "every"));
        let by = self
            .draft
            .item_paths(&under(at, "by"))
            .iter()
            .filter_map(|at| self.parse(at, FIELD_HELP))
            .collect();
        let rows = self
            .draft
            .entry_paths(&under(at, "rows"))
            .into_iter()
            .filter_map(|(at, name)| Some((name, self.aggregate(&at)?)))
            .collect();
        if !self.draft.is_valid_at(at) {
            return None;
        }
        let window = Arc::new(Window {
            time: time?,
            every: every?,
            zone,
            by,
            rows,
        });
        if let Err(message) = window.check() {
            return self.refuse_with_advice(
                at,
                codes::CONFIG_BAD_VALUE,
                &message,
                "correct the window; docs/reference/windows.md has its rules",
            );
        }
        // The input need not have the time column. The event time may be read before an earlier
        // step, which then removes that column.
        if let Some(Err(error)) = input.map(|input| Adder::new(window.clone(), &input, true)) {
            return self.refuse_with_advice(at, error.code, &error.message, error.code.remedy);
        }
        Some(window)
    }

    fn every(&mut self, at: &[PathSegment]) -> Option<Every> {
        let text: String = self.draft.value_at(at)?;
        let count = |unit| text.strip_suffix(unit)?.trim_end().parse().ok();
        if let Some(weeks) = count("w") {
            return Some(Every::Weeks(weeks));
        }
        if let Some(months) = count("mo") {
            return Some(Every::Months(months));
        }
        let Time(length) = self.draft.value_at(at)?;
        if length.is_zero() {
            return self.draft.refuse_value(
                at,
                "`every` must be more than zero",
                "write the length of a window, such as `1m`",
            );
        }
        Some(Every::Fixed(length))
    }

    /// Reads the pipeline's key `time`. `zone` is the window's time zone, which applies if `time`
    /// has none of its own.
    fn time(&mut self, zone: &TimeZone) -> Option<EventTime> {
        let at = under(self.at, "time");
        let Some(node) = self.draft.node(&at) else {
            let help = "beside `steps`, specify the field that holds a record's event time, such \
                        as `time: created`";
            return self.draft.refuse(
                &at,
                codes::CONFIG_MISSING_KEY,
                "a pipeline with a window needs `time`",
                help,
            );
        };
        let at_field = if node.is_map() {
            under(&at, "field")
        } else {
            at.clone()
        };
        let field = self.parse(&at_field, FIELD_HELP);
        let zone = self
            .parse(&under(&at, "zone"), ZONE_HELP)
            .unwrap_or_else(|| zone.clone());
        let unit = self.parse(
            &under(&at, "unit"),
            "write the unit of the field's numbers, such as `s` or `ms`",
        );
        let occurrence: Option<raw::Occurrence> =
            self.draft.value_or(&at, "repeated_hour", None)?;
        Some(EventTime {
            field: field?,
            zone,
            unit,
            takes_first_occurrence: occurrence.is_some(),
        })
    }

    fn aggregate(&mut self, at: &[PathSegment]) -> Option<Aggregate> {
        let text: String = self.draft.value_at(at)?;
        let word = text.split([' ', '(']).next().unwrap_or_default();
        match nearest(word, Aggregate::functions()).filter(|near| *near != word) {
            Some(near) => self.draft.refuse_quoting(
                at,
                codes::CONFIG_BAD_VALUE,
                &format!("a window has no function `{word}`"),
                &format!("write `{near}`"),
            ),
            None => self.parse(
                at,
                "write `count`, or a function and a field, such as `sum quantity`",
            ),
        }
    }

    /// Parses the string at `at`. Returns `None` if the value is absent or has an error.
    fn parse<T: FromStr<Err = String>>(&mut self, at: &[PathSegment], help: &str) -> Option<T> {
        let text: String = self.draft.value_at(at)?;
        match text.parse::<T>() {
            Ok(value) => Some(value),
            Err(message) => self.refuse_with_advice(at, codes::CONFIG_BAD_VALUE, &message, help),
        }
    }

    /// Reads a window's key `late`, and returns the sink for late records. Returns `Some(None)` for
    /// `drop`, and `None` after an error.
    fn late(&mut self, at: &[PathSegment]) -> Option<Option<SinkId>> {
        let late: String = self.draft.value_at(at)?;
        let shown = self.draft.shown(at);
        let sinks = keys(self.draft.child(self.at, "sinks"));
        let (message, help) = match (late == DROP, sinks.contains(&late)) {
            (true, false) => return Some(None),
            (false, true) if sinks.len() > 1 => return SinkId::try_from(late).ok().map(Some),
            (false, true) => (
                format!(
                    "{shown} is the only sink, and the sink for late records receives no rows, so \
                     the window's rows would go nowhere"
                ),
                "add another sink for the late records and write its name here, or write `drop`"
                    .to_owned(),
            ),
            (true, true) => (
                "`drop` drops late records, but a sink has that name too".to_owned(),
                "rename the sink".to_owned(),
            ),
            (false, false) => {
                let names = || sinks.iter().map(String::as_str);
                let help = match nearest(&late, names().chain([DROP])) {
                    Some(near) => format!("write `{near}`"),
                    None => format!(
                        "add that sink, or write `drop`; `sinks` has {}",
                        list(names())
                    ),
                };
                (
                    format!("{shown} is not one of this pipeline's `sinks`"),
                    help,
                )
            }
        };
        self.draft.refuse_value(at, message, &help)
    }

    /// Refuses a delivery other than exactly-once, and sinks that show records before the commit.
    /// After a crash, epochs end at different records, so a row that a target has already shown
    /// could be written again with other values.
    fn require_exactly_once(&mut self) {
        let at = under(self.at, "delivery");
        if let Some(delivery) = self
            .draft
            .value_at::<DeliveryName>(&at)
            .map(Delivery::from)
            .filter(|it| *it != Delivery::ExactlyOnce)
        {
            let message = format!(
                "a window needs exactly-once delivery; with {delivery}, a crash could cause wrong \
                 or missing rows"
            );
            self.draft
                .add_error(&at, codes::CONFIG_GUARANTEE, message, "remove `delivery`");
        }
        for (at_sink, _) in self.draft.all_sinks(self.at) {
            let at = under(&at_sink, "plugin");
            let Some(plugin) = self.draft.value_at::<String>(&at) else {
                continue;
            };
            let guarantee = self.catalog.usable(&plugin).map(|facts| facts.guarantee());
            if matches!(
                guarantee,
                Some(Guarantee::Idempotent | Guarantee::AtLeastOnce)
            ) {
                let message = format!(
                    "plugin {plugin} is not transactional, so a crash could leave wrong output of \
                     the window in its target"
                );
                self.draft.add_error(
                    &at,
                    codes::CONFIG_GUARANTEE,
                    message,
                    "use a plugin that `weir plugins` lists as transactional",
                );
            }
        }
    }
}
