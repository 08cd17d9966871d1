//! Runs the table layer of one instance on a thread of its own.
//!
//! The layer is synchronous, and calls the sink in the middle of its work. Calls of a plugin are
//! asynchronous. So the thread sends each such call to the task that owns the instance, and waits
//! for the answer. The two never run at the same time.

use std::rc::Rc;
use std::sync::mpsc::{Sender, channel};

use tokio::sync::{mpsc, oneshot};
use weir_contract::error::broken;
use weir_contract::{Error, Rejection};
use weir_rows::{ColumnType, Rows, Scalar, TableChange, TableDefinition, TableLayer, TableSink};

use crate::bindings::target::TargetExports;
use crate::store::PluginStore;

type Job = Box<dyn FnOnce(&mut TableLayer) + Send>;
type Reply<T> = oneshot::Sender<T>;

/// A call of the sink that the layer waits for.
enum SinkCall {
    ReadTable(Reply<Result<TableDefinition, Error>>),
    ChooseType(Scalar, bool, Reply<ColumnType>),
    Statement(TableChange, String, Reply<Option<String>>),
    Execute(String, Reply<Result<(), Error>>),
    Write(Rows, Reply<Result<Vec<Rejection>, Error>>),
}

/// The thread ends when this is dropped.
pub(super) struct LayerThread {
    jobs: Sender<Job>,
    calls: mpsc::UnboundedReceiver<SinkCall>,
}

impl LayerThread {
    /// Starts the thread, on which `create` makes the layer.
    pub(super) fn start(
        create: impl FnOnce(Rc<dyn TableSink>) -> TableLayer + Send + 'static,
    ) -> std::io::Result<Self> {
        let (jobs, waiting) = channel::<Job>();
        let (sender, calls) = mpsc::unbounded_channel();
        std::thread::Builder::new()
            .name("weir-table".to_owned())
            .spawn(move || {
                let mut layer = create(Rc::new(RemoteSink(sender)));
                waiting.iter().for_each(|job| job(&mut layer));
            })?;
        Ok(Self { jobs, calls })
    }

    /// Runs `work` on the thread, and meanwhile makes its calls of the sink. `label` is that of the
    /// open transaction, if any.
    pub(super) async fn run<T: Send + 'static>(
        &mut self,
        store: &mut PluginStore,
        sink: TargetExports,
        label: &str,
        work: impl FnOnce(&mut TableLayer) -> T + Send + 'static,
    ) -> wasmtime::Result<T> {
        let (done, mut result) = oneshot::channel();
        // If the thread has ended, the job is dropped with `done`, and `result` is an error.
        _ = self
            .jobs
            .send(Box::new(move |layer| _ = done.send(work(layer))));
        loop {
            let call = tokio::select! {
                result = &mut result => return result.map_err(|_| wasmtime::Error::msg("the host's table layer has failed")),
                Some(call) = self.calls.recv() => call,
            };
            match call {
                SinkCall::ReadTable(reply) => _ = reply.send(sink.read_table(store).await?),
                SinkCall::ChooseType(wanted, is_key, reply) => {
                    _ = reply.send(sink.choose_type(store, wanted, is_key).await?)
                }
                SinkCall::Statement(change, sql, reply) => {
                    _ = reply.send(sink.statement(store, change, sql).await?)
                }
                SinkCall::Execute(statement, reply) => {
                    _ = reply.send(sink.execute(store, statement).await?)
                }
                SinkCall::Write(rows, reply) => {
                    _ = reply.send(sink.write(store, label, rows).await?)
                }
            }
        }
    }
}

/// The sink, as the layer's thread sees it. Once the instance has ended, no call reaches the sink,
/// and nobody reads the layer's result.
struct RemoteSink(mpsc::UnboundedSender<SinkCall>);

impl RemoteSink {
    fn call<T>(&self, call: impl FnOnce(Reply<T>) -> SinkCall) -> Result<T, Error> {
        let (reply, answer) = oneshot::channel();
        _ = self.0.send(call(reply));
        answer
            .blocking_recv()
            .map_err(|_| broken("the instance has ended"))
    }
}

impl TableSink for RemoteSink {
    fn read_table(&self) -> Result<TableDefinition, Error> {
        self.call(SinkCall::ReadTable)?
    }

    fn choose_type(&self, scalar: Scalar, is_key: bool) -> ColumnType {
        let chosen = self.call(|reply| SinkCall::ChooseType(scalar, is_key, reply));
        chosen.unwrap_or(ColumnType {
            sql: String::new(),
            scalar,
        })
    }

    fn statement(&self, change: TableChange, standard_sql: String) -> Option<String> {
        self.call(|reply| SinkCall::Statement(change, standard_sql, reply))
            .ok()?
    }

    fn execute(&self, statement: &str) -> Result<(), Error> {
        self.call(|reply| SinkCall::Execute(statement.to_owned(), reply))?
    }

    fn write(&self, rows: Rows) -> Result<Vec<Rejection>, Error> {
        self.call(|reply| SinkCall::Write(rows, reply))?
    }
}
