//! `weir checkpoint PIPELINE`: asks the running host for a checkpoint now, through its admin
//! server.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use weir_service::admin;

use super::Failure;
use super::args::CheckpointArgs;
use super::output::Output;
use crate::error::{Exit, code};

/// How much longer than `--timeout` the client waits, so that the host can report the timeout
/// itself.
const ANSWER_GRACE: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_ANSWER_BYTES: u64 = 64 * 1024;

/// Requests a checkpoint, waits for it, and prints its epoch.
pub(super) async fn checkpoint(args: CheckpointArgs, output: Output) -> Result<Exit, Failure> {
    let address = match args.admin {
        Some(address) => address,
        None => args.config.draft()?.admin()?.ok_or_else(|| {
            Failure::not_possible(
                code::ADMIN_MISSING,
                format!(
                    "{} has no `admin` option, so this command cannot reach the host; add `admin: \
                     127.0.0.1:8077` and restart the host",
                    args.config.config.display()
                ),
            )
        })?,
    };
    let path = admin::checkpoint_path(&args.pipeline);
    let timeout = args.timeout.into();
    let (status, body) = tokio::task::spawn_blocking(move || ask(address, &path, timeout))
        .await
        .map_err(|error| Failure::internal(format!("the request failed: {error}")))??;
    if status == 200
        && let Some(epoch) = body.get("epoch").and_then(Value::as_u64)
    {
        if output.json {
            output.value(&json!({ "pipeline": args.pipeline, "epoch": epoch }));
        } else {
            output.data(&epoch.to_string());
        }
        return Ok(Exit::Done);
    }
    // Use the host's error code if this version knows it.
    let known = body
        .get("code")
        .and_then(Value::as_str)
        .and_then(|text| admin::CODES.iter().find(|code| code.text == text).copied());
    let message = body
        .get("message")
        .and_then(Value::as_str)
        .map(str::to_owned);
    Err(match (known, message) {
        (Some(code), Some(message)) => Failure::Coded {
            code,
            message,
            exit: admin::exit(code),
        },
        _ => unreachable(
            address,
            &format!("the response (status {status}) is not from a Weir host"),
        ),
    })
}

/// Posts the request to the admin server, and blocks. Returns the HTTP status and the JSON body,
/// which is null if the body is not JSON.
fn ask(address: SocketAddr, path: &str, timeout: Duration) -> Result<(u16, Value), Failure> {
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_global(Some(timeout.saturating_add(CONNECT_TIMEOUT + ANSWER_GRACE)))
        .build();
    let url = format!("http://{address}{path}");
    let answer = ureq::Agent::new_with_config(config)
        .post(&url)
        .query("timeout", humantime::format_duration(timeout).to_string())
        .send_empty();
    let mut answer = answer.map_err(|error| unreachable(address, &error.to_string()))?;
    let body = answer
        .body_mut()
        .with_config()
        .limit(MAX_ANSWER_BYTES)
        .read_to_vec()
        .map_err(|error| unreachable(address, &error.to_string()))?;
    Ok((
        answer.status().as_u16(),
        serde_json::from_slice(&body).unwrap_or_default(),
    ))
}

fn unreachable(address: SocketAddr, why: &str) -> Failure {
    let message = format!(
        "no running host responds at {address}: {why}. Start `weir run` with this configuration, \
         or find the host with `weir status`"
    );
    Failure::not_possible(code::ADMIN_UNREACHABLE, message)
}
