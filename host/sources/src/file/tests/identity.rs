//! Files keep their identity through ordinary life: renamed, copied, restored, compressed, written
//! again.

use std::fs::{File, FileTimes};

use super::*;

/// A folder whose `app.log` is followed.
fn log(timeouts: ScanTimeouts) -> Folder {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.config.path = "app.log".into();
    folder.state.timeouts = timeouts;
    folder
}

impl Folder {
    /// Runs one process, which reads all available records, decides them, and ends.
    async fn day(&mut self) -> Vec<String> {
        let mut run = self.start().await.unwrap();
        let mut lines = texts(&run.read(&self.known).await.unwrap());
        lines.sort();
        self.decide(&run);
        self.forget(&run);
        lines
    }

    /// Compresses a file as `gzip` does.
    fn pack(&self, name: &str) {
        let packed = format!("{name}.gz");
        self.write(
            &packed,
            compressed::compress(".gz", &fs::read(self.path(name)).unwrap()),
        );
        self.copy_times(name, &packed);
        self.remove(name);
    }

    fn copy_times(&self, from: &str, to: &str) {
        let times = FileTimes::new()
            .set_modified(fs::metadata(self.path(from)).unwrap().modified().unwrap());
        File::options()
            .write(true)
            .open(self.path(to))
            .unwrap()
            .set_times(times)
            .unwrap();
    }

    /// Copies a file with its modification time, as `cp -a` does.
    fn copy(&self, from: &str, to: &str) {
        fs::copy(self.path(from), self.path(to)).unwrap();
        self.copy_times(from, to);
    }
}

#[tokio::test]
async fn what_was_written_and_compressed_while_no_host_ran_is_read() {
    let mut folder = log(ScanTimeouts::none());
    folder.write("app.log", "one\n");
    assert_eq!(folder.day().await, ["one"]);
    folder.append("app.log", "two\n");
    folder.rename("app.log", "app.log.1");
    folder.pack("app.log.1");
    folder.write("app.log", "three\n");
    assert_eq!(folder.day().await, ["three", "two"]);
    assert!(folder.day().await.is_empty());
}

#[tokio::test]
async fn two_nights_without_a_host_are_read() {
    let mut folder = log(ScanTimeouts::none());
    folder.write("app.log", "1\n");
    assert_eq!(folder.day().await, ["1"]);
    folder.append("app.log", "2\n");
    folder.rename("app.log", "app.log.2");
    folder.pack("app.log.2");
    folder.write("app.log", "3\n");
    folder.rename("app.log", "app.log.1");
    folder.pack("app.log.1");
    folder.write("app.log", "4\n");
    assert_eq!(folder.day().await, ["2", "3", "4"]);
}

#[tokio::test]
async fn a_log_is_known_under_every_name_that_rotation_gives_it() {
    let mut folder = Folder::new(FileFormat::Lines);
    folder.config.path = "app.log*".into();
    folder.write("app.log", "day 1\n");
    assert_eq!(folder.day().await, ["day 1"]);
    folder.rename("app.log", "app.log.1");
    folder.write("app.log", "day 2\n");
    assert_eq!(folder.day().await, ["day 2"]);
    folder.rename("app.log.1", "app.log.2");
    folder.pack("app.log.2");
    folder.rename("app.log", "app.log.1");
    folder.write("app.log", "day 3\n");
    assert_eq!(folder.day().await, ["day 3"]);
    assert!(folder.day().await.is_empty());
}

#[tokio::test]
async fn a_project_that_is_copied_elsewhere_goes_on_there() {
    for follow in [false, true] {
        let mut folder = Folder::new(FileFormat::Lines);
        folder.config.follow = follow;
        folder.config.path = "data/*.log".into();
        fs::create_dir(folder.path("data")).unwrap();
        for name in ["a", "b"] {
            folder.write(&format!("data/{name}.log"), format!("{name}\n"));
        }
        assert_eq!(folder.day().await, ["a", "b"]);
        let copy = tempfile::tempdir().unwrap();
        fs::create_dir(copy.path().join("data")).unwrap();
        for name in ["data/a.log", "data/b.log"] {
            let from = folder.path(name);
            let to = copy.path().join(name);
            fs::copy(&from, &to).unwrap();
            let times =
                FileTimes::new().set_modified(fs::metadata(&from).unwrap().modified().unwrap());
            File::options()
                .write(true)
                .open(&to)
                .unwrap()
                .set_times(times)
                .unwrap();
        }
        let old = std::mem::replace(&mut folder.dir, copy);
        assert!(
            folder.day().await.is_empty(),
            "the old folder is still there"
        );
        drop(old);
        folder.append("data/a.log", "more\n");
        assert_eq!(folder.day().await, ["more"]);
    }
}

#[tokio::test]
async fn a_file_that_is_written_again_with_the_same_words_is_read_again_only_if_its_inode_decides()
{
    for (identity, expected) in [
        (Identity::Auto, 0),
        (Identity::File, 1),
        (Identity::Content, 0),
    ] {
        let mut folder = Folder::new(FileFormat::Json);
        folder.config.identity = identity;
        folder.write("in.json", "{\"status\":\"ok\"}\n");
        assert_eq!(folder.day().await.len(), 1);
        folder.remove("in.json");
        // Make sure that the next file gets a different inode or creation time.
        folder.write("other", "takes the inode");
        tokio::time::sleep(Duration::from_millis(20)).await;
        folder.write("in.json", "{\"status\":\"ok\"}\n");
        assert_eq!(folder.day().await.len(), expected, "{identity:?}");
        assert!(folder.day().await.is_empty());
    }
}

#[tokio::test]
async fn a_copy_before_the_log_is_emptied_may_match_the_pattern() {
    let mut folder = log(ScanTimeouts::default());
    folder.config.path = "app.log*".into();
    folder.write("app.log", "1\n2\n");
    let mut run = folder.start().await.unwrap();
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["1", "2"]);
    folder.append("app.log", "3\n");
    fs::copy(folder.path("app.log"), folder.path("app.log.1")).unwrap();
    let first = texts(&run.read(&folder.known).await.unwrap());
    assert_eq!(first, ["3"], "the copy waits for the log to be emptied");
    folder.write("app.log", "4\n");
    let mut lines = Vec::new();
    for _ in 0..4 {
        folder.state.timeouts.advance(Duration::from_secs(20));
        lines.extend(texts(&run.read(&folder.known).await.unwrap()));
    }
    assert_eq!(lines, ["4"]);
    folder.decide(&run);
    folder.forget(&run);
    assert!(folder.day().await.is_empty());
}

#[tokio::test]
async fn what_was_seen_and_lost_is_missed_by_each_later_process_until_it_is_given_up() {
    let mut folder = log(ScanTimeouts::none());
    folder.write("app.log", "1\n");
    let mut run = folder.start().await.unwrap();
    run.read(&folder.known).await.unwrap();
    folder.decide(&run);
    folder.append("app.log", "2\n3\n");
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["2", "3"]);
    // The epoch fails, and the process ends.
    folder.forget(&run);
    folder.remove("app.log");
    folder.write("app.log", "4\n");
    for _ in 0..3 {
        let mut run = folder.start().await.unwrap();
        assert_error(
            &run.read(&folder.known).await.unwrap_err(),
            codes::LOST_FILE,
            &["app.log ", "bytes 2 to 6", "record 1"],
        );
        folder.forget(&run);
    }
    folder.answer("skip").await;
    assert_eq!(folder.day().await, ["4"]);
}

#[tokio::test]
async fn a_file_that_was_mended_after_a_stop_is_read_anew() {
    for in_place in [true, false] {
        let mut folder = Folder::new(FileFormat::Json);
        folder.state.timeouts = ScanTimeouts::default();
        folder.write("in", b"{\"a\":1}\n{\"a\":\"\xff\xfe\"}\n{\"a\":3}\n");
        let mut run = folder.start().await.unwrap();
        assert_error(
            &run.read(&folder.known).await.unwrap_err(),
            codes::BAD_UTF8,
            &["line 2"],
        );
        folder.forget(&run);
        if !in_place {
            folder.write("new", "");
            folder.rename("new", "in");
        }
        folder.write("in", "{\"a\":1}\n{\"a\":3}\n");
        assert_eq!(folder.day().await, ["{\"a\":1}", "{\"a\":3}"]);
        assert!(folder.day().await.is_empty());
    }
}

#[tokio::test]
async fn a_log_that_is_moved_out_of_sight_is_read_while_its_program_writes_to_it() {
    let mut folder = log(ScanTimeouts::default());
    let far = tempfile::tempdir_in(folder.dir.path().parent().unwrap()).unwrap();
    folder.write("app.log", "1\n");
    let mut program = File::options()
        .append(true)
        .open(folder.path("app.log"))
        .unwrap();
    let mut run = folder.start().await.unwrap();
    run.read(&folder.known).await.unwrap();
    program.write_all(b"1 more\n").unwrap();
    run.read(&folder.known).await.unwrap();
    run.readers.clear();
    fs::rename(folder.path("app.log"), far.path().join("app.log")).unwrap();
    program.write_all(b"2\n").unwrap();
    folder.write("app.log", "3\n");
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()).len(), 2);
    program.write_all(b"4\n").unwrap();
    folder.state.timeouts.advance(Duration::from_secs(30));
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["4"]);
    folder.decide(&run);
    for _ in 0..3 {
        folder.state.timeouts.advance(Duration::from_secs(61));
        assert!(run.read(&folder.known).await.unwrap().is_empty());
    }
    assert!(folder.state.held_files() <= 1, "the old file is closed");
    assert!(run.readers.len() <= 1, "by its reader, too");
}

#[tokio::test]
async fn a_decided_stretch_is_read_again_from_a_file_that_was_brought_back() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.limits.records = 1;
    folder.write("in", "1\n2\n3\n");
    folder.copy("in", "backup");
    let mut run = folder.start().await.unwrap();
    let split = run.source.discover(&folder.known).await.unwrap().remove(0);
    let mut reader = run.source.open(&split, None).await.unwrap();
    let from = reader.position();
    while let Read::Batch(_) = reader.read(&folder.limits).await.unwrap() {}
    folder.known.insert(split.clone(), reader.position());
    folder.rename("in", "gone.elsewhere");
    fs::remove_file(folder.path("gone.elsewhere")).unwrap();
    folder.write("other", "takes the inode");
    assert!(folder.day().await.is_empty());
    folder.copy("backup", "in");
    // A repair may come before the first scan.
    let mut source = FileSource::new(
        folder.config.clone(),
        folder.dir.path(),
        1,
        folder.state.clone(),
    )
    .unwrap();
    source.recall(&folder.known, None);
    let mut again = source.open(&split, Some(&from)).await.unwrap();
    let Read::Batch(batch) = again.read(&folder.limits).await.unwrap() else {
        panic!("no batch")
    };
    assert_eq!(&batch.bytes[..], b"1\n");
    assert!(folder.day().await.is_empty(), "nothing twice");
}

#[tokio::test]
async fn positions_and_names_of_version_1_are_read_and_go_on() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.write("in-a", "1\n");
    folder.write("in-b.gz", compressed::compress(".gz", b"2\n"));
    folder.config.path =
        crate::common::config::Patterns(vec!["in-a".to_owned(), "*.gz".to_owned()]);
    folder.day().await;
    // The version 1 format: no creation time in the id, and none of the new fields.
    let old = std::mem::take(&mut folder.known)
        .into_iter()
        .map(|(split, position)| {
            let mut place = place(&position);
            place["v"] = 1.into();
            for new in ["changed", "mark", "grew", "start", "after", "inode", "head"] {
                place.as_object_mut().unwrap().remove(new);
            }
            let name = split.as_str().rsplit_once(':').unwrap().0.to_owned();
            let name = match place["path"].as_str().unwrap().ends_with("gz") {
                false => name,
                true => {
                    let path = place["path"].as_str().unwrap();
                    let bytes = fs::read(path).unwrap();
                    let inode = std::os::unix::fs::MetadataExt::ino(&fs::metadata(path).unwrap());
                    format!(
                        "file:{inode}:{}:{}",
                        bytes.len(),
                        crate::common::identity::short_hash(&bytes)
                    )
                }
            };
            (
                SplitId::try_from(name).unwrap(),
                Position(place.to_string().into_bytes().into()),
            )
        });
    folder.known = old.collect();
    folder.state.restart();
    assert!(folder.day().await.is_empty(), "nothing twice");
    folder.append("in-a", "3\n");
    assert_eq!(folder.day().await, ["3"]);
    assert_eq!(folder.known.len(), 2);
}

#[tokio::test]
async fn what_is_long_gone_is_forgotten_and_its_name_is_not_used_again() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write("in-stays", "id\n0\n");
    folder.write("in-old", "id\n1\n");
    let times = FileTimes::new()
        .set_modified(std::time::SystemTime::now() - Duration::from_secs(40 * 24 * 3600));
    File::options()
        .write(true)
        .open(folder.path("in-old"))
        .unwrap()
        .set_times(times)
        .unwrap();
    folder.day().await;
    folder.remove("in-old");
    let mut run = folder.start().await.unwrap();
    run.read(&folder.known).await.unwrap();
    let gone = run.source.forgettable(&folder.known);
    assert_eq!(gone.len(), 1);
    let names: Vec<_> = folder.known.keys().cloned().collect();
    folder.known.retain(|split, _| !gone.contains(split));
    assert!(run.read(&folder.known).await.unwrap().is_empty());
    assert!(run.source.forgettable(&folder.known).is_empty());
    folder.forget(&run);
    // Split ids include the second in which a file was created, so wait for the next one.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    folder.write("in-new", "id\n2\n");
    assert_eq!(folder.day().await, ["2"]);
    let newest = folder.known.keys().find(|split| !names.contains(split));
    assert!(newest.is_some(), "a name of its own");
}

#[tokio::test]
async fn only_twenty_thousand_removed_files_are_remembered() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write("in-stays", "id\n0\n");
    let names: Vec<_> = (0..20_005).map(|number| format!("in-{number}")).collect();
    for name in &names {
        folder.write(name, format!("id\n{name}\n"));
    }
    folder.day().await;
    for name in &names {
        folder.remove(name);
    }
    let mut run = folder.start().await.unwrap();
    run.read(&folder.known).await.unwrap();
    assert_eq!(run.source.forgettable(&folder.known).len(), 5);
}
