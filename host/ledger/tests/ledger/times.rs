//! Ledger information for operators: the times of writes, and the lease holder.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use weir_ledger::{Holder, LeaseAnswer, Ledger as _, LedgerReader as _, SqliteLedger, Written};
use weir_protocol::Generation;

use crate::support::*;

#[tokio::test]
async fn decisions_replacements_and_generations_have_the_time_at_which_they_were_written() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("weir.db");
    let before = SystemTime::now() - Duration::from_millis(1);
    let (ledger, _) = SqliteLedger::open(&path, true).await.unwrap();
    let ledger = Arc::new(ledger);
    let mut host = Host::start(ledger.clone()).await;
    let decisions = host.run(2).await;
    let replacement = host.replacement(&decisions[1], 2);
    ledger
        .replace(&pipeline(), host.generation, &replacement)
        .await
        .unwrap();

    let reader = SqliteLedger::open_read_only(&path).await.unwrap();
    let times = reader.times(&pipeline()).await.unwrap();
    let after = SystemTime::now() + Duration::from_millis(1);
    let within = |written: &Written| {
        before <= written.at
            && written.at <= after
            && written.age <= after.duration_since(before).unwrap()
    };
    let decided: BTreeSet<_> = times
        .decided
        .iter()
        .filter(|(_, written)| within(written))
        .map(|(epoch, _)| *epoch)
        .collect();
    assert_eq!(
        decided,
        decisions.iter().map(|decision| decision.epoch).collect(),
        "{times:?}"
    );
    assert_eq!(
        times.replaced.keys().collect::<Vec<_>>(),
        [&replacement.handle.transaction.label]
    );
    assert_eq!(times.raised.keys().collect::<Vec<_>>(), [&Generation(1)]);
    assert!(
        times
            .replaced
            .values()
            .chain(times.raised.values())
            .all(within),
        "{times:?}"
    );

    let through_the_ledger = ledger.times(&pipeline()).await.unwrap();
    assert_eq!(
        through_the_ledger.decided.keys().collect::<Vec<_>>(),
        times.decided.keys().collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_reader_tells_who_holds_the_lease_and_whether_that_host_is_gone() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("weir.db");
    let (ledger, _) = SqliteLedger::open(&path, true).await.unwrap();
    let reader = SqliteLedger::open_read_only(&path).await.unwrap();
    assert_eq!(reader.holder().await.unwrap(), None);

    let here = Holder::this_process().unwrap();
    assert_eq!(
        ledger.take_lease(&here, None).await.unwrap(),
        LeaseAnswer::Taken
    );
    let told = reader.holder().await.unwrap().unwrap();
    assert_eq!(told, here);
    assert!(
        !told.is_gone(&Holder::this_process().unwrap()),
        "this process lives"
    );
    let reused = Holder {
        process_start_ticks: here.process_start_ticks + 1,
        ..here.clone()
    };
    assert!(
        reused.is_gone(&here),
        "its pid belongs to another process now"
    );

    ledger.release_lease(&here).await.unwrap();
    assert_eq!(reader.holder().await.unwrap(), None);
}
