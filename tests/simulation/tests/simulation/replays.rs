//! A seed is a run: played again, it gives the same log, byte for byte.

use std::process::Command;

use weir_simulation::{Kind, Tally, run};

#[test]
fn a_seed_played_again_gives_the_same_log() {
    let mut tally = Tally::default();
    for seed in 0..20 {
        let (first, again) = (run(seed, true, None), run(seed, true, None));
        assert!(
            first.log.lines().count() > 50,
            "seed {seed} says nothing: {}",
            first.log
        );
        assert!(first == again, "seed {seed} gave two different runs");
        assert_eq!(
            run(seed, false, None).steps,
            first.steps,
            "seed {seed} depends on its log"
        );
        tally.add(&first.tally);
    }
    assert!(
        tally.of(Kind::WindowClosed) > 0 && tally.of(Kind::DecidedBehindSteps) > 0,
        "these seeds have no steps or no window"
    );
    assert!(
        run(1, true, None).log != run(2, true, None).log,
        "two seeds gave one run"
    );
}

#[test]
fn another_process_prints_the_same_log() {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["--seed", "3", "--log"])
        .output()
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    let expected = run(3, true, None);
    assert!(printed.starts_with(&expected.log), "the log differs");
    assert!(output.status.success());
    let last = printed.lines().last().unwrap();
    assert_eq!(
        last,
        format!(
            "seed 3 holds: {} events in {} simulated seconds",
            expected.steps,
            expected.took_ms / 1_000
        )
    );
}

#[test]
fn many_seeds_give_a_table_of_what_happened() {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["--seeds", "10", "--from", "100"])
        .output()
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{printed}");
    assert!(printed.contains("10 runs, "), "{printed}");
    let decided = printed
        .lines()
        .find(|line| line.starts_with("epoch decided  "))
        .unwrap();
    assert!(
        decided
            .split_whitespace()
            .last()
            .unwrap()
            .parse::<u64>()
            .unwrap()
            > 10,
        "{decided}"
    );
}
