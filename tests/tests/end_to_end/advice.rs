//! Each test causes an error of a run after some records were delivered, does what the error's page
//! says, and compares the target with the input. `tests/advice.txt` names the test of each code.

mod doris;
mod files;
mod kafka;
mod ledger;
mod pipelines;
mod plugins;

use weir_tests::host::says;

use super::job::{Job, STOPPED};

/// Runs into an error, behind at least one delivered record.
async fn stops_with(job: &Job, code: &str) -> String {
    let log = job.run(STOPPED).await;
    says(&log, &[code]);
    assert!(
        !job.files("out").is_empty(),
        "nothing was delivered before {code}"
    );
    log
}
