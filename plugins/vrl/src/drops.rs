//! Makes `del` drop a field without reading it, if the program does not use the result.

use std::cell::Cell;

use vrl::compiler::TypeInfo;
use vrl::path::OwnedTargetPath;
use vrl::prelude::*;

use crate::wrapped::Wrapper;

thread_local! {
    static IS_DROPPING: Cell<bool> = const { Cell::new(false) };
}

/// Whether a target need not return the value that it is removing. VRL's trait has no way to say
/// that.
pub(crate) fn is_dropping() -> bool {
    IS_DROPPING.get()
}

/// The places of those calls. It goes into the compiler's config.
pub(crate) struct Drops(pub(crate) Vec<Span>);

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
        let is_drop = context
            .get_external_context()
            .is_some_and(|Drops(places)| places.contains(&context.span()));
        let (query, del) = (
            list.required_query("target")?,
            inner.compile(state, context, list)?,
        );
        Ok(match query.external_path().filter(|_| is_drop) {
            Some(path) => Box::new(Drop {
                path: path.clone(),
                del,
            }),
            None => del,
        })
    }
}

#[derive(Clone, Debug)]
struct Drop {
    path: OwnedTargetPath,
    del: Box<dyn Expression>,
}

impl Expression for Drop {
    fn resolve(&self, context: &mut Context) -> Resolved {
        IS_DROPPING.set(true);
        let result = context.target_mut().target_remove(&self.path, false);
        IS_DROPPING.set(false);
        result?;
        Ok(Value::Null)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        self.del.type_info(state)
    }
}
