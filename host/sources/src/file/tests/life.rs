//! Simulates a log folder against a model that knows every line. Files are written, rotated, copied
//! and emptied, compressed, moved, deleted and restored, while a host scans, decides, stops and is
//! killed. Each line must be delivered once, or be in a file that a warning or an error names.
//!
//! There is one known gap. If a log contains only the common banner line and is removed, another
//! log can be mistaken for it. So a few lives may lose a banner.
//!
//! `WEIR_LIVES` says how many lives are played, from `WEIR_FIRST_LIFE` on. A life that goes wrong
//! prints its seed and its steps.

mod folder;
mod host;
mod warnings;

use std::collections::BTreeMap;
use std::env;

use folder::LogFolder;
use host::Host;

/// The number of simulated lives in an ordinary test run.
const LIVES: u64 = 100;
/// One in this many lives may silently lose a banner.
const LIVES_A_LOST_BANNER: usize = 50;
/// Events per life.
const STEPS: usize = 60;

/// The possible events and their weights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Write,
    LateLine,
    Rotate,
    Compress,
    CopyAndTruncate,
    TruncateUnderWriter,
    MoveAway,
    ReplaceLonger,
    ReplaceSame,
    Touch,
    DeleteOldest,
    SameWords,
    MoveProject,
    PowerCut,
    Look,
    Decide,
    StopOrStart,
    Kill,
}

const STEPS_BY_WEIGHT: [(usize, Step); 18] = [
    (30, Step::Write),
    (5, Step::LateLine),
    (6, Step::Rotate),
    (5, Step::Compress),
    (3, Step::CopyAndTruncate),
    (1, Step::TruncateUnderWriter),
    (2, Step::MoveAway),
    (3, Step::ReplaceLonger),
    (2, Step::ReplaceSame),
    (1, Step::Touch),
    (2, Step::DeleteOldest),
    (3, Step::SameWords),
    (1, Step::MoveProject),
    (2, Step::PowerCut),
    (25, Step::Look),
    (14, Step::Decide),
    (4, Step::StopOrStart),
    (2, Step::Kill),
];

/// A seeded pseudo-random generator.
#[derive(Debug)]
pub(super) struct Chance(pub(super) u64);

impl Chance {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % limit as u64).unwrap()
    }

    fn step(&mut self) -> Step {
        let mut left = self.below(STEPS_BY_WEIGHT.iter().map(|(weight, _)| weight).sum());
        for (weight, step) in STEPS_BY_WEIGHT {
            match left.checked_sub(weight) {
                Some(rest) => left = rest,
                None => return step,
            }
        }
        Step::Look
    }
}

/// Simulates the life of one log folder. The error says what went wrong.
fn live(seed: u64) -> Result<(), String> {
    let mut chance = Chance(seed);
    let mut folder = LogFolder::new(chance.below(2) == 0);
    let (mut host, warnings) = Host::new(&mut folder);
    // The pipeline ignores data that is older than itself.
    host.look(&mut folder, true);
    host.decide(&mut folder);
    let mut steps = Vec::new();
    for number in 0..STEPS {
        let step = chance.step();
        steps.push(format!("{number}: {step:?}"));
        match step {
            Step::Look => host.look(&mut folder, chance.below(5) > 0),
            Step::Decide => host.decide(&mut folder),
            Step::StopOrStart => host.stop_or_start(&mut folder),
            Step::Kill => host.kill(&mut folder),
            Step::PowerCut => {
                host.kill(&mut folder);
                folder.cut_power(&mut chance);
            }
            Step::MoveProject => {
                let was_up = host.is_up();
                host.stop(&mut folder);
                folder.move_project();
                if was_up {
                    host.start(&mut folder);
                }
            }
            step => folder.take(step, &mut chance, host.sees_all()),
        }
    }
    host.finish(&mut folder);
    let told = warnings.told();
    let mut wrong = Vec::new();
    let mut balance: BTreeMap<&str, i64> = BTreeMap::new();
    for line in folder.written() {
        *balance.entry(line).or_default() += 1;
    }
    for line in host.delivered() {
        *balance.entry(line).or_default() -= 1;
    }
    for (line, left) in balance.into_iter().filter(|(_, left)| *left != 0) {
        let is_excused = if left > 0 {
            folder.is_excused(line)
        } else {
            folder.is_perhaps_doubled(line)
        };
        if is_excused
            || folder
                .names_of(line)
                .iter()
                .any(|name| told.iter().any(|told| names(told, name)))
        {
            continue;
        }
        wrong.push(format!(
            "{} {}: {line:?} of {:?}",
            if left > 0 { "lost" } else { "doubled" },
            left.abs(),
            folder.names_of(line)
        ));
    }
    if wrong.is_empty() {
        return Ok(());
    }
    let wrong_lines = wrong.len();
    wrong.truncate(20);
    Err(format!(
        "life {seed}: {wrong_lines} lines\n{}\ntold:\n{}\nsteps:\n{}\n{}",
        wrong.join("\n"),
        told.join("\n"),
        steps.join("\n"),
        folder.history().join("\n")
    ))
}

/// Does the text name the file, and not one whose name is longer?
fn names(text: &str, name: &str) -> bool {
    text.split(&format!("/{name}")).skip(1).any(|after| {
        let mut after = after.chars();
        let next = after
            .next()
            .filter(|next| *next != '.')
            .or_else(|| after.next());
        next.is_none_or(|next| !next.is_ascii_alphanumeric())
    })
}

/// The seeds of the lives to play.
pub(super) fn seeds(lives: u64) -> std::ops::Range<u64> {
    let number = |name: &str, default| {
        env::var(name)
            .ok()
            .map_or(default, |text| text.parse().unwrap())
    };
    let first = number("WEIR_FIRST_LIFE", 0);
    first..first + number("WEIR_LIVES", lives)
}

#[test]
fn each_line_of_a_log_folder_is_delivered_once_or_its_file_is_named() {
    let lives = seeds(LIVES).count();
    let wrong: Vec<String> = seeds(LIVES).filter_map(|seed| live(seed).err()).collect();
    let (banners, wrong): (Vec<String>, Vec<String>) = wrong
        .into_iter()
        .partition(|told| told.contains(": 1 lines\nlost 1: \"log opened\""));
    let banners_allowed = 1 + lives / LIVES_A_LOST_BANNER;
    assert!(
        banners.len() <= banners_allowed,
        "{} of {lives} lives lost a banner:\n{}",
        banners.len(),
        banners[0]
    );
    let seeds: Vec<&str> = wrong
        .iter()
        .filter_map(|told| told.lines().next())
        .collect();
    assert!(
        wrong.is_empty(),
        "{} of {lives} lives went wrong: {}\n{}",
        wrong.len(),
        seeds.join("; "),
        wrong[..wrong.len().min(3)].join("\n\n")
    );
}
