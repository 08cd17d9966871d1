//! `weir flink submit` moves a pipeline to a Flink cluster, and `weir flink revert` gives it back
//! to Weir's own hosts.
//!
//! `args` defines the flags, and `submit` and `revert` implement the two commands. `job` describes
//! the pipeline for the connector, and `client` runs Flink's own command line.

pub(super) mod args;
mod client;
mod job;
mod revert;
mod submit;

use weir_pipeline::codes::MOVE_NOT_POSSIBLE;
use weir_pipeline::stop::Stop;

use super::Failure;
use super::output::Output;
use crate::error::Exit;
use args::FlinkCommand;

pub(super) async fn flink(command: FlinkCommand, output: Output) -> Result<Exit, Failure> {
    match command {
        FlinkCommand::Submit(args) => Box::pin(submit::submit(&args, output)).await,
        FlinkCommand::Revert(args) => Box::pin(revert::revert(&args, output)).await,
    }
}

fn cannot_move(message: String) -> Failure {
    Failure::not_possible(MOVE_NOT_POSSIBLE, message)
}

fn not_possible(stop: Stop) -> Failure {
    Failure::not_possible(stop.code, stop.message)
}
