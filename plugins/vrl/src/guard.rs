//! Checks the arguments of VRL functions that could round a number or overflow the stack.

use vrl::prelude::*;

use crate::wrapped::{Call, Wrapper};
use crate::{nesting, numbers};

/// Makes a function fail if a check fails. The check gets the arguments by name, and leaves wrong
/// types to the function.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Guard(pub(crate) fn(&ObjectMap) -> Result<(), String>);

impl Wrapper for Guard {
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        Ok(Guarded(*self, Call::compile(inner, state, context, list)?).into())
    }
}

#[derive(Clone, Debug)]
struct Guarded(Guard, Call);

impl FunctionExpression for Guarded {
    fn resolve(&self, context: &mut Context) -> Resolved {
        let Self(Guard(check), call) = self;
        let arguments = call.arguments(context)?;
        check(&arguments)?;
        call.run(arguments)
    }

    fn type_def(&self, _: &TypeState) -> TypeDef {
        self.1.result.clone()
    }
}

pub(crate) fn exact_json(arguments: &ObjectMap) -> Result<(), String> {
    numbers::check(text(arguments, "value")?.unwrap_or_default())
}

pub(crate) fn short_path(arguments: &ObjectMap) -> Result<(), String> {
    let levels = arguments
        .get("path")
        .and_then(Value::as_array)
        .map_or(0, <[Value]>::len);
    if levels > nesting::MAX_LEVELS {
        Err(nesting::too_deep())
    } else {
        Ok(())
    }
}

pub(crate) fn short_keys(arguments: &ObjectMap) -> Result<(), String> {
    fn levels(value: &Value, separator: &str) -> usize {
        let fields = value.as_object().into_iter().flatten();
        fields
            .map(|(key, value)| key.split(separator).count() + levels(value, separator))
            .max()
            .unwrap_or(0)
    }
    match (
        arguments.get("value"),
        text(arguments, "separator")?.unwrap_or("."),
    ) {
        (_, "") => Err("the separator is empty".to_owned()),
        (Some(value), separator) if levels(value, separator) > nesting::MAX_LEVELS => {
            Err(nesting::too_deep())
        }
        _ => Ok(()),
    }
}

pub(crate) fn text<'a>(arguments: &'a ObjectMap, name: &str) -> Result<Option<&'a str>, String> {
    let bytes = arguments.get(name).and_then(Value::as_bytes);
    bytes
        .map(|bytes| str::from_utf8(bytes).map_err(|_| format!("the {name} is not UTF-8")))
        .transpose()
}
