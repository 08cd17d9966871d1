//! What only a program's syntax tree tells.

use vrl::parser::ast::{
    Assignment, AssignmentOp, AssignmentTarget, Block, Expr, Literal, Node, Query, QueryTarget,
    RootExpr,
};
use vrl::parser::{Span, parse};
use vrl::path::{OwnedSegment, PathPrefix};

/// The statements of a program, and `None` for each that cannot be parsed.
pub(crate) struct Syntax(Vec<Option<Node<Expr>>>);

impl Syntax {
    pub(crate) fn of(source: &str) -> Self {
        let statement = |root: Node<RootExpr>| {
            if let RootExpr::Expr(statement) = root.into_inner() {
                Some(statement)
            } else {
                None
            }
        };
        Self(parse(source).map_or(vec![None], |program| {
            program.into_iter().map(statement).collect()
        }))
    }

    /// Whether each statement is `del(.a)`, `.a = del(.b)`, `.a = .b`, or `.a =` and a literal
    /// without escapes and this letter.
    pub(crate) fn only_moves(&self, letter: char) -> bool {
        let is_value = |value: &Expr| match value {
            Expr::Query(query) => is_field(query),
            Expr::Literal(literal) => match literal.inner() {
                Literal::String(text) => text
                    .as_literal_string()
                    .is_some_and(|text| !text.contains([letter, '\\'])),
                Literal::Integer(_) | Literal::Float(_) | Literal::Boolean(_) | Literal::Null => {
                    true
                }
                Literal::RawString(_) | Literal::Regex(_) | Literal::Timestamp(_) => false,
            },
            other => deletion(other).is_some(),
        };
        self.0.iter().all(|statement| match statement.as_deref() {
            Some(Expr::Assignment(assignment)) => match assignment.inner() {
                Assignment::Single {
                    target,
                    op: AssignmentOp::Assign,
                    expr,
                } => {
                    matches!(target.inner(), AssignmentTarget::Query(query) if is_field(query))
                        && is_value(expr)
                }
                _ => false,
            },
            other => other.and_then(deletion).is_some(),
        })
    }

    /// The places of each `del(.a)` whose result a map does not use.
    pub(crate) fn drops(&self) -> Vec<Span> {
        let (mut statements, mut drops) = (Vec::from_iter(self.0.iter().flatten()), Vec::new());
        while let Some(statement) = statements.pop() {
            match statement.inner() {
                Expr::IfStatement(choice) => {
                    statements.extend(
                        choice
                            .else_node
                            .iter()
                            .chain([&choice.if_node])
                            .map(Node::inner)
                            .flat_map(|Block(inside)| inside),
                    );
                }
                other => drops.extend(deletion(other)),
            }
        }
        drops
    }
}

/// The place of `del(.a)`.
fn deletion(expression: &Expr) -> Option<Span> {
    let Expr::FunctionCall(call) = expression else {
        return None;
    };
    let [argument] = call.arguments.as_slice() else {
        return None;
    };
    (call.ident.inner().as_ref() == "del"
        && matches!(argument.expr.inner(), Expr::Query(query) if is_field(query)))
    .then(|| call.span())
}

fn is_field(Query { target, path }: &Query) -> bool {
    matches!(
        (target.inner(), path.segments.as_slice()),
        (
            QueryTarget::External(PathPrefix::Event),
            [OwnedSegment::Field(_)]
        )
    )
}
