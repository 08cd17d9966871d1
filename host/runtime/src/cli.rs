//! The command line. Apart from logs, only this module prints. Data goes to stdout, and messages go
//! to stderr.
//!
//! # The commands
//!
//! | module | command | job |
//! | --- | --- | --- |
//! | `init` | `init` | writes a first configuration, and infers the types of a source's fields |
//! | `check` | `check` | validates a configuration, and can connect to its targets |
//! | `columns` | `check --columns` | infers columns from a source's records |
//! | `run` | `run` | runs the pipelines |
//! | `dry` | `run --dry` | shows what the first records become |
//! | `test` | `test` | runs the tests in a configuration |
//! | `explain` | `explain` | prints the page of an error code |
//! | `status` | `status` | shows the state of each pipeline, and the lease holder |
//! | `reload` | `reload` | reloads the configuration of a running host |
//! | `pause` | `pause`, `resume` | stops and starts one pipeline |
//! | `offsets` | `offsets` | shows the offsets and lags of Kafka partitions |
//! | `epochs` | `epochs` | lists decided epochs |
//! | `transactions` | `transactions` | lists pending commits and aborts |
//! | `checkpoint` | `checkpoint` | asks a running host to end an epoch |
//! | `backup` | `backup` | copies the ledger and the state files |
//! | `close` | `close` | closes open windows |
//! | `flink` | `flink` | moves a pipeline to Flink, and back |
//! | `replay` | `letters`, `replay` | lists dead letters, and delivers them |
//! | `reset` | `reset` | starts a pipeline over |
//! | `rewind` | `rewind` | moves a pipeline to an older epoch, a time or offsets |
//! | `migration` | `migration` | explains a schema migration, and clears the warnings about a copy |
//! | `compare` | `compare` | compares a copy with its source table |
//! | `resync` | `resync` | loads a copy again from a new snapshot |
//! | `resolve` | `resolve` | lists a pipeline's questions, and records the answers |
//! | `copy_state` | `copy-state` | copies state files to another state store |
//! | `plugins` | `plugins` | lists, inspects and installs plugins |
//! | `new` | `new` | creates the project of a sink |
//! | `dev` | `dev` | builds and runs a sink at each save |
//! | `verify` | `verify` | runs the conformance suite |
//! | `worker` | `worker` | serves one sink to the Flink connector |
//!
//! # What the commands use
//!
//! | module | job |
//! | --- | --- |
//! | `args`, `help`, `markdown` | define the flags, group the help, and generate `docs/reference/cli.md` |
//! | `output`, `confirm` | print data, messages and tables, and ask for confirmation |
//! | `load` | reads a configuration, and loads its plugins |
//! | `ledger` | opens and reads the ledger |
//! | `access` | takes the lease of a paused pipeline, or of the whole ledger |
//! | `one_shot` | runs pipelines as one step of a command |
//! | `display` | draws the progress of `weir run` |
//! | `watch` | notices changed files |
//! | `topics`, `copies` | find the copies of a pattern, and repeat a command for each |
//!
//! # How to add a command
//!
//! 1. Add a variant to `Command` in `args.rs`, with a struct for its flags. The doc comments become
//!    the help. Give an example in `after_help`.
//! 2. Write a module whose function takes those flags and an `Output`, and returns
//!    `Result<Exit, Failure>`. Print through `Output`, and support `--json`. `epochs` is an example
//!    that reads the ledger, and `rewind` is one that changes it.
//! 3. Call that function from `dispatch` in this file, and add a row to the table above.
//! 4. Add the command's name to a group in `help.rs`.
//! 5. Declare new error codes in [`crate::error::code`], and describe them in
//!    `docs/errors/README.md`.
//! 6. Run this package's golden tests with `BLESS=1`, which updates `docs/reference/cli.md`.

mod access;
mod args;
mod backup;
mod check;
mod checkpoint;
mod close;
mod columns;
mod compare;
mod confirm;
mod copies;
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
mod migration;
mod new;
mod offsets;
mod one_shot;
mod output;
mod pause;
mod plugins;
mod refused_plugins;
mod reload;
mod replay;
mod reset;
mod resolve;
mod resync;
mod rewind;
mod run;
mod status;
mod test;
mod topics;
mod transactions;
mod verify;
mod watch;
mod worker;

use std::process::ExitCode;

use clap::{CommandFactory as _, Parser as _};
use indicatif::MultiProgress;
use weir_config::{Report, editor_schema};
use weir_engine::Natives;
use weir_ledger::LedgerError;
use weir_protocol::{Code, ProtocolError};
use weir_records::source::SourceError;
use weir_service::supervisor::RunError;

use crate::error::{Exit, code};
use crate::telemetry;
use args::Command;
use ledger::ledger_failure;
use output::Output;

pub use args::Cli;
pub use markdown::markdown;

/// Runs the command that the process arguments name. A binary's `main` calls it once.
pub fn start() -> ExitCode {
    start_with(Natives::default())
}

/// Like [`start`], but `run` uses native sinks instead of plugins, for benchmarks. See
/// [`weir_engine::NativeSink`].
pub fn start_with(natives: Natives) -> ExitCode {
    let mut cli = Cli::try_parse().unwrap_or_else(|error| help::with_tip(error).exit());
    if let Command::Run(args) = &mut cli.command {
        crate::tunables::apply();
        args.engine.natives = natives;
    }
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    // Blocking work goes to each waiting thread in turn. With tokio's ten seconds, a few requests a
    // second would keep all threads of an earlier burst alive.
    runtime.thread_keep_alive(std::time::Duration::from_secs(2));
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

/// Starts logging, runs the command, and prints its error if it fails.
async fn main(cli: Cli) -> Exit {
    let logs = cli.logs.options(&cli.command);
    let output = Output {
        json: cli.json,
        log_format: logs.format,
    };
    let display = MultiProgress::new();
    let result = match telemetry::start(&logs, &display) {
        Ok(()) => copies::dispatch_for_each(cli.command, output, display).await,
        Err(message) => Err(Failure::usage(code::USAGE_BAD_LOG, message)),
    };
    output.finish(result.unwrap_or_else(|failure| output.failure(&failure)))
}

/// Calls the function that implements `command`.
async fn dispatch(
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
        Command::Offsets(args) => offsets::offsets(args, output).await,
        Command::Reload(args) => reload::command::reload(args, output).await,
        Command::Pause(args) => pause::pause(args, output).await,
        Command::Resume(args) => pause::resume(args, output).await,
        Command::Transactions(args) => transactions::transactions(args, output).await,
        Command::Checkpoint(args) => checkpoint::checkpoint(args, output).await,
        Command::Resolve(args) => resolve::resolve(args, output).await,
        Command::Replay(args) => replay::replay(args, output).await,
        Command::Letters(args) => replay::list(args, output).await,
        Command::Reset(args) => reset::reset(args, output).await,
        Command::Rewrite { .. } => Err(resolve::replaces("rewrite")),
        Command::Rekey { .. } => Err(resolve::replaces("new-key")),
        Command::Close(args) => close::close(args, output).await,
        Command::Rewind(args) => rewind::set_pipeline_back(args, output).await,
        Command::Migration(args) => migration::migration(args, output).await,
        Command::Compare(args) => compare::compare(args, output).await,
        Command::Resync(args) => resync::resync(args, output).await,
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
            .map_err(|error| {
                Failure::internal(format!("cannot write into {}: {error}", folder.display()))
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
    /// An error that is not a report on the configuration, identified by its code.
    Coded {
        /// The error code, which `weir explain <code>` describes.
        code: Code,
        /// What happened, and what to do.
        message: String,
        /// The exit code of the process.
        exit: Exit,
    },
}

impl Failure {
    /// The command is valid, but cannot be carried out now.
    fn not_possible(code: Code, message: String) -> Self {
        Self::Coded {
            code,
            message,
            exit: Exit::NotPossible,
        }
    }

    /// The command line is wrong.
    fn usage(code: Code, message: String) -> Self {
        Self::Coded {
            code,
            message,
            exit: Exit::Usage,
        }
    }

    /// The configuration or a plugin is refused, without a report that points into the file.
    fn config_refused(code: Code, message: String) -> Self {
        Self::Coded {
            code,
            message,
            exit: Exit::ConfigRefused,
        }
    }

    /// Weir or its machine has failed.
    fn internal(message: String) -> Self {
        Self::Coded {
            code: code::INTERNAL,
            message,
            exit: Exit::Internal,
        }
    }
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

impl From<LedgerError> for Failure {
    fn from(error: LedgerError) -> Self {
        ledger_failure(error)
    }
}

impl From<ProtocolError> for Failure {
    fn from(error: ProtocolError) -> Self {
        ledger_failure(error)
    }
}

impl From<SourceError> for Failure {
    fn from(error: SourceError) -> Self {
        Failure::not_possible(error.code, error.message)
    }
}

impl From<Report> for Failure {
    fn from(report: Report) -> Self {
        Self::Config(Box::new(report))
    }
}
