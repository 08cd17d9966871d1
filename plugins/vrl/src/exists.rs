//! Makes `exists` ask for a field without reading it. VRL's own version reads the value, so a
//! filter would reject a number that it never looks at.

use vrl::path::OwnedTargetPath;
use vrl::prelude::*;

use crate::wrapped::Wrapper;

#[derive(Debug)]
pub(crate) struct WithoutReading;

impl Wrapper for WithoutReading {
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        match list.required_query("field")?.external_path() {
            Some(path) => Ok(Exists(path.clone()).into()),
            None => inner.compile(state, context, list),
        }
    }
}

#[derive(Clone, Debug)]
struct Exists(OwnedTargetPath);

impl FunctionExpression for Exists {
    /// VRL itself never calls `target_get_mut`, so a target can tell this question from a read.
    fn resolve(&self, context: &mut Context) -> Resolved {
        Ok(matches!(context.target_mut().target_get_mut(&self.0), Ok(Some(_))).into())
    }

    fn type_def(&self, _: &TypeState) -> TypeDef {
        TypeDef::boolean().infallible()
    }
}
