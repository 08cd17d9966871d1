//! The ways in which ClickHouse loses or doubles records behind a status of 200.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::http::Answer;

use crate::config::Config;
use crate::url::Url;

const TOKEN: &str = "insert_deduplication_token";
const NO_TOKEN: &str = "ClickHouse ignores this key, so a repeat can double records; set `key: { query: insert_deduplication_token }`";
const MAY_BUFFER: &str = "an asynchronous insert of ClickHouse may ignore the key; add `async_insert=0` to the query of `url`";
const NOT_CHUNKED: &str = "some versions of ClickHouse insert the start of an interrupted body, and drop the repeat; set `chunked: true`";

/// Refuses an insert that ClickHouse confirms before it has parsed or stored the rows.
pub(crate) fn check(url: &Url) -> Result<(), Error> {
    if is_off(url, "wait_for_async_insert") && !is_off(url, "async_insert") {
        return Err(refused(
            "with `wait_for_async_insert=0`, ClickHouse confirms records that it may lose; write `async_insert=0` in `url`",
        ));
    }
    Ok(())
}

/// ClickHouse can send its status before an insert fails.
pub(crate) fn has_failed(answer: &Answer) -> bool {
    answer.header("x-clickhouse-exception-code").is_some()
}

/// The warnings about a config, if it or the answer shows that the target is ClickHouse.
pub(crate) fn hazards(config: &Config, answer: &Answer) -> impl Iterator<Item = &'static str> + use<> {
    let has_token = config.head.key_parameter() == Some(TOKEN);
    let is_clickhouse = has_token || answer.headers.iter().any(|(name, _)| name.to_ascii_lowercase().starts_with("x-clickhouse-"));
    let hazards = [(!has_token, NO_TOKEN), (!is_off(&config.url, "async_insert"), MAY_BUFFER), (!config.chunked, NOT_CHUNKED)];
    hazards.into_iter().filter_map(move |(applies, hazard)| (is_clickhouse && applies).then_some(hazard))
}

fn is_off(url: &Url, setting: &str) -> bool {
    url.parameter(setting).is_some_and(|value| value == "0" || value.eq_ignore_ascii_case("false"))
}
