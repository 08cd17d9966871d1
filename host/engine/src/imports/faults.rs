//! Interrupts a call at a chosen write or answer, for the conformance suite.
//!
//! Only the suite's instances are linked to these functions, so a pipeline never runs them. Each
//! one counts, and calls the function that it replaces. `files`, `network` and `http` say what
//! counts.

mod files;
mod http;
mod network;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use wasmtime::component::{Linker, Resource, ResourceTable};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::p2::bindings::io::streams::{self, HostOutputStream};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, StreamError, StreamResult};

use crate::store::State;

pub(crate) use http::fail_request;

/// The interface, as wasmtime-wasi adds it to a linker.
const STREAMS: &str = "wasi:io/streams@0.2.12";
/// The most pauses, and the most requests, that one [`Activity`] lists.
const MAX_PAUSES: usize = 4096;

/// What happens to an instance. Writes and answers count from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The instance ends when it attempts a further write. Until then it may wait for an answer, so
    /// exactly this many writes have reached the target.
    EndAfterWrite(u32),
    /// The target has done the work, but the plugin gets an error in place of this answer.
    DropAnswer(u32),
    /// The target does not get this write.
    FailWrite(u32, WriteFailure),
}

/// How a write fails. For a file, each of them is an I/O error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteFailure {
    /// The network takes the bytes and loses them. The plugin can notice only that no answer comes.
    Lost,
    /// The connection breaks after half of the bytes.
    Cut,
    /// The plugin gets this response, although the target has not seen the request.
    Response(Arc<FakeResponse>),
}

impl WriteFailure {
    /// An HTTP request gets this status, with an empty body.
    pub fn status(status: u16) -> Self {
        Self::Response(Arc::new(FakeResponse {
            status: Some(status),
            ..FakeResponse::default()
        }))
    }
}

/// A response that the suite gives in place of the target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FakeResponse {
    /// The HTTP status. Without it, an HTTP request gets the status 200, and a write in any other
    /// protocol gets only the body.
    pub status: Option<u16>,
    /// The HTTP headers, apart from the length of the body.
    pub headers: Vec<(String, String)>,
    /// The body of the response.
    pub body: String,
}

/// What an instance has done to its target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    /// Changes to files and folders, writes to sockets, and HTTP requests.
    pub writes: u32,
    /// Replies on sockets, HTTP responses, and results of file operations that wait for the disk.
    pub answers: u32,
    /// The writes after which the plugin took an answer, or wrote elsewhere. A request that is sent
    /// in many pieces ends at one of them.
    pub pauses: Vec<u32>,
    /// The writes that begin an HTTP request, through wasi:http or on a socket.
    pub requests: Vec<u32>,
    /// Whether any write went to the network.
    pub uses_network: bool,
    /// Whether the planned fault has happened.
    pub struck: bool,
}

/// The counters of one instance. They outlive its store.
#[derive(Clone, Default)]
pub(crate) struct Faults(Arc<Mutex<Counters>>);

#[derive(Default)]
struct Counters {
    planned: Option<Fault>,
    activity: Activity,
    /// The stream or file of the last write, until an answer follows.
    writing_to: Option<u32>,
    /// The table's indexes of sockets that have connected. Some may be closed by now.
    sockets: BTreeSet<u32>,
    /// Those that were written to since their last answer.
    waiting: BTreeSet<u32>,
    /// The sockets that have failed a write, each with what the plugin reads in place of an answer.
    failed: BTreeMap<u32, String>,
    /// The index of the parent of all streams that write to files.
    file_streams: Option<u32>,
}

impl Faults {
    /// Counts from zero again.
    pub(crate) fn plan(&self, fault: Option<Fault>) {
        let mut counters = self.counters();
        (counters.planned, counters.activity, counters.writing_to) =
            (fault, Activity::default(), None);
    }

    pub(crate) fn activity(&self) -> Activity {
        self.counters().activity.clone()
    }

    /// Called before a write, with the index of its stream or file if it has one. The error is the
    /// trap that ends the instance.
    fn write(&self, to: Option<u32>) -> wasmtime::Result<Option<WriteFailure>> {
        let Counters {
            planned,
            activity,
            writing_to,
            ..
        } = &mut *self.counters();
        if *planned == Some(Fault::EndAfterWrite(activity.writes)) {
            activity.struck = true;
            wasmtime::bail!("the conformance suite ended the instance");
        }
        let continues = to.is_some() && to == *writing_to;
        if !continues && activity.writes > 0 && activity.pauses.len() < MAX_PAUSES {
            activity.pauses.push(activity.writes);
        }
        activity.writes = activity.writes.saturating_add(1);
        *writing_to = to;
        Ok(match planned {
            Some(Fault::FailWrite(write, failure)) if *write == activity.writes => {
                activity.struck = true;
                Some(failure.clone())
            }
            _ => None,
        })
    }

    /// Like `write`, for the network. A status can answer only a write that begins a request.
    fn send(
        &self,
        to: Option<u32>,
        begins_request: bool,
    ) -> wasmtime::Result<Option<WriteFailure>> {
        let failure = self.write(to)?;
        let activity = &mut self.counters().activity;
        activity.uses_network = true;
        if begins_request && activity.requests.len() < MAX_PAUSES {
            activity.requests.push(activity.writes);
        }
        Ok(failure.map(|failure| match failure {
            WriteFailure::Response(response) if response.status.is_some() && !begins_request => {
                WriteFailure::Lost
            }
            other => other,
        }))
    }

    /// Called when an answer is there. Returns whether the plugin must not get it.
    fn drops_answer(&self) -> bool {
        let Counters {
            planned,
            activity,
            writing_to,
            ..
        } = &mut *self.counters();
        activity.answers = activity.answers.saturating_add(1);
        *writing_to = None;
        let drops = *planned == Some(Fault::DropAnswer(activity.answers));
        activity.struck |= drops;
        drops
    }

    fn counters(&self) -> MutexGuard<'_, Counters> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Puts the counting functions into a linker that has all others already.
pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker.allow_shadowing(true);
    files::add_to_linker(linker)?;
    network::add_to_linker(linker)?;
    http::add_to_linker(linker)?;
    add_stream_writes(linker)?;
    linker.allow_shadowing(false);
    Ok(())
}

fn add_stream_writes(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut interface = linker.instance(STREAMS)?;
    macro_rules! writes {
        ($($name:literal $method:ident($($argument:ident: $kind:ty),*) $(.$wait:tt)? => $bytes:expr;)*) => {$(
            interface.func_wrap_async(
                concat!("[method]output-stream.", $name),
                |mut store, (stream, $($argument,)*): (Resource<DynOutputStream>, $($kind,)*)| {
                    Box::new(async move {
                        let allowed = before_write(store.data_mut(), &stream, $bytes).await?;
                        let table = store.data_mut().ctx().table;
                        let written = match allowed {
                            Ok(()) => HostOutputStream::$method(table, stream, $($argument),*)$(.$wait)?,
                            Err(error) => Err(StreamError::LastOperationFailed(error.into())),
                        };
                        Ok((for_plugin(table, written)?,))
                    })
                },
            )?;
        )*};
    }
    writes! {
        "write" write(bytes: Vec<u8>) => &bytes;
        "write-zeroes" write_zeroes(length: u64) => &[];
        "splice" splice(from: Resource<DynInputStream>, length: u64) => &[];
        "blocking-write-and-flush" blocking_write_and_flush(bytes: Vec<u8>).await => &bytes;
        "blocking-write-zeroes-and-flush" blocking_write_zeroes_and_flush(length: u64).await => &[];
        "blocking-splice" blocking_splice(from: Resource<DynInputStream>, length: u64).await => &[];
    }
    Ok(())
}

/// The log does not count, and the body of an HTTP request counts as a part of that request.
/// The inner error goes to the plugin.
async fn before_write(
    state: &mut State,
    stream: &Resource<DynOutputStream>,
    bytes: &[u8],
) -> wasmtime::Result<io::Result<()>> {
    let faults = state.faults.clone();
    let table = state.ctx().table;
    let socket = parent_of(table, stream, &faults.counters().sockets);
    if let Some(socket) = socket {
        faults.counters().waiting.insert(socket);
        return match faults.send(Some(stream.rep()), http::begins_request(bytes))? {
            Some(failure) => network::fail_write(state, socket, stream, bytes, failure).await,
            None => Ok(Ok(())),
        };
    }
    let is_file = parent_of(table, stream, &faults.counters().file_streams).is_some();
    Ok(if is_file && faults.write(Some(stream.rep()))?.is_some() {
        Err(rustix::io::Errno::IO.into())
    } else {
        Ok(())
    })
}

/// Which of these entries of the table owns a stream. The streams of a TLS connection belong to its
/// socket, too.
fn parent_of<'c, T: 'static>(
    table: &ResourceTable,
    stream: &Resource<T>,
    candidates: impl IntoIterator<Item = &'c u32>,
) -> Option<u32> {
    let wanted = table.get(stream).ok()?;
    candidates.into_iter().copied().find(|parent| {
        let parent = Resource::<()>::new_borrow(*parent);
        let mut children = table.iter_children(&parent).into_iter().flatten();
        children.any(|child| {
            child
                .entry()
                .downcast_ref::<T>()
                .is_some_and(|child| std::ptr::eq(child, wanted))
        })
    })
}

fn for_plugin<T>(
    table: &mut ResourceTable,
    result: StreamResult<T>,
) -> wasmtime::Result<Result<T, streams::StreamError>> {
    Ok(match result {
        Ok(value) => Ok(value),
        Err(error) => Err(streams::Host::convert_stream_error(table, error)?),
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn an_instance_gets_the_answer_to_its_last_write_and_makes_no_other() {
        let faults = Faults::default();
        faults.write(None).unwrap();
        faults.plan(Some(Fault::EndAfterWrite(2)));
        faults.write(None).unwrap();
        faults.write(None).unwrap();
        assert!(!faults.drops_answer() && !faults.activity().struck);
        assert!(faults.write(None).is_err());
        assert_eq!(
            faults.activity(),
            Activity {
                writes: 2,
                answers: 1,
                pauses: vec![1],
                struck: true,
                ..Activity::default()
            }
        );
    }

    #[test]
    fn only_the_planned_answer_is_dropped() {
        let faults = Faults::default();
        faults.plan(Some(Fault::DropAnswer(2)));
        assert_eq!(
            [(); 3].map(|()| faults.drops_answer()),
            [false, true, false]
        );
        assert!(faults.activity().struck);
    }

    #[test]
    fn the_pieces_of_a_request_have_no_pause_between_them() {
        let faults = Faults::default();
        (0..3).for_each(|_| assert_eq!(faults.write(Some(7)).unwrap(), None));
        faults.drops_answer();
        [7, 7, 8]
            .into_iter()
            .for_each(|stream| assert_eq!(faults.write(Some(stream)).unwrap(), None));
        assert_eq!(faults.activity().pauses, [3, 5]);
    }
}
