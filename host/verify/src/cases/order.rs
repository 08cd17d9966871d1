//! Cases with calls that a real host never makes. A plugin may refuse them in any way, even with a
//! trap, but must not make undecided records visible.

use weir_ledger::Claim;
use weir_protocol::Lane;
use weir_records::Role;

use self::WriterCall::{Begin, Invoke, Precommit};
use crate::answer::{Checked, is_committed};
use crate::subject::TestInstance;
use crate::trial::{RECORDS, Trial};

pub(super) async fn a_call_out_of_order_is_refused_or_harmless(trial: &mut Trial) -> Checked {
    trial.needs_transactions()?;
    // Each call has the index of one of two transactions.
    let calls: [&[(WriterCall, usize)]; 6] = [
        &[(Invoke, 0)],
        &[(Precommit, 0)],
        &[(Begin, 0), (Begin, 1), (Invoke, 0), (Invoke, 1)],
        &[(Begin, 0), (Invoke, 1), (Precommit, 1)],
        &[
            (Begin, 0),
            (Invoke, 0),
            (Precommit, 0),
            (Invoke, 0),
            (Precommit, 0),
        ],
        &[(Begin, 0), (Precommit, 0), (Precommit, 0), (Begin, 0)],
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
enum WriterCall {
    Begin,
    Invoke,
    Precommit,
}

impl WriterCall {
    async fn call(
        self,
        subject: &mut TestInstance,
        claim: &Claim,
        batch: Option<&weir_records::Batch>,
    ) -> Checked {
        match (self, batch) {
            (Begin, _) => subject.begin(claim).await.in_time().map(drop),
            (Invoke, Some(batch)) => subject.invoke(claim, batch).await.in_time().map(drop),
            (Invoke, None) => Ok(()),
            (Precommit, _) => subject.precommit(claim).await.in_time().map(drop),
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
        for step in [Begin, Invoke, Precommit] {
            step.call(&mut subject, &claim, batches.first()).await?;
        }
        subject.end().await?;
        trial.discard(&claim).await?;
        trial
            .shows_exactly(&format!("after a {} was called as a writer", role.as_str()))
            .await?;
    }
    for role in [Role::Writer, Role::Probe] {
        let ready = trial.prepare_in_new_writer(RECORDS).await?;
        let mut subject = trial.open(role, Lane(0)).await?;
        let answer = subject
            .commit(&ready.claim, &ready.handle)
            .await?
            .in_time()?;
        if is_committed(&answer) {
            // The transaction is decided, so a success is harmless if the records really are
            // visible.
            trial.mark_committed(&ready);
        }
        subject.end().await?;
        trial
            .shows_exactly(&format!(
                "after a {} was called as a committer",
                role.as_str()
            ))
            .await?;
        trial.commit_in_new_committer(&[ready]).await?;
    }
    Ok(())
}
