//! The durable writes of a ledger, by name, so that tests can end the process right before and
//! right after each.
//!
//! Every commit goes through [`commit`], which requires a step. Crash tests iterate over
//! [`Step::ALL`]. The fault points have a cost only if the crate `fail` is built with its feature
//! `failpoints`.

/// A durable write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Step {
    /// The ledger is created or migrated.
    Create,
    /// [`Ledger::take_lease`](crate::Ledger::take_lease), if the lease is taken.
    TakeLease,
    /// [`Ledger::heartbeat`](crate::Ledger::heartbeat).
    Heartbeat,
    /// [`Ledger::write_status`](crate::Ledger::write_status).
    WriteStatus,
    /// [`Ledger::write_configurations`](crate::Ledger::write_configurations).
    WriteConfigurations,
    /// [`Ledger::pause`](crate::Ledger::pause) and [`Ledger::resume`](crate::Ledger::resume).
    WritePause,
    /// [`Ledger::release_lease`](crate::Ledger::release_lease).
    ReleaseLease,
    /// [`Ledger::raise_generation`](crate::Ledger::raise_generation).
    RaiseGeneration,
    /// [`Ledger::decide`](crate::Ledger::decide), if the decision is made.
    Decide,
    /// [`Ledger::confirm`](crate::Ledger::confirm).
    Confirm,
    /// [`Ledger::replace`](crate::Ledger::replace).
    Replace,
    /// [`Ledger::record_attempt`](crate::Ledger::record_attempt).
    RecordAttempt,
    /// [`Ledger::save_scan_state`](crate::Ledger::save_scan_state).
    SaveScanState,
    /// [`Ledger::save_schema_history`](crate::Ledger::save_schema_history).
    SaveSchemaHistory,
    /// [`Ledger::write_notes`](crate::Ledger::write_notes), and the writes of
    /// [`Queues`](crate::queues::Queues).
    WriteNotes,
    /// [`Ledger::write_question`](crate::Ledger::write_question).
    WriteQuestion,
    /// [`Ledger::discharge`](crate::Ledger::discharge).
    Discharge,
    /// [`Ledger::step_down`](crate::Ledger::step_down).
    StepDown,
    /// [`Ledger::resolve`](crate::Ledger::resolve).
    Resolve,
}

impl Step {
    /// Every step, for crash tests.
    pub const ALL: &'static [Step] = &[
        Self::Create,
        Self::TakeLease,
        Self::Heartbeat,
        Self::WriteStatus,
        Self::WriteConfigurations,
        Self::WritePause,
        Self::ReleaseLease,
        Self::RaiseGeneration,
        Self::Decide,
        Self::Confirm,
        Self::Replace,
        Self::RecordAttempt,
        Self::SaveScanState,
        Self::SaveSchemaHistory,
        Self::WriteNotes,
        Self::WriteQuestion,
        Self::Discharge,
        Self::StepDown,
        Self::Resolve,
    ];

    /// The fault point after the transaction's writes, and before its commit.
    pub fn before(self) -> &'static str {
        self.points().0
    }

    /// The fault point after the commit, and before the caller gets the result.
    pub fn after(self) -> &'static str {
        self.points().1
    }

    fn points(self) -> (&'static str, &'static str) {
        match self {
            Self::Create => ("ledger.create.before", "ledger.create.after"),
            Self::TakeLease => ("ledger.take-lease.before", "ledger.take-lease.after"),
            Self::Heartbeat => ("ledger.heartbeat.before", "ledger.heartbeat.after"),
            Self::WriteStatus => ("ledger.write-status.before", "ledger.write-status.after"),
            Self::WriteConfigurations => (
                "ledger.write-configurations.before",
                "ledger.write-configurations.after",
            ),
            Self::WritePause => ("ledger.write-pause.before", "ledger.write-pause.after"),
            Self::ReleaseLease => ("ledger.release-lease.before", "ledger.release-lease.after"),
            Self::RaiseGeneration => (
                "ledger.raise-generation.before",
                "ledger.raise-generation.after",
            ),
            Self::Decide => ("ledger.decide.before", "ledger.decide.after"),
            Self::Confirm => ("ledger.confirm.before", "ledger.confirm.after"),
            Self::Replace => ("ledger.replace.before", "ledger.replace.after"),
            Self::RecordAttempt => (
                "ledger.record-attempt.before",
                "ledger.record-attempt.after",
            ),
            Self::WriteNotes => ("ledger.note.before", "ledger.note.after"),
            Self::WriteQuestion => ("ledger.question.before", "ledger.question.after"),
            Self::SaveScanState => ("ledger.sight.before", "ledger.sight.after"),
            Self::SaveSchemaHistory => (
                "ledger.schema-history.before",
                "ledger.schema-history.after",
            ),
            Self::Discharge => ("ledger.discharge.before", "ledger.discharge.after"),
            Self::StepDown => ("ledger.step-down.before", "ledger.step-down.after"),
            Self::Resolve => ("ledger.resolve.before", "ledger.resolve.after"),
        }
    }
}

/// Commits, between the two points of a step.
#[cfg(feature = "sql")]
pub(crate) async fn commit<T, E>(
    step: Step,
    commit: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    pass(step.before());
    let committed = commit.await?;
    pass(step.after());
    Ok(committed)
}

/// A test can end the process here.
#[cfg(feature = "sql")]
fn pass(point: &'static str) {
    tracing::trace!(point, "passed");
    fail::fail_point!(point);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_point_has_a_name_of_its_own() {
        let names: std::collections::BTreeSet<_> = Step::ALL
            .iter()
            .flat_map(|step| [step.before(), step.after()])
            .collect();
        assert_eq!(names.len(), 2 * Step::ALL.len());
    }
}
