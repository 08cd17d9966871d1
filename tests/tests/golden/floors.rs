//! The floors of `host/pipeline`: a module uses only those that follow it in the table of
//! ARCHITECTURE.md.

use std::collections::BTreeSet;
use std::fs;

use syn::UseTree;
use syn::visit::{self, Visit};
use weir_tests::paths::root;

/// The names in a path, from the crate's root on.
type Names = Vec<String>;

/// Each module as its floor and its name, from the top down.
fn modules() -> Vec<Names> {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let table = page
        .lines()
        .skip_while(|line| !line.starts_with("| floor |"))
        .take_while(|line| line.starts_with('|'));
    let mut floor = "";
    let mut modules = Vec::new();
    for row in table {
        let cells: Vec<&str> = row.split('|').collect();
        floor = cells[1].split('`').nth(1).unwrap_or(floor);
        modules.extend(
            cells[2]
                .split('`')
                .skip(1)
                .step_by(2)
                .map(|name| vec![floor.to_owned(), name.to_owned()]),
        );
    }
    modules
}

/// Collects the paths that begin with `crate` or `super`.
struct Uses {
    module: Names,
    found: Vec<Names>,
}

impl Uses {
    fn add(&mut self, path: &[String]) {
        let supers = path.iter().take_while(|name| *name == "super").count();
        if supers > 0 {
            self.found
                .push([&self.module[..self.module.len() - supers], &path[supers..]].concat());
        } else if path[0] == "crate" {
            self.found.push(path[1..].to_vec());
        }
    }

    fn add_tree(&mut self, above: &[String], tree: &UseTree) {
        let with = |name: &syn::Ident| [above, &[name.to_string()]].concat();
        match tree {
            UseTree::Path(path) => self.add_tree(&with(&path.ident), &path.tree),
            UseTree::Name(name) => self.add(&with(&name.ident)),
            UseTree::Rename(name) => self.add(&with(&name.ident)),
            UseTree::Glob(_) => self.add(above),
            UseTree::Group(group) => group
                .items
                .iter()
                .for_each(|item| self.add_tree(above, item)),
        }
    }
}

impl Visit<'_> for Uses {
    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        self.module.push(item.ident.to_string());
        visit::visit_item_mod(self, item);
        self.module.pop();
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        self.add_tree(&[], &item.tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.add(&Names::from_iter(
            path.segments
                .iter()
                .map(|segment| segment.ident.to_string()),
        ));
        visit::visit_path(self, path);
    }

    /// The arguments of a macro have no syntax tree.
    fn visit_macro(&mut self, call: &syn::Macro) {
        let text = call.tokens.to_string().replace(" :: ", "::");
        for path in text
            .split(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter))
            .filter(|word| word.contains("::"))
        {
            self.add(&Names::from_iter(path.split("::").map(str::to_owned)));
        }
    }

    fn visit_visibility(&mut self, _: &syn::Visibility) {}
}

/// The paths in a file that lead upwards, or that name no floor.
fn forbidden(module: &[String], source: &str) -> Vec<String> {
    let modules = modules();
    let allowed: Vec<_> = modules
        .iter()
        .skip_while(|listed| !module.starts_with(listed))
        .collect();
    let mut uses = Uses {
        module: module.to_vec(),
        found: Vec::new(),
    };
    uses.visit_file(&syn::parse_file(source).unwrap());
    uses.found
        .iter()
        .filter(|path| !allowed.iter().any(|listed| path.starts_with(listed)))
        .map(|path| path.join("::"))
        .collect()
}

#[test]
fn no_module_uses_one_above_it() {
    let mut found = BTreeSet::new();
    let mut mistakes = Vec::new();
    for file in super::manual::files() {
        let Ok(name) = file.strip_prefix(root().join("host/pipeline/src")) else {
            continue;
        };
        let module = Names::from_iter(
            name.with_extension("")
                .iter()
                .map(|part| part.display().to_string()),
        );
        mistakes.extend(
            forbidden(&module, &fs::read_to_string(&file).unwrap())
                .iter()
                .map(|path| format!("{} uses {path}", name.display())),
        );
        found.extend(module.get(..2).map(<[String]>::to_vec));
    }
    assert_eq!(
        found,
        BTreeSet::from_iter(modules()),
        "the table lacks a module, or has one that is gone"
    );
    assert!(mistakes.is_empty(), "{mistakes:#?}");
}

#[test]
fn each_way_to_name_a_higher_module_is_found() {
    let budget = ["status", "budget"].map(str::to_owned);
    for (source, path) in [
        (
            "use crate::{base::clock, writing::{deferred as d}};",
            "writing::deferred",
        ),
        ("use crate::deferred;", "deferred"),
        (
            "pub(crate) fn f(_: Vec<super::progress::Progress>) {}",
            "status::progress::Progress",
        ),
        (
            "mod tests { use super::*; use super::super::super::running::*; }",
            "running",
        ),
        (
            "fn f() { assert!(crate::effects::commit::x()) }",
            "effects::commit::x",
        ),
    ] {
        assert_eq!(forbidden(&budget, source), [path]);
    }
}
