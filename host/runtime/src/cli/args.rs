//! Commands and flags. The doc comments become the help and `docs/reference/cli.md`.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, Parser, Subcommand};
use serde::{Deserialize, Serialize};
use weir_config::{Draft, LedgerConfig, ProcessVariables, Report};
use weir_engine::{Compiler, Natives};
use weir_protocol::PipelineId;

use super::flink::args::FlinkCommand;
use super::init::names::Names;
use super::init::questions::Answers;
use super::init::source::SourceArg;
use super::rewind::offsets::{self, OffsetArg};
use crate::error::Exit;
use crate::telemetry::{LOG_VARIABLE, LogFormat, LogOptions};

pub(super) const DEFAULT_CONFIG: &str = "weir.yaml";

/// The last line of `weir --help`.
pub(super) const EXAMPLE: &str = "Example: weir init && weir run";

/// The text at the end of `weir --help`: the exit codes, and an example.
fn exit_codes() -> String {
    let mut text = "Exit codes:\n".to_owned();
    for exit in Exit::ALL {
        text += &format!("  {}  {}\n", exit.number(), exit.meaning());
    }
    text + "\n" + EXAMPLE
}

/// Load records from Kafka, files and S3 buckets into WebAssembly sinks, exactly once
#[derive(Debug, Parser)]
#[command(name = "weir", version, help_template = super::help::template(), after_help = exit_codes(), max_term_width = 100, propagate_version = false)]
pub struct Cli {
    #[command(subcommand)]
    pub(super) command: Command,
    /// Write data and errors as JSON to stdout
    #[arg(long, global = true)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) logs: LogArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Create a weir.yaml for your source and target, or a sample that is ready to run
    #[command(
        after_help = "Example: weir init --from orders.csv --to postgres://loader@localhost/shop"
    )]
    Init(InitArgs),
    /// Create a project for your own sink, or update the project's copy of the SDK
    #[command(after_help = "Example: weir new orders --lang python")]
    New(NewArgs),
    /// Rebuild a sink and run it on sample records each time you save a file
    #[command(
        after_help = "Each run uses a new, temporary ledger. In a project that `weir new` \
                      created, start this\ncommand with `make dev`.\n\nExample: weir dev --build \
                      'zig build'"
    )]
    Dev(super::dev::DevArgs),
    /// Run the pipelines until their sources end or a signal stops them
    #[command(after_help = "Example: weir run weir.yaml")]
    Run(RunArgs),
    /// Check a configuration and report all its errors, without writing anything
    #[command(after_help = "Example: weir check weir.yaml --connect")]
    Check(CheckArgs),
    /// Run the tests of the pipelines' steps, without opening a source, sink or ledger
    #[command(after_help = "Example: weir test weir.yaml")]
    Test(TestArgs),
    /// Explain an error code and how to fix the error
    #[command(after_help = "Example: weir explain ledger-is-older")]
    Explain {
        /// The error code. Without it, the command lists all codes
        code: Option<String>,
    },
    /// List the built-in plugins and the plugins in the plugin folder
    #[command(after_help = "Example: weir plugins")]
    Plugins(PluginsArgs),
    /// List a pipeline's completed checkpoints (epochs), and whether they are committed
    #[command(after_help = "Example: weir epochs orders --last 5")]
    Epochs(EpochsArgs),
    /// Run the conformance tests on a sink or step plugin; a sink needs a test target
    #[command(after_help = "Example: weir verify my-sink.wasm --config verify.yaml")]
    Verify(VerifyArgs),
    /// Show the state of each pipeline, and the host that runs it
    #[command(after_help = "Example: weir status")]
    Status(StatusArgs),
    /// Show the offset and the lag of each Kafka partition that a pipeline reads
    #[command(after_help = "Example: weir offsets orders")]
    Offsets(PipelineWithEngineArgs),
    /// Make the running host read its configuration again, and show what has changed
    #[command(after_help = "Run this on the machine of the host.\n\nExample: weir reload")]
    Reload(ConfigArgs),
    /// Pause one pipeline, and wait until its transactions are committed or aborted
    #[command(
        after_help = "The host keeps running its other pipelines. The ledger keeps the pause, so \
                      it survives restarts and takeovers.\n\nExample: weir pause orders"
    )]
    Pause(super::pause::PauseArgs),
    /// Start a paused pipeline again, with the current configuration
    #[command(after_help = "Example: weir resume orders")]
    Resume(PipelineArgs),
    /// List the transactions that a pipeline still has to commit or abort
    #[command(after_help = "Example: weir transactions orders")]
    Transactions(PipelineArgs),
    /// Trigger a checkpoint through a running host's admin server, and wait for its commit
    #[command(after_help = "Example: weir checkpoint orders --timeout 30s")]
    Checkpoint(CheckpointArgs),
    /// List a pipeline's open questions, or answer one
    #[command(
        after_help = "A running host continues by itself after the answer.\n\nExample: weir \
                            resolve orders q-3f2a9c01b7de --as skip"
    )]
    Resolve(super::resolve::ResolveArgs),
    /// List a pipeline's unresolved dead letters, grouped by the reason for the rejection
    #[command(after_help = "Example: weir letters orders")]
    Letters(super::replay::LettersArgs),
    /// Make a paused pipeline read its source from the beginning again
    #[command(
        after_help = "First run `weir pause`, or stop the host. Weir deletes nothing in the \
                      targets, so remove the old records there to avoid duplicates.\n\nExample: \
                      weir reset orders"
    )]
    Reset(super::reset::ResetArgs),
    /// Send the records of dead letters to their sinks again, each once
    #[command(after_help = "Example: weir replay orders")]
    Replay(super::replay::ReplayArgs),
    /// Removed: use `weir resolve`
    #[command(hide = true)]
    Rewrite {
        #[arg(allow_hyphen_values = true)]
        ignored: Vec<String>,
    },
    /// Removed: use `weir resolve`
    #[command(hide = true)]
    Rekey {
        #[arg(allow_hyphen_values = true)]
        ignored: Vec<String>,
    },
    /// Close a paused pipeline's open windows and write their rows
    #[command(
        after_help = "First run `weir pause`, or stop the host.\n\nExample: weir close orders"
    )]
    Close(PipelineWithEngineArgs),
    /// Move a paused pipeline to an earlier epoch, or to a time or offsets in Kafka
    #[command(
        after_help = "First run `weir pause`, or stop the host. The command shows which records \
                      the pipeline will read again or skip, and asks for confirmation. Weir \
                      deletes nothing in the targets, so remove the records that it reads again \
                      to avoid duplicates.\n\nExample: weir rewind orders --to-time \
                      2026-03-01T08:00:00Z"
    )]
    Rewind(RewindArgs),
    /// Tell Weir what a schema migration of the source has done, or show why a copy may differ
    #[command(
        after_help = "Without flags, the command shows the migration at which the pipeline has \
                      stopped, and the columns in which its copies may differ from the source. \
                      With flags, it pauses a running pipeline for a moment.\n\nExample: weir \
                      migration orders --renamed lang=language"
    )]
    Migration(super::migration::MigrationArgs),
    /// Compare each copy with its source table, value by value, while writes go on
    #[command(
        after_help = "Ends with the exit code 10 unless every copy is equal.\n\nExample: weir \
                            compare orders --source postgres://reader@db/shop"
    )]
    Compare(super::compare::CompareArgs),
    /// Load the copy of a database table again, from a new snapshot by Debezium
    #[command(
        after_help = "The first call pauses the pipeline, and prints the statement that moves the \
                      old table aside. Run that statement, and call the command again. It then \
                      skips the older events, resumes the pipeline, and prints the signal that \
                      asks Debezium for the snapshot.\n\nExample: weir resync orders"
    )]
    Resync(super::resync::ResyncArgs),
    /// Back up the ledger and the state of the windows, even while a host is running
    #[command(after_help = "Example: weir backup copy.db")]
    Backup(BackupArgs),
    /// Copy a pipeline's window state to the configured location; stop all hosts first
    #[command(
        after_help = "To move the state into a PostgreSQL ledger, stop all hosts, remove \
                      `state.folder`, and copy\nfrom that folder.\n\nExample: weir copy-state \
                      orders --from /mnt/shared/weir"
    )]
    CopyState(CopyStateArgs),
    /// Move a pipeline to an Apache Flink cluster, or back
    #[command(
        subcommand,
        after_help = "Example: weir flink submit weir.yaml --parallelism 8"
    )]
    Flink(FlinkCommand),
    /// Serve one sink over stdin and stdout; the Flink connector starts this command
    #[command(after_help = "Example: weir worker --cache /tmp/weir-compiled")]
    Worker(EngineArgs),
    /// Print the JSON Schema of the configuration, for editors
    #[command(after_help = "Example: weir schema > weir.schema.json")]
    Schema,
    /// Print a completion script for a shell
    #[command(after_help = "Example: source <(weir completions bash)")]
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Write the man pages into a folder, for packages
    #[command(hide = true)]
    ManPages { folder: PathBuf },
}

/// The configuration of a command that also takes it as an argument.
#[derive(Debug, Args)]
pub(super) struct FileArgs {
    /// The configuration file; the same as --config
    #[arg(conflicts_with = "config")]
    file: Option<PathBuf>,
    #[command(flatten)]
    flag: ConfigArgs,
}

impl FileArgs {
    pub(super) fn path(&self) -> &Path {
        self.file.as_ref().unwrap_or(&self.flag.config)
    }
}

#[derive(Clone, Debug, Args)]
pub(super) struct ConfigArgs {
    /// The configuration file
    #[arg(long, short, value_name = "FILE", default_value = DEFAULT_CONFIG)]
    pub(super) config: PathBuf,
}

impl ConfigArgs {
    /// Reads the configuration, without checking it.
    pub(super) fn draft(&self) -> Result<Draft, Report> {
        Draft::read(&self.config, &ProcessVariables)
    }

    /// Reads only the ledger's location, so that errors elsewhere in the file stop no command.
    pub(super) fn ledger(&self) -> Result<LedgerConfig, Report> {
        self.draft()?.ledger()
    }
}

#[derive(Clone, Debug, Args)]
pub(super) struct EngineArgs {
    /// The cache folder for compiled plugins. Only trusted users should be able to write to it.
    /// Default: weir/compiled in the user's cache folder
    #[arg(long, value_name = "DIR")]
    pub(super) cache: Option<PathBuf>,
    /// Compile plugins without using the cache
    #[arg(long, conflicts_with = "cache")]
    pub(super) no_cache: bool,
    /// Native sinks that replace plugins in benchmarks. No flag sets them; `start_with` does.
    #[arg(skip)]
    pub(super) natives: Natives,
    /// The WebAssembly compiler. No flag sets it. `weir dev` and `weir plugins` change the default.
    #[arg(skip)]
    pub(super) compiler: Compiler,
}

#[derive(Debug, Args)]
pub(super) struct InitArgs {
    #[command(flatten)]
    pub(super) config: FileArgs,
    /// The source: a path or glob pattern of files, s3://BUCKET/PATTERN for objects in a bucket, or
    /// kafka://HOST:PORT/TOPIC. With 'kafka://HOST:PORT/PREFIX.*', the pipeline copies all tables
    /// behind a Debezium connector
    #[arg(long, value_name = "SOURCE", requires = "to", value_parser = SourceArg::parse)]
    pub(super) from: Option<SourceArg>,
    /// The target: a URL that begins with postgres://, mysql://, clickhouse:// or doris://, or
    /// parquet:FOLDER. If you pass the name of a sink instead, Weir does not read the source, and
    /// you fill in the sink's options yourself
    #[arg(long, value_name = "TARGET", requires = "from")]
    pub(super) to: Option<String>,
    /// The name of the pipeline and its table, if --to is a URL. Default: the name of the file or
    /// topic
    #[arg(long, requires = "to", value_parser = Names::parse)]
    pub(super) name: Option<Names>,
    /// The columns that identify a row, separated by commas. A record then replaces the row with
    /// its key (upsert)
    #[arg(long, value_name = "COLUMNS", requires = "to", value_delimiter = ',')]
    pub(super) key: Vec<String>,
    /// For a copy of a database: the URL of that database with a read-only account, which `weir
    /// compare` needs. On a terminal, Weir asks for it
    #[arg(long, value_name = "URL", requires = "to")]
    pub(super) source: Option<String>,
    #[command(flatten)]
    pub(super) answers: Answers,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct RunArgs {
    #[command(flatten)]
    pub(super) config: FileArgs,
    /// Run only this pipeline; may be given several times
    #[arg(long, short, value_name = "NAME")]
    pub(super) pipeline: Vec<PipelineId>,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// If another host holds the ledger's lease, exit with the error lease-held instead of waiting
    /// as a standby
    #[arg(long)]
    pub(super) no_wait: bool,
    /// Show no progress, even on a terminal
    #[arg(long)]
    pub(super) no_progress: bool,
    /// Show the first ten records of each source before and after the steps. This writes nothing,
    /// and ignores the ledger
    #[arg(long)]
    pub(super) dry: bool,
    /// Reload automatically when the configuration or one of its plugins has changed and is no
    /// longer being written
    #[arg(long, conflicts_with = "dry")]
    pub(super) watch: bool,
    /// After this time, such as 30m, stop as on SIGTERM, and exit with code 9
    #[arg(long, value_name = "TIME", conflicts_with = "dry")]
    pub(super) time_limit: Option<humantime::Duration>,
}

#[derive(Debug, Args)]
pub(super) struct NewArgs {
    /// The project's folder, whose name is also the sink's name. Default with --update: the current
    /// folder
    #[arg(value_name = "NAME", required_unless_present = "update")]
    pub(super) folder: Option<PathBuf>,
    /// The programming language of the sink
    #[arg(long, value_name = "LANGUAGE", required_unless_present = "update")]
    pub(super) lang: Option<Language>,
    /// How the sink achieves exactly-once delivery
    #[arg(
        long,
        value_name = "PATTERN",
        default_value = "staged",
        conflicts_with = "update"
    )]
    pub(super) pattern: Pattern,
    /// Replace the project's weir/ folder with the SDK of this version of Weir
    #[arg(long)]
    pub(super) update: bool,
}

/// A language with an SDK. Its name is that of its folder in `sdk/`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Language {
    Rust,
    Python,
    Go,
    Typescript,
    C,
}

/// A kind of sink. Its name is that of its folder in a template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Pattern {
    /// The target hides records until the commit, as a staging table does
    Staged,
    /// The target stores each record under its id, so a repeated write overwrites the record
    Keyed,
    /// The target applies upserts and deletes by primary key, as for CDC
    Changes,
    /// The target accepts an idempotency key, as many HTTP APIs do
    Deferred,
    /// The target is a table with typed columns, as in a SQL database
    Table,
    /// The target prepares a transaction and commits it later, as with XA
    TwoPhase,
}

#[derive(Debug, Args)]
pub(super) struct TestArgs {
    #[command(flatten)]
    pub(super) config: FileArgs,
    /// Test only this pipeline; may be given several times
    #[arg(long, short, value_name = "NAME")]
    pub(super) pipeline: Vec<PipelineId>,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct PipelineWithEngineArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    #[command(flatten)]
    pub(super) config: FileArgs,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
    /// Also connect to every target and to the ledger
    #[arg(long)]
    pub(super) connect: bool,
    /// Instead of testing the targets, infer the columns from the source's records. Prints the
    /// pipeline's `types` if a sink has `create: true`, and otherwise the `columns` for Parquet
    #[arg(long, requires = "connect")]
    pub(super) columns: bool,
    /// Print the DDL statements that `create` and `add_columns` would run, without running them
    #[arg(long, requires = "connect", conflicts_with = "columns")]
    pub(super) ddl: bool,
    /// With --columns: read all records instead of a sample. The source must be one that ends
    #[arg(long, requires = "columns")]
    pub(super) all: bool,
}

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct PluginsArgs {
    #[command(subcommand)]
    pub(super) command: Option<PluginsCommand>,
    /// The plugin folder. Default: `plugins` in the configuration, or ./plugins
    #[arg(long, value_name = "DIR")]
    pub(super) folder: Option<PathBuf>,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum PluginsCommand {
    /// Show a plugin's delivery guarantee, the grants that it needs, and its options
    #[command(after_help = "Example: weir plugins inspect doris")]
    Inspect(InspectArgs),
    /// Install a plugin into the plugin folder, and print the YAML that pins its SHA-256
    #[command(after_help = "Example: weir plugins add oci://registry.example/team/orders:1.0")]
    Add(Box<super::plugins::AddArgs>),
}

#[derive(Debug, Args)]
pub(super) struct InspectArgs {
    /// A .wasm file, or a name that `weir plugins` lists
    #[arg(value_name = "PLUGIN")]
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct EpochsArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    /// Show only this many of the newest epochs
    #[arg(long, value_name = "NUMBER", default_value_t = 20)]
    pub(super) last: usize,
}

#[derive(Debug, Args)]
pub(super) struct VerifyArgs {
    /// A .wasm file, or a name that `weir plugins` lists
    #[arg(value_name = "PLUGIN", required_unless_present = "list")]
    pub(super) file: Option<PathBuf>,
    /// The file with the plugin's config, grants and test records
    #[arg(long, short, value_name = "FILE", default_value = "verify.yaml")]
    pub(super) config: PathBuf,
    /// Run only this case; may be given several times
    #[arg(long, value_name = "CASE")]
    pub(super) only: Vec<String>,
    /// The seed of the random histories; by default, each run chooses another
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(..1 << 53))]
    pub(super) seed: Option<u64>,
    /// Play the random histories for this many consecutive seeds
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) seeds: u32,
    /// List the cases without running them
    #[arg(long, conflicts_with_all = ["file", "only"])]
    pub(super) list: bool,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct StatusArgs {
    /// Show only this pipeline
    pub(super) pipeline: Option<PipelineId>,
    /// Show generations, epochs and transactions instead of records
    #[arg(long, short)]
    pub(super) verbose: bool,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
}

#[derive(Debug, Args)]
pub(super) struct PipelineArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
}

#[derive(Debug, Args)]
pub(super) struct CheckpointArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    /// How long to wait, such as `30s`; the checkpoint continues after a timeout
    #[arg(long, value_name = "TIME", default_value = "1m")]
    pub(super) timeout: humantime::Duration,
    /// The address of the admin server. Default: `admin` in the configuration
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub(super) admin: Option<SocketAddr>,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("place").required(true).args(["to", "to_time", "to_offset"]))]
pub(super) struct RewindArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    /// Resume reading after this epoch, or from the beginning with 0. `weir epochs` lists the
    /// available epochs
    #[arg(long, value_name = "EPOCH")]
    pub(super) to: Option<u64>,
    /// For Kafka: resume each partition at its first record from this time on. The time is in UTC,
    /// such as 2026-03-01T08:00:00Z
    #[arg(long, value_name = "TIME", value_parser = offsets::time)]
    pub(super) to_time: Option<i64>,
    /// For Kafka: resume a partition at this offset, as in orders/0=1200; may be given several
    /// times. `earliest` and `latest` can replace the offset, or the whole value for all partitions
    #[arg(long, value_name = "TOPIC/PARTITION=OFFSET", value_delimiter = ',', value_parser = OffsetArg::parse)]
    pub(super) to_offset: Vec<OffsetArg>,
    /// Also go back to events from before a copy's last resync or fix, which marks that copy
    #[arg(long)]
    pub(super) accept_old_rows: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct BackupArgs {
    /// The file to create; it must not exist yet. The state of windows goes into FILE.state
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
}

#[derive(Debug, Args)]
pub(super) struct CopyStateArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    /// The old location of the state: the earlier value of `state.folder`, or the word `ledger`
    #[arg(long, value_name = "FOLDER|ledger")]
    pub(super) from: PathBuf,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
}

#[derive(Debug, Args)]
pub(super) struct LogArgs {
    /// The log level: error, warn, info, debug or trace, or directives such as
    /// `info,weir::plugin=debug`. Default: the variable WEIR_LOG, or info for `run` and warn for
    /// other commands
    #[arg(long, value_name = "LEVEL", global = true)]
    log: Option<String>,
    /// The format of log lines
    #[arg(
        long,
        value_name = "FORMAT",
        global = true,
        default_value = "text",
        value_enum
    )]
    log_format: LogFormat,
}

impl LogArgs {
    /// Chooses the log filter: the flag `--log`, or else the environment variable, or else the
    /// default of `command`.
    pub(super) fn options(&self, command: &Command) -> LogOptions {
        let variable = || {
            std::env::var(LOG_VARIABLE)
                .ok()
                .filter(|value| !value.is_empty())
        };
        let default = match command {
            Command::Run(args) if !args.dry => "info",
            Command::Worker(_) => "info",
            // Each run of `weir dev` begins with an empty ledger on purpose, so the line about a new
            // ledger is hidden.
            Command::Dev(_) => "info,weir_service::ledger=error",
            // The conformance suite opens hundreds of plugin instances and makes them fail on
            // purpose, so their logs are hidden.
            Command::Verify(_) => "warn,weir::plugin=off",
            _ => "warn",
        };
        let filter = self
            .log
            .clone()
            .or_else(variable)
            .unwrap_or_else(|| default.to_owned());
        LogOptions {
            filter,
            format: self.log_format,
        }
    }
}
