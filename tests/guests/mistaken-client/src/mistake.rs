//! The values of the option `mistake`. `tests/tests/conformance/mistakes.rs` has the source of
//! each, and the sink that makes it.

use schemars::JsonSchema;
use serde::Deserialize;

/// A mistake that a public connector has made.
#[derive(Clone, Copy, Deserialize, JsonSchema, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum Mistake {
    /// The sink writes only the columns that its instance saw in the first batch of upserts.
    CachesColumns,
    /// The sink keeps 256 characters of a string.
    CutsLongStrings,
    /// The sink keeps 32 bits of an integer.
    CutsLongsToInts,
    /// The sink acknowledges a throttled item, and sends it again after its next batch.
    DefersThrottledItems,
    /// The sink percent-encodes the id of an upsert, but not the id of a delete.
    DoesNotEscapeDeletedIds,
    /// The sink buffers records until they fill a request, even across a checkpoint.
    DoesNotFlushAtCheckpoints,
    /// When the sink splits a request, it drops the items that follow an oversized item.
    DropsItemsAfterAnOversizedOne,
    /// The sink formats the fraction of a second as an integer, so `.008` becomes `.8`.
    DropsLeadingZerosOfFractions,
    /// The sink drops a request that has too many bytes, instead of splitting it.
    DropsOversizedRequests,
    /// The sink logs a throttled item, and does not retry it.
    DropsThrottledItems,
    /// The sink treats an item's status 409 as a success.
    IgnoresConflicts,
    /// The sink reads only the status of the whole request.
    IgnoresItemStatuses,
    /// The sink joins the columns of a primary key without a separator.
    JoinsKeyColumns,
    /// The sink sends no ids, so a record that is sent again gets a second document.
    LetsTheStoreChooseIds,
    /// The sink looks up a rejected item of a retry by its position in the first request.
    MiscountsAfterARetry,
    /// The sink uses an item's position as the record's index, although it has skipped records.
    MiscountsAfterSkippedRecords,
    /// The sink uses only a record's number as its id.
    OmitsTheSplitFromIds,
    /// If the store rejects one item, the sink also rejects the stored items of that request.
    RejectsTheWholeRequest,
    /// The sink rejects an item whose failure is transient.
    RejectsThrottledItems,
    /// The sink encodes records as ASCII, with a question mark for any other character.
    ReplacesNonAsciiCharacters,
    /// The sink writes a column's default value instead of a null.
    ReplacesNullsWithDefaults,
    /// Of a batch's requests with rejected items, the sink reports only the first.
    ReportsOneFailedRequest,
    /// A failed flush empties the buffer, so the retry sends nothing and succeeds.
    RetriesAnEmptyBuffer,
    /// The sink looks up a throttled item in the whole batch, by its position in the request.
    RetriesTheWrongItems,
    /// The sink converts decimals to doubles.
    RoundsDecimals,
    /// The sink converts the integers inside lists and objects to doubles.
    RoundsNestedIntegers,
    /// The sink drops the items that are still throttled after its last retry.
    SucceedsAfterTheLastRetry,
    /// The sink writes only the fields that the first row of the batch has.
    TakesColumnsFromTheFirstRow,
    /// The sink removes the white space around a string.
    TrimsStrings,
    /// The sink writes a null instead of an empty string.
    WritesEmptyStringsAsNulls,
}
