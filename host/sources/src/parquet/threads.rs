//! The threads that decode Parquet files.
//!
//! glibc keeps freed memory for each thread, so every thread that has decoded a row group goes on
//! holding tens of megabytes. Tokio's blocking threads would take turns, and a new thread for each
//! split would add that amount again and again. So one thread decodes a whole split, and then waits
//! for another one.

use std::io;
use std::sync::{Mutex, mpsc};
use std::thread;

use crate::tasks::lock;

type Job = Box<dyn FnOnce() + Send>;

/// The threads that have finished decoding a split, and wait for another one.
static IDLE: Mutex<Vec<DecoderThread>> = Mutex::new(Vec::new());

/// A thread that runs jobs in order. It ends after its last job, once this value is dropped.
pub(super) struct DecoderThread(mpsc::Sender<Job>);

impl DecoderThread {
    /// Runs `job` on the thread that became idle last, or on a new one.
    pub(super) fn run(job: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let idle = lock(&IDLE).pop();
        let thread = idle.map_or_else(Self::spawn, Ok)?;
        match thread.0.send(Box::new(job)) {
            Ok(()) => Ok(thread),
            Err(_) => Err(io::Error::other(
                "the thread that decodes Parquet has ended",
            )),
        }
    }

    fn spawn() -> io::Result<Self> {
        let (sender, jobs) = mpsc::channel::<Job>();
        thread::Builder::new()
            .name("weir-parquet".to_owned())
            .spawn(move || jobs.into_iter().for_each(|job| job()))?;
        Ok(Self(sender))
    }

    /// Offers the thread to the next split. Its job must be about to end, because that split would
    /// wait for it.
    pub(super) fn release(self) {
        lock(&IDLE).push(self);
    }
}
