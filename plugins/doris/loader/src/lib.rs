//! Loads records into Apache Doris with Stream Load, its HTTP interface for bulk loads. The crate
//! has the code of two sinks. [`TwoPhase`] streams one load for each transaction, and commits it
//! later. [`Decoupled`] sends each decided part as a load that Doris commits at once.
//!
//! A Doris cluster has *front ends* (FE), which manage metadata and transactions, and *back ends*
//! (BE), which receive the rows. A comment such as "FE `Config.java`" names the file of Doris's
//! source code from which a fact comes.
//!
//! The modules form five floors. A module uses only those that follow it in this table, and a test
//! checks that. Begin reading with `sinks::two_phase`, which has the calls of the sink contract.
//!
//! | floor | modules | task |
//! | --- | --- | --- |
//! | `sinks` | `two_phase` | implements the sink `doris`, with two-phase commit |
//! | | `decoupled` | implements the deferred sink `doris-decoupled` |
//! | | `settle` | commits and aborts prepared loads |
//! | | `load` | streams the body of a two-phase load |
//! | | `prepared` | checks a load's row counts, and makes its handle |
//! | | `probe` | checks the target before a run |
//! | | `read_back` | reads the table's rows, for a comparison |
//! | | `writer` | keeps the table up to date, and encodes batches |
//! | | `needs` | lists the host interfaces that the sinks import |
//! | `encode` | `plan` | chooses how records are sent to the table |
//! | | `encoder` | writes records as JSON lines, value by value or by copying |
//! | | `zone` | chooses a load's time zone |
//! | | `mapping` | lists the columns that a load fills |
//! | | `value`, `scalar`, `time` | check values, and rewrite them for Doris |
//! | | `rows` | frames records as rows, without checking values |
//! | | `headers` | builds the headers for a load's format and columns |
//! | | `csv`, `swar` | re-encode CSV rows, eight bytes at a time |
//! | | `gzip` | compresses a load's body |
//! | `table` | `catalogue` | fetches the table's schema, and keeps the latest |
//! | | `ddl` | writes the statements that create or alter the table |
//! | | `changes` | checks that the table can take upserts and deletes |
//! | | `shown`, `schema` | parse `SHOW` results and the reply of `_schema` |
//! | | `definition`, `kind` | model a table, its columns and their types |
//! | `client` | `load_start` | sends a load's headers, for both sinks |
//! | | `statement` | runs SQL statements, and quotes names |
//! | | `error_log` | fetches the rows that Doris has rejected |
//! | | `cluster` | chooses servers, follows redirects, and fails over |
//! | | `deadline` | divides the time of one call |
//! | | `operation` | builds the headers of a commit or an abort |
//! | | `verdict`, `statement_answer` | classify Doris's error messages |
//! | | `reply` | parses Doris's replies |
//! | | `messages` | sanitizes Doris's text, and warns only once |
//! | `config` | `target` | names the table in the host's ledger |
//! | | `checked` | validates the keys, and holds the result |
//! | | `headers` | validates the key `load_headers` |
//! | | `error` | lists the errors of a configuration |
//! | | `layout` | holds the keys that shape a new table |
//! | | `keys` | declares the keys, their defaults and their schema |
//! | | `column_list` | parses lists of columns |
//! | | `endpoint` | parses server URLs, and checks redirects |

mod client;
mod config;
mod encode;
mod sinks;
mod table;

pub use config::keys::Keys;
pub use sinks::decoupled::Decoupled;
pub use sinks::load::StreamLoad;
pub use sinks::two_phase::TwoPhase;
