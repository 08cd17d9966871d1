//! One pattern for each language, changes, two-phase and table in each, and a deferred one where
//! that builds fastest. `make soak` tries all.

use weir_tests::languages::write_a_sink;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_deferred_sink_in_c_works() {
    write_a_sink("c", "deferred").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_sink_in_typescript_works() {
    write_a_sink("typescript", "staged").await;
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_in_c_works() {
        write_a_sink("c", "staged").await;
    }
}

mod new_sinks_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_for_changes_in_c_works() {
        write_a_sink("c", "changes").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_for_changes_in_go_works() {
        write_a_sink("go", "changes").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_for_changes_in_python_works() {
        write_a_sink("python", "changes").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_for_changes_in_rust_works() {
        write_a_sink("rust", "changes").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_for_changes_in_typescript_works() {
        write_a_sink("typescript", "changes").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_in_go_works() {
        write_a_sink("go", "keyed").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_in_python_works() {
        write_a_sink("python", "staged").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_sink_in_rust_works() {
        write_a_sink("rust", "keyed").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_two_phase_sink_in_c_works() {
        write_a_sink("c", "two-phase").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_two_phase_sink_in_go_works() {
        write_a_sink("go", "two-phase").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_two_phase_sink_in_python_works() {
        write_a_sink("python", "two-phase").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_two_phase_sink_in_rust_works() {
        write_a_sink("rust", "two-phase").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_two_phase_sink_in_typescript_works() {
        write_a_sink("typescript", "two-phase").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_table_sink_in_c_works() {
        write_a_sink("c", "table").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_table_sink_in_go_works() {
        write_a_sink("go", "table").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_table_sink_in_python_works() {
        write_a_sink("python", "table").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_table_sink_in_rust_works() {
        write_a_sink("rust", "table").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_table_sink_in_typescript_works() {
        write_a_sink("typescript", "table").await;
    }
}
