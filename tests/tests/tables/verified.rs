//! The sinks that apply changes pass `weir verify` with a key. Each creates its table.

use serde_json::json;
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::soak::size;

use super::target::{Kind, Target};
use crate::conformance::verification::{HISTORIES, table_cases, verify};

/// Builds a query for all columns that the table has now, and runs it.
const ROWS_OF_MYSQL: &str = "
    set group_concat_max_len = 100000;
    select ifnull(concat('select json_object(', group_concat(quote(column_name), ', ',
        case when data_type like '%blob' then 'to_base64(`' when data_type = 'float' then \
                             'concat(`' else '(`' end, column_name, '`)'),
        ') from t'), 'do 0')
    into @query from information_schema.columns where table_schema = database() and table_name = \
                             't';
    prepare reading from @query; execute reading";

/// `refusal` is a statement after which the table refuses a negative quantity. Unless the run
/// `is_whole`, it has only the cases about tables.
async fn check(kind: Kind, types: &str, refusal: Option<&str>, is_whole: bool) {
    let project = Project::default();
    let target = kind.open(&project);
    let sink =
        target.sink(&json!({ "mode": "upsert", "deleted": "__deleted", "version": "__version" }));
    let (plugin, entry) = sink
        .trim_start_matches("plugin: ")
        .split_once(", ")
        .unwrap();
    let refused = if refusal.is_some() { "-1" } else { "many" };
    // A table sink reads its rows back by itself.
    let (plugin, read) = match kind {
        Kind::Example(language) => {
            let file = paths::guests().join(format!("postgres-{language}.wasm"));
            (file.display().to_string(), String::new())
        }
        _ => (plugin.to_owned(), format!("read: {:?}", read(&target))),
    };
    let config = format!(
        "{{ {entry}, types: {types}, version: __version, refused: {{ quantity: {refused} }}, {read} }}"
    );
    let config = project.write("verify.yaml", config);
    let run = async |only: &[String]| {
        let mut arguments = vec![&*plugin, "--config", config.to_str().unwrap(), "--json"];
        arguments.extend(only.iter().flat_map(|case| ["--only", case]));
        let run = verify(&arguments).await;
        assert_eq!(
            (run.cases("failed"), run.code),
            (vec![], Some(0)),
            "{run:#?}"
        );
        run
    };
    run(&["a-copy-replaces-the-row-of-a-key".to_owned()]).await;
    refusal.inspect(|statement| target.run(statement));
    let mut cases = table_cases().await;
    cases.retain(|case| case.starts_with("a-table-"));
    cases.push(HISTORIES.to_owned());
    let run = run(if is_whole { &[] } else { &cases }).await;
    assert!(
        cases.iter().all(|case| run.cases("passed").contains(case)),
        "{run:#?}"
    );
    let gaps = run.not_checked();
    assert!(
        !gaps.iter().any(|what| what.starts_with("keys that")
            || what.contains("new column")
            || what.contains("null")),
        "{run:#?}"
    );
    assert!(
        refusal.is_none() || !gaps.iter().any(|what| what.contains("rejects")),
        "{run:#?}"
    );
}

/// The command must also succeed before the table exists.
fn read(target: &Target) -> Vec<String> {
    let script = |name: &str| {
        paths::root()
            .join(format!("scripts/{name}.sh"))
            .display()
            .to_string()
    };
    let command = match target {
        Target::Doris(table) => table.read_command(),
        Target::Postgres(db) => vec![
            script("postgres"),
            "sql".into(),
            db.url.clone(),
            "-c".into(),
            "select to_json(t) from t".into(),
        ],
        Target::MySql(db) => {
            vec![
                script("mysql"),
                "sql".into(),
                db.url.clone(),
                db.name.clone(),
                "--raw".into(),
                "-e".into(),
                ROWS_OF_MYSQL.into(),
            ]
        }
        _ => panic!("it keeps a log of changes"),
    };
    ["sh", "-c", r#""$@" || true"#, "sh"]
        .map(str::to_owned)
        .into_iter()
        .chain(command)
        .collect()
}

const ONE_COLUMN: &str = "{ id: long key }";
const TWO_COLUMNS: &str = "{ shop: string key, id: int key, quantity: int }";
const CHECK: Option<&str> = Some("alter table @ add check (quantity <> -1)");

macro_rules! verified {
    ($module:ident, $kind:expr, $refusal:expr) => {
        mod $module {
            use super::*;

            #[tokio::test(flavor = "multi_thread")]
            async fn the_sink_keeps_a_copy() {
                tokio::join!(
                    check($kind, ONE_COLUMN, $refusal, size(false, true)),
                    check($kind, TWO_COLUMNS, $refusal, false)
                );
            }
        }
    };
}

verified!(on_doris, Kind::Doris, None);
verified!(on_decoupled_doris, Kind::Decoupled, None);
verified!(on_postgres, Kind::Postgres, CHECK);
verified!(on_mysql, Kind::MySql, CHECK);
verified!(in_python, Kind::Example("python"), CHECK);
verified!(in_go, Kind::Example("go"), CHECK);
