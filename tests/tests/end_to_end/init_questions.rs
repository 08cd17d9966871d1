//! `weir init` asks what a file does not prove. Each test follows the flags that it prints, and
//! compares the records of the resulting pipeline with the file.

use std::fs;
use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use weir_tests::host::{PATIENCE, says, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use super::exports::zip;
use super::job::{Job, OUT};

/// A project with one pipeline from `weir init`, whose sink writes the records as lines.
struct Loaded {
    project: Project,
}

impl Loaded {
    /// Runs `weir init`. If there are `choices`, it must ask, and offer all of them at once.
    async fn new(contents: impl AsRef<[u8]>, choices: &[&str]) -> Self {
        let project = Project::default();
        project.folder("in");
        project.write("in/1", contents.as_ref());
        let config = project.join("weir.yaml");
        let [from, to] = [("", "in/*"), ("parquet:", "out")]
            .map(|(scheme, path)| format!("{scheme}{}", project.join(path).display()));
        let mut arguments = vec!["init", "--from", &from, "--to", &to, "--name", "t"];
        if !choices.is_empty() {
            let asked = weir(&config, &arguments).await;
            says(
                &asked.stderr.replace('\'', ""),
                &[&["init-question"], choices].concat(),
            );
            assert!(asked.code == Some(8) && !config.exists(), "{asked:?}");
            arguments.extend(choices.iter().flat_map(|choice| choice.split(' ')));
        }
        let end = weir(&config, &arguments).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        Self { project }
    }

    /// The records that the source yields, as the rows of a CSV file.
    async fn rows(&self, exit_code: i32) -> (Vec<String>, String) {
        let path = self.project.join("weir.yaml");
        let text = fs::read_to_string(&path).unwrap();
        if let Some((source, _)) = text.split_once("    types:") {
            let sink = |folder: &str| {
                self.project.folder(folder);
                format!("{{ plugin: file, config: {{ directory: ./{folder}, prefix: t }} }}")
            };
            let dead = match text.contains("dead_letter") {
                true => format!("    dead_letter: {}\n", sink("dead")),
                false => String::new(),
            };
            let text = format!("{source}    sinks: {{ out: {} }}\n{dead}", sink("rows"));
            fs::write(&path, text).unwrap();
        }
        let log = self.project.run(exit_code).await;
        let mut rows = Vec::new();
        let mut headers = std::collections::BTreeSet::new();
        for file in fs::read_dir(self.project.join("rows")).unwrap().flatten() {
            if !file.file_name().to_string_lossy().starts_with('.') {
                let text = fs::read_to_string(file.path()).unwrap();
                let mut lines = text.lines().map(str::to_owned);
                headers.extend(lines.next());
                rows.extend(lines);
            }
        }
        rows.extend(headers);
        rows.sort();
        (rows, log)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_printed_choice_gives_its_table() {
    let months = zip(&[
        ("a.csv", b"id,v\n1,2\n".to_vec()),
        ("b.csv", b"v,id\n4,3\n".to_vec()),
    ]);
    Loaded::new(months, &[]).await;
    let mixed = zip(&[
        ("a.csv", b"id,v\n1,2\n".to_vec()),
        ("b.txt", b"Note\n".to_vec()),
    ]);
    let total = b"name,n\nA,1\nB,2\nTotal,3\n";
    let balances = b"day;text;n\n;Opening balance;9\n1;a;2\n;;\n2;b;3\n;Subtotal;5\n3;c;4\n";
    for (contents, choices, expected) in [
        (
            &b"2026-03-01,,2.50\n2026-03-14,9.00,\n"[..],
            &[][..],
            "2026-03-01,\\N,2.50|2026-03-14,9.00,\\N|column_1,column_2,column_3",
        ),
        (
            b"Ada,Bern\nEva,Oslo\n",
            &["--header-rows 0"],
            "Ada,Bern|Eva,Oslo|column_1,column_2",
        ),
        (
            b"who,town\nEva,Oslo\n",
            &["--header-rows 1"],
            "Eva,Oslo|who,town",
        ),
        (
            b"time,heat\ns,K\n1,2.5\n2,3.5\n",
            &["--header-rows 2"],
            "1,2.5|2,3.5|time,heat",
        ),
        (
            b"name;b,c\nx;y,z\n",
            &["--separator semicolon"],
            "name,b_c|x,\"y,z\"",
        ),
        (
            balances,
            &["--summary-rows skip"],
            "1,a,2|2,b,3|3,c,4|day,text,n",
        ),
        (
            balances,
            &["--summary-rows load"],
            "1,a,2|2,b,3|3,c,4|\\N,Opening balance,9|\\N,Subtotal,5|day,text,n",
        ),
        (
            b"id,name\nA,x\nid,name\nB,y\n",
            &["--summary-rows skip"],
            "A,x|B,y|id,name",
        ),
        (b"id,v\n,\n1,2\n\n,\n1,2\n", &[], "1,2|1,2|id,v"),
        (b"id,day\n1,01/02/2026\n", &[], "1,01/02/2026|id,day"),
        (
            b"id,day\n1,01/02/2026\nEnd\n",
            &["--footer skip", "--date-order dmy"],
            "1,01/02/2026|id,day",
        ),
        (total, &["--footer skip"], "A,1|B,2|name,n"),
        (total, &["--footer load"], "A,1|B,2|Total,3|name,n"),
        (
            b"id,v,w\n1,2,3\n4,5\n6,7,8\n",
            &["--dead-letters"],
            "1,2,3|6,7,8|id,v,w",
        ),
        (
            b"id,v\n1,\xa35\n2,\xa36\nEnd\n",
            &["--encoding windows-1252", "--footer skip"],
            "1,£5|2,£6|id,v",
        ),
        (b"i\0d\0\n\x001\0\n\0", &["--encoding utf-16le"], "1|id"),
        (b"id,v\n1,\"a\"\n2,NULL\n", &[], "1,\"a\"|2,\\N|id,v"),
        (&mixed, &["--members=*.csv"], "1,2|id,v"),
    ] {
        let (rows, _) = Loaded::new(contents, choices).await.rows(0).await;
        assert_eq!(rows.join("|"), expected, "{choices:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_counts_the_lines_that_it_skips_and_a_later_total_is_no_record() {
    let loaded = Loaded::new(
        "Report\nname,a,b\nA,1,2\nB,2,3\nTotal,3,5\n",
        &["--footer skip"],
    )
    .await;
    loaded
        .project
        .write("in/2", "Report\nname,a,b\nC,7,8\n\"Total\",\"1,007\",8");
    let (rows, log) = loaded.rows(0).await;
    assert_eq!(rows, ["A,1,2", "B,2,3", "C,7,8", "name,a,b"]);
    says(&log, &["3 records read, 4 other lines skipped"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sender_may_change_the_encoding_in_both_directions() {
    let legacy = |row: &str| [b"id,gr\xfcn\n", row.as_bytes(), b",\xa3\n"].concat();
    let loaded = Loaded::new(legacy("1"), &["--encoding windows-1252"]).await;
    let edit = |from: &str, to: &str| {
        let text = fs::read_to_string(loaded.project.join("weir.yaml")).unwrap();
        loaded.project.write("weir.yaml", text.replace(from, to));
    };
    loaded.rows(0).await;
    loaded.project.write("in/2", "id,grün\n2,£\n");
    says(&loaded.rows(5).await.1, &["Remove `encoding`"]);
    edit(" encoding:", " # encoding:");
    loaded.rows(0).await;

    loaded.project.write("in/3", legacy("3"));
    says(&loaded.rows(5).await.1, &["Set the source's `encoding`"]);
    edit(" # encoding:", " encoding:");
    assert_eq!(loaded.rows(0).await.0, ["1,£", "2,£", "3,£", "id,grün"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_a_terminal_the_user_picks_each_reading_by_its_number() {
    let command = format!(
        "{} init --from in.csv --to parquet:out --name t",
        paths::binary("weir").display()
    );
    for (typed, expected) in [
        (
            "x\n1\n2\n1\n",
            Some(["n: long", "day: date", "date_order: dmy"]),
        ),
        (
            "1\n1\n2\n",
            Some(["decimal_mark: point", "day: date", "date_order: mdy"]),
        ),
        ("1\n3\n3\n", Some(["n: string", "day: string", "footer"])),
        ("1\n\n", None),
    ] {
        let project = Project::default();
        project.write("in.csv", "n;day\n950;01/02/2026\n1.200;03/04/2026\nEnd\n");
        let mut terminal = tokio::process::Command::new("script")
            .args(["-qec", &command, "/dev/null"])
            .current_dir(project.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut keyboard = terminal.stdin.take().unwrap();
        keyboard.write_all(typed.as_bytes()).await.unwrap();
        let end = tokio::time::timeout(PATIENCE, terminal.wait_with_output());
        let end = end.await.unwrap().unwrap();
        let shown = String::from_utf8_lossy(&end.stdout);
        says(
            &shown,
            &[
                "| End",
                "| n: 1.200",
                "| day: 01/02/2026",
                "2) --decimal-mark comma",
            ],
        );
        let config = fs::read_to_string(project.join("weir.yaml"));
        match expected {
            Some(keys) => says(&config.expect(&shown), &keys),
            None => assert!(config.is_err() && end.status.code() == Some(8), "{shown}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_beside_a_footer_loses_no_record_and_delivers_no_total() {
    // The first epoch ends before a record that matches `footer`, and the second before the footer.
    let numbered = |ids: std::ops::Range<u32>| String::from_iter(ids.map(|id| format!("{id},x\n")));
    let rows = numbered(0..10) + "Total,SA\n" + &numbered(11..20);
    let source = "file: { path: 'in/*', format: csv, footer: ['Total,*', End] }";
    for point in [
        "ledger.decide.before",
        "ledger.decide.after",
        "sink.commit.after",
    ] {
        for pass in 1..=2 {
            let job = Job::new(source, OUT, "");
            job.write("in/a", format!("id,v\n{rows}Total,20\nEnd"));
            job.project.crash_at(&format!("{point}:{pass}")).await;
            job.delivers(&rows).await;
            job.write("in/b", "id,v\n20,x\nTotal,1\n");
            job.delivers(&format!("{rows}20,x\n")).await;
        }
    }
}
