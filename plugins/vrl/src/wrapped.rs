//! Changes what a function of VRL does, and keeps its name and parameters.

use vrl::compiler::{Program, TargetValue};
use vrl::prelude::*;
use vrl::value::Secrets;

use crate::step;

pub(crate) trait Wrapper: fmt::Debug + Send + Sync {
    /// Compiles one call of `inner`.
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled;
}

#[derive(Debug)]
pub(crate) struct Wrapped<F, W>(pub(crate) F, pub(crate) W);

impl<F: Function + Copy + 'static, W: Wrapper> Function for Wrapped<F, W> {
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

    fn pure(&self) -> bool {
        self.0.pure()
    }

    fn examples(&self) -> &'static [Example] {
        self.0.examples()
    }

    fn parameters(&self) -> &'static [Parameter] {
        self.0.parameters()
    }

    fn compile(
        &self,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        self.1.compile(Box::new(self.0), state, context, list)
    }
}

/// A call in two parts, so that a wrapper can look at the arguments in between.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    arguments: Vec<(&'static str, Box<dyn Expression>)>,
    /// Calls the function with the fields of `.`. VRL has no other way to pass values, and an
    /// argument such as `del(.message)` must run only once.
    program: Program,
    pub(crate) result: TypeDef,
}

impl Call {
    pub(crate) fn compile(
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Result<Self, Box<dyn DiagnosticMessage>> {
        let arguments: Vec<_> = inner
            .parameters()
            .iter()
            .filter_map(|each| Some((each.keyword, list.optional(each.keyword)?)))
            .collect();
        let fields: Vec<_> = arguments
            .iter()
            .map(|(name, _)| format!("{name}: .{name}"))
            .collect();
        let source = format!("{}!({})", inner.identifier(), fields.join(", "));
        let compiled =
            vrl::compiler::compile(&source, std::slice::from_ref(&inner)).map_err(|_| {
                Box::new(ExpressionError::from(format!("cannot compile {source}")))
                    as Box<dyn DiagnosticMessage>
            })?;
        Ok(Self {
            arguments,
            program: compiled.program,
            result: inner.compile(state, context, list)?.type_def(state),
        })
    }

    /// Their values, by name.
    pub(crate) fn arguments(&self, context: &mut Context) -> Result<ObjectMap, ExpressionError> {
        let mut values = ObjectMap::new();
        for (name, argument) in &self.arguments {
            values.insert((*name).into(), argument.resolve(context)?);
        }
        Ok(values)
    }

    pub(crate) fn run(&self, arguments: ObjectMap) -> Resolved {
        let mut target = TargetValue {
            value: arguments.into(),
            metadata: Value::Null,
            secrets: Secrets::new(),
        };
        step::run(&self.program, &mut target).map_err(|failure| {
            // Removes the place in the inner program. VRL adds the place in the user's program.
            let message = failure.to_string();
            message
                .split_once("): ")
                .map_or(message.as_str(), |(_, reason)| reason)
                .into()
        })
    }
}
