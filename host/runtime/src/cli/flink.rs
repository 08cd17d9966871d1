//! `weir flink submit` moves a pipeline to a cluster, and `weir flink revert` gives it back to
//! hosts.
//!
//! `args` has the flags. `job` describes the pipeline for the connector, and `client` runs Flink's
//! own command.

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
    Failure::Coded {
        code: MOVE_NOT_POSSIBLE,
        message,
        exit: Exit::NotPossible,
    }
}

fn not_possible(stop: Stop) -> Failure {
    Failure::Coded {
        code: stop.code,
        message: stop.message,
        exit: Exit::NotPossible,
    }
}
