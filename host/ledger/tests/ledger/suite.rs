//! The guarantees of a ledger, tested against every implementation.

use std::sync::Arc;

use tempfile::TempDir;
use weir_ledger::QuestionChange;
use weir_ledger::letters::{LateLetters, Refused};
use weir_ledger::queues::Queue;
use weir_ledger::{
    Decided, Holder, LeaseAnswer, Ledger, LedgerError, MemoryLedger, PostgresLedger, PostgresUrl,
    SqliteLedger,
};
use weir_protocol::notes::{Note, PartFact};
use weir_protocol::question::{AskedQuestion, GivenAnswer, Question};
use weir_protocol::{
    Answer, Confirmation, Epoch, Generation, Head, LedgerId, PipelineState, ProtocolError,
    Resolution, Verdict,
};

use crate::postgres;
use crate::support::*;

/// A ledger that any number of hosts open.
enum Case {
    Memory(MemoryLedger),
    Sqlite(TempDir),
    Postgres(PostgresUrl),
}

impl Case {
    fn memory() -> Self {
        Case::Memory(MemoryLedger::new(LedgerId::from_random([7; 8])))
    }

    fn sqlite() -> Self {
        Case::Sqlite(TempDir::new().unwrap())
    }

    fn postgres() -> Self {
        Case::Postgres(PostgresUrl::parse(&postgres::url_of_new_schema()).unwrap())
    }

    /// Opens it as another process would.
    async fn open(&self) -> Arc<dyn Ledger> {
        match self {
            Case::Memory(ledger) => Arc::new(ledger.clone()),
            Case::Postgres(url) => Arc::new(PostgresLedger::open(url, true).await.unwrap().0),
            Case::Sqlite(folder) => Arc::new(
                SqliteLedger::open(&folder.path().join("weir.db"), true)
                    .await
                    .unwrap()
                    .0,
            ),
        }
    }

    async fn start(&self) -> Host {
        Host::start(self.open().await).await
    }
}

macro_rules! suite {
    ($($(#[$doc:meta])* async fn $name:ident($case:ident: Case) $body:block)*) => {
        $($(#[$doc])* async fn $name($case: Case) $body)*
        mod memory { $(#[tokio::test] async fn $name() { super::$name(super::Case::memory()).await })* }
        mod sqlite { $(#[tokio::test] async fn $name() { super::$name(super::Case::sqlite()).await })* }
        mod on_postgres { $(#[tokio::test] async fn $name() { super::$name(super::Case::postgres()).await })* }
    };
}

fn is_fenced<T: std::fmt::Debug>(answer: Result<T, LedgerError>, ours: u64, found: u64) {
    match answer {
        Err(LedgerError::Fenced { ours: a, found: b }) => {
            assert_eq!((a, b), (Generation(ours), Generation(found)))
        }
        other => panic!("expected to be fenced, got {other:?}"),
    }
}

fn is_protocol_error<T: std::fmt::Debug>(answer: Result<T, LedgerError>, words: &str) {
    match answer {
        Err(LedgerError::Protocol(error)) => assert!(error.to_string().contains(words), "{error}"),
        other => panic!("expected {words:?}, got {other:?}"),
    }
}

fn holder(id: &str) -> Holder {
    Holder {
        id: id.to_owned(),
        ..Holder::this_process().unwrap()
    }
}

suite! {
    async fn only_the_holder_of_the_lease_writes_the_configurations_and_they_outlast_it(case: Case) {
        let ledger = case.open().await;
        let first = holder("first");
        assert_eq!(ledger.configurations().await.unwrap(), None);
        ledger.take_lease(&first, None).await.unwrap();
        for history in [b"old", b"new"] {
            ledger.write_configurations(&first, history).await.unwrap();
        }
        let refused = ledger.write_configurations(&holder("second"), b"other").await;
        assert!(matches!(refused, Err(LedgerError::LeaseLost { .. })), "{refused:?}");
        ledger.release_lease(&first).await.unwrap();
        assert_eq!(case.open().await.configurations().await.unwrap().unwrap(), b"new");
    }

    async fn a_paused_pipeline_is_changed_only_by_the_holder_of_its_lease(case: Case) {
        let mut host = case.start().await;
        let running = holder("host");
        let command = holder("command");
        host.ledger.take_lease(&running, None).await.unwrap();
        let of_command = case.open().await.for_paused(&pipeline());
        let is_not_paused = |answer| matches!(answer, Err(LedgerError::NotPaused { .. }));
        assert!(is_not_paused(of_command.take_lease(&command, None).await));

        // Until the host has released the pipeline, it completes checkpoints, and no command can act.
        case.open().await.pause(&pipeline()).await.unwrap();
        assert!(is_not_paused(of_command.take_lease(&command, None).await));
        let last = host.decide(&[]).await;
        host.confirm(&last).await;
        let of_host = host.ledger.clone().for_paused(&pipeline());
        assert_eq!(of_host.take_lease(&running, None).await.unwrap(), LeaseAnswer::Taken);
        assert_ne!(of_command.take_lease(&command, None).await.unwrap(), LeaseAnswer::Taken);
        of_host.release_lease(&running).await.unwrap();

        assert_eq!(of_command.take_lease(&command, None).await.unwrap(), LeaseAnswer::Taken);
        let by_host = Host::start_after(host.ledger.clone(), host.generation).await;
        assert!(matches!(by_host.err(), Some(LedgerError::Paused { .. })));
        let by_former_holder = Host::start_after(of_host, host.generation).await;
        assert!(matches!(by_former_holder.err(), Some(LedgerError::LeaseLost { .. })));
        assert!(!host.ledger.resume(&pipeline()).await.unwrap());
        Host::start(of_command.clone()).await.run(1).await;
        of_command.release_lease(&command).await.unwrap();
        assert!(host.ledger.resume(&pipeline()).await.unwrap());
        assert_eq!(case.start().await.state.head().epoch, Epoch(2));
    }

    async fn a_silent_command_loses_the_lease_of_a_paused_pipeline_and_writes_nothing_more(case: Case) {
        let ledger = case.start().await.ledger;
        let first = holder("first");
        let second = holder("second");
        ledger.take_lease(&first, None).await.unwrap();
        ledger.pause(&pipeline()).await.unwrap();
        let of_first = ledger.for_paused(&pipeline());
        of_first.take_lease(&first, None).await.unwrap();
        let mut silent = Host::start(of_first.clone()).await;

        // Each write counts as a heartbeat.
        let of_second = case.open().await.for_paused(&pipeline());
        let seen = of_second.take_lease(&second, None).await.unwrap();
        silent.run(1).await;
        let seen = of_second.take_lease(&second, Some(&seen)).await.unwrap();
        assert_ne!(seen, LeaseAnswer::Taken);
        assert_eq!(of_second.take_lease(&second, Some(&seen)).await.unwrap(), LeaseAnswer::Taken);

        let refused = of_first.decide(&silent.draft(), &[]).await;
        assert!(matches!(refused, Err(LedgerError::LeaseLost { .. })), "{refused:?}");
        assert!(!of_first.resume(&pipeline()).await.unwrap());
        assert!(of_second.resume(&pipeline()).await.unwrap());
        let refused = of_first.decide(&silent.draft(), &[]).await;
        assert!(matches!(refused, Err(LedgerError::LeaseLost { .. })), "{refused:?}");
    }

    async fn a_decision_is_found_again_with_its_positions_and_its_permits(case: Case) {
        let mut host = case.start().await;
        let decided = host.decide(&[]).await;
        drop(host);
        let other = case.open().await;
        let facts = other.raise_generation(&pipeline(), Generation(1), &manifest()).await.unwrap();
        let (state, permits) = facts.recover().unwrap();
        assert_eq!(state.head(), decided.head().unwrap());
        assert_eq!(state.positions(), &decided.positions);
        let permits: Vec<_> = permits.values().flatten().map(|permit| (permit.transaction().clone(), permit.handle().to_vec())).collect();
        assert_eq!(permits, [(decided.handles[0].transaction.clone(), decided.handles[0].handle.clone())]);
    }

    async fn what_a_host_wrote_is_what_it_holds(case: Case) {
        let mut host = case.start().await;
        host.run(3).await;
        assert_eq!(PipelineState::from_facts(&host.facts().await).unwrap(), host.state);
    }

    async fn an_unknown_pipeline_has_no_facts_and_decides_nothing(case: Case) {
        let ledger = case.open().await;
        assert_eq!(ledger.peek(&pipeline()).await.unwrap(), None);
        assert_eq!(ledger.pipelines().await.unwrap(), []);
        is_fenced(ledger.confirm(&pipeline(), Generation(1), &[]).await, 1, 0);
        is_fenced(ledger.raise_generation(&pipeline(), Generation(3), &manifest()).await, 3, 0);
        let mut decision = Host::start(Case::memory().open().await).await.draft();
        decision.pipeline = "other".parse().unwrap();
        let answer = ledger.decide(&decision, &[]).await.unwrap();
        assert!(matches!(answer, Decided::Refused { generation: Generation(0), head: Head::GENESIS }), "{answer:?}");
    }

    async fn the_same_decision_sent_again_is_made_once(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        made(host.ledger.decide(&first, &[]).await);
        let confirmed = confirmations(&first);
        let second = host.decide(&confirmed).await;
        for decision in [&first, &second, &first] {
            assert_eq!(made(host.ledger.decide(decision, &confirmed).await).get(), decision);
        }
        let facts = host.facts().await;
        assert_eq!(facts.decisions, [first, second]);
        assert_eq!(facts.confirmations, confirmed);
    }

    async fn another_decision_on_the_same_base_is_refused(case: Case) {
        let mut host = case.start().await;
        let base = host.draft();
        let decided = host.decide(&[]).await;
        let mut other = base;
        other.handles.clear();
        let answer = host.ledger.decide(&other, &[]).await.unwrap();
        let Decided::Refused { generation, head } = answer else { panic!("{answer:?}") };
        assert_eq!((generation, head), (Generation(1), decided.head().unwrap()));
        let mut wrong_hash = host.draft();
        wrong_hash.base_hash = other.head().unwrap().hash;
        assert!(matches!(host.ledger.decide(&wrong_hash, &[]).await.unwrap(), Decided::Refused { .. }));
        assert_eq!(host.facts().await.decisions, [decided]);
    }

    async fn an_older_generation_writes_nothing(case: Case) {
        let mut old = case.start().await;
        let decided = old.decide(&[]).await;
        let draft = old.draft();
        let new = case.start().await;
        let before = new.facts().await;
        assert!(matches!(
            old.ledger.decide(&draft, &confirmations(&decided)).await.unwrap(),
            Decided::Refused { generation: Generation(2), .. }
        ));
        let ledger = &old.ledger;
        is_fenced(ledger.confirm(&pipeline(), Generation(1), &confirmations(&decided)).await, 1, 2);
        is_fenced(ledger.replace(&pipeline(), Generation(1), &old.replacement(&decided, 2)).await, 1, 2);
        is_fenced(ledger.record_attempt(&pipeline(), Generation(1), &old.attempt(Epoch(2), 2), &[]).await, 1, 2);
        is_fenced(ledger.discharge(&pipeline(), Generation(1), Generation(1)).await, 1, 2);
        is_fenced(ledger.step_down(&pipeline(), Generation(1)).await, 1, 2);
        is_fenced(ledger.raise_generation(&pipeline(), Generation(1), &manifest()).await, 1, 2);
        assert_eq!(new.facts().await, before);
    }

    async fn a_decision_made_and_then_built_upon_by_another_generation_is_still_found_made(case: Case) {
        let mut old = case.start().await;
        let decided = old.decide(&[]).await;
        let mut new = case.start().await;
        new.run(3).await;
        let before = new.facts().await;
        made(old.ledger.decide(&decided, &[]).await);
        assert_eq!(new.facts().await, before);
    }

    async fn a_decision_too_old_to_tell_is_neither_made_nor_refused(case: Case) {
        let mut host = case.start().await;
        let old = host.decide(&[]).await;
        host.run(200).await;
        case.start().await;
        is_fenced(host.ledger.decide(&old, &[]).await, 1, 2);
    }

    async fn a_generation_that_ended_owes_a_sweep_from_its_head_until_it_is_paid(case: Case) {
        let mut first = case.start().await;
        first.run(2).await;
        case.start().await;
        let third = case.start().await;
        let facts = third.facts().await;
        let debts: Vec<_> = facts.debts.iter().map(|debt| (debt.generation.0, debt.base.0, &debt.manifest)).collect();
        assert_eq!(debts, [(1, 2, &manifest()), (2, 2, &manifest())]);
        third.ledger.discharge(&pipeline(), Generation(3), Generation(1)).await.unwrap();
        third.ledger.discharge(&pipeline(), Generation(3), Generation(1)).await.unwrap();
        is_protocol_error(third.ledger.discharge(&pipeline(), Generation(3), Generation(3)).await, "EO-2");
        assert_eq!(third.facts().await.debts, facts.debts[1..]);
    }

    async fn a_generation_that_stepped_down_owes_nothing_and_goes_no_further(case: Case) {
        let mut first = case.start().await;
        let decided = first.decide(&[]).await;
        assert!(first.facts().await.undecided_may_exist);
        first.ledger.step_down(&pipeline(), Generation(1)).await.unwrap();
        first.ledger.step_down(&pipeline(), Generation(1)).await.unwrap();
        assert!(!first.facts().await.undecided_may_exist);
        is_protocol_error(first.ledger.decide(&first.draft(), &[]).await, "has ended, so");
        is_protocol_error(first.ledger.record_attempt(&pipeline(), Generation(1), &first.attempt(Epoch(2), 2), &[]).await, "has ended, so");
        is_protocol_error(first.ledger.replace(&pipeline(), Generation(1), &first.replacement(&decided, 2)).await, "has ended, so");
        made(first.ledger.decide(&decided, &[]).await);
        first.confirm(&decided).await;
        let second = case.start().await;
        let facts = second.facts().await;
        assert_eq!((facts.debts.len(), facts.undecided_may_exist), (0, true));
    }

    async fn a_try_is_owed_until_a_decision_or_a_replacement_names_it(case: Case) {
        let mut host = case.start().await;
        let decided = host.decide(&[]).await;
        let tries = [host.attempt(Epoch(1), 2), host.attempt(Epoch(1), 3), host.attempt(Epoch(2), 2), host.attempt(Epoch(2), 3)];
        for attempt in tries.iter().chain(&tries) {
            host.ledger.record_attempt(&pipeline(), Generation(1), attempt, &[]).await.unwrap();
        }
        // In epoch 1 the second repair succeeded. In epoch 2 the second attempt did.
        host.ledger.replace(&pipeline(), Generation(1), &host.replacement(&decided, 3)).await.unwrap();
        made(host.ledger.decide(&host.draft_with(3), &[]).await);
        is_protocol_error(host.ledger.record_attempt(&pipeline(), Generation(1), &tries[3], &[]).await, "EO-5");
        let under_way = host.facts().await.under_way().unwrap();
        let next = case.start().await;
        let owed = next.facts().await.debts[0].clone();
        assert_eq!(owed.attempts, [tries[0].clone(), tries[2].clone()]);
        assert_eq!(owed, under_way, "what a generation has under way is what it leaves");
        next.ledger.discharge(&pipeline(), Generation(2), Generation(1)).await.unwrap();
        assert_eq!(next.facts().await.debts, []);
    }

    async fn tries_that_are_aborted_are_no_longer_owed_once_the_next_is_recorded(case: Case) {
        let host = case.start().await;
        let [first, second, third] = [2, 3, 4].map(|attempt| host.attempt(Epoch(1), attempt));
        let label = |attempt| host.transaction(Epoch(1), attempt).label;
        host.ledger.record_attempt(&pipeline(), Generation(1), &first, &[]).await.unwrap();
        // The first attempt is not listed, because its label follows from the manifest.
        for _ in 0..2 {
            host.ledger.record_attempt(&pipeline(), Generation(1), &second, &[label(1), label(2)]).await.unwrap();
        }
        host.ledger.record_attempt(&pipeline(), Generation(1), &third, &[]).await.unwrap();
        assert_eq!(host.facts().await.attempts, [second.clone(), third.clone()]);
        // Only a sweep removes the attempts of another generation.
        let next = case.start().await;
        next.ledger.record_attempt(&pipeline(), Generation(2), &next.attempt(Epoch(1), 2), &[label(3), label(4)]).await.unwrap();
        assert_eq!(next.facts().await.debts[0].attempts, [second, third]);
    }

    async fn finished_splits_follow_decisions_and_rewinds_in_both_directions(case: Case) {
        let mut host = case.start().await;
        let of = |name: &str| weir_protocol::SplitId::try_from(name.to_owned()).unwrap();
        // What each decision finishes or where it rewinds to, and the table after it.
        type Rows = &'static [(&'static str, u64)];
        let steps: [(Rows, Option<u64>, Rows); 7] = [
            (&[("a", 1)], None, &[("a", 1)]),
            (&[("b", 2), ("a", 3)], None, &[("a", 3), ("b", 2)]),
            (&[], Some(1), &[("a", 1)]),
            (&[("c", 4)], None, &[("a", 1), ("c", 4)]),
            (&[], Some(2), &[("a", 3), ("b", 2)]),
            (&[], Some(0), &[]),
            (&[], Some(4), &[("a", 1), ("c", 4)]),
        ];
        let positions = |all: &[(&str, u64)]| weir_protocol::Positions::from_iter(all.iter().map(|(name, at)| (of(name), position(*at))));
        for (finished, to, table) in steps {
            let positions_now = positions(finished);
            let rewound_to = to.map(Epoch);
            let finished = positions_now.keys().cloned().collect();
            let decision = weir_protocol::Decision { positions: positions_now, finished, rewound_to, snapshot: true, handles: Vec::new(), ..host.draft() };
            // The second call is that of a host whose answer was lost.
            made(host.ledger.decide(&decision, &[]).await);
            host.state.apply_decision(&made(host.ledger.decide(&decision, &[]).await)).unwrap();
            assert_eq!(case.open().await.finished(&pipeline(), None).await.unwrap(), positions(table), "epoch {}", decision.epoch);
        }
        assert_eq!(host.ledger.finished(&pipeline(), Some(&of("a"))).await.unwrap(), positions(&[("c", 4)]));
    }

    async fn what_a_source_has_seen_is_kept_until_it_has_seen_more(case: Case) {
        let old = case.start().await;
        let ledger = &old.ledger;
        assert_eq!(ledger.scan_state(&pipeline()).await.unwrap(), None);
        for (scan_state, durable) in [(b"one".as_slice(), false), (b"one", true), (b"two", true), (&[0, 255], false)] {
            ledger.save_scan_state(&pipeline(), Generation(1), scan_state, durable).await.unwrap();
            assert_eq!(ledger.scan_state(&pipeline()).await.unwrap().as_deref(), Some(scan_state));
        }
        // At the end of a generation, and for the next one.
        ledger.step_down(&pipeline(), Generation(1)).await.unwrap();
        ledger.save_scan_state(&pipeline(), Generation(1), b"last", true).await.unwrap();
        let new = case.start().await;
        for durable in [false, true] {
            is_fenced(ledger.save_scan_state(&pipeline(), Generation(1), b"late", durable).await, 1, 2);
            is_fenced(ledger.save_scan_state(&"other".parse().unwrap(), Generation(1), b"late", durable).await, 1, 0);
        }
        assert_eq!(new.ledger.scan_state(&pipeline()).await.unwrap().as_deref(), Some(b"last".as_slice()));
        assert_eq!(new.ledger.scan_state(&"other".parse().unwrap()).await.unwrap(), None);
        let note = |key| PartFact::Split.note(key, Epoch(1));
        let notes = ["b", "a", "c"].map(note);
        is_fenced(ledger.write_notes(&pipeline(), Generation(1), &[note("late")], &[]).await, 1, 2);
        new.ledger.write_notes(&pipeline(), Generation(2), &notes, &[]).await.unwrap();
        new.ledger.write_notes(&pipeline(), Generation(2), &notes[..1], &notes[2..]).await.unwrap();
        assert_eq!(new.ledger.notes(&pipeline()).await.unwrap(), ["a", "b"].map(note));
        // A scan state grows with the number of the source's files.
        let large = vec![7; 9 << 20];
        new.ledger.save_scan_state(&pipeline(), Generation(2), &large, false).await.unwrap();
        assert!(new.ledger.scan_state(&pipeline()).await.unwrap() == Some(large));
    }

    async fn late_dead_letters_are_stored_once_and_only_by_the_running_generation(case: Case) {
        let host = case.start().await;
        let note = Note::Refused { key: "key".to_owned(), sink: "out".parse().unwrap(), records: 1, epoch: Epoch(1) };
        let queue = Queue { id: "queue".parse().unwrap(), pipeline: pipeline(), sink: "dead_letter".parse().unwrap(), format: String::new(), waiting: 0..0, calls: 0 };
        let refused = Refused { split: "a".to_owned().try_into().unwrap(), record: 7, source_record: None, sink: Some("out".parse().unwrap()), reason: "no".to_owned(), is_behind_steps: false };
        let late = LateLetters { note: note.clone(), epoch: Epoch(1), queue, letters: vec![(refused, b"line".to_vec())] };
        is_fenced(host.ledger.store_late_letters(&pipeline(), Generation(0), &late).await, 0, 1);
        for _ in 0..2 {
            host.ledger.store_late_letters(&pipeline(), Generation(1), &late).await.unwrap();
        }
        assert_eq!(host.ledger.notes(&pipeline()).await.unwrap(), [note]);
        if let Some(queues) = case.open().await.queues() {
            assert_eq!(queues.read(&late.queue.id, 0..9).await.unwrap(), [b"line"]);
            assert_eq!(queues.open_letters().await.unwrap()[&pipeline()], 1);
        }
    }

    async fn a_question_takes_one_answer_and_closes_together_with_its_effect(case: Case) {
        let ledger = case.start().await.ledger;
        let asked = AskedQuestion { question: Question::named("q"), code: String::new(), message: String::new(), answer: None };
        let answer = |choice: &str| QuestionChange::Answer("q".to_owned(), GivenAnswer { choice: choice.to_owned(), records: None });
        let write = async |change| ledger.write_question(&pipeline(), &change).await;
        assert!(!write(answer("skip")).await.unwrap());
        assert!(write(QuestionChange::Ask(asked)).await.unwrap());
        assert!(write(answer("skip")).await.unwrap());
        assert!(!write(answer("load")).await.unwrap());
        assert!(!write(QuestionChange::Withdraw("q".to_owned())).await.unwrap());
        let note = PartFact::Rekeyed.note("q", Epoch(1));
        let close = |generation| QuestionChange::Close { id: "q".to_owned(), generation, added: vec![note.clone()], removed: Vec::new() };
        is_fenced(write(close(Generation(0))).await, 0, 1);
        assert_eq!(ledger.questions(None).await.unwrap()[&pipeline()].len(), 1);
        assert!(write(close(Generation(1))).await.unwrap());
        assert!(ledger.questions(None).await.unwrap().is_empty());
        assert_eq!(ledger.notes(&pipeline()).await.unwrap(), [note]);
    }

    async fn confirmations_come_with_a_decision_or_alone_and_a_repeat_changes_nothing(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        let second = host.decide(&confirmations(&first)).await;
        assert_eq!(labels(&host.facts().await), [second.handles[0].transaction.label.to_string()]);
        host.confirm(&second).await;
        let facts = host.facts().await;
        assert!(labels(&facts).is_empty());
        let again: Vec<_> = confirmations(&second).into_iter().map(|c| Confirmation { verdict: Verdict::AlreadyCommitted, ..c }).collect();
        host.ledger.confirm(&pipeline(), Generation(1), &again).await.unwrap();
        host.ledger.confirm(&pipeline(), Generation(1), &confirmations(&first)).await.unwrap();
        assert_eq!(host.facts().await, facts);
    }

    async fn a_decision_can_confirm_its_own_handles_and_leaves_nothing_to_commit(case: Case) {
        let host = case.start().await;
        let decision = host.draft();
        for _ in 0..2 {
            made(host.ledger.decide(&decision, &confirmations(&decision)).await);
        }
        let facts = host.facts().await;
        assert_eq!((facts.decisions.as_slice(), facts.confirmations), ([decision.clone()].as_slice(), confirmations(&decision)));
        assert!(labels(&host.facts().await).is_empty());
    }

    async fn what_is_committed_once_is_confirmed_and_owes_nothing_before(case: Case) {
        let mut host = case.start().await;
        let mut decision = host.draft();
        decision.once = std::mem::take(&mut decision.handles);
        host.state.apply_decision(&made(host.ledger.decide(&decision, &[]).await)).unwrap();
        assert_eq!((labels(&host.facts().await).len(), host.facts().await.confirmations.len()), (0, 0));
        let visible = confirmation(&decision.once[0]);
        let of_another_epoch = Confirmation { epoch: Epoch(2), ..visible.clone() };
        let of_another_try = Confirmation { label: host.transaction(Epoch(1), 9).label, ..visible.clone() };
        for wrong in [of_another_epoch, of_another_try] {
            is_protocol_error(host.ledger.confirm(&pipeline(), Generation(1), &[visible.clone(), wrong]).await, "EO-1");
            assert_eq!(host.facts().await.confirmations, []);
        }
        for _ in 0..2 {
            host.ledger.confirm(&pipeline(), Generation(1), std::slice::from_ref(&visible)).await.unwrap();
            assert_eq!(host.facts().await.confirmations, std::slice::from_ref(&visible));
        }
        // The next decision can also confirm them. Old decisions are pruned as usual.
        for _ in 0..200 {
            let mut next = host.draft();
            next.once = std::mem::take(&mut next.handles);
            let before: Vec<_> = decision.once.iter().map(confirmation).collect();
            host.state.apply_decision(&made(host.ledger.decide(&next, &before).await)).unwrap();
            decision = next;
        }
        let kept = case.open().await.peek(&pipeline()).await.unwrap().unwrap();
        assert!(kept.decisions.len() < 100 && kept.confirmations.len() == kept.decisions.len() - 1, "{}", kept.confirmations.len());
    }

    async fn what_no_decision_names_is_not_confirmed_and_its_decision_is_not_written(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        let mut unnamed = confirmations(&first);
        unnamed[0].label = host.transaction(Epoch(1), 9).label;
        let mut other_epoch = confirmations(&first);
        other_epoch[0].epoch = Epoch(2);
        let mut lost = confirmations(&first);
        lost[0].verdict = Verdict::Lost;
        let before = host.facts().await;
        for wrong in [unnamed, other_epoch, lost] {
            is_protocol_error(host.ledger.confirm(&pipeline(), Generation(1), &wrong).await, "EO-1");
            is_protocol_error(host.ledger.decide(&host.draft(), &wrong).await, "EO-1");
        }
        assert_eq!(host.facts().await, before);
    }

    async fn one_write_names_all_pieces_or_none(case: Case) {
        let mut host = case.start().await;
        let decided = host.decide(&[]).await;
        host.ledger.record_attempt(&pipeline(), Generation(1), &host.attempt(Epoch(1), 3), &[]).await.unwrap();
        let before = host.facts().await;
        let mut replacement = host.replacement(&decided, 2);
        replacement.rest = decided.handles.clone();
        is_protocol_error(host.ledger.replace(&pipeline(), Generation(1), &replacement).await, "EO-5");
        assert_eq!(host.facts().await, before);

        replacement.rest = vec![host.replacement(&decided, 3).handle];
        host.ledger.replace(&pipeline(), Generation(1), &replacement).await.unwrap();
        let facts = host.facts().await;
        assert_eq!((labels(&facts).len(), facts.attempts.len()), (2, 0));
        let last = Confirmation { epoch: Epoch(1), label: host.transaction(Epoch(1), 3).label, verdict: Verdict::Committed };
        host.ledger.confirm(&pipeline(), Generation(1), &[last]).await.unwrap();
        assert_eq!(labels(&host.facts().await), [replacement.handle.transaction.label.to_string()]);
    }

    async fn a_replacement_stands_in_for_what_was_lost(case: Case) {
        let mut host = case.start().await;
        let decided = host.decide(&[]).await;
        let replacement = host.replacement(&decided, 2);
        for _ in 0..2 {
            let durable = host.ledger.replace(&pipeline(), Generation(1), &replacement).await.unwrap();
            assert_eq!(durable.get(), &replacement);
        }
        assert_eq!(labels(&host.facts().await), [replacement.handle.transaction.label.to_string()]);
        is_protocol_error(host.ledger.replace(&pipeline(), Generation(1), &host.replacement(&decided, 3)).await, "EO-1");
        is_protocol_error(host.ledger.confirm(&pipeline(), Generation(1), &confirmations(&decided)).await, "EO-1");
        // The replacement gets lost too.
        let mut second = host.replacement(&decided, 3);
        second.lost = replacement.handle.transaction.label.clone();
        host.ledger.replace(&pipeline(), Generation(1), &second).await.unwrap();
        host.ledger.confirm(&pipeline(), Generation(1), &[confirmation(&second.handle)]).await.unwrap();
        let next = case.start().await;
        assert!(labels(&next.facts().await).is_empty());
        assert_eq!(next.facts().await.replacements, [replacement, second]);
    }

    async fn what_is_confirmed_is_not_replaced(case: Case) {
        let mut host = case.start().await;
        let decided = host.decide(&[]).await;
        let replacement = host.replacement(&decided, 2);
        host.confirm(&decided).await;
        is_protocol_error(host.ledger.replace(&pipeline(), Generation(1), &replacement).await, "EO-1");
        assert_eq!(host.facts().await.replacements, []);
    }

    async fn a_label_is_named_once(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        let mut again = host.draft();
        again.handles[0].transaction.label = first.handles[0].transaction.label.clone();
        is_protocol_error(host.ledger.decide(&again, &[]).await, "EO-5");
        let mut twice = host.draft();
        twice.handles.push(twice.handles[0].clone());
        is_protocol_error(host.ledger.decide(&twice, &[]).await, "EO-5");
        let mut own = host.replacement(&first, 1);
        own.handle.transaction.label = first.handles[0].transaction.label.clone();
        is_protocol_error(host.ledger.replace(&pipeline(), Generation(1), &own).await, "EO-5");
        let facts = host.facts().await;
        assert_eq!((facts.decisions.as_slice(), facts.replacements.len()), ([first].as_slice(), 0));
    }

    async fn what_could_not_be_read_back_is_not_written(case: Case) {
        let host = case.start().await;
        let mut gap = host.draft();
        gap.epoch = Epoch(2);
        is_protocol_error(host.ledger.decide(&gap, &[]).await, "is out of order");
        let mut no_snapshot = host.draft();
        no_snapshot.snapshot = false;
        is_protocol_error(host.ledger.decide(&no_snapshot, &[]).await, "snapshot");
        let mut wrong_epoch = host.draft();
        wrong_epoch.handles[0].transaction.epoch = Epoch(5);
        is_protocol_error(host.ledger.decide(&wrong_epoch, &[]).await, "is out of order");
        let mut large = host.draft();
        large.handles[0].handle = vec![0; weir_protocol::MAX_HANDLE_BYTES + 1];
        is_protocol_error(host.ledger.decide(&large, &[]).await, "handle");
        assert_eq!(host.facts().await.head, Head::GENESIS);
    }

    async fn a_decision_over_its_limit_is_an_error_that_names_its_size(case: Case) {
        let host = case.start().await;
        let mut large = host.draft();
        let model = large.handles[0].clone();
        for attempt in 2..400 {
            let handle = vec![b'x'; weir_protocol::MAX_HANDLE_BYTES];
            large.handles.push(weir_protocol::PreparedHandle { transaction: host.transaction(Epoch(1), attempt), handle, ..model.clone() });
        }
        let error = host.ledger.decide(&large, &[]).await.unwrap_err();
        assert!(matches!(error, LedgerError::Protocol(ProtocolError::DecisionTooLarge { .. })), "{error}");
        large.handles.truncate(150);
        assert!(large.to_bytes().unwrap().len() > 12 << 20);
        made(host.ledger.decide(&large, &[]).await);
        assert_eq!(host.facts().await.decisions, [large]);
    }

    async fn old_decisions_are_pruned_and_positions_are_still_known(case: Case) {
        let mut host = case.start().await;
        let decisions = host.run(300).await;
        let facts = host.facts().await;
        assert!(facts.decisions.len() <= 64, "{}", facts.decisions.len());
        assert!(facts.decisions[0].snapshot);
        let next = case.start().await;
        assert_eq!(next.state.positions(), host.state.positions());
        assert_eq!(next.state.head(), decisions[299].head().unwrap());
        assert_eq!(labels(&next.facts().await), [decisions[299].handles[0].transaction.label.to_string()]);
    }

    async fn a_decision_with_an_unconfirmed_handle_is_kept_however_old_it_is(case: Case) {
        let mut host = case.start().await;
        let mut decisions = Vec::new();
        for epoch in 1..=250 {
            let confirmed = decisions.last().filter(|_| epoch != 4).map(confirmations).unwrap_or_default();
            decisions.push(host.decide(&confirmed).await);
        }
        let late = decisions[2].clone();
        let facts = host.facts().await;
        assert_eq!(facts.decisions[0], late);
        assert_eq!(labels(&facts)[0], late.handles[0].transaction.label.to_string());
        host.confirm(&late).await;
        assert_ne!(host.facts().await.decisions[0], late);
        // The decision is pruned by then, so its confirmation is ignored.
        let confirmed = confirmations(&decisions[249]);
        decisions.push(host.decide(&confirmed).await);
        host.ledger.confirm(&pipeline(), Generation(1), &confirmations(&late)).await.unwrap();
    }

    async fn two_pipelines_of_one_ledger_do_not_touch(case: Case) {
        let mut host = case.start().await;
        host.run(2).await;
        let other: weir_protocol::PipelineId = "refunds".parse().unwrap();
        let facts = host.ledger.raise_generation(&other, Generation(0), &manifest()).await.unwrap();
        assert_eq!((facts.get().head, facts.get().decisions.len()), (Head::GENESIS, 0));
        let known: Vec<_> = host.ledger.pipelines().await.unwrap().into_iter().map(|one| (one.pipeline.to_string(), one.generation.0, one.head.epoch.0)).collect();
        assert_eq!(known, [("orders".to_owned(), 1, 2), ("refunds".to_owned(), 1, 0)]);
        host.run(1).await;
        assert_eq!(host.ledger.peek(&other).await.unwrap().as_ref(), Some(facts.get()));
    }

    async fn of_two_hosts_that_extend_one_base_at_once_one_succeeds(case: Case) {
        let mut host = case.start().await;
        let other = case.open().await;
        for _ in 0..30 {
            let one = host.draft();
            let mut two = one.clone();
            two.handles[0].handle.push(b'!');
            let (a, b) = tokio::join!(host.ledger.decide(&one, &[]), other.decide(&two, &[]));
            let winner = match (a.unwrap(), b.unwrap()) {
                (Decided::Made(decision), Decided::Refused { head, .. }) | (Decided::Refused { head, .. }, Decided::Made(decision)) => {
                    assert_eq!(decision.get().head().unwrap(), head);
                    decision
                }
                both => panic!("{both:?}"),
            };
            host.state.apply_decision(&winner).unwrap();
            host.confirm(winner.get()).await;
        }
        assert_eq!(PipelineState::from_facts(&host.facts().await).unwrap(), host.state);
    }

    async fn of_two_hosts_that_raise_at_once_one_succeeds(case: Case) {
        let one = case.open().await;
        let two = case.open().await;
        for seen in 0..20 {
            let seen = Generation(seen);
            let manifest = manifest();
            let name = pipeline();
            let (a, b) = tokio::join!(one.raise_generation(&name, seen, &manifest), two.raise_generation(&name, seen, &manifest));
            let (winner, loser) = if a.is_ok() { (a, b) } else { (b, a) };
            assert_eq!(winner.unwrap().get().generation, seen.next());
            is_fenced(loser, seen.0, seen.0 + 1);
        }
    }

    async fn a_second_host_is_refused_and_told_who_holds_the_lease(case: Case) {
        let one = case.open().await;
        let two = case.open().await;
        let first = holder("first");
        let second = holder("second");
        assert_eq!(one.take_lease(&first, None).await.unwrap(), LeaseAnswer::Taken);
        assert_eq!(one.take_lease(&first, None).await.unwrap(), LeaseAnswer::Taken);
        let LeaseAnswer::Held { holder, .. } = two.take_lease(&second, None).await.unwrap() else { panic!("it has two holders") };
        assert_eq!(holder, first);
        assert!(holder.to_string().contains(&std::process::id().to_string()));
        let error = two.heartbeat(&second).await.unwrap_err();
        assert!(error.to_string().contains(&first.to_string()), "{error}");
        two.release_lease(&second).await.unwrap();
        assert!(matches!(two.take_lease(&second, None).await.unwrap(), LeaseAnswer::Held { .. }));
        one.release_lease(&first).await.unwrap();
        assert_eq!(two.take_lease(&second, None).await.unwrap(), LeaseAnswer::Taken);
        assert!(matches!(one.heartbeat(&first).await, Err(LedgerError::LeaseLost { .. })));
    }

    async fn a_holder_whose_counter_stands_still_is_replaced_and_one_that_beats_is_not(case: Case) {
        let one = case.open().await;
        let two = case.open().await;
        let first = holder("first");
        let second = holder("second");
        one.take_lease(&first, None).await.unwrap();
        let seen = two.take_lease(&second, None).await.unwrap();
        one.heartbeat(&first).await.unwrap();
        let moved = two.take_lease(&second, Some(&seen)).await.unwrap();
        let (LeaseAnswer::Held { counter: before, .. }, LeaseAnswer::Held { counter: after, .. }) = (&seen, &moved) else { panic!("{moved:?}") };
        assert!(after > before);
        assert_eq!(two.take_lease(&second, Some(&moved)).await.unwrap(), LeaseAnswer::Taken);
        assert!(matches!(one.heartbeat(&first).await, Err(LedgerError::LeaseLost { holder }) if holder == second.to_string()));
        two.heartbeat(&second).await.unwrap();
        // An answer about another holder does not apply to this one.
        assert!(matches!(one.take_lease(&first, Some(&moved)).await.unwrap(), LeaseAnswer::Held { .. }));
    }

    async fn a_person_can_take_back_that_something_is_lost_and_not_that_it_is_visible(case: Case) {
        let mut host = case.start().await;
        let decisions = host.run(1).await;
        let label = decisions[0].handles[0].transaction.label.clone();
        let answer = |answer| Resolution { label: label.clone(), answer };
        host.ledger.resolve(&pipeline(), &answer(Answer::Lost)).await.unwrap();
        assert_eq!(host.facts().await.resolutions, [answer(Answer::Lost)]);
        for _ in 0..2 {
            host.ledger.resolve(&pipeline(), &answer(Answer::Committed)).await.unwrap();
        }
        is_protocol_error(host.ledger.resolve(&pipeline(), &answer(Answer::Lost)).await, "EO-1");
        assert_eq!(host.facts().await.resolutions, [answer(Answer::Committed)]);
        assert!(labels(&host.facts().await).is_empty());
        // The host's late confirmation changes nothing, and a replacement is refused.
        host.ledger.confirm(&pipeline(), Generation(1), &confirmations(&decisions[0])).await.unwrap();
        is_protocol_error(host.ledger.replace(&pipeline(), Generation(1), &host.replacement(&decisions[0], 2)).await, "EO-1");
        let facts = host.facts().await;
        assert_eq!((facts.confirmations, facts.replacements), (vec![], vec![]));
    }

    async fn only_what_is_decided_and_open_can_be_resolved(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        let lost = |label: &weir_protocol::Label| Resolution { label: label.clone(), answer: Answer::Lost };
        is_protocol_error(host.ledger.resolve(&pipeline(), &lost(&host.transaction(Epoch(1), 9).label)).await, "EO-1");
        is_protocol_error(host.ledger.resolve(&"other".parse().unwrap(), &lost(&first.handles[0].transaction.label)).await, "EO-1");
        // Needs no generation: the host that decided is gone.
        let host = case.start().await;
        host.ledger.resolve(&pipeline(), &lost(&first.handles[0].transaction.label)).await.unwrap();
        let facts = host.facts().await;
        let state = PipelineState::from_facts(&facts).unwrap();
        assert_eq!(state.known_lost().count(), 1);
        assert_eq!(labels(&facts).len(), 1, "lost is not visible");
        let replacement = host.replacement(&first, 2);
        host.ledger.replace(&pipeline(), Generation(2), &replacement).await.unwrap();
        is_protocol_error(host.ledger.resolve(&pipeline(), &lost(&first.handles[0].transaction.label)).await, "EO-1");
        let second = &replacement.handle;
        host.ledger.confirm(&pipeline(), Generation(2), &[confirmation(second)]).await.unwrap();
        is_protocol_error(host.ledger.resolve(&pipeline(), &lost(&second.transaction.label)).await, "EO-1");
    }

    async fn what_is_resolved_as_committed_is_pruned_like_what_is_confirmed(case: Case) {
        let mut host = case.start().await;
        let first = host.decide(&[]).await;
        let label = first.handles[0].transaction.label.clone();
        host.ledger.resolve(&pipeline(), &Resolution { label, answer: Answer::Committed }).await.unwrap();
        for confirmation in &confirmations(&first) {
            host.state.apply_confirmation(confirmation).unwrap();
        }
        host.run(200).await;
        let facts = host.facts().await;
        assert!(facts.decisions[0].epoch > Epoch(1));
        assert_eq!(facts.resolutions, []);
        host.ledger.confirm(&pipeline(), Generation(1), &confirmations(&first)).await.unwrap();
    }

    async fn a_holder_from_before_a_boot_is_replaced_after_two_heartbeats_of_silence(case: Case) {
        let one = case.open().await;
        let two = case.open().await;
        let ours = Holder { machine_id: "template".to_owned(), boot_id: "now".to_owned(), ..holder("candidate") };
        let before = Holder { boot_id: "before".to_owned(), lease_ms: 1_000, ..ours.clone() };
        let dead = Holder { id: "dead".to_owned(), ..before.clone() };
        let clone = Holder { id: "clone".to_owned(), ..before };
        one.take_lease(&dead, None).await.unwrap();
        let since = std::time::Instant::now();
        assert_eq!(two.take_lease(&ours, None).await.unwrap(), LeaseAnswer::Taken);
        assert!(since.elapsed() >= std::time::Duration::from_millis(400), "{:?}", since.elapsed());
        two.release_lease(&ours).await.unwrap();
        // Another machine, made from the same template.
        one.take_lease(&clone, None).await.unwrap();
        let beats = async {
            for _ in 0..5 {
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                one.heartbeat(&clone).await.unwrap();
            }
        };
        let (answer, ()) = tokio::join!(two.take_lease(&ours, None), beats);
        assert!(matches!(answer.unwrap(), LeaseAnswer::Held { holder, .. } if holder == clone));
        // The holder is now known to be alive, and gets its whole lease period.
        let since = std::time::Instant::now();
        assert!(matches!(two.take_lease(&ours, None).await.unwrap(), LeaseAnswer::Held { .. }));
        assert!(since.elapsed() < std::time::Duration::from_millis(400), "{:?}", since.elapsed());
    }

    async fn a_killed_holder_is_replaced_at_once(case: Case) {
        let ledger = case.open().await;
        let mut child = std::process::Command::new("cat").stdin(std::process::Stdio::piped()).spawn().unwrap();
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap();
        let start = stat.rsplit_once(") ").unwrap().1.split(' ').nth(19).unwrap().parse().unwrap();
        let killed = Holder { pid: child.id(), process_start_ticks: start, ..holder("killed") };
        ledger.take_lease(&killed, None).await.unwrap();
        let next = holder("next");
        assert!(matches!(ledger.take_lease(&next, None).await.unwrap(), LeaseAnswer::Held { .. }));
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(ledger.take_lease(&next, None).await.unwrap(), LeaseAnswer::Taken);
    }
}

mod lost_answers {
    use super::*;
    use weir_ledger::memory::LostAnswer;

    fn is_unknown(answer: Result<Decided, LedgerError>) {
        assert!(
            matches!(answer, Err(LedgerError::Unavailable { .. })),
            "{answer:?}"
        );
    }

    #[tokio::test]
    async fn a_decision_of_unknown_outcome_is_made_once_when_it_is_sent_again() {
        for how in [LostAnswer::Made, LostAnswer::NotMade] {
            let ledger = MemoryLedger::new(LedgerId::from_random([1; 8]));
            let host = Host::start(Arc::new(ledger.clone())).await;
            let decision = host.draft();
            ledger.lose_next_answer(how);
            is_unknown(ledger.decide(&decision, &[]).await);
            made(ledger.decide(&decision, &[]).await);
            assert_eq!(host.facts().await.decisions, [decision]);
        }
    }

    #[tokio::test]
    async fn a_decision_of_unknown_outcome_is_told_apart_after_another_generation_came() {
        for how in [LostAnswer::Made, LostAnswer::NotMade] {
            let ledger = MemoryLedger::new(LedgerId::from_random([1; 8]));
            let host = Host::start(Arc::new(ledger.clone())).await;
            let decision = host.draft();
            ledger.lose_next_answer(how);
            is_unknown(ledger.decide(&decision, &[]).await);
            Host::start(Arc::new(ledger.clone())).await;
            match (how, ledger.decide(&decision, &[]).await.unwrap()) {
                (LostAnswer::Made, Decided::Made(made)) => assert_eq!(made.get(), &decision),
                (LostAnswer::NotMade, Decided::Refused { generation, head }) => {
                    assert_eq!((generation, head), (Generation(2), Head::GENESIS));
                }
                other => panic!("{other:?}"),
            }
        }
    }

    #[tokio::test]
    async fn a_backup_goes_its_own_way_under_the_same_id() {
        let ledger = MemoryLedger::new(LedgerId::from_random([1; 8]));
        let mut host = Host::start(Arc::new(ledger.clone())).await;
        host.run(2).await;
        let backup = ledger.backup();
        host.run(3).await;
        assert_eq!(backup.id(), ledger.id());
        assert_eq!(
            backup.peek(&pipeline()).await.unwrap().unwrap().head.epoch,
            Epoch(2)
        );
        // A host that keeps running after a restore cannot extend the restored ledger.
        assert!(matches!(
            backup.decide(&host.draft(), &[]).await.unwrap(),
            Decided::Refused { .. }
        ));
    }
}
