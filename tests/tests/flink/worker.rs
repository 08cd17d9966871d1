//! The worker's frames, with real plugins.

use weir_tests::host::says;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::worker::{BUSY, Worker};
use weir_tests::{letters, paths};

const COMMITTED: u64 = 0;
const ALREADY_COMMITTED: u64 = 1;
const LETTERS: [(&str, &str); 3] = [
    ("dead-letter.plugin", "file"),
    ("dead-letter.config", "{ directory: /out, prefix: dead }"),
    ("dead-letter.grant.folders./out", "letters"),
];

/// Opens a sink that writes into `out`. Later options replace earlier ones.
fn open(project: &Project, is_committer: bool, options: &[(&str, &str)]) -> Result<Worker, String> {
    for name in ["out", "letters", "plugins"] {
        project.folder(name);
    }
    for (folder, name) in [
        (paths::plugins(), "file"),
        (paths::plugins(), "doris"),
        (paths::steps(), "vrl"),
    ]
    .into_iter()
    .chain(["unruly", "append", "faithless-keyed"].map(|name| (paths::test_guests(), name)))
    {
        drop(std::os::unix::fs::symlink(
            folder.join(format!("{name}.wasm")),
            project.join(&format!("plugins/{name}.wasm")),
        ));
    }
    let base = [
        ("plugins", "plugins"),
        ("plugin", "file"),
        ("config.directory", "/out"),
        ("grant.folders./out", "out"),
        ("format", "json"),
    ];
    let mut all: std::collections::BTreeMap<_, _> = base.iter().chain(options).copied().collect();
    if all["plugin"] == "file" {
        all.insert("config.prefix", "orders");
    } else if all["plugin"] == "doris" {
        all.retain(|key, _| !key.contains("directory") && !key.contains("folders"));
    }
    let mut worker = Worker::start(project.path());
    worker
        .open(is_committer, &Vec::from_iter(all))
        .map(|_| worker)
}

fn writer(project: &Project, options: &[(&str, &str)]) -> Worker {
    let mut worker = open(project, false, options).unwrap();
    worker.begin(1).unwrap();
    worker
}

fn visible(project: &Project) -> String {
    let files = std::fs::read_dir(project.join("out"))
        .unwrap()
        .map(|entry| entry.unwrap());
    let data = files.filter(|file| {
        file.file_name()
            .to_str()
            .is_some_and(|name| !name.starts_with('.') && !name.starts_with("events-"))
    });
    data.map(|file| std::fs::read_to_string(file.path()).unwrap())
        .collect()
}

fn commit_all(worker: &mut Worker) {
    for prepared in worker.precommit().unwrap() {
        assert_eq!(worker.commit(1, &prepared), Ok(COMMITTED));
    }
}

#[test]
fn another_process_commits_or_aborts_what_a_killed_writer_has_prepared() {
    let project = Project::default();
    let mut first = writer(&project, &[]);
    assert_eq!(first.write(None, &[Some("1"), Some("2")]), Ok((2, 0)));
    let prepared = first.precommit().unwrap().remove(0);
    first.begin(2).unwrap();
    assert!(
        first.precommit().unwrap().is_empty(),
        "an epoch without records has no transaction"
    );
    first.begin(3).unwrap();
    first.write(None, &[Some("3")]).unwrap();
    let undecided = first.precommit().unwrap().remove(0);
    drop(first);
    assert_eq!((visible(&project).as_str(), prepared.records), ("", 2));

    let mut committer = open(&project, true, &[]).unwrap();
    assert_eq!(
        [
            committer.commit(1, &prepared),
            committer.commit(1, &prepared)
        ],
        [Ok(COMMITTED), Ok(ALREADY_COMMITTED)]
    );
    committer.abort(3).unwrap();
    assert!(committer.commit(3, &undecided).unwrap() > ALREADY_COMMITTED);
    says(
        &committer.abort(1).unwrap_err(),
        &["plugin-conflict (abort)"],
    );
    says(
        &committer
            .commit(
                1,
                &weir_tests::worker::Prepared {
                    format: "other".to_owned(),
                    ..prepared
                },
            )
            .unwrap_err(),
        &["handle-format"],
    );
    assert_eq!(visible(&project), "1\n2\n");
}

#[test]
fn kafka_records_are_decoded_and_stepped_and_each_ends_in_one_place() {
    let yaml = "{ kafka: { brokers: ['k:1'], format: json, tombstones: skip, metadata: { topic: \
                t, offset: o } }, steps: [{ filter: '.n != 2' }, { map: '.n = int!(.n)' }] }";
    let values = [
        Some("{\"n\":\n1}"),
        Some(r#"{"n":2}"#),
        None,
        Some("broken"),
        Some(r#"{"n":"x"}"#),
        Some(r#"{"n":6}"#),
    ];
    for (drops, expected) in [("false", vec!["broken", r#"{"n":"x"}"#]), ("true", vec![])] {
        let project = Project::default();
        let mut worker = writer(
            &project,
            &[&LETTERS[..], &[("yaml", yaml), ("drop-unreadable", drops)]].concat(),
        );
        assert_eq!(
            worker.write(Some(10), &values),
            Ok((2, expected.len() as u64))
        );
        commit_all(&mut worker);
        assert_eq!(
            visible(&project),
            "{\"n\":1,\"o\":10,\"t\":\"shop\"}\n{\"n\":6,\"o\":15,\"t\":\"shop\"}\n"
        );
        let letters = letters::visible_in_folder(&project.join("letters"));
        assert_eq!(
            letters
                .iter()
                .map(|letter| String::from_utf8(letter.value()).unwrap())
                .collect::<Vec<_>>(),
            expected
        );
        letters.iter().skip(1).for_each(|letter| {
            says(
                letter.reason(),
                &["record 14 of topic shop, partition 3", "step 2 (map)"],
            )
        });
    }
}

#[test]
fn batches_are_cut_for_the_sink_and_its_rejections_become_dead_letters_up_to_the_limit() {
    let project = Project::default();
    let sink = [
        ("plugin", "unruly"),
        ("config.abuse", "reject-last"),
        ("config.profile.max_batch_records", "2"),
    ];
    let small = [
        ("config.profile.max_batch_bytes", "8"),
        ("dead-letter.stop-after", "3"),
    ];
    let mut worker = writer(&project, &[&LETTERS[..], &sink, &small].concat());
    assert_eq!(
        worker.write(None, &["1", "2", "123456789", "4", "5"].map(Some)),
        Ok((2, 3))
    );
    commit_all(&mut worker);
    assert_eq!(visible(&project), "1\n4\n");
    let letters = letters::visible_in_folder(&project.join("letters"));
    assert_eq!(
        letters
            .iter()
            .map(|letter| (letter.record(), letter.refused_by("out")))
            .collect::<Vec<_>>(),
        [1, 2, 4].map(|n| (n, true))
    );
    worker.begin(2).unwrap();
    says(
        &worker.write(None, &[Some("6")]).unwrap_err(),
        &["dead-letter-threshold"],
    );
}

#[test]
fn nothing_is_prepared_after_a_failed_batch_or_an_abort() {
    for (abuse, error) in [
        ("reject-last", "record-rejected"),
        ("trap", "plugin-trap (invoke)"),
    ] {
        let project = Project::default();
        let mut worker = writer(
            &project,
            &[
                ("plugin", "unruly"),
                ("config.abuse", abuse),
                ("config.times", "1"),
            ],
        );
        for _ in 0..2 {
            says(
                &worker.write(None, &[Some("1"), Some("2")]).unwrap_err(),
                &[error],
            );
        }
        says(&worker.precommit().unwrap_err(), &[error]);
        worker.abort(1).unwrap();
    }
    let project = Project::default();
    let mut worker = writer(&project, &[]);
    worker.write(None, &[Some("1")]).unwrap();
    worker.abort(1).unwrap();
    says(&worker.precommit().unwrap_err(), &["was aborted"]);
}

/// Opens the built-in `http` sink, without a grant, and with parts of two records.
fn open_deferred(project: &Project, webhook: &Webhook, delivery: &str) -> Result<Worker, String> {
    let (mut worker, url) = (Worker::start(project.path()), webhook.url("/orders"));
    let target = [("config.url", url.as_str())];
    let sink = [
        ("plugin", "http"),
        ("config.accept_duplicates", "true"),
        ("config.max_records", "2"),
        ("format", "json"),
        ("delivery", delivery),
    ];
    worker
        .open(false, &[&sink[..], &target].concat())
        .map(|_| worker)
}

#[test]
fn a_deferred_sink_repeats_a_part_under_its_key_and_has_sent_all_before_it_prepares() {
    let (project, webhook) = (Project::default(), Webhook::start());
    webhook.reply(|number, _| {
        if number == 2 {
            Reply::DropAnswer
        } else {
            Reply::Accept
        }
    });
    let mut worker = open_deferred(&project, &webhook, "at-least-once").unwrap();
    // Equal records, so only the keys keep the target from dropping a part.
    for epoch in 1..=2 {
        worker.begin(epoch).unwrap();
        for count in [3, 2] {
            assert_eq!(
                worker.write(None, &vec![Some("7"); count]),
                Ok((count as u64, 0))
            );
        }
        let prepared = worker.precommit().unwrap().remove(0);
        assert_eq!((webhook.count(), prepared.records), (5 * epoch, 5));
        assert_eq!(worker.commit(epoch, &prepared), Ok(COMMITTED));
    }
    let records: Vec<usize> = webhook
        .requests()
        .iter()
        .map(|request| request.lines().count())
        .collect();
    assert_eq!(records, [2, 2, 2, 1, 2, 2, 1]);
}

#[test]
fn a_deferred_sink_under_at_least_once_prepares_nothing_after_a_refused_part() {
    let (project, webhook) = (Project::default(), Webhook::start());
    webhook.reply(|_, _| Reply::status(422, "no such product"));
    let mut worker = open_deferred(&project, &webhook, "at-least-once").unwrap();
    worker.begin(1).unwrap();
    says(
        &worker.write(None, &["1", "2", "3"].map(Some)).unwrap_err(),
        &[
            "plugin-bad-data (send)",
            "no such product",
            "lower the sink's size limits",
        ],
    );
    says(&worker.precommit().unwrap_err(), &["no such product"]);
    assert_eq!(webhook.requests().len(), 1);
}

#[test]
fn a_wrong_count_is_refused_and_a_crashed_committer_is_replaced() {
    let unruly = |abuse, call| {
        [
            ("plugin", "unruly"),
            ("config.abuse", abuse),
            ("config.in", call),
            ("config.times", "1"),
        ]
    };
    let (first, second) = (Project::default(), Project::default());
    let mut worker = writer(&first, &unruly("wrong-records", "precommit"));
    worker.write(None, &[Some("1")]).unwrap();
    says(&worker.precommit().unwrap_err(), &["prepared-wrong"]);

    let mut worker = writer(&second, &unruly("trap", "commit"));
    worker.write(None, &[Some("1")]).unwrap();
    let prepared = worker.precommit().unwrap().remove(0);
    says(
        &worker.commit(1, &prepared).unwrap_err(),
        &["plugin-trap (commit)"],
    );
    assert_eq!(worker.commit(1, &prepared), Ok(COMMITTED));
}

#[test]
fn a_worker_shows_that_it_is_busy_and_ends_within_a_call_when_its_pipe_closes() {
    let project = Project::default();
    let options = [
        ("plugin", "unruly"),
        ("config.abuse", "wait-pollable"),
        ("config.in", "precommit"),
        ("limits.call", "1h"),
    ];
    let mut worker = writer(&project, &options);
    worker.write(None, &[Some("1")]).unwrap();
    worker.send(5, &[]);
    assert_eq!(worker.receive().0, BUSY);
    // Waiting closes its stdin.
    assert_eq!(worker.child.wait().unwrap().code(), Some(0));
}

#[test]
fn a_wrong_option_gives_one_error_that_names_it_and_no_secret() {
    let cases: [(&[(&str, &str)], &str); 9] = [
        (
            &[("sha256", &"ab".repeat(32))],
            "plugin-digest (): option `sha256`",
        ),
        (
            &[("plugin", "fiel")],
            "config-plugin-missing (): option `plugin`",
        ),
        (
            &[("config.prefx", "a")],
            "config-plugin-refuses (): option `config.prefx`",
        ),
        (&[("limits.call", "soon")], "option `limits.call`"),
        (
            &[("grant.folders./out", "${WEIR_NOT_SET}")],
            "config-missing-variable",
        ),
        (
            &[("grant.tcp", "db://me:hunter2-secret@db")],
            "config-bad-grant",
        ),
        (&[("delivery", "at-most-once")], "config-not-on-flink"),
        (&[("plugin", "append")], "config-guarantee"),
        (
            &[("plugin", "faithless-keyed")],
            "stores records under their ids",
        ),
    ];
    for (options, expected) in cases {
        let error = open(&Project::default(), false, options).unwrap_err();
        assert!(
            error.contains(expected) && error.lines().count() == 1 && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[test]
fn a_copy_that_could_miss_a_migration_is_refused_until_that_is_accepted() {
    let yaml = "{ kafka: { brokers: ['k:1'], format: connect-json, changes: debezium }, config: { \
                fe: ['http://127.0.0.1:1'], database: shop, table: t, user: root }, grant: { \
                http: ['127.0.0.1:1'] } }";
    let options = [
        ("plugin", "doris"),
        ("yaml", yaml),
        ("on-migration", "continue"),
    ];
    let error = open(&Project::default(), true, &options[..2]).unwrap_err();
    says(&error, &["config-not-on-flink", "`on_migration: continue`"]);
    let error = open(&Project::default(), true, &options).err();
    assert!(!format!("{error:?}").contains("config-"), "{error:?}");
}

#[test]
fn another_protocol_or_a_request_out_of_order_ends_the_worker() {
    let project = Project::default();
    for (kind, fields, expected) in [
        (1, &[9, 0, 0, 0][..], "speaks protocol 9"),
        (5, &[], "must be HELLO"),
        (1, &[1], "within a field"),
    ] {
        let mut worker = Worker::start(project.path());
        says(
            &worker.ask(kind, fields).unwrap_err(),
            &["worker-protocol", expected],
        );
        assert_eq!(worker.child.wait().unwrap().code(), Some(2));
    }
}

#[test]
fn a_plugin_from_a_file_gets_no_grant_by_itself() {
    let (project, plugins) = (Project::default(), paths::plugins());
    let options = [
        ("plugins", plugins.to_str().unwrap()),
        ("plugin", "file"),
        ("config.directory", "/tmp"),
        ("config.prefix", "a"),
        ("format", "json"),
    ];
    says(
        &Worker::start(project.path())
            .open(false, &options)
            .err()
            .unwrap(),
        &["config-grant-missing"],
    );
}
