//! Makes `parse_syslog` read classic lines (RFC 3164) without a clock. Their time has no year, so
//! VRL would take the current one. The result has `timestamp_text` instead of `timestamp`.

use vrl::path;
use vrl::prelude::*;

use crate::guard;
use crate::wrapped::{Call, Wrapper};

/// VRL gets the line with this year. Every day exists in it, also 29 February.
const LEAP_YEAR: &str = "2000";
const TIME_FIELD: &str = "timestamp_text";
const BLANKS: [char; 2] = [' ', '\t'];

#[derive(Debug)]
pub(crate) struct WithoutClock;

impl Wrapper for WithoutClock {
    fn compile(
        &self,
        inner: Box<dyn Function>,
        state: &TypeState,
        context: &mut FunctionCompileContext,
        list: ArgumentList,
    ) -> Compiled {
        Ok(ParseSyslog(Call::compile(inner, state, context, list)?).into())
    }
}

#[derive(Clone, Debug)]
struct ParseSyslog(Call);

impl FunctionExpression for ParseSyslog {
    fn resolve(&self, context: &mut Context) -> Resolved {
        let mut arguments = self.0.arguments(context)?;
        let Some((line, time)) = guard::text(&arguments, "value")?.and_then(add_year) else {
            return self.0.run(arguments);
        };
        arguments.insert("value".into(), line.into());
        let mut parsed = self.0.run(arguments)?;
        parsed.remove(path!("timestamp"), false);
        parsed.insert(path!(TIME_FIELD), time);
        Ok(parsed)
    }

    fn type_def(&self, _: &TypeState) -> TypeDef {
        let mut result = self.0.result.clone();
        result
            .kind_mut()
            .insert(path!(TIME_FIELD), Kind::bytes().or_null());
        result
    }
}

/// For a line such as `<30>Mar  4 10:15:02 host …`: the line with a year, and its time as written.
/// VRL would take a fraction of a second for the start of the message, so the new line has none.
fn add_year(line: &str) -> Option<(String, Value)> {
    let digit = |each: char| each.is_ascii_digit();
    let line = line.trim_start();
    let month = line
        .strip_prefix('<')
        .and_then(|rest| rest.split_once('>'))
        .map_or(line, |(_, rest)| rest)
        .trim_start_matches(BLANKS);
    let day = month
        .strip_prefix(char::is_alphabetic)?
        .trim_start_matches(char::is_alphabetic)
        .trim_start_matches(BLANKS);
    let hour = day.trim_start_matches(digit).trim_start_matches(BLANKS);
    // Here a line with a year has no colon.
    let minute = hour.trim_start_matches(digit).strip_prefix(':')?;
    let fraction = minute
        .trim_start_matches(digit)
        .strip_prefix(':')?
        .trim_start_matches(digit);
    let after = fraction
        .strip_prefix('.')
        .filter(|rest| rest.starts_with(digit))
        .map_or(fraction, |rest| rest.trim_start_matches(digit));
    let between = |from: &str, to: &str| line.get(line.len() - from.len()..line.len() - to.len());
    Some((
        format!(
            "{}{LEAP_YEAR} {}{after}",
            between(line, hour)?,
            between(hour, fraction)?
        ),
        between(month, after)?.into(),
    ))
}
