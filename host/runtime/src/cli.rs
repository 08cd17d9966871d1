//! The command line. Apart from logs, only this module prints. Data goes to stdout, and messages go
//! to stderr.

mod alone;
mod args;
mod backup;
mod check;
mod checkpoint;
mod close;
mod columns;
mod confirm;
mod copy_state;
mod dev;
mod display;
mod dry;
mod epochs;
mod explain;
mod flink;
mod help;
mod init;
mod ledger;
mod load;
mod markdown;
mod new;
mod output;
mod plugins;
mod reload;
mod replay;
mod reset;
mod resolve;
mod rewind;
mod rewrite;
mod run;
mod status;
mod test;
mod transactions;
mod verify;
mod watch;
mod worker;

use std::process::ExitCode;

use clap::{CommandFactory as _, Parser as _};
use indicatif::MultiProgress;
use weir_engine::Natives;
use weir_protocol::Code;

pub use args::Cli;
pub use markdown::markdown;

use crate::error::{Exit, code};
use crate::telemetry;
use weir_config::{Report, editor_schema};
use weir_service::supervisor::RunError;

use args::Command;
use output::Output;

/// Runs the command that the process arguments name. A binary's `main` calls it once.
pub fn start() -> ExitCode {
    start_with(Natives::default())
}

/// Like [`start`], but `run` uses native sinks instead of plugins, for benchmarks. See
/// [`weir_engine::NativeSink`].
pub fn start_with(natives: Natives) -> ExitCode {
    let mut cli = Cli::parse();
    if let Command::Run(args) = &mut cli.command {
        crate::tunables::apply();
        args.engine.natives = natives;
    }
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    if let Command::Worker(_) = cli.command {
        crate::tunables::apply();
        // A machine runs many workers, and each makes one call at a time.
        runtime.worker_threads(1);
    }
    let runtime = match runtime.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("error[internal]: cannot start the host's threads: {error}");
            return Exit::Internal.into();
        }
    };
    let exit = runtime.block_on(main(cli));
    // Remaining tasks need not finish, because every write was durable before it was reported.
    runtime.shutdown_background();
    exit.into()
}

async fn main(cli: Cli) -> Exit {
    let output = Output { json: cli.json };
    let display = MultiProgress::new();
    let logs = cli.logs.options(&cli.command);
    let result = match telemetry::start(&logs, &display) {
        Ok(()) => command(cli.command, output, display).await,
        Err(message) => Err(Failure::Coded {
            code: code::USAGE_BAD_LOG,
            message,
            exit: Exit::Usage,
        }),
    };
    output.finish(result.unwrap_or_else(|failure| output.failure(&failure)))
}

async fn command(
    command: Command,
    output: Output,
    display: MultiProgress,
) -> Result<Exit, Failure> {
    match command {
        Command::Init(args) => init::init(args, output).await,
        Command::New(args) => new::new(&args, output),
        Command::Dev(args) => dev::dev(args, output).await,
        Command::Explain { code } => explain::explain(code.as_deref(), output),
        Command::Run(args) if args.dry => dry::dry_run(args, output).await,
        Command::Run(args) => run::run(args, output, display).await,
        Command::Check(args) => check::check(args, output).await,
        Command::Test(args) => test::test(args, output).await,
        Command::Plugins(args) => plugins::plugins(args, output).await,
        Command::Epochs(args) => epochs::epochs(args, output).await,
        Command::Verify(args) => verify::verify(args, output).await,
        Command::Status(args) => status::status(args, output).await,
        Command::Transactions(args) => transactions::transactions(args, output).await,
        Command::Checkpoint(args) => checkpoint::checkpoint(args, output).await,
        Command::Resolve(args) => resolve::resolve(args, output).await,
        Command::Replay(args) => replay::replay(args, output).await,
        Command::Letters(args) => replay::list(args, output).await,
        Command::Reset(args) => reset::reset(args, output).await,
        Command::Rewrite(args) => rewrite::rewrite(args, output).await,
        Command::Rekey(args) => resolve::rekey(args, output).await,
        Command::Close(args) => close::close(args, output).await,
        Command::Rewind(args) => rewind::set_pipeline_back(args, output).await,
        Command::Backup(args) => backup::backup(args, output).await,
        Command::CopyState(args) => copy_state::copy_state(args, output).await,
        Command::Flink(command) => flink::flink(command, output).await,
        Command::Worker(engine) => worker::worker(engine).await,
        Command::Schema => {
            output.data(&format!("{:#}", editor_schema()));
            Ok(Exit::Done)
        }
        Command::ManPages { folder } => clap_mangen::generate_to(Cli::command(), &folder)
            .map(|()| Exit::Done)
            .map_err(|error| Failure::Coded {
                code: code::INTERNAL,
                message: format!("cannot write into {}: {error}", folder.display()),
                exit: Exit::Internal,
            }),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "weir", &mut script);
            output.data(String::from_utf8_lossy(&script).trim_end());
            Ok(Exit::Done)
        }
    }
}

/// Why a command failed.
#[derive(Debug)]
enum Failure {
    /// The configuration was refused.
    Config(Box<Report>),
    /// Anything else with a code.
    Coded {
        /// `weir explain <code>` describes it.
        code: Code,
        /// What happened, and what to do.
        message: String,
        /// How the process ends.
        exit: Exit,
    },
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        Self::Coded {
            code: error.code,
            message: error.message,
            exit: error.exit,
        }
    }
}

impl From<Report> for Failure {
    fn from(report: Report) -> Self {
        Self::Config(Box::new(report))
    }
}
