//! Some crates order their modules in floors. The table in such a crate's `lib.rs` lists the
//! modules from the top down, and each module may use only those that follow it.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use syn::UseTree;
use syn::visit::{self, Visit};
use weir_tests::paths::root;

/// The names in a path, from the crate's root on.
type Names = Vec<String>;

/// The floors of one crate.
struct Floors {
    sources: PathBuf,
    /// The modules of the table, from the top down. Each is a floor and one of its children, or a
    /// whole floor.
    modules: Vec<Names>,
    /// Whether modules named `tests` may use every floor.
    exempts_tests: bool,
}

impl Floors {
    fn of(package_folder: &str) -> Self {
        let sources = root().join(package_folder).join("src");
        let documentation = fs::read_to_string(sources.join("lib.rs")).unwrap();
        let rows = documentation
            .lines()
            .skip_while(|line| !line.starts_with("//! | floor |"))
            .take_while(|line| line.starts_with("//! |"));
        let mut floor = "";
        let mut modules = Vec::new();
        // The first two rows are the header and the line below it.
        for row in rows.skip(2) {
            let cells: Vec<&str> = row.split('|').collect();
            floor = cells[1].split('`').nth(1).unwrap_or(floor);
            let children: Vec<&str> = cells[2].split('`').skip(1).step_by(2).collect();
            if children.is_empty() {
                modules.push(vec![floor.to_owned()]);
            }
            for child in children {
                modules.push(vec![floor.to_owned(), child.to_owned()]);
            }
        }
        Self {
            sources,
            modules,
            exempts_tests: false,
        }
    }

    /// For a crate whose unit tests drive a low module through the public types of a higher one.
    fn exempting_tests(mut self) -> Self {
        self.exempts_tests = true;
        self
    }

    fn is_exempt(&self, module: &[String]) -> bool {
        self.exempts_tests && module.iter().any(|name| name == "tests")
    }

    /// The paths in a module's source that lead upwards, or that name no module of the table. The
    /// top file of a floor may use all of the floor's children.
    fn forbidden(&self, module: &[String], source: &str) -> Vec<String> {
        let allowed: Vec<&Names> = self
            .modules
            .iter()
            .skip_while(|listed| !module.starts_with(listed) && !listed.starts_with(module))
            .collect();
        let mut uses = Uses {
            module: module.to_vec(),
            found: Vec::new(),
        };
        uses.visit_file(&syn::parse_file(source).unwrap());

        let mut forbidden = Vec::new();
        for Use { user, path } in uses.found {
            let is_allowed = allowed.iter().any(|listed| path.starts_with(listed));
            if !is_allowed && !self.is_exempt(&user) {
                forbidden.push(path.join("::"));
            }
        }
        forbidden
    }

    /// Checks every source file against the table, and that the table lists exactly the modules
    /// that exist.
    fn check(&self) {
        let mut found = BTreeSet::new();
        let mut mistakes = Vec::new();
        for file in super::manual::files() {
            let Ok(name) = file.strip_prefix(&self.sources) else {
                continue;
            };
            if name.extension().is_none_or(|extension| extension != "rs") {
                continue;
            }
            let path = name.with_extension("");
            let module = Names::from_iter(path.iter().map(|part| part.display().to_string()));
            if module == ["lib"] || self.is_exempt(&module) {
                continue;
            }
            for path in self.forbidden(&module, &fs::read_to_string(&file).unwrap()) {
                mistakes.push(format!("{} uses {path}", name.display()));
            }
            let floor = module[..1].to_vec();
            let is_listed_whole = self.modules.contains(&floor);
            let is_single_file = module.len() == 1 && !self.sources.join(&path).is_dir();
            if is_listed_whole || is_single_file {
                found.insert(floor);
            } else if let Some(floor_and_child) = module.get(..2) {
                found.insert(floor_and_child.to_vec());
            }
        }
        assert_eq!(
            found,
            BTreeSet::from_iter(self.modules.clone()),
            "the table lacks a module, or has one that is gone"
        );
        assert!(mistakes.is_empty(), "{mistakes:#?}");
    }
}

/// A path into the same crate, and the module in which it stands.
struct Use {
    user: Names,
    path: Names,
}

/// Collects the paths that begin with `crate` or `super`.
struct Uses {
    module: Names,
    found: Vec<Use>,
}

impl Uses {
    fn add(&mut self, path: &[String]) {
        let supers = path.iter().take_while(|name| *name == "super").count();
        let path = if supers > 0 {
            [&self.module[..self.module.len() - supers], &path[supers..]].concat()
        } else if path[0] == "crate" {
            path[1..].to_vec()
        } else {
            return;
        };
        let user = self.module.clone();
        self.found.push(Use { user, path });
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

#[test]
fn no_module_of_the_pipelines_uses_one_above_it() {
    Floors::of("host/pipeline").check();
}

#[test]
fn no_module_of_the_sources_uses_one_above_it() {
    Floors::of("host/sources").exempting_tests().check();
}

#[test]
fn no_module_of_the_doris_loader_uses_one_above_it() {
    Floors::of("plugins/doris/loader").exempting_tests().check();
}

#[test]
fn an_import_from_a_higher_floor_is_found_except_in_exempt_tests() {
    for (package_folder, module, path) in [
        ("host/sources", ["common", "config"], "file::scan::Scanner"),
        ("host/sources", ["text", "reader"], "objects::catalog"),
        ("plugins/doris/loader", ["config", "checked"], "table::ddl"),
    ] {
        let floors = Floors::of(package_folder).exempting_tests();
        let module = module.map(str::to_owned);
        let import = format!("use crate::{path};");
        assert_eq!(floors.forbidden(&module, &import), [path]);
        let in_tests = format!("mod tests {{ {import} }}");
        assert!(floors.forbidden(&module, &in_tests).is_empty());
    }
}

#[test]
fn each_way_to_name_a_higher_module_is_found() {
    let floors = Floors::of("host/pipeline");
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
        assert_eq!(floors.forbidden(&budget, source), [path]);
    }
}
