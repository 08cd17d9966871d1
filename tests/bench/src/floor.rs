//! The minimum work of a pipeline into the null sink, as a bare loop: read blocks, count their
//! lines, hash them and copy them once.

use std::fs::File;
use std::hash::Hasher as _;
use std::hint::black_box;
use std::io::Read as _;
use std::path::Path;

use twox_hash::XxHash3_64;

/// As the file source reads a large file.
const BLOCK_BYTES: usize = 1024 * 1024;

/// Aligned to a page, so that no copy meets a slow address.
#[repr(align(4096))]
struct Block([u8; BLOCK_BYTES]);

/// Reads the files of a folder, and checks that they hold `records` lines.
pub(crate) fn run(folder: &Path, records: usize) -> anyhow::Result<()> {
    let (mut block, mut copy) = (
        Box::new(Block([0; BLOCK_BYTES])),
        Box::new(Block([0; BLOCK_BYTES])),
    );
    let (mut lines, mut hash) = (0, XxHash3_64::new());
    for entry in std::fs::read_dir(folder)? {
        let mut file = File::open(entry?.path())?;
        while let length @ 1.. = file.read(&mut block.0)? {
            let bytes = &block.0[..length];
            lines += bytecount::count(bytes, b'\n');
            hash.write(bytes);
            copy.0[..length].copy_from_slice(bytes);
            black_box(&mut copy);
        }
    }
    black_box(hash.finish());
    anyhow::ensure!(
        lines == records,
        "{lines} lines were read, and there are {records}"
    );
    Ok(())
}
