//! The manual's lists of what Weir can and cannot do, and the manual's size.

use std::fs;
use std::process::Command;

/// Compares the paragraph of `page` that begins with `beginning` with `expected`.
fn compare_paragraph(page: &str, beginning: &str, expected: &str) {
    let path = super::root().join(page);
    let mut text = fs::read_to_string(&path).unwrap();
    let start = text.find(&format!("\n{beginning}")).expect(beginning) + 1;
    let end = start + text[start..].find("\n\n").unwrap();
    text.replace_range(start..end, expected.trim_end());
    super::compare(&path, &text);
}

#[test]
fn the_manual_for_users_has_at_most_150_000_words() {
    let for_contributors = "docs/internals tests ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md";
    let pages = Command::new("git")
        .current_dir(super::root())
        .args(["ls-files", "*.md"])
        .args(for_contributors.split(' ').map(|path| format!(":!{path}")))
        .output()
        .unwrap();
    let words = |page| {
        let text = fs::read_to_string(super::root().join(page)).unwrap();
        text.split_whitespace().count()
    };
    let pages = String::from_utf8(pages.stdout).unwrap();
    let total: usize = pages.lines().map(words).sum();
    assert!((1..=150_000).contains(&total), "{total} words");
}

mod all_sinks {
    use std::collections::BTreeMap;
    use std::fs;

    use serde_json::Value;
    use weir_config::reference::wrap;

    use super::compare_paragraph;
    use crate::built::built;
    use crate::plugins::weir;

    /// The description of each built-in sink, by its name.
    fn descriptions() -> BTreeMap<String, Value> {
        let folder = built("plugins", "make plugins");
        let describe = |file: std::io::Result<fs::DirEntry>| {
            let file = file.unwrap().file_name().into_string().unwrap();
            let name = file.strip_suffix(".wasm")?.to_owned();
            let (text, ..) = weir(&folder, &["plugins", "inspect", &file, "--json"]);
            let inspected: Value = serde_json::from_str(&text).unwrap();
            Some((name, inspected["description"].clone()))
        };
        let files = fs::read_dir(&folder).unwrap();
        files.filter_map(describe).collect()
    }

    #[test]
    fn the_table_of_features_is_made_from_the_options_of_the_sinks() {
        let mut table = String::from(
            "| plugin | class | applies deletes | creates tables | adds columns | widens columns |\n\
             | --- | --- | --- | --- | --- | --- |\n",
        );
        for (name, sink) in descriptions() {
            let options = &sink["config_schema"]["properties"];
            let cells = ["deleted", "create", "add_columns", "widen"]
                .map(|option| options.get(option).map_or("no", |_| "yes"));
            let class = sink["guarantee"].as_str().unwrap();
            let class = class.replace("exactly-once", "transactional");
            table += &format!("| `{name}` | {class} | {} |\n", cells.join(" | "));
        }
        compare_paragraph("plugins/README.md", "| plugin | class |", &table);
    }

    /// Adds each option at or below `schema` that drops records to `found`, which lists for each
    /// option and its effect the places where it can stand. `place` is the key above `schema`.
    fn find_drops(root: &Value, schema: &Value, place: &str, found: &mut Drops) {
        if let Some(pointer) = schema["$ref"].as_str() {
            find_drops(root, root.pointer(&pointer[1..]).unwrap(), place, found);
        }
        for (key, option) in schema["properties"].as_object().into_iter().flatten() {
            if let Some(effect) = option["x-weir-drops"].as_str() {
                let places = found.entry((key.clone(), effect.to_owned())).or_default();
                places.insert(format!("`{place}`"));
            }
            find_drops(root, option, key, found);
        }
        let forms = ["oneOf", "anyOf", "allOf"].map(|key| schema[key].as_array());
        let inner = ["items", "additionalProperties"].map(|key| schema.get(key));
        let forms = forms.into_iter().flatten().flatten();
        for form in forms.chain(inner.into_iter().flatten()) {
            find_drops(root, form, place, found);
        }
    }

    type Drops = BTreeMap<(String, String), std::collections::BTreeSet<String>>;

    #[test]
    fn the_options_that_drop_records_are_listed_from_their_definitions() {
        let mut found = Drops::new();
        let schema = weir_config::editor_schema();
        find_drops(&schema, &schema, "", &mut found);
        for (name, sink) in descriptions() {
            let schema = &sink["config_schema"];
            find_drops(schema, schema, &name, &mut found);
        }
        let mut rows = Vec::from_iter(found.into_iter().map(|((option, effect), places)| {
            let places = Vec::from_iter(places).join(", ");
            format!("| {places} | `{option}` | {effect} |\n")
        }));
        rows.sort();
        let table = format!(
            "| under | option | drops |\n| --- | --- | --- |\n{}",
            rows.concat()
        );
        compare_paragraph(
            "docs/reference/guarantees.md",
            "| under | option | drops |",
            &table,
        );
    }

    /// What shows that Weir refuses a feature.
    enum Refusal {
        /// `weir check` refuses a pipeline with this key and value, and names the third text.
        Check(&'static str, &'static str, &'static str),
        /// A test with a server expects the refusal: its file in `tests/tests`, and its name.
        Test(&'static str, &'static str),
    }
    use Refusal::{Check, Test};

    #[rustfmt::skip]
    const UNSUPPORTED: &[(&str, &[(&str, Refusal)])] = &[
        ("Processing", &[
            ("SQL queries", Check("steps", "[{ sql: select 1 }]", "`sql`")),
            ("joins", Check("steps", "[{ join: other }]", "`join`")),
            ("sliding windows", Check("steps", "[{ window: { every: 1h, slide: 1m } }]", "`slide`")),
            ("session windows", Check("steps", "[{ window: { gap: 1m } }]", "`gap`")),
        ]),
        ("Sources", &[
            ("[CDC](../reference/cdc.md) without Kafka", Check("source", "{ mysql: {} }", "`mysql`")),
            ("HTTP", Check("source", "{ http: {} }", "`http`")),
            ("standard input", Check("source", "{ stdin: {} }", "`stdin`")),
            ("source plugins", Check("source", "{ plugin: mine }", "`plugin`")),
            ("Excel workbooks", Test("end_to_end/exports", "invalid_bytes_become_a_dead_letter_but_a_workbook_does_not")),
            ("the files of Iceberg, Delta or Hudi tables", Test("end_to_end/objects/parquet", "the_folder_of_a_table_is_refused_until_it_is_excluded")),
        ]),
        ("Kafka", &[
            ("Kerberos", Check("source", "{ kafka: { brokers: 'a:1', topics: [t], format: json, sasl: { mechanism: gssapi } } }", "gssapi")),
            ("`client.rack`", Check("source", "{ kafka: { brokers: 'a:1', topics: [t], format: json, client_rack: a } }", "`client_rack`")),
        ]),
        ("Targets", &[
            ("Delta Lake", Check("sinks", "{ out: { plugin: delta } }", "`delta`")),
            ("Azure storage", Check("sinks", "{ out: { plugin: azure } }", "`azure`")),
            ("upserts in Iceberg", Check("sinks", "{ out: { plugin: iceberg, config: { deleted: gone } } }", "`deleted`")),
            ("stores without conditional writes, such as [Google Cloud Storage](../reference/s3.md#supported-stores)", Test("s3_plugin/faults", "a_store_that_ignores_conditions_gets_no_record")),
            ("ClickHouse's engines outside the MergeTree family, such as Distributed", Test("deferred/on_clickhouse", "the_printed_statements_mend_a_table_and_its_views")),
            ("some [PostgreSQL tables](../../plugins/postgres/README.md#unsupported-tables)", Test("postgres_plugin/tables", "a_table_that_can_lose_or_hide_rows_is_refused_by_the_check_and_by_a_writer")),
            ("some [MySQL tables](../../plugins/mysql/README.md#unsupported-tables)", Test("mysql_plugin/refusals", "each_unsafe_table_is_named")),
        ]),
        ("The [admin server](../reference/metrics.md)", &[
            ("TLS", Check("admin", "{ listen: '127.0.0.1:1', tls: true }", "`tls`")),
            ("authentication", Check("admin", "{ listen: '127.0.0.1:1', password: a }", "`password`")),
        ]),
    ];

    fn expect(refusal: &Refusal) {
        match *refusal {
            Test(file, name) => {
                let path = crate::root().join(format!("tests/tests/{file}.rs"));
                let source = fs::read_to_string(path).unwrap();
                assert!(source.contains(&format!("fn {name}(")), "{name}");
            }
            Check(key, value, named) => {
                let mut keys = BTreeMap::from([
                    ("source", "{ generate: { records: 1 } }"),
                    (
                        "sinks",
                        "{ out: { plugin: file, config: { directory: out } } }",
                    ),
                ]);
                keys.insert(key, value);
                let mut config = "ledger: sqlite://weir.db\n".to_owned();
                config.extend(keys.remove("admin").map(|it| format!("admin: {it}\n")));
                config += "pipelines:\n  orders:\n";
                config.extend(keys.iter().map(|(key, it)| format!("    {key}: {it}\n")));
                let folder = tempfile::tempdir().unwrap();
                fs::write(folder.path().join("weir.yaml"), &config).unwrap();
                let (text, ..) = weir(folder.path(), &["check", "--json"]);
                let report: Value = serde_json::from_str(&text).unwrap();
                let mut errors = report["errors"].as_array().unwrap().iter();
                let is_named = |error: &Value| error["message"].as_str().unwrap().contains(named);
                assert!(errors.any(is_named), "{config}{text}");
            }
        }
    }

    #[test]
    fn each_feature_that_the_manual_calls_unsupported_is_refused() {
        let mut list = String::new();
        for (area, features) in UNSUPPORTED {
            features.iter().for_each(|(_, refusal)| expect(refusal));
            let names = Vec::from_iter(features.iter().map(|(name, _)| *name));
            list += &wrap(&format!("* **{area}:** {}.", names.join("; ")), "  ");
            list += "\n";
        }
        compare_paragraph("docs/start/is-weir-for-you.md", "* **Processing:**", &list);
    }
}
