//! The examples in C++ and in Zig pass `weir verify`, and deliver each record once through kills.

use serde_json::{Value, json};
use weir_tests::languages::run;
use weir_tests::paths;
use weir_tests::project::Project;

use super::folder_sink::delivers_once_and_passes_verify;

async fn is_right(name: &str, config: &Value) {
    let project = Project::default();
    let plugin = project.join(&format!("plugins/{name}.wasm"));
    run(
        &paths::root().join("guest-examples").join(name),
        &format!("make OUT={}", plugin.display()),
    )
    .await;
    delivers_once_and_passes_verify(&plugin, config).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_zig_needs_no_sdk() {
    is_right("files-zig", &json!({})).await;
}

mod new_sinks_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_sink_in_cpp_links_with_the_c_sdk() {
        run(&paths::root().join("guest-examples/files-cpp"), "make test").await;
        is_right("files-cpp", &json!({ "directory": "/out" })).await;
    }
}
