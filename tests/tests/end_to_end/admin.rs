//! A client of the admin server.

use std::path::Path;

use tokio::task::block_in_place;

/// Serves the admin API of a config on a free port.
pub(crate) fn serve_admin(config: &Path) {
    let text = std::fs::read_to_string(config).unwrap();
    std::fs::write(config, format!("{text}admin: 127.0.0.1:0\n")).unwrap();
}

/// Status and body of a GET.
pub(crate) fn get(address: &str, path: &str) -> (u16, String) {
    let agent = ureq::Agent::new_with_config(
        ureq::Agent::config_builder()
            .http_status_as_error(false)
            .build(),
    );
    let mut answer =
        block_in_place(|| agent.get(format!("http://{address}{path}")).call()).unwrap();
    (
        answer.status().as_u16(),
        answer.body_mut().read_to_string().unwrap(),
    )
}

/// The value of a metric, which is written with its labels.
pub(crate) fn metric(address: &str, name: &str) -> Option<f64> {
    get(address, "/metrics")
        .1
        .lines()
        .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}
