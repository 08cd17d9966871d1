//! The state as a base with changes: the sequences of docs/internals/design/windows.md.

use weir_pipeline::codes::STATE_GONE;
use weir_pipeline::stop::Then;

use super::rig::{ROWS_SINK, Rig, play};
use crate::kinds::Kind;

const KEYS: usize = 500;

/// A running host whose base has one record for each key.
async fn with_a_base(rig: &mut Rig) {
    rig.add(
        "A",
        &(0..KEYS)
            .map(|key| format!("k{key} 0:10"))
            .collect::<Vec<_>>()
            .join(", "),
    );
    rig.start().await;
    rig.wait(3).await;
}

/// Each of these epochs changes one key.
async fn change(rig: &Rig, epochs: usize) {
    for key in 0..epochs {
        rig.feed("A", &format!("k{key} 0:20")).await;
    }
}

/// Closes the windows, and checks that they had these records besides those of the base.
async fn ends_with(rig: &mut Rig, more: usize) {
    rig.kill();
    rig.reading.bounded = true;
    rig.run().await;
    let rows = rig.rows(ROWS_SINK);
    assert_eq!(
        (rows.len(), rows.iter().map(|row| row.count).sum()),
        (KEYS, KEYS + more)
    );
}

#[test]
fn an_old_base_stays_and_a_rewind_finds_the_changes_that_were_folded_since() {
    play(async |rig| {
        with_a_base(rig).await;
        let base = rig.chain().remove(0);
        change(rig, 130).await;
        let (earlier, chain) = (rig.facts().head.epoch, rig.chain());
        assert!(
            chain[0] == base && chain.len() <= 16 && chain.last().unwrap().bytes < base.bytes / 10,
            "{chain:?}"
        );
        change(rig, 40).await;
        assert!(
            rig.world.tally().of(Kind::ChangesFolded) >= 10 && rig.files().len() <= 100 + 16,
            "{:?}",
            rig.files()
        );
        assert!(!rig.chain().contains(chain.last().unwrap()));
        rig.stop().await;
        rig.next_host().set_back(Some(earlier)).await;
        assert_eq!(rig.chain(), chain);
        rig.start().await;
        change(rig, 20).await;
        ends_with(rig, 190).await;
    });
}

#[test]
fn a_closed_window_that_is_still_in_the_base_gives_no_second_row() {
    play(async |rig| {
        rig.window().wait = std::time::Duration::from_secs(60);
        rig.add("A", "old 0:-10");
        with_a_base(rig).await;
        rig.feed("A", "k1 1:00").await;
        assert_eq!((rig.chain().len(), rig.visible(ROWS_SINK)), (2, 1));
        rig.stop().await;
        rig.close().await;
        assert_eq!(rig.visible(ROWS_SINK), 1 + KEYS + 1);
    });
}

#[test]
fn a_file_that_is_lost_under_a_running_host_is_replaced_from_memory() {
    // Cleaning finds a file that is gone, and a fold finds one that is damaged.
    for is_gone in [true, false] {
        play(async |rig| {
            with_a_base(rig).await;
            change(rig, 2).await;
            let name = rig.state_file();
            let lose = |files: &mut std::collections::BTreeMap<_, _>| {
                if is_gone {
                    files.remove(&name)
                } else {
                    files.insert(name.clone(), Vec::new())
                }
            };
            lose(&mut rig.world.folder.borrow_mut().files);
            // The global check would report the next decision, which cannot know of the loss.
            rig.world.folder.borrow_mut().lost.insert(name.clone());
            let epochs = if is_gone { 1 } else { 16 };
            change(rig, epochs).await;
            assert!(rig.chain().iter().all(|file| file.name != name));
            ends_with(rig, 2 + epochs).await;
        });
    }
}

#[test]
fn a_replaced_host_that_wakes_in_its_cleaning_leaves_the_chain_to_its_successor() {
    play(async |rig| {
        with_a_base(rig).await;
        change(rig, 110).await;
        let listings = rig.world.tally().of(Kind::FolderListed);
        rig.add("A", "k1 0:30");
        rig.until(|| rig.world.tally().of(Kind::FolderListed) > listings)
            .await;
        let old = rig.take_over().await;
        change(rig, 20).await;
        old.host.apart_until.set(rig.world.now() + 5_000);
        old.host.thaw();
        assert_eq!(old.end().await.unwrap_err().then, Then::EndHost);
        ends_with(rig, 131).await;
    });
}

#[test]
fn a_state_that_is_back_is_not_discarded_despite_the_answer() {
    play(async |rig| {
        with_a_base(rig).await;
        let base = rig.state_file();
        change(rig, 1).await;
        rig.stop().await;
        let contents = rig.world.folder.borrow_mut().files.remove(&base).unwrap();
        rig.fails_with(STATE_GONE).await;
        rig.answer("discard");
        rig.world.folder.borrow_mut().files.insert(base, contents);
        rig.start().await;
        ends_with(rig, 1).await;
    });
}
