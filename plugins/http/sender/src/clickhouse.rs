//! The ways in which ClickHouse loses or doubles records behind a status of 200.

use weir_sdk::error::refused;
use weir_sdk::http::{Answer, REPLY_LIMIT};
use weir_sdk::{Error, ErrorKind};

use crate::config::Config;
use crate::url::{Url, decode};

const TOKEN: &str = "insert_deduplication_token";
const NO_TOKEN: &str = "ClickHouse ignores this idempotency key, so a retry can duplicate \
                        records; set `key: { query: insert_deduplication_token }`";
const MAY_BUFFER: &str = "an asynchronous insert of ClickHouse may ignore the idempotency key; \
                          add `async_insert=0` to the query of `url`";
const NOT_CHUNKED: &str = "some versions of ClickHouse insert the start of an interrupted body, \
                           and then drop the retry as a duplicate; set `chunked: true`";
const IN_VIEWS: &str = "deduplicate_blocks_in_dependent_materialized_views";
const VIEWS: &str = "before ClickHouse 26.2, a materialized view counts a retried insert twice; \
                     add `deduplicate_blocks_in_dependent_materialized_views=1` to `url`";
const SKIPS: &str = "ClickHouse drops unknown fields, and stores zeros; add \
                     `input_format_skip_unknown_fields=0` to `url`";

/// Refuses an insert that ClickHouse confirms before it has parsed or stored the rows.
pub(crate) fn check(url: &Url) -> Result<(), Error> {
    if is_off(url, "wait_for_async_insert") && !is_off(url, "async_insert") {
        return Err(refused(
            "with `wait_for_async_insert=0`, ClickHouse confirms records that it may lose; write \
             `async_insert=0` in `url`",
        ));
    }
    Ok(())
}

/// How much of the answer to an insert of so many bytes is read. An exception quotes the rest of
/// the insert, with escapes, before it names the row.
pub(crate) fn answer_limit(config: &Config, sent: usize) -> usize {
    REPLY_LIMIT
        + if config.head.key_parameter() == Some(TOKEN) {
            2 * sent
        } else {
            0
        }
}

/// An exception, which ClickHouse can also report behind a status of 200.
pub(crate) struct Exception {
    /// `None` if the status should decide.
    pub(crate) kind: Option<ErrorKind>,
    pub(crate) stored_nothing: bool,
}

/// The codes are those of the table `system.errors`.
pub(crate) fn exception(answer: &Answer) -> Option<Exception> {
    let text = String::from_utf8_lossy(&answer.body);
    let in_body = || {
        text.split_once("Code: ")
            .filter(|_| text.contains("DB::Exception") && is_from_server(answer))?
            .1
            .split('.')
            .next()
    };
    let code = answer
        .header("x-clickhouse-exception-code")
        .or_else(in_body)
        .or_else(|| text.contains("__exception__").then_some(""))?;
    let says = |words: &[&str]| words.iter().any(|word| text.contains(word));
    let (kind, is_early) = match code.trim().parse().unwrap_or(0) {
        // A login, a right, a name or a setting.
        16 | 47 | 60 | 81 | 115 | 164 | 192..=194 | 452 | 497 | 516 => {
            (Some(ErrorKind::Refused), true)
        }
        // Too many queries.
        202 => (Some(ErrorKind::Unavailable), true),
        // A time-out, the network, or a lack of memory, which can also interrupt the reading of a
        // row.
        159 | 209 | 210 | 241 | 394 => (Some(ErrorKind::Unavailable), false),
        252 if says(&["Too many partitions"]) => (Some(ErrorKind::BadData), true),
        // A constraint.
        469 => (Some(ErrorKind::BadData), true),
        _ if says(&[
            "(at row ",
            "(while reading the value of key ",
            "(while reading header)",
        ]) =>
        {
            (Some(ErrorKind::BadData), true)
        }
        // A bad value in an expression, perhaps after the rows of another partition.
        6 | 26 | 27 | 38 | 41 | 69 | 70 | 72 | 117 | 131 | 153 | 190 | 349 | 376 | 395 | 407
        | 467 | 675 | 676 | 691 => (Some(ErrorKind::BadData), false),
        _ => (None, false),
    };
    Some(Exception {
        kind,
        stored_nothing: is_early && !says(&["pushing to view"]),
    })
}

/// Whether an exception may show a parameter of a URL: the name of a table, or a setting whose value
/// is a common word, such as `throw`. A table function can have a login.
pub(crate) fn is_public(name: &str, value: &str) -> bool {
    let value = decode(value).to_ascii_lowercase();
    matches!(
        name,
        "database" | "date_time_overflow_behavior" | "deduplicate_insert"
    ) || name == "query" && value.starts_with("insert into ") && !value.contains('\'')
}

fn is_from_server(answer: &Answer) -> bool {
    answer
        .headers
        .iter()
        .any(|(name, _)| name.to_ascii_lowercase().starts_with("x-clickhouse-"))
}

/// Refuses a config with [`hazards`].
pub(crate) fn refuse_hazards(config: &Config, answer: Option<&Answer>) -> Result<(), Error> {
    match Vec::from_iter(hazards(config, answer)).join(". Also, ") {
        none if none.is_empty() => Ok(()),
        all => Err(refused(format!(
            "{all}. Or use `plugin: clickhouse`, which chooses these settings itself"
        ))),
    }
}

/// The ways in which a config loses or duplicates records, if it or the answer shows that the
/// target is ClickHouse.
pub(crate) fn hazards(
    config: &Config,
    answer: Option<&Answer>,
) -> impl Iterator<Item = &'static str> + use<> {
    let has_token = config.head.key_parameter() == Some(TOKEN);
    let is_clickhouse = has_token || answer.is_some_and(is_from_server);
    let url = &config.url;
    let repeats_in_views = url.parameter(IN_VIEWS).is_none() || is_off(url, IN_VIEWS);
    let needs_once = !config.accepts_duplicates;
    let hazards = [
        (needs_once && !has_token, NO_TOKEN),
        (needs_once && !is_off(url, "async_insert"), MAY_BUFFER),
        (has_token && !config.chunked, NOT_CHUNKED),
        (needs_once && repeats_in_views, VIEWS),
        (
            url.parameter("input_format_skip_unknown_fields").is_none(),
            SKIPS,
        ),
    ];
    hazards
        .into_iter()
        .filter_map(move |(applies, hazard)| (is_clickhouse && applies).then_some(hazard))
}

fn is_off(url: &Url, setting: &str) -> bool {
    url.parameter(setting)
        .is_some_and(|value| value == "0" || value.eq_ignore_ascii_case("false"))
}
