//! Each type comes back as it left.

use weir_tests::changes::growth;
use weir_tests::changes::types::{MODES, copy_mysql, copy_postgres};

#[tokio::test(flavor = "multi_thread")]
async fn postgres_with_the_defaults() {
    copy_postgres(MODES[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql_with_the_defaults() {
    copy_mysql(MODES[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_tables_follow_their_source() {
    growth::copy(3).await;
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn other_modes_of_mysql() {
        for mode in &MODES[1..] {
            copy_mysql(*mode).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn other_modes_of_postgres() {
        for mode in &MODES[1..] {
            copy_postgres(*mode).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn twenty_kills_while_tables_grow() {
        growth::copy(20).await;
    }
}
