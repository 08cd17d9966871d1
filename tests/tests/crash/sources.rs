//! Checks in the source code that every durable change and every fault point belongs to a step.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use libtest_mimic::{Failed, Trial};
use syn::visit::{self, Visit};
use weir_ledger::Step as LedgerStep;
use weir_tests::paths;

use crate::deferred;
use crate::point::Step;

/// Methods of the ledger that write nothing that could be lost, each with why.
const READS: &[(&str, &str)] = &[
    ("id", "is known since it was opened"),
    ("peek", "reads"),
    ("queues", "is crashed by the tests of `weir replay`"),
    ("is_vouched_for", "is known since it was opened"),
    ("lacks_witness", "is known since it was opened"),
    ("times", "reads, for people"),
    ("pipelines", "reads"),
    ("scan_state", "reads"),
    ("schema_history", "reads"),
    ("notes", "reads"),
    ("configurations", "reads"),
    ("questions", "reads"),
    ("earlier_ledgers", "reads"),
    ("finished", "reads"),
    ("pauses", "reads"),
    ("for_paused", "only makes another handle"),
    ("paused_pipeline", "is known since the handle was made"),
    (
        "withdraw",
        "has the points of `write_notes`, and is crashed by the tests of rewrites",
    ),
    (
        "store_late_letters",
        "has the points `ledger.late-letters`, which the deferred scenario crashes",
    ),
    (
        "extend_manifest",
        "has the points of `raise_generation`, which the routed scenario crashes",
    ),
    (
        "replace_names",
        "has the points of `raise_generation`, and the next start repeats it",
    ),
];

/// A step of the ledger that is no method of it: opening one makes or migrates it.
const NOT_A_METHOD: LedgerStep = LedgerStep::Create;

/// The types that represent a plugin instance.
const INSTANCES: &[&str] = &["Writer", "OpenWriter", "Committer", "Sender", "Unordered"];

/// Calls of the engine that change nothing at a target, each with why.
const HARMLESS_CALLS: &[(&str, &str)] = &[
    ("Writer::profile", "asks the host's own memory"),
    ("Writer::announce", "changes the host's own memory"),
    ("Writer::announce_repairs", "changes the host's own memory"),
    ("Writer::look", "only compares a schema with the table"),
    (
        "Writer::close",
        "drops an instance; what it has begun stays owed",
    ),
    ("OpenWriter::profile", "asks the host's own memory"),
    ("OpenWriter::transaction", "asks the host's own memory"),
    ("OpenWriter::look", "only compares a schema with the table"),
    (
        "OpenWriter::close",
        "drops an instance; what it has begun stays owed",
    ),
    ("Unordered::read_table", "only reads the target"),
    ("Unordered::read_rows", "only reads the target"),
    ("Committer::profile", "asks the host's own memory"),
    ("Committer::has_timer", "asks the host's own memory"),
    ("Committer::usable", "asks the host's own memory"),
    (
        "Committer::close",
        "drops an instance; what it has begun stays owed",
    ),
    ("Sender::profile", "asks the host's own memory"),
    ("Sender::usable", "asks the host's own memory"),
    ("Sender::close", "drops an instance"),
    ("Unordered::profile", "asks the host's own memory"),
    ("Unordered::plan", "changes only the host's own memory"),
    ("Unordered::announce", "changes the host's own memory"),
    (
        "Unordered::announce_repairs",
        "changes the host's own memory",
    ),
    ("Unordered::activity", "asks the host's own memory"),
    ("Unordered::memory_bytes", "asks the host's own memory"),
    ("Unordered::log", "asks the host's own memory"),
    ("Unordered::usable", "asks the host's own memory"),
    ("Unordered::close", "drops an instance"),
];

/// The only functions that pass a point whose name is not written out in the call: each gets it
/// from a step.
const PASSES: &[&str] = &[
    "host/pipeline/src/base/faults.rs::point",
    "host/ledger/src/step.rs::pass",
];

/// The only file that calls `faults::point`.
const CALLS_POINT: &str = "host/pipeline/src/effects/effect.rs";

/// The checks as tests.
pub(crate) fn trials() -> Vec<Trial> {
    let test = |name: &str, check: fn() -> Result<(), String>| {
        Trial::test(format!("sources::{name}"), move || {
            check().map_err(Failed::from)
        })
    };
    vec![
        test("every_step_has_a_scenario", every_step_has_a_scenario),
        test(
            "every_write_of_the_ledger_is_a_step",
            every_write_of_the_ledger_is_a_step,
        ),
        test(
            "nothing_is_committed_to_a_ledger_outside_of_a_step",
            nothing_is_committed_outside_of_a_step,
        ),
        test(
            "every_call_that_changes_a_target_is_refused_outside_of_a_step",
            every_call_that_changes_a_target_is_refused,
        ),
        test(
            "every_point_in_the_sources_is_one_of_a_step",
            every_point_is_one_of_a_step,
        ),
    ]
}

fn every_step_has_a_scenario() -> Result<(), String> {
    let is_passed = |step: Step| {
        step.passed().iter().any(|(_, passes)| !passes.is_empty())
            || deferred::passes(step)
            // `end_to_end/pause.rs` of the system tests crashes commands around this step.
            || step == Step::Ledger(weir_ledger::Step::WritePause)
            // `end_to_end/questions.rs` and `end_to_end/wishes.rs` crash around this step.
            || step == Step::Ledger(weir_ledger::Step::WriteQuestion)
            // `tables/migrations.rs` and `tables/resync.rs` of the system tests crash around these
            // steps.
            || step == Step::Ledger(weir_ledger::Step::SaveSchemaHistory)
            || step == Step::Effect(weir_pipeline::effect::Effect::Migrate)
    };
    let without: Vec<Step> = Step::all().filter(|step| !is_passed(*step)).collect();
    if without.is_empty() {
        Ok(())
    } else {
        Err(format!("no scenario passes {without:?}"))
    }
}

fn every_write_of_the_ledger_is_a_step() -> Result<(), String> {
    let file = parse(&paths::root().join("host/ledger/src/lib.rs"))?;
    let ledger = file.items.iter().find_map(|item| match item {
        syn::Item::Trait(item) if item.ident == "Ledger" => Some(item),
        _ => None,
    });
    let ledger = ledger.ok_or("the trait Ledger is not where it was")?;
    let methods: BTreeSet<String> = ledger
        .items
        .iter()
        .filter_map(|item| match item {
            syn::TraitItem::Fn(method) => Some(method.sig.ident.to_string()),
            _ => None,
        })
        .collect();
    let steps = LedgerStep::ALL
        .iter()
        .filter(|step| **step != NOT_A_METHOD)
        .flat_map(|step| match step {
            LedgerStep::WritePause => vec!["pause".to_owned(), "resume".to_owned()],
            _ => vec![snake(&format!("{step:?}"))],
        });
    let reads = READS.iter().map(|(name, _)| (*name).to_owned());
    same(
        "methods of the ledger",
        &methods,
        &steps.chain(reads).collect(),
        "steps and reads",
    )
}

fn nothing_is_committed_outside_of_a_step() -> Result<(), String> {
    let mut found = Commits::default();
    each_source("host/ledger/src", |path, file| {
        found.file = path.to_owned();
        found.visit_file(file);
    })?;
    if found.within == 0 {
        return Err("no commit was found at all, so this looks for the wrong thing".to_owned());
    }
    if found.outside.is_empty() {
        Ok(())
    } else {
        Err(format!(
            "committed without fault points in {:?}",
            found.outside
        ))
    }
}

/// Commits of transactions: `….commit()`, or the word itself as SQL.
#[derive(Default)]
struct Commits {
    file: String,
    /// How many calls of `step::commit` are around what is being visited.
    depth: usize,
    within: usize,
    outside: Vec<String>,
}

impl Commits {
    fn note(&mut self) {
        if self.depth > 0 {
            self.within += 1;
        } else {
            self.outside.push(self.file.clone());
        }
    }
}

impl<'ast> Visit<'ast> for Commits {
    fn visit_expr_call(&mut self, call: &'ast syn::ExprCall) {
        let steps = matches!(&*call.func, syn::Expr::Path(path) if ends_with(&path.path, &["step", "commit"]));
        self.depth += usize::from(steps);
        visit::visit_expr_call(self, call);
        self.depth -= usize::from(steps);
    }

    fn visit_expr_method_call(&mut self, call: &'ast syn::ExprMethodCall) {
        if call.method == "commit" && call.args.is_empty() {
            self.note();
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_lit_str(&mut self, text: &'ast syn::LitStr) {
        let text = text.value().to_uppercase();
        let first = text
            .trim_start()
            .split(|letter: char| !letter.is_alphabetic())
            .next()
            .unwrap_or_default();
        if matches!(first, "COMMIT" | "END" | "RELEASE") {
            self.note();
        }
    }

    // Ignore doc comments.
    fn visit_attribute(&mut self, _: &'ast syn::Attribute) {}

    fn visit_item_mod(&mut self, module: &'ast syn::ItemMod) {
        if !is_test(&module.attrs) {
            visit::visit_item_mod(self, module);
        }
    }
}

fn every_call_that_changes_a_target_is_refused() -> Result<(), String> {
    let mut calls = BTreeSet::new();
    for folder in ["host/records/src", "host/engine/src"] {
        each_source(folder, |_, file| {
            calls.extend(file.items.iter().flat_map(calls_of_an_instance))
        })?;
    }
    let clippy = std::fs::read_to_string(paths::root().join("host/runtime/clippy.toml"))
        .map_err(|error| error.to_string())?;
    let refused = clippy.lines().filter_map(|line| {
        let (_, call) = line
            .split_once("\"weir_records::")
            .or_else(|| line.split_once("\"weir_engine::"))?;
        Some(call.split_once('"')?.0.to_owned())
    });
    let harmless = HARMLESS_CALLS.iter().map(|(name, _)| (*name).to_owned());
    same(
        "calls of an instance",
        &calls,
        &refused.chain(harmless).collect(),
        "calls that clippy.toml refuses and harmless ones",
    )
}

/// The public methods of what stands for an instance of a plugin, as `Type::method`.
fn calls_of_an_instance(item: &syn::Item) -> Vec<String> {
    let syn::Item::Impl(block) = item else {
        return Vec::new();
    };
    let syn::Type::Path(of) = &*block.self_ty else {
        return Vec::new();
    };
    let Some(of) = of
        .path
        .get_ident()
        .filter(|of| INSTANCES.iter().any(|name| of == name))
    else {
        return Vec::new();
    };
    let public = block.items.iter().filter_map(|item| match item {
        syn::ImplItem::Fn(method)
            if matches!(method.vis, syn::Visibility::Public(_))
                && method.sig.receiver().is_some() =>
        {
            Some(method)
        }
        _ => None,
    });
    public
        .map(|method| format!("{of}::{}", method.sig.ident))
        .collect()
}

fn every_point_is_one_of_a_step() -> Result<(), String> {
    let listed: BTreeSet<&str> = Step::all()
        .flat_map(Step::points)
        .map(|point| point.name)
        .collect();
    let mut found = Points::default();
    each_source("host", |path, file| {
        found.file = path.to_owned();
        found.visit_file(file);
    })?;
    let passes: BTreeSet<&str> = PASSES.iter().copied().collect();
    let problems: Vec<String> = found
        .macros
        .iter()
        .filter(|place| !passes.contains(place.as_str()))
        .map(|place| format!("{place} passes a fault point of its own"))
        .chain(
            found
                .calls
                .iter()
                .filter(|file| *file != CALLS_POINT)
                .map(|file| format!("{file} passes a point outside of a step")),
        )
        .chain(
            found
                .names
                .iter()
                .filter(|(name, _)| !listed.contains(name.as_str()))
                .map(|(name, file)| format!("{file} has {name}, which is in no list")),
        )
        .collect();
    if found.macros.len() != PASSES.len() || found.calls.is_empty() {
        return Err(format!(
            "points are passed elsewhere than this looks: {:?}, {:?}",
            found.macros, found.calls
        ));
    }
    let unnamed: Vec<&&str> = listed
        .iter()
        .filter(|name| !found.names.contains_key(**name))
        .collect();
    if problems.is_empty() && unnamed.is_empty() {
        Ok(())
    } else {
        Err(format!("{problems:?}; not in the sources: {unnamed:?}"))
    }
}

/// Fault points as the sources have them.
#[derive(Default)]
struct Points {
    file: String,
    function: String,
    /// Where the macro of the crate `fail` is used: file and function.
    macros: BTreeSet<String>,
    /// Files that call `faults::point`.
    calls: BTreeSet<String>,
    /// Texts that have the form of a point's name, each with a file.
    names: BTreeMap<String, String>,
}

impl<'ast> Visit<'ast> for Points {
    fn visit_attribute(&mut self, _: &'ast syn::Attribute) {}

    fn visit_item_fn(&mut self, function: &'ast syn::ItemFn) {
        self.function = function.sig.ident.to_string();
        visit::visit_item_fn(self, function);
    }

    fn visit_macro(&mut self, called: &'ast syn::Macro) {
        if called
            .path
            .segments
            .last()
            .is_some_and(|last| last.ident == "fail_point")
        {
            self.macros
                .insert(format!("{}::{}", self.file, self.function));
        }
        visit::visit_macro(self, called);
    }

    fn visit_expr_call(&mut self, call: &'ast syn::ExprCall) {
        if matches!(&*call.func, syn::Expr::Path(path) if ends_with(&path.path, &["faults", "point"]))
        {
            self.calls.insert(self.file.clone());
        }
        visit::visit_expr_call(self, call);
    }

    fn visit_lit_str(&mut self, text: &'ast syn::LitStr) {
        let text = text.value();
        let sides = text
            .strip_suffix(".before")
            .or_else(|| text.strip_suffix(".after"));
        if sides.is_some_and(|name| {
            name.contains('.')
                && name
                    .chars()
                    .all(|letter| letter.is_ascii_lowercase() || "-.".contains(letter))
        }) {
            self.names.insert(text, self.file.clone());
        }
    }
}

/// Hands over every source of the folders called `src` below a folder, by its path from the root.
fn each_source(below: &str, mut take: impl FnMut(&str, &syn::File)) -> Result<(), String> {
    let root = paths::root();
    let mut folders = vec![root.join(below)];
    while let Some(folder) = folders.pop() {
        let entries =
            std::fs::read_dir(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        for entry in entries {
            let path: PathBuf = entry.map_err(|error| error.to_string())?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs")
                && path.components().any(|part| part.as_os_str() == "src")
            {
                take(
                    &path.strip_prefix(&root).unwrap_or(&path).to_string_lossy(),
                    &parse(&path)?,
                );
            }
        }
    }
    Ok(())
}

fn parse(path: &Path) -> Result<syn::File, String> {
    let text =
        std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    syn::parse_file(&text).map_err(|error| format!("{}: {error}", path.display()))
}

fn ends_with(path: &syn::Path, last: &[&str]) -> bool {
    let names: Vec<String> = path
        .segments
        .iter()
        .map(|segment| segment.ident.to_string())
        .collect();
    names.ends_with(
        &last
            .iter()
            .map(|name| (*name).to_owned())
            .collect::<Vec<_>>(),
    )
}

fn is_test(attributes: &[syn::Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute
                .parse_args::<syn::Path>()
                .is_ok_and(|path| path.is_ident("test"))
    })
}

/// `RaiseGeneration` as `raise_generation`.
fn snake(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push('_');
        }
        words.extend(letter.to_lowercase());
    }
    words
}

fn same(
    what: &str,
    found: &BTreeSet<String>,
    listed: &BTreeSet<String>,
    lists: &str,
) -> Result<(), String> {
    let unlisted: Vec<&String> = found.difference(listed).collect();
    let gone: Vec<&String> = listed.difference(found).collect();
    if unlisted.is_empty() && gone.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{what}: {unlisted:?} are not among the {lists}; {gone:?} are listed there and are no more"
    ))
}
