//! The weaker deliveries: their rights, their sweeps, and each invariant broken on purpose.

use super::*;
use crate::invariants::{Event, Monitor, Violation};

const SINKS: [&str; 2] = ["a", "b"];

fn facts_of(delivery: Delivery) -> PipelineFacts {
    PipelineFacts {
        manifest: Manifest {
            delivery,
            ..manifest(&SINKS)
        },
        ..no_facts(&SINKS)
    }
}

/// The sealed decision of the next epoch.
fn sealed(facts: &PipelineFacts) -> Decision {
    decide(&mut facts.clone())
}

fn once(facts: &PipelineFacts) -> (Decision, Withheld) {
    let Rights::AtMostOnce(right) = durable(facts.clone()).rights() else {
        panic!("not at-most-once")
    };
    right.withhold(sealed(facts)).unwrap()
}

fn first(decision: &Decision) -> &Label {
    &decision.prepared().next().unwrap().transaction.label
}

mod rights {
    use super::*;

    #[test]
    fn an_epoch_committed_first_is_decided_when_all_of_it_is_visible() {
        let facts = facts_of(Delivery::AtLeastOnce);
        let Rights::AtLeastOnce(right) = durable(facts.clone()).rights() else {
            panic!("not at-least-once")
        };
        let decision = sealed(&facts);
        let (permits, mut pending) = right.commit_first(decision.clone()).unwrap();
        assert_eq!(
            permits
                .iter()
                .map(RightToCommit::transaction)
                .collect::<Vec<_>>()
                .len(),
            2
        );
        let mut confirmed = Vec::new();
        for handle in &decision.handles {
            pending = *pending.into_decision().expect_err("it is not all visible");
            pending.confirm(confirmation(handle)).unwrap();
            assert!(
                pending.confirm(confirmation(handle)).is_err(),
                "it is outstanding no more"
            );
            confirmed.push(confirmation(handle));
        }
        assert_eq!((pending.outstanding(), pending.epoch()), (0, Epoch(1)));
        assert_eq!(pending.into_decision().unwrap(), (decision, confirmed));
    }

    #[test]
    fn an_epoch_committed_first_waits_for_the_replacement_of_a_lost_transaction() {
        let facts = facts_of(Delivery::AtLeastOnce);
        let Rights::AtLeastOnce(right) = durable(facts.clone()).rights() else {
            panic!("not at-least-once")
        };
        let (_, mut pending) = right.commit_first(sealed(&facts)).unwrap();
        let [visible, lost] = <[_; 2]>::try_from(sealed(&facts).handles).unwrap();
        pending.confirm(confirmation(&visible)).unwrap();
        assert!(pending.give_up(&visible.transaction.label).is_err());

        let (mut again, abort) = pending.give_up(&lost.transaction.label).unwrap();
        assert_eq!(abort.transaction(), &lost.transaction);
        again.transaction = transaction("b", 1, 1, 2);
        let by = |handle| Replacement::new(lost.transaction.label.clone(), handle);
        assert!(
            pending
                .replace(by(PreparedHandle {
                    slices: Vec::new(),
                    ..again.clone()
                }))
                .is_err(),
            "it has other records"
        );
        assert_eq!(
            pending.replace(by(again.clone())).unwrap().transaction(),
            &again.transaction
        );
        assert!(pending.confirm(confirmation(&lost)).is_err());
        pending = *pending
            .into_decision()
            .expect_err("the replacement is not visible");
        pending.confirm(confirmation(&again)).unwrap();
        assert_eq!(pending.into_decision().unwrap().0.handles, [visible, again]);
    }

    #[test]
    fn a_decision_to_commit_once_has_no_handle_that_another_process_could_commit() {
        let facts = facts_of(Delivery::AtMostOnce);
        let (decision, withheld) = once(&facts);
        assert_eq!(decision.handles, []);
        assert!(
            decision
                .once
                .iter()
                .all(|once| once.handle.is_empty() && once.records_read() == 10)
        );
        let mut after = facts.clone();
        after.head = decision.head().unwrap();
        after.decisions.push(decision.clone());
        assert_eq!(
            PipelineState::from_facts(&after)
                .unwrap()
                .unconfirmed()
                .count(),
            0,
            "no host has to commit it"
        );
        let permits = withheld.permits(&durable(decision)).unwrap();
        assert!(
            permits
                .iter()
                .all(|permit| !permit.handle().is_empty() && permit.format() == "v1")
        );
    }

    #[test]
    fn each_right_is_of_one_generation_and_one_decision() {
        let least = facts_of(Delivery::AtLeastOnce);
        let other = PipelineFacts {
            generation: Generation(2),
            ..least.clone()
        };
        let Rights::AtLeastOnce(right) = durable(other).rights() else {
            panic!("not at-least-once")
        };
        assert!(words(right.commit_first(sealed(&least))).starts_with("EO-1"));
        let most = facts_of(Delivery::AtMostOnce);
        let (decision, withheld) = once(&most);
        let Rights::AtMostOnce(right) = durable(PipelineFacts {
            generation: Generation(2),
            ..most
        })
        .rights() else {
            panic!("not at-most-once")
        };
        assert!(words(right.withhold(decision.clone())).starts_with("EO-1"));
        let another = Decision {
            once: Vec::new(),
            ..decision
        };
        assert!(words(withheld.permits(&durable(another))).starts_with("EO-1"));
        assert!(matches!(
            durable(facts_of(Delivery::ExactlyOnce)).rights(),
            Rights::ExactlyOnce
        ));
    }

    #[test]
    fn a_commit_that_was_to_be_made_once_and_failed_leaves_the_right_to_abort() {
        let (decision, withheld) = once(&facts_of(Delivery::AtMostOnce));
        let permit = withheld
            .permits(&durable(decision.clone()))
            .unwrap()
            .remove(0);
        let abort: AbortPermit = permit.after_failure();
        assert_eq!(
            (&abort.transaction().label, abort.may_be_committed(false)),
            (first(&decision), true)
        );
    }

    #[test]
    fn a_sweep_looks_as_far_ahead_and_back_as_a_generation_can_have_been() {
        let never = [false, false];
        let at_once = [false, true];
        let ever = [true, true];
        for (delivery, base, expected) in [
            (Delivery::ExactlyOnce, 5, vec![(6, never), (7, never)]),
            // The next epoch is committed only when the one before is decided.
            (Delivery::AtLeastOnce, 5, vec![(6, ever), (7, at_once)]),
            // Nothing is committed before its positions are decided.
            (
                Delivery::AtMostOnce,
                5,
                vec![(5, ever), (6, never), (7, never)],
            ),
            (Delivery::AtMostOnce, 0, vec![(1, never), (2, never)]),
        ] {
            let manifest = Manifest {
                delivery,
                ..manifest(&["a"])
            };
            let debt = SweepDebt {
                generation: Generation(1),
                base: Epoch(base),
                manifest,
                attempts: vec![],
            };
            // The delivery of the debt's generation counts, not the current one.
            let facts = PipelineFacts {
                generation: Generation(2),
                debts: vec![debt.clone()],
                ..no_facts(&["a"])
            };
            let permits = durable(facts.clone()).sweep(&debt).unwrap();
            let found = |permit: &AbortPermit| {
                (
                    permit.transaction().epoch.0,
                    [false, true].map(|at_once| permit.may_be_committed(at_once)),
                )
            };
            assert_eq!(
                permits.iter().map(found).collect::<Vec<_>>(),
                expected,
                "{delivery:?} {base}"
            );
        }
    }

    #[test]
    fn whether_an_exchanged_plugin_showed_records_at_once_is_not_known() {
        let manifest = Manifest {
            delivery: Delivery::AtLeastOnce,
            ..manifest(&["a"])
        };
        let debt = SweepDebt {
            generation: Generation(1),
            base: Epoch(5),
            manifest,
            attempts: vec![],
        };
        let mut facts = PipelineFacts {
            generation: Generation(2),
            debts: vec![debt.clone()],
            ..no_facts(&["a"])
        };
        facts.manifest.sinks[0].digest = Hash::of(b"another version");
        assert!(
            durable(facts)
                .sweep(&debt)
                .unwrap()
                .iter()
                .all(|permit| permit.may_be_committed(false))
        );
    }

    #[test]
    fn what_was_committed_once_and_is_known_to_be_visible_is_neither_swept_nor_called_lost() {
        let facts = facts_of(Delivery::AtMostOnce);
        let (decision, _) = once(&facts);
        let debt = SweepDebt {
            generation: Generation(1),
            base: Epoch(1),
            manifest: facts.manifest.clone(),
            attempts: vec![],
        };
        let mut facts = PipelineFacts {
            generation: Generation(2),
            debts: vec![debt.clone()],
            ..facts
        };
        facts.head = decision.head().unwrap();
        facts.decisions.push(decision.clone());
        let left = |facts: &PipelineFacts| {
            let lost: Vec<_> = facts
                .perhaps_lost(&debt)
                .map(|once| once.transaction.label.clone())
                .collect();
            let swept = durable(facts.clone()).sweep(&debt).unwrap();
            let looked_back = swept
                .iter()
                .filter(|permit| permit.transaction().epoch == Epoch(1));
            assert_eq!(
                looked_back
                    .map(|permit| permit.transaction().label.clone())
                    .collect::<Vec<_>>(),
                lost
            );
            lost.len()
        };
        assert_eq!(left(&facts), 2);
        for (once, expected) in decision.once.iter().zip([1, 0]) {
            facts.confirmations.push(confirmation(once));
            assert_eq!(left(&facts), expected);
            assert_eq!(
                PipelineState::from_facts(&facts)
                    .unwrap()
                    .unconfirmed()
                    .count(),
                0
            );
        }
    }
}

/// A monitor and the facts it watches, fed as a host of one delivery would.
struct Run {
    monitor: Monitor,
    facts: PipelineFacts,
}

impl Run {
    fn of(delivery: Delivery) -> Self {
        let mut monitor = Monitor::default();
        monitor
            .observe(&Event::GenerationRaised(Generation(1)))
            .unwrap();
        monitor
            .observe(&Event::Delivers(Generation(1), delivery))
            .unwrap();
        Self {
            monitor,
            facts: facts_of(delivery),
        }
    }

    fn ok(&mut self, event: &Event<'_>) {
        if let Err(violation) = self.monitor.observe(event) {
            panic!("{event:?}: {violation}");
        }
    }

    fn breaks(&self, event: &Event<'_>) -> String {
        match self.monitor.clone().observe(event) {
            Err(Violation { invariant, .. }) => invariant.to_owned(),
            Ok(()) => panic!("{event:?} breaks nothing"),
        }
    }

    /// Begins and seals the next epoch.
    fn prepare(&mut self) -> Decision {
        let epoch = self.facts.head.epoch.next().0;
        let generation = self.facts.generation;
        for name in SINKS {
            let transaction = transaction(name, generation.0, epoch, 1);
            self.ok(&Event::Begin {
                transaction: &transaction,
                generation,
                attempt: Attempt::FIRST,
            });
        }
        sealed(&self.facts)
    }

    fn commit(&mut self, decision: &Decision) {
        for handle in decision.prepared() {
            self.ok(&Event::Commit(&handle.transaction.label));
            self.ok(&Event::Confirmed(&handle.transaction.label));
        }
    }

    fn decide(&mut self, decision: &Decision) {
        self.ok(&Event::DecisionSent(decision));
        self.ok(&Event::DecisionMade(decision));
        self.facts.head = decision.head().unwrap();
        self.facts.decisions.push(decision.clone());
    }

    /// The next epoch under at-most-once, decided and not committed.
    fn decide_once(&mut self) -> Decision {
        self.prepare();
        let (decision, _) = once(&self.facts);
        self.decide(&decision);
        decision
    }

    fn take_over(&mut self, delivery: Delivery) {
        let old = self.facts.generation;
        self.ok(&Event::DebtOwed(old));
        self.ok(&Event::GenerationRaised(old.next()));
        self.ok(&Event::Delivers(old.next(), delivery));
        let manifest = std::mem::replace(&mut self.facts.manifest, facts_of(delivery).manifest);
        self.facts.debts.push(SweepDebt {
            generation: old,
            base: self.facts.head.epoch,
            manifest,
            attempts: vec![],
        });
        self.facts.generation = old.next();
    }

    fn sweep(&mut self, decision: &Decision) {
        for handle in decision.prepared() {
            self.ok(&Event::Abort(&handle.transaction.label));
            self.ok(&Event::Aborted(&handle.transaction.label));
        }
    }
}

mod at_least_once {
    use super::*;

    #[test]
    fn a_run_that_commits_first_breaks_nothing_and_its_sweep_may_find_commits() {
        let mut run = Run::of(Delivery::AtLeastOnce);
        for _ in 0..3 {
            let decision = run.prepare();
            run.commit(&decision);
            run.decide(&decision);
        }
        run.monitor.finish().unwrap();
        let cut_off = run.prepare();
        run.commit(&cut_off);
        run.take_over(Delivery::AtLeastOnce);
        run.sweep(&cut_off);
        run.ok(&Event::DebtPaid(Generation(1)));
        let again = run.prepare();
        run.commit(&again);
        run.decide(&again);
        run.monitor.finish().unwrap();
    }

    #[test]
    fn eo_1_a_decision_before_everything_is_visible() {
        let mut run = Run::of(Delivery::AtLeastOnce);
        let decision = run.prepare();
        assert_eq!(
            run.breaks(&Event::DecisionSent(&decision)),
            "EO-1",
            "nothing is visible"
        );
        for handle in &decision.handles {
            run.ok(&Event::Commit(&handle.transaction.label));
        }
        assert_eq!(
            run.breaks(&Event::DecisionSent(&decision)),
            "EO-1",
            "no commit was answered"
        );
        run.ok(&Event::Confirmed(first(&decision)));
        assert_eq!(
            run.breaks(&Event::DecisionSent(&decision)),
            "EO-1",
            "one of two is visible"
        );
        run.ok(&Event::Confirmed(&decision.handles[1].transaction.label));
        run.decide(&decision);
        assert_eq!(run.breaks(&Event::Abort(first(&decision))), "EO-2");
    }

    #[test]
    fn eo_1_a_commit_of_what_was_never_begun_and_a_decision_to_commit_once() {
        let mut run = Run::of(Delivery::AtLeastOnce);
        let never = transaction("a", 1, 1, 1).label;
        assert_eq!(run.breaks(&Event::Commit(&never)), "EO-1");
        assert_eq!(run.breaks(&Event::Confirmed(&never)), "EO-1");
        run.prepare();
        let (decision, _) = once(&facts_of(Delivery::AtMostOnce));
        assert_eq!(run.breaks(&Event::DecisionSent(&decision)), "EO-1");
    }

    #[test]
    fn eo_1_the_next_generation_is_held_to_its_own_delivery() {
        let mut run = Run::of(Delivery::AtLeastOnce);
        let cut_off = run.prepare();
        run.take_over(Delivery::ExactlyOnce);
        run.ok(&Event::Commit(first(&cut_off)));
        let decision = run.prepare();
        assert_eq!(run.breaks(&Event::Commit(first(&decision))), "EO-1");
        let mut from_facts = Monitor::from_facts(&run.facts);
        let undecided = transaction("a", 2, 1, 1);
        from_facts
            .observe(&Event::Begin {
                transaction: &undecided,
                generation: Generation(2),
                attempt: Attempt::FIRST,
            })
            .unwrap();
        assert_eq!(
            from_facts
                .observe(&Event::Commit(&undecided.label))
                .unwrap_err()
                .invariant,
            "EO-1"
        );
    }

    #[test]
    fn eo_2_a_commit_after_an_abort() {
        let mut run = Run::of(Delivery::AtLeastOnce);
        let decision = run.prepare();
        run.ok(&Event::Abort(first(&decision)));
        assert_eq!(run.breaks(&Event::Commit(first(&decision))), "EO-2");
    }
}

mod at_most_once {
    use super::*;

    #[test]
    fn a_run_that_commits_once_breaks_nothing_also_where_a_commit_fails() {
        let mut run = Run::of(Delivery::AtMostOnce);
        for _ in 0..3 {
            let decision = run.decide_once();
            run.commit(&decision);
        }
        let decision = run.decide_once();
        for once in &decision.once {
            run.ok(&Event::Commit(&once.transaction.label));
        }
        run.sweep(&decision);
        run.monitor.finish().unwrap();
        run.decide_once();
    }

    #[test]
    fn eo_1_a_commit_before_the_decision_or_a_second_time_or_from_the_ledger() {
        let mut run = Run::of(Delivery::AtMostOnce);
        let with_handles = run.prepare();
        let (decision, _) = once(&run.facts);
        let label = first(&decision);
        assert_eq!(
            run.breaks(&Event::Commit(label)),
            "EO-1",
            "nothing is decided"
        );
        assert_eq!(
            run.breaks(&Event::DecisionSent(&with_handles)),
            "EO-1",
            "its handles could be committed twice"
        );
        run.ok(&Event::DecisionSent(&decision));
        assert_eq!(
            run.breaks(&Event::Commit(label)),
            "EO-1",
            "sent is not made"
        );
        assert_eq!(
            run.breaks(&Event::Abort(label)),
            "EO-2",
            "its outcome is unknown"
        );
        run.decide(&decision);
        assert_eq!(
            run.breaks(&Event::Confirmed(label)),
            "EO-1",
            "no commit was called"
        );
        run.ok(&Event::Commit(label));
        assert_eq!(run.breaks(&Event::Commit(label)), "EO-1", "it was called");
        run.ok(&Event::Confirmed(label));
        assert_eq!(run.breaks(&Event::Commit(label)), "EO-1", "it is visible");
        run.take_over(Delivery::AtMostOnce);
        let mut next = Monitor::from_facts(&run.facts);
        assert_eq!(
            next.observe(&Event::Commit(label)).unwrap_err().invariant,
            "EO-1",
            "another process may have committed it"
        );
    }

    #[test]
    fn eo_2_an_abort_before_the_commit_was_called_or_after_it_was_answered() {
        let mut run = Run::of(Delivery::AtMostOnce);
        let decision = run.decide_once();
        let label = first(&decision);
        assert_eq!(run.breaks(&Event::Abort(label)), "EO-2");
        run.ok(&Event::Commit(label));
        run.ok(&Event::Confirmed(label));
        assert_eq!(run.breaks(&Event::Abort(label)), "EO-2");
    }

    #[test]
    fn eo_5_and_eo_6_hold_for_what_is_committed_once() {
        let mut run = Run::of(Delivery::AtMostOnce);
        let decision = run.decide_once();
        let again = &decision.once[0].transaction;
        assert_eq!(
            run.breaks(&Event::Begin {
                transaction: again,
                generation: Generation(1),
                attempt: Attempt::FIRST
            }),
            "EO-5"
        );
        run.commit(&decision);
        run.prepare();
        let (mut skipping, _) = once(&run.facts);
        for once in &mut skipping.once {
            once.slices = vec![slice(11, 20)];
        }
        assert_eq!(run.breaks(&Event::DecisionSent(&skipping)), "EO-6");
    }

    #[test]
    fn eo_7_what_a_sweep_would_not_look_back_to() {
        let mut run = Run::of(Delivery::AtMostOnce);
        let open = run.decide_once();
        assert_eq!(
            run.monitor.finish().unwrap_err().invariant,
            "EO-7",
            "its commit was never called"
        );
        run.prepare();
        let (next, _) = once(&run.facts);
        assert_eq!(
            run.breaks(&Event::DecisionSent(&next)),
            "EO-7",
            "the epoch before is open"
        );
        assert_eq!(
            run.breaks(&Event::GenerationRaised(Generation(2))),
            "EO-7",
            "the debt is forgotten"
        );
        run.take_over(Delivery::ExactlyOnce);
        let next = Run {
            monitor: Monitor::from_facts(&run.facts),
            facts: run.facts.clone(),
        };
        let undecided = next_of(&run);
        for mut run in [run, next] {
            run.sweep(&undecided);
            assert_eq!(
                run.breaks(&Event::DebtPaid(Generation(1))),
                "EO-7",
                "the newest decision's was never aborted"
            );
            run.sweep(&open);
            run.ok(&Event::DebtPaid(Generation(1)));
        }
    }

    /// The debt of generation 1 after its newest decision.
    fn next_of(run: &Run) -> Decision {
        sealed(&PipelineFacts {
            generation: Generation(1),
            ..run.facts.clone()
        })
    }
}
