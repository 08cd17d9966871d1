//! Checks the arguments of VRL functions that could round a number, guess a year or overflow the stack.

use vrl::compiler::Program;
use vrl::prelude::*;

use crate::{nesting, numbers, step};

/// Gets the arguments by name. It leaves wrong types to the function.
type Check = fn(&ObjectMap) -> Result<(), String>;

pub(crate) fn exact_json(arguments: &ObjectMap) -> Result<(), String> {
    numbers::check(text(arguments, "value")?.unwrap_or_default())
}

/// A digit after the priority starts a version (RFC 5424) or a year (RFC 3339).
pub(crate) fn has_year(arguments: &ObjectMap) -> Result<(), String> {
    let line = text(arguments, "value")?.unwrap_or_default().trim_start();
    let header = line.strip_prefix('<').and_then(|rest| rest.split_once('>')).map_or(line, |(_, header)| header);
    if header.trim_start().starts_with(char::is_alphabetic) {
        return Err("the line needs an RFC 3339 time, because a step cannot know the current year; use `parse_regex`".to_owned());
    }
    Ok(())
}

pub(crate) fn short_path(arguments: &ObjectMap) -> Result<(), String> {
    let levels = arguments.get("path").and_then(Value::as_array).map_or(0, <[Value]>::len);
    if levels > nesting::MAX_LEVELS { Err(nesting::too_deep()) } else { Ok(()) }
}

pub(crate) fn short_keys(arguments: &ObjectMap) -> Result<(), String> {
    fn levels(value: &Value, separator: &str) -> usize {
        let fields = value.as_object().into_iter().flatten();
        fields.map(|(key, value)| key.split(separator).count() + levels(value, separator)).max().unwrap_or(0)
    }
    match (arguments.get("value"), text(arguments, "separator")?.unwrap_or(".")) {
        (_, "") => Err("the separator is empty".to_owned()),
        (Some(value), separator) if levels(value, separator) > nesting::MAX_LEVELS => Err(nesting::too_deep()),
        _ => Ok(()),
    }
}

fn text<'a>(arguments: &'a ObjectMap, name: &str) -> Result<Option<&'a str>, String> {
    let bytes = arguments.get(name).and_then(Value::as_bytes);
    bytes.map(|bytes| str::from_utf8(bytes).map_err(|_| format!("the {name} is not UTF-8"))).transpose()
}

/// A function that fails if its check fails.
#[derive(Debug)]
pub(crate) struct Guarded<F>(pub(crate) F, pub(crate) Check);

impl<F: Function + Copy + 'static> Function for Guarded<F> {
    fn identifier(&self) -> &'static str {
        self.0.identifier()
    }

    fn description(&self) -> &'static str {
        self.0.description()
    }

    fn category(&self) -> &'static str {
        self.0.category()
    }

    fn return_kind(&self) -> u16 {
        self.0.return_kind()
    }

    fn examples(&self) -> &'static [Example] {
        self.0.examples()
    }

    fn parameters(&self) -> &'static [Parameter] {
        self.0.parameters()
    }

    fn compile(&self, state: &TypeState, context: &mut FunctionCompileContext, list: ArgumentList) -> Compiled {
        let arguments: Vec<_> = self.parameters().iter().filter_map(|each| Some((each.keyword, list.optional(each.keyword)?))).collect();
        let fields: Vec<_> = arguments.iter().map(|(name, _)| format!("{name}: .{name}")).collect();
        let source = format!("{}!({})", self.identifier(), fields.join(", "));
        let compiled = vrl::compiler::compile(&source, &[Box::new(self.0)])
            .map_err(|_| Box::new(ExpressionError::from(format!("cannot compile {source}"))) as Box<dyn DiagnosticMessage>)?;
        let result = self.0.compile(state, context, list)?.type_def(state);
        Ok(Call { arguments, check: self.1, program: compiled.program, result }.as_expr())
    }
}

#[derive(Clone, Debug)]
struct Call {
    arguments: Vec<(&'static str, Box<dyn Expression>)>,
    check: Check,
    /// Calls the function with the fields of `.`. VRL has no other way to pass values, and an
    /// argument such as `del(.message)` must run only once.
    program: Program,
    result: TypeDef,
}

impl FunctionExpression for Call {
    fn resolve(&self, context: &mut Context) -> Resolved {
        let mut values = ObjectMap::new();
        for (name, argument) in &self.arguments {
            values.insert((*name).into(), argument.resolve(context)?);
        }
        (self.check)(&values)?;
        step::run(&self.program, &mut Value::Object(values)).map_err(|failure| {
            // Removes the place in the inner program. VRL adds the place in the user's program.
            let message = failure.to_string();
            message.split_once("): ").map_or(message.as_str(), |(_, reason)| reason).into()
        })
    }

    fn type_def(&self, _: &TypeState) -> TypeDef {
        self.result.clone()
    }
}
