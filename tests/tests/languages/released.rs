//! Sinks that were written for a released SDK.

use weir_tests::languages::update_a_sink;

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_c_builds_unchanged() {
    update_a_sink("c").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_go_builds_unchanged() {
    update_a_sink("go").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_python_builds_unchanged() {
    update_a_sink("python").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_rust_builds_unchanged() {
    update_a_sink("rust").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_typescript_builds_unchanged() {
    update_a_sink("typescript").await;
}
