//! Runs the I/O of one instance, with one thread for connections and timers and a few for file
//! operations. An instance without calls and without background tasks has no thread, so that a host
//! can keep hundreds of idle pipelines.

use std::future::{Future, poll_fn};
use std::io;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;

use crate::limits::MAX_BLOCKING_THREADS;

const THREAD_NAME: &str = "weir-plugin";
/// The least time without a call after which the thread ends.
const REST_AFTER: Duration = Duration::from_secs(5);
/// How long a call waits before it tries again to start the thread.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct InstanceRuntime {
    handle: Handle,
    /// `None` if the handle is the caller's, or if the runtime is closed.
    own: Option<Arc<OwnRuntime>>,
}

struct OwnRuntime {
    state: Mutex<State>,
    /// Tells the thread that `State::ending` is set.
    must_end: Notify,
    rest_after: Duration,
}

#[derive(Default)]
struct State {
    /// The thread takes the runtime from here, and puts it back when it rests.
    runtime: Option<Runtime>,
    has_thread: bool,
    is_in_call: bool,
    /// Whether a call has run since the thread has last looked.
    was_called: bool,
    /// Is dropped once the runtime has shut down.
    ending: Option<oneshot::Sender<()>>,
}

impl InstanceRuntime {
    /// Creates the runtime, and starts `first`, the first file operation of the instance, on it.
    pub(super) fn new<T: Send + 'static>(
        first: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<(Self, JoinHandle<T>)> {
        let runtime = Self::without_thread(REST_AFTER)?;
        // tokio panics if the system has no thread left. That is a transient error, not a bug.
        let start = AssertUnwindSafe(|| runtime.handle.spawn_blocking(first));
        let first = std::panic::catch_unwind(start)
            .map_err(|_| io::Error::other("the operating system has no threads left"))?;
        Ok((runtime, first))
    }

    /// Uses the caller's runtime, for an instance without I/O.
    pub(super) fn of_caller() -> Self {
        Self {
            handle: Handle::current(),
            own: None,
        }
    }

    fn without_thread(rest_after: Duration) -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .max_blocking_threads(MAX_BLOCKING_THREADS)
            .thread_name(THREAD_NAME)
            .enable_io()
            .enable_time()
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            own: Some(Arc::new(OwnRuntime {
                state: Mutex::new(State {
                    runtime: Some(runtime),
                    ..State::default()
                }),
                must_end: Notify::new(),
                rest_after,
            })),
        })
    }

    /// Polls a future in this runtime's context. While the system has no thread left, it waits.
    pub(super) async fn run<T>(&self, mut future: Pin<&mut impl Future<Output = T>>) -> T {
        if let Some(own) = &self.own
            && !own.begin_call()
        {
            while own.ensure_thread().is_err() {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            // A yield lets the thread poll the sockets first, so that the plugin sees at once which
            // ones were closed meanwhile. That task cannot fail.
            let _ = self.handle.spawn(tokio::task::yield_now()).await;
        }
        let output = poll_fn(|cx| {
            let _inside = self.handle.enter();
            future.as_mut().poll(cx)
        })
        .await;
        if let Some(own) = &self.own {
            own.lock().is_in_call = false;
        }
        output
    }

    /// Shuts the runtime down. Returns false if work may still be running after `limit`.
    pub(super) async fn close(&mut self, limit: Duration) -> bool {
        let Some(own) = self.own.take() else {
            return true;
        };
        match own.end() {
            Ok(ended) => tokio::time::timeout(limit, ended).await.is_ok(),
            Err(_) => false,
        }
    }
}

impl Drop for InstanceRuntime {
    fn drop(&mut self) {
        if let Some(own) = self.own.take() {
            // Nobody waits for the end, so it does not matter whether it is complete.
            let _ = own.end();
        }
    }
}

impl OwnRuntime {
    /// Keeps the thread from resting, and returns whether there is one.
    fn begin_call(&self) -> bool {
        let mut state = self.lock();
        state.is_in_call = true;
        state.was_called = true;
        state.has_thread
    }

    fn ensure_thread(self: &Arc<Self>) -> io::Result<()> {
        let mut state = self.lock();
        if !state.has_thread {
            let own = self.clone();
            let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
            thread.spawn(move || own.drive())?;
            state.has_thread = true;
        }
        Ok(())
    }

    /// Lets the thread drop the runtime. That waits for its file operations, which must not hold up
    /// a thread of the caller's.
    fn end(self: &Arc<Self>) -> io::Result<oneshot::Receiver<()>> {
        let (ending, ended) = oneshot::channel();
        self.lock().ending = Some(ending);
        self.must_end.notify_one();
        self.ensure_thread().map(|()| ended).inspect_err(|_| {
            if let Some(runtime) = self.lock().runtime.take() {
                runtime.shutdown_background();
            }
        })
    }

    /// The work of the thread.
    fn drive(&self) {
        let Some(runtime) = self.lock().runtime.take() else {
            return;
        };
        loop {
            let wait =
                async { tokio::time::timeout(self.rest_after, self.must_end.notified()).await };
            // Both outcomes lead to the same checks.
            let _ = runtime.block_on(wait);
            let mut state = self.lock();
            if let Some(ending) = state.ending.take() {
                drop(state);
                drop(runtime);
                drop(ending);
                return;
            }
            let is_needed = state.was_called || runtime.metrics().num_alive_tasks() > 0;
            state.was_called = state.is_in_call;
            if !is_needed {
                state.runtime = Some(runtime);
                state.has_thread = false;
                return;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
mod tests {
    use std::pin::pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::mpsc;
    use std::time::Duration;

    use super::InstanceRuntime;

    /// A file operation that its caller gave up, as a dropped call leaves it behind.
    async fn given_up(runtime: &InstanceRuntime) -> (mpsc::Sender<()>, Arc<AtomicBool>) {
        let (release, released) = mpsc::channel::<()>();
        let done = Arc::new(AtomicBool::new(false));
        let (started, wait) = tokio::sync::oneshot::channel();
        let job = {
            let done = done.clone();
            move || {
                let _ = started.send(());
                let _ = released.recv();
                std::thread::sleep(Duration::from_millis(100)); // long enough for a close that does not wait to be over
                done.store(true, Ordering::SeqCst);
            }
        };
        runtime
            .run(pin!(async { drop(tokio::task::spawn_blocking(job)) }))
            .await;
        wait.await.unwrap();
        (release, done)
    }

    #[tokio::test]
    async fn closing_waits_for_file_operations_that_were_given_up() {
        let (mut runtime, _) = InstanceRuntime::new(|| ()).unwrap();
        let (release, done) = given_up(&runtime).await;
        release.send(()).unwrap();
        assert!(runtime.close(Duration::from_secs(30)).await);
        assert!(
            done.load(Ordering::SeqCst),
            "closed while a file operation was under way"
        );
    }

    #[tokio::test]
    async fn a_system_without_threads_is_an_error_and_no_panic() {
        // No system has room for such a stack. Only another process can be told so.
        const STACK: (&str, &str) = ("RUST_MIN_STACK", "100000000000000");
        if std::env::var(STACK.0).as_deref() != Ok(STACK.1) {
            let name =
                "instance::runtime::tests::a_system_without_threads_is_an_error_and_no_panic";
            let test = std::env::current_exe().unwrap();
            let child = std::process::Command::new(test)
                .args(["--exact", name, "--test-threads=1"])
                .env(STACK.0, STACK.1)
                .output()
                .unwrap();
            let said = String::from_utf8_lossy(&child.stdout);
            assert!(
                child.status.success() && said.contains("1 passed"),
                "{said}"
            );
            return;
        }
        assert!(InstanceRuntime::new(|| ()).is_err());
        let mut runtime = InstanceRuntime::without_thread(super::REST_AFTER).unwrap();
        assert!(!runtime.close(Duration::from_secs(30)).await);
    }

    #[tokio::test]
    async fn closing_does_not_wait_for_ever() {
        let (mut runtime, _) = InstanceRuntime::new(|| ()).unwrap();
        let (release, done) = given_up(&runtime).await;
        assert!(!runtime.close(Duration::from_millis(50)).await);
        assert!(!done.load(Ordering::SeqCst));
        drop(release);
    }

    #[tokio::test]
    async fn the_thread_ends_only_without_tasks_and_returns_for_a_call() {
        const SOON: Duration = Duration::from_millis(5);
        let runtime = InstanceRuntime::without_thread(SOON).unwrap();
        let has_thread = || runtime.own.as_ref().unwrap().lock().has_thread;
        let (finish, finished) = tokio::sync::oneshot::channel::<()>();
        runtime
            .run(pin!(async { drop(tokio::spawn(finished)) }))
            .await;
        tokio::time::sleep(SOON * 10).await;
        assert!(has_thread());
        finish.send(()).unwrap();
        let ends = async {
            while has_thread() {
                tokio::time::sleep(SOON).await;
            }
        };
        let limit = Duration::from_secs(30);
        tokio::time::timeout(limit, ends).await.unwrap();
        // Only the runtime's thread can end this sleep.
        let call = pin!(async { tokio::time::sleep(SOON * 10).await });
        tokio::time::timeout(limit, runtime.run(call))
            .await
            .unwrap();
    }
}
