//! A target loses what was decided: exactly that is filled again, or a coded stop names what can no
//! longer be read.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;

use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_tests::compare::Records;
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{Host, HostEnd, eventually, weir};
use weir_tests::letters::{self, cut_off, garbled, poisoned};
use weir_tests::pipeline::{Orders, letters_into_doris};
use weir_tests::project::Project;
use weir_tests::{orders, paths};

use crate::end_to_end::fixture::{assert_shown_once, orders_config};
use crate::end_to_end::letters::write_orders;

/// Records of the input: many epochs.
const RECORDS: u64 = 60_000;
/// Small epochs. Each ends at a batch boundary after this many records.
const CHECKPOINT: &str = "interval: 1m, records: 1000";

/// A pipeline from a file of orders, whose host is gone after it has decided epochs that Doris then
/// lost.
struct Lost {
    project: Project,
    emulator: Emulator,
    config: PathBuf,
    input: PathBuf,
    text: Vec<u8>,
}

impl Lost {
    /// The host goes away when that many epochs are decided, of an input of that many records.
    async fn new(records: u64, epochs: usize) -> Self {
        let project = Project::default();
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_table("shop", "orders", ORDERS_COLUMNS)
            .await;
        let text = orders::lines(records).await;
        let input = project.write("orders.jsonl", &text);
        let source = "file: { path: orders.jsonl, format: json, follow: false }";
        let config = orders_config(&project, &emulator, source, CHECKPOINT);
        let this = Self {
            project,
            emulator,
            config,
            input,
            text,
        };

        // Doris shows none of them.
        this.emulator.fail_commits(true).await;
        let mut host = Host::start(&this.config, &[]);
        eventually("epochs are decided", async || {
            this.project.epochs("orders").len() == epochs
        })
        .await;
        eventually("the files show the first", async || {
            !this.file_names().is_empty()
        })
        .await;
        assert!(host.kill().await);
        this.emulator.forget_prepared().await;
        this.emulator.fail_commits(false).await;
        this
    }

    fn out(&self) -> PathBuf {
        self.project.join("out")
    }

    fn file_names(&self) -> BTreeSet<OsString> {
        std::fs::read_dir(self.out())
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .filter(|name| !name.as_encoded_bytes().starts_with(b"."))
            .collect()
    }

    /// How many records the first epoch has.
    fn first_epoch(&self) -> usize {
        usize::try_from(
            self.project.epochs("orders")[0]["records"]
                .as_u64()
                .unwrap(),
        )
        .unwrap()
    }

    async fn run(&self) -> HostEnd {
        Host::start(&self.config, &[]).wait().await
    }

    async fn assert_exactly_once(&self) {
        let mut read = Records::default();
        read.add_lines(&self.text[..]);
        assert_shown_once(&read, &self.emulator, &self.out()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_doris_lost_while_the_host_was_down_is_filled_anew_and_the_files_see_nothing_of_it() {
    let lost = Lost::new(RECORDS, 2).await;
    let before = lost.file_names();
    let end = lost.run().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    lost.assert_exactly_once().await;
    assert!(
        before.is_subset(&lost.file_names()),
        "a file of the other sink was touched"
    );
    let labels = lost.emulator.visible_labels().await;
    assert_eq!(
        labels.iter().filter(|label| label.ends_with("-a2")).count(),
        2,
        "two handles were lost"
    );
}

/// Everything in one epoch, and records that are cut when they are this long.
const FILES: &str =
    "file: { path: in/*.jsonl, format: json, validate: true, max_record_bytes: 1KiB }";

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_that_doris_lost_while_the_host_was_down_are_rebuilt_word_for_word() {
    const RECORDS: u64 = 300;
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    for database in ["control", "shop"] {
        emulator
            .create_strict_table(database, "orders", ORDERS_COLUMNS)
            .await;
        letters::create_table(&emulator, database, "letters").await;
    }
    project.folder("in");
    let others = [
        (0, poisoned(0)),
        (100, cut_off(100)),
        (150, garbled(150)),
        (200, vec![b'1'; 5_000]),
        (RECORDS, poisoned(RECORDS)),
    ];
    let read = write_orders(&project.join("in/a.jsonl"), RECORDS, &others.clone().into()).await;
    let config = |database: &str| {
        let out = project.join("out");
        if out.exists() {
            std::fs::rename(&out, project.join("aside")).unwrap();
        }
        project.folder("out");
        project.folder(database);
        let dead_letter = letters_into_doris(&emulator, database, "letters");
        let orders = Orders {
            database,
            dead_letter: Some(&dead_letter),
            ..Orders::new(FILES, "interval: 1h")
        };
        project.config_with(
            &format!("ledger: sqlite://{database}/weir.db"),
            &paths::plugins(),
            &orders.yaml(&emulator),
        )
    };

    // The same input and nothing lost.
    let end = Host::start(&config("control"), &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let mut expected = letters::in_doris(&emulator, "control", "letters").await;
    assert_eq!(expected.len(), others.len());

    let config = config("shop");
    emulator.fail_commits(true).await;
    let mut host = Host::start(&config, &[]);
    eventually("the epoch is decided", async || {
        !project.epochs("orders").is_empty()
    })
    .await;
    assert!(host.kill().await);
    emulator.forget_prepared().await;
    emulator.fail_commits(false).await;
    assert_eq!(letters::in_doris(&emulator, "shop", "letters").await, []);
    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    // The words of Doris name the load that it refused, so they are those of the decision.
    let handles = project.epochs("orders")[0]["handles"]
        .as_array()
        .unwrap()
        .clone();
    let facts = handles
        .iter()
        .find(|handle| handle["sink"] == DEAD_LETTER_SINK)
        .unwrap()["dead_letters"]
        .as_array()
        .unwrap();
    for (letter, fact) in expected.iter_mut().zip(facts) {
        assert_eq!(
            (&letter.0["split"], &letter.0["record"]),
            (&fact["split"], &fact["record"])
        );
        letter.0["refusals"][0]["reason"] = fact["refusals"][0]["reason"].clone();
    }
    assert_eq!(
        letters::in_doris(&emulator, "shop", "letters").await,
        expected
    );
    let replaced = handles
        .iter()
        .filter(|handle| !handle["replaced_by"].is_null())
        .map(|handle| handle["sink"].as_str().unwrap());
    assert_eq!(
        replaced.collect::<BTreeSet<_>>(),
        [DEAD_LETTER_SINK, "doris"].into()
    );
    let mut doris = read.same_hashes();
    emulator.add_visible("shop", "orders", &mut doris).await;
    assert_eq!(read.compare(&doris).duplicated, 0);
    assert_eq!((doris.len(), emulator.unfinished().await), (RECORDS, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_aborted_by_hand_while_the_host_runs_is_filled_anew_and_raised_as_a_warning()
{
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    let config = orders_config(
        &project,
        &emulator,
        &format!("generate: {{ records: {RECORDS} }}"),
        CHECKPOINT,
    );
    emulator.fail_commits(true).await;
    let host = Host::start(&config, &[]);
    eventually("an epoch is decided", async || {
        !project.epochs("orders").is_empty()
    })
    .await;
    emulator.abort_prepared_by_hand("shop", |_| true).await;
    emulator.fail_commits(false).await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(
        end.log
            .contains("although the transaction had not yet expired"),
        "{}",
        end.log
    );
    assert_shown_once(
        &crate::end_to_end::fixture::generated_orders(RECORDS).await,
        &emulator,
        &project.join("out"),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_that_is_gone_is_a_coded_stop_that_names_it_and_goes_on_when_it_is_back() {
    // One epoch holds the whole file, so nothing else asks for it.
    let lost = Lost::new(500, 1).await;
    // Further away than a rotation would move it.
    let aside = lost.project.folder("far/away").join("kept");
    std::fs::rename(&lost.input, &aside).unwrap();
    lost.project.write("orders.jsonl", "");
    let end = lost.run().await;
    assert_ne!(end.code, Some(0), "{}", end.log);
    assert!(
        end.log.contains("range-gone") && end.log.contains("500 records of"),
        "{}",
        end.log
    );

    std::fs::rename(&aside, &lost.input).unwrap();
    let end = lost.run().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    lost.assert_exactly_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_whose_bytes_changed_is_a_coded_stop_that_names_it_and_goes_on_when_it_is_mended() {
    let lost = Lost::new(RECORDS, 2).await;
    let first_epoch = lost.first_epoch();
    for changed in [first_epoch, first_epoch / 2].map(|records| last_digit_of(&lost.text, records))
    {
        overwrite(&lost.input, changed, b'9');
        let end = lost.run().await;
        assert_ne!(end.code, Some(0), "{}", end.log);
        assert!(
            end.log.contains("range-changed")
                && end.log.contains(&format!("{first_epoch} records of")),
            "{}",
            end.log
        );
        overwrite(&lost.input, changed, lost.text[changed]);
    }
    let end = lost.run().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    lost.assert_exactly_once().await;
}

/// The last digit of some records that is not a nine.
fn last_digit_of(text: &[u8], records: usize) -> usize {
    let ends = text
        .iter()
        .enumerate()
        .filter(|(_, byte)| **byte == b'\n')
        .map(|(at, _)| at);
    let end = ends.take(records).last().unwrap();
    text[..end]
        .iter()
        .rposition(|byte| byte.is_ascii_digit() && *byte != b'9')
        .unwrap()
}

/// Changes one byte in place: the file stays the same file.
fn overwrite(path: &PathBuf, at: usize, byte: u8) {
    use std::os::unix::fs::FileExt as _;
    std::fs::File::options()
        .write(true)
        .open(path)
        .unwrap()
        .write_all_at(&[byte], at as u64)
        .unwrap();
}

/// Its target cannot tell what became of it, holds it prepared, and commits nothing of it. A person
/// says that it is lost.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_person_found_lost_does_not_stay_prepared_for_ever() {
    let project = Project::default();
    project.folder("out");
    let config = |abuse: &str| {
        let sink = format!(
            "{{ plugin: unruly, config: {{ directory: /out, {abuse} }}, grant: {{ folders: {{ \
             /out: ./out }} }} }}"
        );
        project.config(
            &paths::test_guests(),
            &format!(
                "orders:\n  source: {{ generate: {{ records: 500 }} }}\n  sinks: {{ out: {sink} \
                 }}\n"
            ),
        )
    };
    let names = |ending: &str| {
        let names = std::fs::read_dir(project.join("out"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.ends_with(ending)).count()
    };
    let end = Host::start(&config("abuse: verdict, in: commit, verdict: unknown"), &[])
        .wait()
        .await;
    assert!(
        end.log.contains("error[transaction-unknown]"),
        "{}",
        end.log
    );
    let config = config("abuse: fail, in: commit, kind: refused, times: 4");
    let owed = weir(&config, &["transactions", "orders", "--json"])
        .await
        .json();
    let label = owed["transactions"][0]["label"]
        .as_str()
        .unwrap()
        .to_owned();
    let told = weir(
        &config,
        &["resolve", "orders", &label, "--as", "lost", "--yes"],
    )
    .await;
    assert_eq!(
        (told.code, names(".data"), names(".part")),
        (Some(0), 0, 1),
        "{told:?}"
    );
    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(
        (end.code, names(".data"), names(".part")),
        (Some(0), 1, 0),
        "{}",
        end.log
    );
}
