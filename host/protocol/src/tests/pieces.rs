//! A transaction is cut into pieces.

use super::*;
use crate::invariants::{Event, Monitor};
use crate::pieces::Piece;
use crate::{RejectedRecord, Replacement};

fn replacement(lost: &PreparedHandle, sizes: &[u64]) -> Replacement {
    // The labels of attempts 9, 10 and 11 sort in another order.
    let mut pieces = (9..)
        .zip(lost.cut(sizes))
        .map(|(attempt, piece)| PreparedHandle {
            transaction: transaction("a", 1, 1, attempt),
            ..piece
        });
    Replacement {
        lost: lost.transaction.label.clone(),
        handle: pieces.next().unwrap(),
        rest: pieces.collect(),
    }
}

#[test]
fn a_piece_keeps_only_its_slices_and_can_be_cut_again() {
    let mut whole = prepared(transaction("a", 1, 1, 1), vec![slice(0, 4), slice(4, 10)]);
    whole.rejected.push(RejectedRecord {
        split: whole.slices[0].split.clone(),
        record: 1,
        reason: String::new(),
    });
    let shape = |handle: &PreparedHandle| {
        let Piece {
            first,
            skipped,
            records,
        } = handle.piece.unwrap();
        (
            first,
            skipped,
            records,
            handle.slices.len(),
            handle.rejected.len(),
        )
    };
    let pieces = whole.cut(&[2, 3, 4]);
    assert_eq!(
        Vec::from_iter(pieces.iter().map(shape)),
        [(0, 0, 2, 1, 1), (2, 2, 3, 2, 1), (5, 2, 4, 1, 0)]
    );
    assert_eq!(
        Vec::from_iter(pieces[1].cut(&[1, 2]).iter().map(shape)),
        [(2, 2, 1, 1, 1), (3, 0, 2, 1, 0)]
    );
}

#[test]
fn pieces_must_hold_each_record_once() {
    let whole = prepared(transaction("a", 1, 1, 1), vec![slice(0, 10)]);
    let right = replacement(&whole, &[4, 3, 3]);
    right.check(&whole).unwrap();
    let mistakes: [fn(&mut Vec<PreparedHandle>); 4] = [
        |rest| drop(rest.pop()),
        |rest| rest.reverse(),
        |rest| rest[1].piece = rest[0].piece,
        |rest| rest[0].held = Some(4),
    ];
    for mistake in mistakes {
        let mut wrong = right.clone();
        mistake(&mut wrong.rest);
        assert!(words(wrong.check(&whole)).contains("EO-6"));
    }
}

#[test]
fn only_a_withdrawal_allows_the_abort_and_pieces_commit_in_order() {
    let mut facts = no_facts(&["a"]);
    let whole = decide(&mut facts).handles.remove(0);
    let mut monitor = Monitor::from_facts(&facts);
    let label = &whole.transaction.label;
    assert_eq!(
        monitor.observe(&Event::Abort(label)).unwrap_err().invariant,
        "EO-2"
    );
    monitor.observe(&Event::Withdrawn(label)).unwrap();
    monitor.observe(&Event::Abort(label)).unwrap();

    let replacement = replacement(&whole, &[4, 3, 3]);
    facts.replacements.push(replacement.clone());
    let last = &replacement.rest[1];
    for piece in replacement.handles() {
        assert_eq!(PipelineState::from_facts(&facts).unwrap().due(), [piece]);
        assert_eq!(
            Monitor::from_facts(&facts)
                .observe(&Event::Commit(&last.transaction.label))
                .is_ok(),
            piece == last
        );
        facts.confirmations.push(confirmation(piece));
    }
}
