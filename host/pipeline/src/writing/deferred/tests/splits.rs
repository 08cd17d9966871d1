//! Tests when a refused part may be split. The first five tests are the rows of the table in
//! docs/internals/design/deferred-sinks.md.

use std::sync::Arc;

use weir_ledger::{Ledger, LedgerError, MemoryLedger};
use weir_protocol::notes::PartFact;
use weir_protocol::{Delivery, Epoch, Generation, Manifest, Past, PipelineId};
use weir_records::{Call, Cause, PluginError, codes};

use crate::writing::deferred::NoteCache;
use crate::writing::deferred::verdict::{
    AfterError, LaterPieces, PieceAction, PieceNote, PieceState,
};

const EPOCH: Epoch = Epoch(1);
const STAYS_WHOLE: AfterError = AfterError::Refuse {
    is_doubtful: true,
    may_note_wait: false,
};

fn refusal(cause: Option<Cause>) -> PluginError {
    PluginError::new("hook", Call::Send, codes::PLUGIN_BAD_DATA, "the answer").with_cause(cause)
}

fn outage(cause: Option<Cause>) -> PluginError {
    PluginError::new("hook", Call::Send, codes::PLUGIN_UNAVAILABLE, "the answer").with_cause(cause)
}

fn after_a_clean_refusal(stored: &PieceState) -> AfterError {
    stored
        .after_error(&refusal(Some(Cause::StoredNothing)), true)
        .1
}

fn pipeline() -> PipelineId {
    "orders".parse().unwrap()
}

fn ledger() -> Arc<dyn Ledger> {
    Arc::new(MemoryLedger::new(
        "aaaaaaaaaaaaa".to_owned().try_into().unwrap(),
    ))
}

/// Starts a generation. The first one decides [`EPOCH`].
async fn host(ledger: &Arc<dyn Ledger>, generation: u64) -> Result<NoteCache, LedgerError> {
    let manifest = Manifest {
        lanes: 1,
        source: "orders".to_owned(),
        delivery: Delivery::ExactlyOnce,
        sinks: Vec::new(),
        after_silence: false,
        window: None,
        past: Past::default(),
    };
    ledger
        .raise_generation(&pipeline(), Generation(generation - 1), &manifest)
        .await
        .unwrap();
    let notes = NoteCache::new(ledger.clone(), pipeline());
    notes
        .load(
            Generation(generation),
            if generation == 1 { Epoch(0) } else { EPOCH },
        )
        .await?;
    Ok(notes)
}

#[test]
fn a_target_that_may_have_stored_some_records_gets_no_halves() {
    assert_eq!(
        after_a_clean_refusal(&PieceState::Nothing),
        AfterError::Split
    );
    assert_eq!(
        PieceState::Nothing.after_error(&refusal(None), true).1,
        STAYS_WHOLE
    );
    let (stored, step) = PieceState::Nothing.after_error(&refusal(Some(Cause::PartlyStored)), true);
    assert_eq!(step, STAYS_WHOLE);
    assert!(
        matches!(stored.begin(PieceNote::Nothing), PieceAction::Recall(answer) if answer.known_cause() == Some(Cause::PartlyStored))
    );
}

#[test]
fn one_lost_answer_keeps_only_that_piece_whole() {
    let (after_a_loss, step) = PieceState::Nothing.after_error(&outage(None), true);
    assert_eq!(step, AfterError::Retry);
    for stored in [after_a_loss, PieceState::Nothing.after_success()] {
        assert_eq!(
            after_a_clean_refusal(&stored),
            AfterError::Refuse {
                is_doubtful: true,
                may_note_wait: true
            }
        );
        assert_eq!(
            after_a_clean_refusal(&PieceState::untried(stored.later())),
            AfterError::Split
        );
    }
    let (never_arrived, _) =
        PieceState::Nothing.after_error(&outage(Some(Cause::StoredNothing)), true);
    assert_eq!(after_a_clean_refusal(&never_arrived), AfterError::Split);
}

#[tokio::test]
async fn all_pieces_of_an_earlier_host_count_as_sent() {
    let ledger = ledger();
    assert_eq!(
        host(&ledger, 1).await.unwrap().sent_before(EPOCH),
        LaterPieces::Unsent
    );
    let first = PieceState::untried(host(&ledger, 2).await.unwrap().sent_before(EPOCH));
    let second = PieceState::untried(first.after_success().later());
    assert_eq!(
        [&first, &second].map(after_a_clean_refusal),
        [STAYS_WHOLE; 2]
    );
}

#[tokio::test]
async fn a_later_host_never_sends_a_split_piece_whole() {
    let ledger = ledger();
    let first = host(&ledger, 1).await.unwrap();
    first.add(PartFact::Split, "key", EPOCH);
    first.sync().await.unwrap();
    let second = host(&ledger, 2).await.unwrap();
    for sent_key in ["key", "new-key"] {
        assert!(matches!(
            PieceState::untried(second.sent_before(EPOCH)).begin(PieceNote::of(
                |fact, key| second.has(fact, key),
                "key",
                sent_key
            )),
            PieceAction::Halve
        ));
    }
}

#[tokio::test]
async fn a_replaced_host_cannot_split() {
    let ledger = ledger();
    let replaced = host(&ledger, 1).await.unwrap();
    host(&ledger, 2).await.unwrap();
    replaced.add(PartFact::Split, "key", EPOCH);
    for _retry in 0..2 {
        assert!(matches!(
            replaced.sync().await,
            Err(LedgerError::Fenced { .. })
        ));
    }
    let third = host(&ledger, 3).await.unwrap();
    assert!(matches!(
        PieceNote::of(|fact, key| third.has(fact, key), "key", "key"),
        PieceNote::Nothing
    ));
}

#[test]
fn the_pieces_behind_one_that_waited_can_be_split_after_a_restart() {
    let (_, step) = PieceState::Nothing.after_error(&refusal(Some(Cause::StoredNothing)), false);
    assert_eq!(
        step,
        AfterError::Refuse {
            is_doubtful: false,
            may_note_wait: true
        }
    );
    let waited = PieceState::untried(LaterPieces::MaybeSent).having_waited();
    assert_ne!(after_a_clean_refusal(&waited), AfterError::Split);
    assert_eq!(
        after_a_clean_refusal(&PieceState::untried(waited.later())),
        AfterError::Split
    );
}

#[tokio::test]
async fn an_unreadable_note_stops_the_pipeline() {
    for text in [
        "split",
        "split 1",
        "split key",
        "split key -1",
        "quartered key 1",
    ] {
        let memory = MemoryLedger::new("aaaaaaaaaaaaa".to_owned().try_into().unwrap());
        let ledger: Arc<dyn Ledger> = Arc::new(memory.clone());
        host(&ledger, 1).await.unwrap();
        memory.insert_note_text(&pipeline(), text);
        assert!(
            matches!(host(&ledger, 2).await, Err(LedgerError::Corrupt { message }) if message.contains(text)),
            "{text}"
        );
    }
}
