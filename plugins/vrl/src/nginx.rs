//! Reads ordinary `combined` lines for `parse_nginx_log`. VRL's regular expression takes half of
//! such a step's time. VRL still gets every unusual or bad line, so results and errors stay the
//! same.

use vrl::compiler::conversion::Conversion;
use vrl::prelude::*;

use crate::wrapped::Wrapper;

#[derive(Debug)]
pub(crate) struct WithShortcut;

impl Wrapper for WithShortcut {
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        let is_combined =
            list.required("format").resolve_constant(state) == Some("combined".into());
        // The argument may run twice, so it must be a plain path.
        let line = list
            .required_query("value")
            .ok()
            .filter(|line| line.external_path().is_some() || line.variable_ident().is_some());
        let line = line.filter(|_| is_combined && list.optional("timestamp_format").is_none());
        let general = inner.compile(state, context, list)?;
        Ok(match line {
            Some(line) => ParseCombined {
                line,
                time: Conversion::TimestampTzFmt("%d/%b/%Y:%T %z".to_owned()),
                general,
            }
            .into(),
            None => general,
        })
    }
}

#[derive(Clone, Debug)]
struct ParseCombined {
    line: expression::Query,
    time: Conversion,
    general: Box<dyn Expression>,
}

impl FunctionExpression for ParseCombined {
    fn resolve(&self, context: &mut Context) -> Resolved {
        match self
            .line
            .resolve(context)?
            .to_str()
            .and_then(|line| self.ordinary(line))
        {
            Some(fields) => Ok(fields.into()),
            None => self.general.resolve(context),
        }
    }

    fn type_def(&self, state: &TypeState) -> TypeDef {
        self.general.type_def(state)
    }
}

impl ParseCombined {
    /// `client - user [time] "request" status size "referer" "agent"`, with single spaces and no
    /// other quotes. A quoted compression may follow.
    fn ordinary(&self, line: &str) -> Option<ObjectMap> {
        let parts: Vec<_> = line.splitn(10, '"').collect();
        let [head, request, numbers, referer, " ", agent, end @ ..] = parts.as_slice() else {
            return None;
        };
        let compression = match end {
            [""] => "-",
            [" ", compression, ""] if !compression.is_empty() => compression,
            _ => return None,
        };
        let mut words = head.strip_suffix("] ")?.splitn(4, ' ');
        let (client, dash, user, time) = (
            words.next()?,
            words.next()?,
            words.next()?,
            words.next()?.strip_prefix('[')?,
        );
        if client.is_empty()
            || dash != "-"
            || user.is_empty()
            || !head.bytes().all(|byte| matches!(byte, b' '..=b'~'))
        {
            return None;
        }
        let (status, size) = numbers
            .strip_prefix(' ')?
            .strip_suffix(' ')?
            .split_once(' ')?;
        let mut fields = ObjectMap::new();
        fields.insert(
            "timestamp".into(),
            self.time
                .convert(Bytes::copy_from_slice(time.as_bytes()))
                .ok()?,
        );
        for (name, digits) in [("status", status), ("size", size)] {
            fields.insert(
                name.into(),
                Value::Integer(
                    digits
                        .parse()
                        .ok()
                        .filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))?,
                ),
            );
        }
        let optional = [
            ("client", client),
            ("user", user),
            ("compression", compression),
        ]
        .into_iter()
        .filter(|(_, text)| *text != "-");
        for (name, text) in optional.chain([
            ("request", *request),
            ("referer", *referer),
            ("agent", *agent),
        ]) {
            fields.insert(name.into(), text.into());
        }
        Some(fields)
    }
}
