//! `weir worker` serves one sink over stdin and stdout, for the Flink connector.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use tokio::sync::mpsc;
use weir_config::ProcessVariables;
use weir_config::worker::{self, Connection, Options};
use weir_service::worker::answers::Answer;
use weir_service::worker::files::{CallerFiles, FileResult};
use weir_service::worker::requests::{FrameReader, Open, Request};
use weir_service::worker::{Worker, WorkerError};

use super::Failure;
use super::args::EngineArgs;
use super::load;
use crate::error::{Exit, code};

/// How many requests are queued while the plugin works on an earlier one. A caller that stores
/// files must not send more, or the result of a file operation would wait behind them.
const READ_AHEAD: usize = 8;
/// How often the worker shows that it is still working on a request.
const BUSY_EVERY: Duration = Duration::from_secs(2);
/// How long a worker waits for another worker to compile the plugins. The wait is limited, because
/// the other worker may be frozen.
const COMPILE_WAIT_LIMIT: Duration = Duration::from_secs(300);
/// The time between two attempts to lock the cache of compiled plugins.
const LOCK_EVERY: Duration = Duration::from_millis(20);

pub(super) async fn worker(engine: EngineArgs) -> Result<Exit, Failure> {
    serve(&engine).await.or_else(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Ok(Exit::Done),
        _ => Err(Failure::internal(format!(
            "cannot use stdin and stdout: {error}"
        ))),
    })
}

/// Answers the connector's requests one by one, and sends `Busy` frames during a long call. Ends
/// after a violation of the protocol.
async fn serve(engine: &EngineArgs) -> io::Result<Exit> {
    // Use the file descriptors directly, because Rust's standard streams would copy each batch
    // through their buffers.
    let unbuffered = |stream: BorrowedFd<'_>| stream.try_clone_to_owned().map(File::from);
    let (result_sender, results) = mpsc::unbounded_channel();
    let (operation_sender, mut operations) = mpsc::unbounded_channel();
    let files = CallerFiles::new(operation_sender, results);
    let mut requests = read_in_background(unbuffered(io::stdin().as_fd())?, result_sender)?;
    let mut stdout = unbuffered(io::stdout().as_fd())?;
    let mut open = None;
    let mut connection = None;
    while let Some(request) = requests.recv().await {
        let mut answering = pin!(answer(request, &mut open, &mut connection, engine, &files));
        let answer = loop {
            tokio::select! {
                answer = &mut answering => break answer.unwrap_or_else(Answer::Error),
                Some(operation) = operations.recv() => Answer::File(operation).write_to(&mut stdout)?,
                () = tokio::time::sleep(BUSY_EVERY) => Answer::Busy.write_to(&mut stdout)?,
            }
        };
        answer.write_to(&mut stdout)?;
        if matches!(answer, Answer::Error(error) if error.code == code::WORKER_PROTOCOL) {
            return Ok(Exit::Usage);
        }
    }
    Ok(Exit::Done)
}

/// Starts a thread that reads requests from `pipe`. The thread ends the process when the pipe
/// closes, even during a call of the plugin, so that a killed TaskManager leaves no worker behind.
fn read_in_background(
    pipe: File,
    file_results: mpsc::UnboundedSender<FileResult>,
) -> io::Result<mpsc::Receiver<Result<Request, WorkerError>>> {
    let (sender, receiver) = mpsc::channel(READ_AHEAD);
    std::thread::Builder::new()
        .name("weir-frames".to_owned())
        .spawn(move || {
            let mut reader = FrameReader::new(pipe);
            while let Some(request) = reader.read() {
                // The request that needs a file is still running, so its result skips the queue.
                if let Ok(Request::FileResult(result)) = request {
                    let _ = file_results.send(result);
                    continue;
                }
                let is_malformed = request.is_err();
                if sender.blocking_send(request).is_err() || is_malformed {
                    return;
                }
            }
            std::process::exit(Exit::Done.number().into());
        })?;
    Ok(receiver)
}

/// Answers one request. `OPEN` creates the `worker`, which answers all later requests. Before that,
/// `LOGIN` returns Kafka's client properties, and caches the parsed settings in `connection`.
async fn answer(
    request: Result<Request, WorkerError>,
    worker: &mut Option<Worker>,
    connection: &mut Option<Connection>,
    engine: &EngineArgs,
    files: &CallerFiles,
) -> Result<Answer, WorkerError> {
    match (request?, worker) {
        (request, Some(worker)) => worker.answer(request).await,
        (Request::Hello, None) => Ok(Answer::Hello),
        (Request::Open(request), worker @ None) => {
            let (opened, answer) = Box::pin(open(&request, engine, files)).await?;
            *worker = Some(opened);
            Ok(answer)
        }
        (Request::Login(folder, yaml), None) => {
            let known = connection.take().map_or_else(
                || Connection::read(folder.into(), yaml, &ProcessVariables),
                Ok,
            );
            let Connection {
                source,
                folder,
                login,
            } = connection.insert(known.map_err(|report| WorkerError::from(&report))?);
            let all = source
                .flink_properties(folder)
                .into_iter()
                .chain([("weir.secret", source.secret(folder).await?)]);
            Ok(Answer::Login(
                all.map(|(key, value)| (key.to_owned(), value))
                    .chain(login.clone())
                    .collect(),
            ))
        }
        (_, None) => Err(WorkerError::protocol("OPEN must succeed first")),
    }
}

/// Handles the request `OPEN`: loads the plugins, checks the sink's configuration, and opens the
/// sink.
async fn open(
    request: &Open,
    engine: &EngineArgs,
    files: &CallerFiles,
) -> Result<(Worker, Answer), WorkerError> {
    let options = Options::new(&request.options).map_err(|report| WorkerError::from(&report))?;
    let lock = lock_cache(engine.cache.as_deref()).await;
    let catalog = load::catalog(
        options.plugins_folder().as_deref(),
        options.plugins_used(),
        engine,
    )
    .await?;
    drop(lock);
    let config = worker::check(
        options,
        (&request.pipeline, request.has_ids),
        &ProcessVariables,
        &catalog,
    )
    .await;
    Worker::open(
        request,
        config.map_err(|report| WorkerError::from(&report))?,
        &catalog.sink_plugins(),
        files,
    )
    .await
}

/// Locks the cache folder until the returned file is dropped, so that one worker compiles and the
/// others reuse its result. The lock only saves work, so after any failure this returns `None`, and
/// the worker continues without it.
async fn lock_cache(cache: Option<&Path>) -> Option<File> {
    use std::os::unix::fs::DirBuilderExt as _;
    let cache = cache?;
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(cache)
        .ok()?;
    let folder = File::open(cache).ok()?;
    let locked = async {
        while matches!(folder.try_lock(), Err(std::fs::TryLockError::WouldBlock)) {
            tokio::time::sleep(LOCK_EVERY).await;
        }
    };
    tokio::time::timeout(COMPILE_WAIT_LIMIT, locked)
        .await
        .ok()
        .map(|()| folder)
}

impl From<Failure> for WorkerError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Config(report) => Self::from(&*report),
            Failure::Coded { code, message, .. } => Self::new(code, message),
        }
    }
}
