//! One suite for every table target. Its cases are data, which `cases` reads.

mod cases;
mod changes;
mod compare;
mod defaults;
mod first_records;
mod fix;
mod headers;
mod init;
mod job;
mod kills;
mod lives;
mod many;
mod migrations;
mod refused_rows;
mod resync;
mod source;
mod statements;
mod target;
mod values;
mod verified;

use target::Kind;

macro_rules! suite {
    ($module:ident, $kind:expr $(, $lives:ident)?) => {
        mod $module {
            use super::*;

            #[tokio::test(flavor = "multi_thread")]
            async fn each_value_has_its_outcome() {
                values::check($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn values_without_types_are_checked() {
                defaults::check_values($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_missing_field_gets_its_default() {
                defaults::check_missing_fields($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn an_empty_cell_is_null() {
                defaults::check_empty_cells($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_time_is_not_moved_by_a_guessed_zone() {
                defaults::check_zones($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_new_ledger_doubles_no_row_without_an_answer() {
                defaults::check_new_ledger($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn each_change_has_its_outcome() {
                changes::check($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_later_csv_file_swaps_no_columns() {
                headers::check($kind).await;
            }

            $(#[tokio::test(flavor = "multi_thread")]
            async fn a_declared_key_gives_no_table_with_duplicate_keys() {
                defaults::check_declared_key($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_copy_needs_no_option_for_deletes_or_versions() {
                defaults::check_shortest_copy($kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn $lives() {
                lives::check($kind).await;
            })?
        }
    };
}

suite!(on_doris, Kind::Doris, random_lives);
suite!(on_decoupled_doris, Kind::Decoupled);
suite!(on_postgres, Kind::Postgres, random_lives);
suite!(in_python, Kind::Example("python"), random_lives);
suite!(in_go, Kind::Example("go"), random_lives);
suite!(on_mysql, Kind::MySql, random_lives);
suite!(on_clickhouse, Kind::ClickHouse, random_lives);
suite!(with_parquet, Kind::Parquet);
suite!(on_iceberg, Kind::Iceberg, random_lives);
