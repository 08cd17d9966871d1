//! The flags of `weir flink`. The doc comments become the help and `docs/reference/cli.md`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use weir_protocol::past::Destination;
use weir_protocol::{MAX_LANE, PipelineId};

use crate::cli::args::{ConfigArgs, EngineArgs, FileArgs};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum FlinkCommand {
    /// Run a pipeline as a job on a Flink cluster, starting at the offsets in the ledger
    #[command(
        after_help = "Before you first submit a pipeline that has already run, run `weir pause` or \
                      stop the host.\n\nExample: weir flink submit weir.yaml --parallelism 8 \
                      --checkpoints s3://bucket/orders"
    )]
    Submit(Box<SubmitArgs>),
    /// Move a pipeline back from Flink, so that `weir run` continues where the job ended
    #[command(
        after_help = "First run `weir pause`, or stop the host.\n\nExample: weir flink revert \
                      orders --savepoint s3://bucket/savepoint-1a2b3c"
    )]
    Revert(Box<RevertArgs>),
}

#[derive(Debug, Args)]
pub(in crate::cli) struct SubmitArgs {
    #[command(flatten)]
    pub(super) config: FileArgs,
    /// The pipeline; needed if the configuration has several
    #[arg(long, short, value_name = "NAME")]
    pub(super) pipeline: Option<PipelineId>,
    /// The job's parallelism. Default: the pipeline's `lanes`
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_LANE) + 1))]
    pub(super) parallelism: Option<u32>,
    /// Continue a pipeline that has already moved to Flink from this savepoint or retained
    /// checkpoint
    #[arg(long, value_name = "URI")]
    pub(super) savepoint: Option<String>,
    /// Start a pipeline that has already moved to Flink at the ledger's offsets again. This is
    /// possible only if no job has committed anything
    #[arg(long, conflicts_with = "savepoint")]
    pub(super) again: bool,
    /// Mark the pipeline as moved, but instead of submitting the job, write its description to this
    /// file for Flink's application mode
    #[arg(long, value_name = "FILE", conflicts_with_all = ["savepoint", "again"])]
    pub(super) describe: Option<PathBuf>,
    #[command(flatten)]
    pub(super) flink: FlinkArgs,
}

#[derive(Clone, Debug, Args)]
pub(super) struct FlinkArgs {
    /// The REST address of a session cluster. Default: the one in Flink's configuration
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) jobmanager: Option<String>,
    /// The folder for checkpoints, which all Flink processes must share. Default: the one in
    /// Flink's configuration
    #[arg(long, value_name = "URI")]
    pub(super) checkpoints: Option<String>,
    /// A Flink configuration option; may be given several times
    #[arg(long, short = 'D', value_name = "KEY=VALUE", value_parser = pair)]
    pub(super) define: Vec<(String, String)>,
    /// An option of Weir's Flink connector that applies to every sink, such as `register`; may be
    /// given several times
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    pub(super) option: Vec<(String, String)>,
    /// Flink's installation folder. Default: the variable FLINK_HOME, or else the `flink` command
    /// in PATH
    #[arg(long, value_name = "DIR")]
    pub(super) flink_home: Option<PathBuf>,
    /// The jar of Weir's Flink connector. Default: the weir-flink.jar that is installed with Weir
    #[arg(long, value_name = "FILE")]
    pub(super) jar: Option<PathBuf>,
    #[command(flatten)]
    pub(super) engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct RevertArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    /// The job's last savepoint or retained checkpoint. Required if the job has committed anything
    #[arg(long, value_name = "URI")]
    pub(super) savepoint: Option<String>,
    /// Confirm that the job has ended, if its cluster no longer exists and Weir cannot check that
    #[arg(long)]
    pub(super) ended: bool,
    /// Change only the ledger, without checking the job. `weir run` then writes the records that
    /// the job has committed a second time
    #[arg(long, conflicts_with = "savepoint")]
    pub(super) force: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) flink: FlinkArgs,
}

impl FlinkArgs {
    /// The flags that the ledger stores for the move `id`, so that `weir flink revert` can use them
    /// again. Other settings are left out, because they could hold secrets.
    pub(super) fn destination(&self, id: String) -> Destination {
        let path = |path: &Option<PathBuf>| {
            Some(
                std::path::absolute(path.as_ref()?)
                    .ok()?
                    .display()
                    .to_string(),
            )
        };
        let last = |pairs: &[(String, String)], name| {
            pairs
                .iter()
                .rfind(|(key, _)| key == name)
                .map(|(_, value)| value.clone())
        };
        Destination {
            id,
            home: path(&self.home()),
            jar: path(&self.jar),
            jobmanager: self.jobmanager.clone(),
            checkpoints: last(&self.define, "execution.checkpointing.dir")
                .or_else(|| self.checkpoints.as_deref().map(super::client::uri)),
            register: last(&self.option, "register"),
        }
    }

    /// Fills in the flags that are missing with those that the ledger stored when the pipeline
    /// moved.
    pub(super) fn with_defaults_from(mut self, earlier: &Destination) -> Self {
        let path = |path: &Option<String>| {
            path.as_ref()
                .map(PathBuf::from)
                .filter(|path| path.exists())
        };
        self.flink_home = self.flink_home.or(path(&earlier.home));
        self.jar = self.jar.or(path(&earlier.jar));
        self.jobmanager = self.jobmanager.or(earlier.jobmanager.clone());
        self.checkpoints = self.checkpoints.or(earlier.checkpoints.clone());
        self.option.splice(
            ..0,
            earlier
                .register
                .clone()
                .map(|folder| ("register".to_owned(), folder)),
        );
        self
    }

    /// Flink's folder, from `--flink-home` or else from the variable `FLINK_HOME`.
    pub(super) fn home(&self) -> Option<PathBuf> {
        self.flink_home.clone().or_else(|| {
            std::env::var_os("FLINK_HOME")
                .filter(|home| !home.is_empty())
                .map(PathBuf::from)
        })
    }
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text
        .split_once('=')
        .filter(|(key, _)| !key.is_empty())
        .ok_or("write KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}
