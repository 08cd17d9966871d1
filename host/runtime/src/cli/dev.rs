//! `weir dev` builds a sink and runs it, and does so again at each save. The build and the run are
//! child processes, so that a save can end a run that hangs.

mod child;
mod outputs;
mod saves;
mod scratch;
mod trial;

use std::convert::Infallible;
use std::process::Command;

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};
use weir_protocol::PipelineId;
use weir_service::clock;

use super::Failure;
use super::args::FileArgs;
use super::output::Output;
use super::run::no_signals;
use crate::error::{Exit, code};
use child::ChildGroup;
use saves::SaveWatcher;
use scratch::ScratchFolder;

/// The environment variable that marks a child process of `weir dev`, which runs the pipelines
/// once.
const TRIAL_VARIABLE: &str = "WEIR_DEV_TRIAL";

#[derive(Debug, Args)]
pub(super) struct DevArgs {
    #[command(flatten)]
    config: FileArgs,
    /// The shell command that builds the plugin. It must write the plugin into .weir-dev/plugins or
    /// the plugin folder
    #[arg(long, value_name = "COMMAND", default_value = "make")]
    build: String,
    /// Run only this pipeline; may be given several times
    #[arg(long, short, value_name = "NAME")]
    pipeline: Vec<PipelineId>,
    /// Build and run only once, and exit with the same exit code as `weir run`
    #[arg(long)]
    once: bool,
}

pub(super) async fn dev(args: DevArgs, output: Output) -> Result<Exit, Failure> {
    let scratch = ScratchFolder::beside(args.config.path())?;
    if std::env::var_os(TRIAL_VARIABLE).is_some() {
        return trial::run(&args, &scratch, output).await;
    }
    let _lock = scratch.claim()?;
    let listen = |kind| signal(kind).map_err(no_signals);
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    let mut hangup = listen(SignalKind::hangup())?;
    let mut session = DevSession {
        args: &args,
        output,
        child: ChildGroup::default(),
    };
    let work = async {
        if args.once {
            session.once().await
        } else {
            session
                .repeat(SaveWatcher::new(scratch.project()))
                .await
                .map(|never| match never {})
        }
    };
    let stopped = Ok(if args.once {
        Exit::PipelineStopped
    } else {
        Exit::Done
    });
    let result = tokio::select! {
        result = work => result,
        _ = interrupt.recv() => stopped,
        _ = terminate.recv() => stopped,
        _ = hangup.recv() => stopped,
    };
    session.child.stop().await;
    result
}

/// The parent process of `weir dev`, which starts the builds and the runs.
struct DevSession<'a> {
    args: &'a DevArgs,
    output: Output,
    /// The child process that is running now: the build command, or the trial run.
    child: ChildGroup,
}

impl DevSession<'_> {
    async fn once(&mut self) -> Result<Exit, Failure> {
        self.build().await?;
        self.run().await
    }

    /// Builds and runs, and starts over at each save. A save interrupts the run.
    async fn repeat(&mut self, mut saves: SaveWatcher) -> Result<Infallible, Failure> {
        loop {
            // A save does not end a build: builds write files too, such as Cargo.lock.
            let built = self.build().await;
            if let Some(file) = saves.ignore_outputs(built.is_ok()) {
                self.output.tell(&format!(
                    "dev: not building again for {}, because each build changes it. If you have \
                     edited it, save it again",
                    file.display()
                ));
            }
            let output = self.output;
            let run = async {
                let ran = match built {
                    Ok(()) => self.run().await,
                    Err(failure) => Err(failure),
                };
                if let Err(failure) = ran {
                    output.failure(&failure);
                }
                output.tell("dev: waiting for you to save a file; press Ctrl-C to quit");
                std::future::pending::<Infallible>().await
            };
            let file = tokio::select! {
                file = saves.next() => file,
                never = run => match never {},
            };
            self.child.stop().await;
            self.output
                .tell(&format!("\ndev: {} has changed", file.display()));
        }
    }

    async fn build(&mut self) -> Result<(), Failure> {
        let started = clock::now();
        let mut shell = Command::new("sh");
        // The build's output goes to stderr, because stdout is reserved for data.
        shell
            .args(["-c", &self.args.build])
            .stdout(std::io::stderr());
        let status = self.child.run(shell).await?;
        if !status.success() {
            let message = format!("the build failed ({status}); its messages are above");
            return Err(Failure::not_possible(code::DEV_BUILD_FAILED, message));
        }
        self.output.tell(&format!(
            "dev: built in {:.1} s",
            started.elapsed().as_secs_f32()
        ));
        Ok(())
    }

    /// Starts this binary again, with the same arguments, for one trial run. Returns its exit code.
    async fn run(&mut self) -> Result<Exit, Failure> {
        let mut weir = Command::new(std::env::current_exe().map_err(|error| {
            not_possible(format!(
                "cannot find the path of the `weir` executable: {error}"
            ))
        })?);
        weir.args(std::env::args_os().skip(1))
            .env(TRIAL_VARIABLE, "1");
        let status = self.child.run(weir).await?;
        Ok(Exit::ALL
            .iter()
            .copied()
            .find(|exit| status.code() == Some(exit.number().into()))
            .unwrap_or(Exit::Internal))
    }
}

fn not_possible(message: String) -> Failure {
    Failure::not_possible(code::DEV_NOT_POSSIBLE, message)
}
