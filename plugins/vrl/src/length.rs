//! Makes `length` count the items of a list or an object in the record's text. VRL's own version
//! would first decode all of them, and then copy them.

use std::cell::Cell;

use vrl::compiler::TypeInfo;
use vrl::path::{OwnedTargetPath, PathPrefix};
use vrl::prelude::expression::Expr;
use vrl::prelude::*;

use crate::decode;
use crate::wrapped::Wrapper;

thread_local! {
    static IS_COUNTING: Cell<bool> = const { Cell::new(false) };
}

/// Whether a call of `target_get_mut` asks for a length. VRL's trait has no method for that. A
/// target then returns the result of [`of_json`], or `None` to have the value read as usual.
pub(crate) fn is_counting() -> bool {
    IS_COUNTING.get()
}

/// The number of items of a list, or of different names in an object. `None` for other values.
pub(crate) fn of_json(written: &str) -> Option<Value> {
    match written.as_bytes().first()? {
        b'[' => Some(decode::items(written).count().into()),
        b'{' => Some(decode::members(written).ok()?.len().into()),
        _ => None,
    }
}

#[derive(Debug)]
pub(crate) struct WithoutDecoding;

impl Wrapper for WithoutDecoding {
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        let path = match list.required_expr("value") {
            Expr::Query(query) => query.external_path().cloned(),
            _ => None,
        };
        let length = inner.compile(state, context, list)?;
        Ok(match path.filter(|path| path.prefix == PathPrefix::Event) {
            Some(path) => Box::new(Length { path, length }),
            None => length,
        })
    }
}

#[derive(Clone, Debug)]
struct Length {
    path: OwnedTargetPath,
    /// VRL's own version.
    length: Box<dyn Expression>,
}

impl Expression for Length {
    fn resolve(&self, context: &mut Context) -> Resolved {
        IS_COUNTING.set(true);
        let counted = context.target_mut().target_get_mut(&self.path);
        let counted = counted.ok().flatten().cloned();
        IS_COUNTING.set(false);
        counted.map_or_else(|| self.length.resolve(context), Ok)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        self.length.type_info(state)
    }
}
