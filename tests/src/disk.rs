//! Disks that are too small, and folders that cannot be written: mounted by the test, and unmounted
//! when dropped. The machine's own are left alone.

use std::path::{Path, PathBuf};
use std::process::Command;

/// A file system in memory that holds little. It has to be dropped before the folder that it is
/// mounted on.
#[derive(Debug)]
pub struct SmallDisk {
    mount: Mount,
}

impl SmallDisk {
    /// Mounts one on a folder.
    pub fn mount(folder: &Path, bytes: u64) -> Self {
        let size = format!("size={bytes},mode=0700");
        Self {
            mount: Mount::new(folder, &["-t", "tmpfs", "-o", &size, "weir-test"]),
        }
    }

    /// Takes all the room that is left, until [`SmallDisk::make_room`].
    pub fn fill(&self) {
        let status = Command::new("dd")
            .args(["if=/dev/zero", "bs=4096", "status=none"])
            .arg(format!("of={}", self.ballast().display()))
            .output();
        let said = String::from_utf8_lossy(&status.unwrap().stderr).into_owned();
        assert!(
            said.contains("No space left"),
            "the disk did not become full: {said}"
        );
    }

    /// Gives the room back.
    pub fn make_room(&self) {
        std::fs::remove_file(self.ballast()).unwrap();
    }

    fn ballast(&self) -> PathBuf {
        // Readers of a folder pass over what begins with a dot.
        self.mount.folder.join(".ballast")
    }
}

/// Keeps a file or folder read-only, even for root, until dropped.
#[derive(Debug)]
pub struct ReadOnly {
    _mount: Mount,
}

impl ReadOnly {
    /// Makes it so.
    pub fn new(path: &Path) -> Self {
        let mount = Mount::new(path, &["--bind", path.to_str().unwrap()]);
        run(Command::new("mount")
            .args(["-o", "remount,bind,ro"])
            .arg(path));
        Self { _mount: mount }
    }
}

#[derive(Debug)]
struct Mount {
    folder: PathBuf,
}

impl Mount {
    fn new(folder: &Path, arguments: &[&str]) -> Self {
        run(Command::new("mount").args(arguments).arg(folder));
        Self {
            folder: folder.to_owned(),
        }
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // A host that a failed test leaves may still have files open there.
        let _ = Command::new("umount")
            .arg("--lazy")
            .arg(&self.folder)
            .status();
    }
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "this test mounts a file system, for which it has to run as root: {command:?}: {said}"
    );
}
