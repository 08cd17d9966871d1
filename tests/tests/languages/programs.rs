//! A module that exports the contract, but was built as a program.

use weir_tests::host::says;
use weir_tests::languages::{run, shell};
use weir_tests::project::Project;

const SOURCE: &str = "package main

//go:wasmexport weir:sink/sink@0.3.0#describe
func describe() int32 { return 0 }

func main() {}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_go_program_is_refused_until_it_is_built_as_a_library() {
    let project = Project::default();
    project.write("sink.go", SOURCE);
    let refusal = async |flags: &str| {
        let build = format!("GOOS=wasip1 GOARCH=wasm go build {flags} -o mine.wasm sink.go");
        run(project.path(), &build).await;
        let mut add = shell(project.path(), "weir plugins add mine.wasm");
        String::from_utf8(add.output().await.unwrap().stderr).unwrap()
    };
    says(
        &refusal("").await,
        &[
            "error[plugin-core-module]: mine.wasm: it is a program",
            "-buildmode=c-shared",
        ],
    );
    // The library gets as far as the check of its functions, which this source fails.
    says(
        &refusal("-buildmode=c-shared").await,
        &["error[contract-shape]"],
    );
}
