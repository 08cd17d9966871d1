//! `tests/data/upgrade-0.5.0/write.sh` created the data, and says where each host died.

use weir_tests::postgres::Server;

use super::unfinished::{finish_replay, finish_split, unpack};

const VERSION: &str = "0.5.0";

/// The unpacked files have other inodes, so only what the ledger has stored identifies them.
async fn finish_files(name: &str, server: Option<&Server>) {
    let left = unpack(VERSION, name, server, "");
    let delivered = left.visible("out").len();
    assert!((200..400).contains(&delivered), "{delivered}");
    let log = left.finish().await;
    assert_eq!(left.visible("out"), left.input(), "{log}");
    let log = left.project.run(0).await;
    assert_eq!(left.visible("out"), left.input(), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn finished_files_are_not_read_again() {
    finish_files("files", None).await;
    finish_files("parquet", None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_part_stays_split() {
    finish_split(VERSION, None, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_keeps_that_split() {
    finish_split(VERSION, None, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_half_done_replay_delivers_each_letter_once() {
    finish_replay(VERSION, None).await;
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn finished_files_are_not_read_again() {
        finish_files("files", Some(&Server::start())).await;
        finish_files("parquet", Some(&Server::start())).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_split_part_stays_split() {
        finish_split(VERSION, Some(&Server::start()), false).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_half_done_replay_delivers_each_letter_once() {
        finish_replay(VERSION, Some(&Server::start())).await;
    }
}
