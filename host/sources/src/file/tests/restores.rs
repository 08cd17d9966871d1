//! A backup is restored while the source looks at the folder.

use std::fs::File;
use std::time::SystemTime;

use super::*;

/// Longer than the source waits for a restore that makes no progress.
const PAUSE: Duration = Duration::from_secs(6);

fn lines(word: &str, count: usize) -> String {
    (0..count)
        .map(|number| format!("{word} {number:>90}\n"))
        .collect()
}

/// A running source that has delivered one file, which is now removed.
struct Removed {
    folder: Folder,
    run: Run,
    changed: SystemTime,
}

impl Removed {
    async fn new(name: &str, bytes: &[u8]) -> Self {
        Self::with(name, bytes, None).await
    }

    /// The file `in` began with a banner, and its name is expected to be used again.
    async fn with_banner() -> Self {
        let text = format!("banner\n{}", lines("old", 1000));
        Self::with("in", text.as_bytes(), Some(Replaced::Read)).await
    }

    async fn with(name: &str, bytes: &[u8], replaced: Option<Replaced>) -> Self {
        let mut folder = Folder::patient(FileFormat::Lines);
        folder.config.replaced = replaced;
        folder.config.path = if name.ends_with(".gz") {
            "in*.gz"
        } else {
            "in*"
        }
        .into();
        folder.write(name, bytes);
        let changed = SystemTime::now() - Duration::from_secs(3600);
        File::open(folder.path(name))
            .unwrap()
            .set_modified(changed)
            .unwrap();
        let run = folder.start().await.unwrap();
        let mut removed = Self {
            folder,
            run,
            changed,
        };
        assert!(!removed.look().await.is_empty());
        removed.folder.remove(name);
        for _ in 0..3 {
            assert!(removed.look_after(Duration::from_secs(61)).await.is_empty());
        }
        removed
    }

    async fn look(&mut self) -> Vec<String> {
        let records = self.run.read(&self.folder.known).await.unwrap();
        self.folder.decide(&self.run);
        texts(&records)
    }

    async fn look_after(&mut self, time: Duration) -> Vec<String> {
        self.folder.state.timeouts.advance(time);
        self.look().await
    }

    /// Copies a piece every four seconds, and then sets the time. Returns what was read meanwhile.
    async fn restore(&mut self, name: &str, pieces: impl Iterator<Item = &[u8]>) -> usize {
        self.folder.write(name, "");
        let mut read = 0;
        for piece in pieces {
            self.folder.append(name, piece);
            read += self.look().await.len();
            self.folder.state.timeouts.advance(Duration::from_secs(4));
        }
        File::open(self.folder.path(name))
            .unwrap()
            .set_modified(self.changed)
            .unwrap();
        read + self.look().await.len() + self.look_after(PAUSE).await.len()
    }
}

#[tokio::test]
async fn a_file_that_is_seen_before_it_has_its_time_is_not_read_again() {
    for (name, back) in [
        ("in", "in"),
        ("in.1", "in.1"),
        ("in.5", "in.2"),
        ("in.2.gz", "in.2.gz"),
        ("in-20261224.log", "in-20261224.log"),
    ] {
        let bytes = compressed::compress(
            if name.ends_with(".gz") { ".gz" } else { "" },
            lines("old", 20).as_bytes(),
        );
        let mut removed = Removed::new(name, &bytes).await;
        assert_eq!(
            removed.restore(back, [&bytes[..]].into_iter()).await,
            0,
            "{name}"
        );
    }
}

#[tokio::test]
async fn a_long_restore_is_waited_for() {
    let text = lines("old", 100_000);
    for (name, back) in [("in", "in"), ("in.5", "in.2")] {
        let mut removed = Removed::new(name, text.as_bytes()).await;
        assert_eq!(
            removed
                .restore(back, text.as_bytes().chunks(1_100_000))
                .await,
            0,
            "{name}"
        );
    }
}

#[tokio::test]
async fn a_new_file_with_the_same_banner_waits_only_once() {
    let mut removed = Removed::with_banner().await;
    removed.folder.write("in", "banner\none\n");
    assert!(removed.look().await.is_empty());
    removed.folder.append("in", "two\n");
    assert_eq!(removed.look_after(PAUSE).await, ["banner", "one", "two"]);
}

#[tokio::test]
async fn a_file_with_another_name_or_other_contents_does_not_wait() {
    let short = "banner\none\n".to_owned();
    for (name, text) in [
        ("in-other", short.clone()),
        ("in", short.replace("banner", "other")),
        ("in", short + &lines("new", 900)),
    ] {
        let mut removed = Removed::with_banner().await;
        removed.folder.write(name, &text);
        assert_eq!(removed.look().await.len(), text.lines().count(), "{name}");
    }
}
