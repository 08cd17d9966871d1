//! The order in which splits are listed, and what the source asks of the lanes.

use std::time::SystemTime;

use weir_records::source::SplitOrder;

use super::*;
use crate::SourceKind;
use crate::file::scan::ranges::MIN_RANGE_BYTES;

#[test]
fn only_an_ordered_source_or_one_bounded_lane_promises_an_order() {
    for (ordered, follow, lanes, order, is_promised) in [
        (false, false, 1, SplitOrder::PerLane, true),
        (false, false, 2, SplitOrder::PerLane, false),
        (false, true, 1, SplitOrder::Interleaved, false),
        (true, false, 2, SplitOrder::Total, true),
        (true, true, 2, SplitOrder::Total, true),
    ] {
        let config = FileSourceConfig {
            ordered,
            follow,
            ..FileSourceConfig::new("in*", FileFormat::Lines)
        };
        assert_eq!(
            config
                .open("/".as_ref(), lanes, &Default::default())
                .unwrap()
                .order(),
            order,
            "{config:?}"
        );
        assert_eq!(
            config.missing_order(lanes).is_none(),
            is_promised,
            "{config:?}"
        );
    }
}

#[tokio::test]
async fn an_ordered_source_divides_no_file() {
    for (ordered, splits) in [(false, 2), (true, 1)] {
        let mut folder = Folder::new(FileFormat::Lines);
        folder.config.ordered = ordered;
        folder.write("in", "1234567\n".repeat(MIN_RANGE_BYTES as usize / 4));
        let mut source = FileSource::new(
            folder.config.clone(),
            folder.dir.path(),
            2,
            folder.state.clone(),
        )
        .unwrap();
        assert_eq!(source.discover(&folder.known).await.unwrap().len(), splits);
    }
}

#[tokio::test]
async fn an_ordered_source_lists_rotated_files_oldest_first_and_others_by_name_at_every_scan() {
    // Each file with its age in hours.
    let rotated = [
        ("in.log.10", 3),
        ("in.log.2", 2),
        ("in.log.1", 1),
        ("in.log", 0),
    ];
    let named = [
        ("in-20260301.csv", 1),
        ("in-20260302.csv", 2),
        ("in.001", 0),
        ("in.002", 3),
    ];
    for (files, follow) in [
        (rotated, false),
        (rotated, true),
        (named, false),
        (named, true),
    ] {
        let mut folder = Folder::new(FileFormat::Lines);
        folder.config.ordered = true;
        folder.config.follow = follow;
        for (name, hours) in files {
            folder.write(name, format!("{name}\n"));
            fs::File::open(folder.path(name))
                .unwrap()
                .set_modified(SystemTime::now() - Duration::from_secs(hours * 3600))
                .unwrap();
        }
        let mut run = folder.start().await.unwrap();
        for _ in 0..2 {
            let splits = run.source.discover(&folder.known).await.unwrap();
            let listed: Vec<_> = splits
                .iter()
                .map(|split| PathBuf::from(run.source.describe(split, None)))
                .collect();
            assert_eq!(
                listed,
                files.map(|(name, _)| folder.path(name)),
                "follow: {follow}"
            );
        }
    }
}
