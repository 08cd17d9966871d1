//! Fixes the time at each barrier, and hands the lanes' sums to the window.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use weir_protocol::window::WindowState;
use weir_protocol::{Epoch, SplitId};

use crate::clock;
use crate::window::{Cut, Job, Needed, Sums, WindowSetup};

use super::Driver;
use super::phase::Fill;

/// A running window as the driver sees it.
pub(super) struct WindowHandle {
    pub(super) setup: Arc<WindowSetup>,
    /// The limit on epochs in flight bounds this queue.
    pub(super) jobs: mpsc::UnboundedSender<Job>,
    /// The merging task and the output lanes.
    pub(super) tasks: Vec<JoinHandle<()>>,
}

impl WindowHandle {
    /// A window that has failed takes no jobs any more; its report says why.
    fn tell(&self, job: Job) {
        let _ = self.jobs.send(job);
    }
}

/// The window's part of an epoch that is being prepared.
#[derive(Default)]
pub(super) struct WindowEpoch {
    /// Both go to the merge when every lane has sent its sums.
    cut: Option<Cut>,
    sums: Vec<Sums>,
    /// The result of the merge.
    pub(super) state: Option<Box<WindowState>>,
}

impl Driver<'_> {
    /// Fixes which windows close in an epoch. At the end of the input, all do.
    pub(super) fn cut(&self, fill: Fill) -> WindowEpoch {
        let Some(WindowHandle { setup, .. }) = &self.lanes.window else { return WindowEpoch::default() };
        // An epoch is longer than its interval only if the host stood still.
        let filled = clock::now().duration_since(fill.since).min(self.work.settings.checkpoint.interval);
        let mut cut = setup.watermark.advance(&setup.step, filled);
        cut.is_last = self.is_at_end_of_input();
        if let Ok(source) = self.work.source.try_read() {
            let split = cut.held_back_by.as_ref().map(|split| source.describe(split, None));
            self.work.progress.update(|progress| progress.window.get_or_insert_default().held_back_by = split);
        }
        WindowEpoch { cut: Some(cut), ..WindowEpoch::default() }
    }

    /// Lets splits hold back the time from now on, before any lane has read them.
    pub(super) fn listed(&self, splits: &[SplitId]) {
        if let Some(window) = &self.lanes.window {
            window.setup.watermark.listed(splits);
        }
    }

    pub(super) fn added(&mut self, epoch: Epoch, sums: Sums) {
        let lanes = self.lanes.handles.len();
        let Some(part) = self.lanes.preparing(epoch).map(|preparing| &mut preparing.window) else { return };
        part.sums.push(sums);
        let job = part.cut.take_if(|_| part.sums.len() == lanes).map(|cut| Job::Merge(epoch, cut, std::mem::take(&mut part.sums)));
        if let Some((window, job)) = self.lanes.window.as_ref().zip(job) {
            window.tell(job);
        }
    }

    /// This comes before the output lanes reach their barrier.
    pub(super) fn merged(&mut self, epoch: Epoch, state: Option<Box<WindowState>>) {
        if let Some(preparing) = self.lanes.preparing(epoch) {
            preparing.window.state = state;
        }
    }

    /// Call this only right after a decision.
    pub(super) fn remove_old_files(&self) {
        if let Some(window) = &self.lanes.window {
            window.tell(Job::Clean(Needed::by(&self.state)));
        }
    }
}
