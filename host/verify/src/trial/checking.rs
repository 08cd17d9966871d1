//! Compares the target with the records that a case has written.

use std::time::Duration;

use super::Trial;
use crate::answer::Checked;
use crate::target::TargetView;

impl Trial {
    /// Checks that the target has gained the committed records, and no others unless the plugin's
    /// guarantee allows them. Always passes without a `count` or `read` command. `when` describes
    /// the moment for the report.
    pub(crate) async fn shows_exactly(&self, when: &str) -> Checked {
        self.view(when).await.map(drop)
    }

    /// Like [`Self::shows_exactly`], but returns what the target shows.
    pub(super) async fn view(&self, when: &str) -> Checked<TargetView> {
        if !self.counts() {
            return Ok(TargetView::default());
        }
        let expected = match self.bench.samples.copy() {
            Some(table) => self.journal.expected_rows(self.guarantee(), table),
            None => self.journal.expected(self.guarantee()),
        };
        let target = &self.bench.target;
        match target
            .compare(&self.before, &expected, self.patience)
            .await?
        {
            (view, None) => Ok(view),
            (_, Some(difference)) => Err(difference.into_breach(when)),
        }
    }

    /// Checks the target, and makes its contents the starting point of later checks.
    pub(crate) async fn restart_after_check(&mut self, when: &str) -> Checked {
        let view = self.view(when).await?;
        self.restart_from(view);
        Ok(())
    }

    /// Like [`Self::restart_after_check`], for a case that has only inserted records. The target
    /// must show each of them, but may show other values. Returns a description of those.
    pub(crate) async fn restart_after_inserts(&mut self, when: &str) -> Checked<Option<String>> {
        let expected = self.journal.expected(self.guarantee());
        let target = &self.bench.target;
        let (view, difference) = target
            .compare(&self.before, &expected, self.patience)
            .await?;
        self.restart_from(view);
        match difference {
            Some(missing) if missing.mismatch.may_catch_up => Err(missing.into_breach(when)),
            other => Ok(other.map(|difference| difference.mismatch.found)),
        }
    }

    /// Makes the target's contents the starting point of later checks, whatever they are.
    pub(crate) async fn restart(&mut self) -> Checked {
        let view = self.bench.target.at_start().await?;
        self.restart_from(view);
        Ok(())
    }

    fn restart_from(&mut self, view: TargetView) {
        self.before = view;
        self.journal.clear();
        self.forget_claims();
    }

    /// Declares that each uncommitted record was written again, so that only the committed records
    /// may show.
    pub(crate) fn forget_uncommitted(&self) {
        self.journal.forget_uncommitted();
    }

    /// Whether `read` printed no line that satisfies `is_wanted` at the starting point.
    pub(crate) fn lacked_line(&self, is_wanted: impl Fn(&[u8]) -> bool) -> bool {
        self.before.lacks_line(is_wanted)
    }

    /// Sets how long later checks wait for a slow target.
    pub(crate) fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }
}
