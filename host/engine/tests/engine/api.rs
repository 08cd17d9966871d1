//! Checks that the types can move between threads, and that every code has an explanation and a
//! remedy.
use std::collections::HashSet;

use weir_engine::{Engine, Grants, Limits, Plugin};
use weir_protocol::{AbortPermit, CommitPermit, Transaction};
use weir_records::{Batch, Committer, OpenRequest, OpenWriter, Writer, codes};

fn send<T: Send>(value: T) -> T {
    value
}

#[allow(dead_code)] // compiling it is the test
async fn futures_can_be_spawned(
    plugin: &Plugin,
    request: &OpenRequest,
    transaction: &Transaction,
    batch: &Batch,
    commit: CommitPermit,
    abort: &AbortPermit,
) {
    let grants = Grants::default();
    let limits = Limits::default();
    send(plugin.probe(request, &grants, &limits)).await.unwrap();
    let writer = send(plugin.open_writer(request, &grants, &limits))
        .await
        .unwrap();
    let mut open = send(writer.begin(transaction)).await.unwrap();
    send(open.invoke(batch)).await.unwrap();
    let (writer, _) = send(open.precommit()).await.unwrap();
    send(writer.close()).await.unwrap();
    let mut committer = send(plugin.open_committer(request, &grants, &limits))
        .await
        .unwrap();
    send(committer.commit(commit)).await.unwrap();
    send(committer.abort(abort)).await.unwrap();
}

#[test]
fn everything_can_move_between_threads() {
    fn is_send<T: Send>() {}
    fn is_sync<T: Sync>() {}
    is_send::<(Engine, Plugin, Writer, OpenWriter, Committer)>();
    is_sync::<(Engine, Plugin)>();
}

#[test]
fn every_code_is_one_of_a_kind_and_says_what_to_do() {
    let mut seen = HashSet::new();
    for code in codes::ALL {
        let text = code.text;
        assert!(seen.insert(text), "{text} is there twice");
        assert!(
            text.bytes().all(|b| b.is_ascii_lowercase() || b == b'-'),
            "{text}"
        );
        for sentence in [code.meaning, code.remedy] {
            assert!(
                sentence.ends_with('.') && sentence.len() > 10,
                "{text}: {sentence}"
            );
        }
    }
}
