//! Following a pattern in realistic log folders.

use std::os::unix::net::UnixListener;

use super::*;
use crate::common::config::Patterns;
use crate::values::Time;

#[tokio::test]
async fn folders_sockets_and_pipes_are_left_out_of_what_is_followed() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.write("in", "1\n");
    fs::create_dir(folder.path("in-folder")).unwrap();
    let _socket = UnixListener::bind(folder.path("in-socket")).unwrap();
    let made = std::process::Command::new("mkfifo")
        .arg(folder.path("in-pipe"))
        .status()
        .unwrap();
    assert!(made.success());
    assert_eq!(folder.read().await.unwrap(), ["1"]);
    folder.config.path = "in-folder".into();
    assert_error(
        &folder.refused().await,
        codes::NOT_A_FILE,
        &["in-folder is a folder"],
    );
}

#[tokio::test]
async fn old_compressed_files_are_left_out_of_what_is_followed_and_new_ones_are_read() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.write("in.1.gz", compressed::compress(".gz", b"old\n"));
    folder.write("in.2.gz", compressed::compress(".gz", b""));
    folder.write("in", "1\n");
    let question = folder.answer("skip").await.message;
    assert!(question.contains("in.1.gz") && !question.contains("in.2.gz"));
    let mut run = folder.start().await.unwrap();
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["1"]);
    tokio::time::sleep(Duration::from_millis(20)).await;
    folder.write("in-export.gz", compressed::compress(".gz", b"new\n"));
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["new"]);
    assert!(run.read(&folder.known).await.unwrap().is_empty());
    // A pattern that asks for compressed files reads them.
    folder.config.path = "in.*.gz".into();
    folder.known.clear();
    folder.state.restart();
    assert_eq!(folder.read().await.unwrap(), ["old"]);
}

#[tokio::test]
async fn several_patterns_are_read_and_some_names_left_out() {
    let mut folder = Folder::new(FileFormat::Lines);
    fs::create_dir(folder.path("dir")).unwrap();
    for name in [
        "syslog",
        "messages",
        "messages.1",
        "auth",
        "dir/syslog",
        "dir/old",
    ] {
        folder.write(name, format!("{name}\n"));
    }
    folder.config.path = Patterns(vec!["*s*".to_owned(), "dir/*".to_owned()]);
    folder.config.exclude = Patterns(vec!["*.1".to_owned(), "dir/o*".to_owned()]);
    let mut lines = folder.read().await.unwrap();
    lines.sort();
    assert_eq!(lines, ["dir/syslog", "messages", "syslog"]);
    assert!(folder.read().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_file_that_is_left_out_later_is_not_followed_any_more() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.write("in-a", "1\n");
    assert_eq!(folder.read().await.unwrap(), ["1"]);
    folder.config.exclude = "in-a".into();
    folder.append("in-a", "2\n");
    assert!(folder.read().await.unwrap().is_empty());
    folder.config.exclude = Patterns::default();
    assert_eq!(folder.read().await.unwrap(), ["2"]);
}

#[tokio::test]
async fn a_closed_json_object_without_a_line_feed_is_delivered_after_a_rest() {
    let mut folder = Folder::patient(FileFormat::Json);
    folder.write("in-1", "{\"order\":1}");
    folder.write("in-2", "{\"order\":");
    folder.write("in-3", "{\"a\":1}\n{\"a\":2}");
    let mut run = folder.start().await.unwrap();
    assert_eq!(
        texts(&run.read(&folder.known).await.unwrap()),
        ["{\"a\":1}"]
    );
    folder.state.timeouts.advance(Duration::from_secs(3));
    let mut lines = texts(&run.read(&folder.known).await.unwrap());
    lines.sort();
    assert_eq!(lines, ["{\"a\":2}", "{\"order\":1}"]);
    folder.decide(&run);
    folder.append("in-1", "\n{\"order\":3}\n");
    folder.append("in-2", "2}\n");
    folder.state.timeouts.advance(Duration::from_secs(3));
    let mut lines = texts(&run.read(&folder.known).await.unwrap());
    lines.sort();
    assert_eq!(lines, ["{\"order\":2}", "{\"order\":3}"]);
}

#[tokio::test]
async fn other_last_lines_wait_for_their_line_feed_unless_the_configuration_says_how_long() {
    let mut folder = Folder::patient(FileFormat::Lines);
    folder.write("in", "1\nhalf");
    let mut run = folder.start().await.unwrap();
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["1"]);
    folder.state.timeouts.advance(Duration::from_secs(3600));
    assert!(run.read(&folder.known).await.unwrap().is_empty());
    folder.config.complete_after = Some(Time(Duration::from_secs(10)));
    folder.decide(&run);
    let mut run = folder.start().await.unwrap();
    folder.append("in", " a ");
    assert!(run.read(&folder.known).await.unwrap().is_empty());
    folder.state.timeouts.advance(Duration::from_secs(11));
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["half a "]);
    folder.append("in", "line\n");
    folder.decide(&run);
    folder.answer("read").await;
    assert_eq!(
        folder.read().await.unwrap(),
        ["line"],
        "what comes later is a line of its own"
    );
}
