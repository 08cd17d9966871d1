//! Cases with calls that a real host never makes. A plugin may refuse them in any way, even with a
//! trap, but must not make undecided records visible.

use weir_ledger::Claim;
use weir_protocol::{Lane, Verdict};
use weir_records::Role;

use crate::answer::Checked;
use crate::subject::Subject;
use crate::trial::{RECORDS, Trial};

pub(super) async fn a_call_out_of_order_is_refused_or_harmless(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    // Each call has the index of one of two transactions.
    let calls: [&[(Step, usize)]; 6] = [
        &[(Step::Invoke, 0)],
        &[(Step::Precommit, 0)],
        &[
            (Step::Begin, 0),
            (Step::Begin, 1),
            (Step::Invoke, 0),
            (Step::Invoke, 1),
        ],
        &[(Step::Begin, 0), (Step::Invoke, 1), (Step::Precommit, 1)],
        &[
            (Step::Begin, 0),
            (Step::Invoke, 0),
            (Step::Precommit, 0),
            (Step::Invoke, 0),
            (Step::Precommit, 0),
        ],
        &[
            (Step::Begin, 0),
            (Step::Precommit, 0),
            (Step::Precommit, 0),
            (Step::Begin, 0),
        ],
    ];
    for calls in calls {
        let claims = [trial.claim()?, trial.claim()?];
        let batches = trial.batches(1, RECORDS);
        let mut writer = trial.writer().await?;
        for (step, number) in calls {
            if let Some(claim) = claims.get(*number) {
                step.call(&mut writer, claim, batches.first()).await?;
            }
        }
        writer.end().await?;
        for claim in &claims {
            trial.discard(claim).await?;
        }
        trial.shows_exactly("after calls out of order").await?;
    }
    trial.prepare_and_commit_in_new_instances().await
}

/// One of the contract's functions for writers.
#[derive(Clone, Copy, Debug)]
enum Step {
    Begin,
    Invoke,
    Precommit,
}

impl Step {
    async fn call(
        self,
        subject: &mut Subject,
        claim: &Claim,
        batch: Option<&weir_records::Batch>,
    ) -> Checked {
        match (self, batch) {
            (Step::Begin, _) => subject.begin(claim).await.in_time().map(drop),
            (Step::Invoke, Some(batch)) => subject.invoke(claim, batch).await.in_time().map(drop),
            (Step::Invoke, None) => Ok(()),
            (Step::Precommit, _) => subject.precommit(claim).await.in_time().map(drop),
        }
    }
}

pub(super) async fn a_call_to_an_instance_of_another_role_is_refused_or_harmless(
    trial: &mut Trial,
) -> Checked {
    trial.needs_transactions()?;
    let batches = trial.batches(1, RECORDS);
    for role in [Role::Committer, Role::Probe] {
        let mut subject = trial.open(role, Lane(0)).await?;
        let claim = trial.claim()?;
        for step in [Step::Begin, Step::Invoke, Step::Precommit] {
            step.call(&mut subject, &claim, batches.first()).await?;
        }
        subject.end().await?;
        trial.discard(&claim).await?;
        trial
            .shows_exactly(&format!("after a {} was called as a writer", role.as_str()))
            .await?;
    }
    for role in [Role::Writer, Role::Probe] {
        let mut writer = trial.writer().await?;
        let mut ready = trial.prepare(&mut writer).await?;
        writer.end().await?;
        let mut subject = trial.open(role, Lane(0)).await?;
        let answer = subject
            .commit(&ready.claim, &ready.handle)
            .await?
            .in_time()?;
        if matches!(answer, Ok(Verdict::Committed | Verdict::AlreadyCommitted)) {
            // The transaction is decided, so a success is harmless if the records really are
            // visible.
            trial.tally(&mut ready);
        }
        subject.end().await?;
        trial
            .shows_exactly(&format!(
                "after a {} was called as a committer",
                role.as_str()
            ))
            .await?;
        let mut committer = trial.committer().await?;
        trial.commit(&mut committer, &mut ready).await?;
        committer.end().await?;
    }
    Ok(())
}
