//! Finds out whether this process runs in a container.
//!
//! Most engines mark their containers with a variable or a file. But nginx and PHP-FPM clear the environment, and
//! containerd leaves no file. So a process also counts as contained if it has two of these three signs:
//!
//! | sign | a host that has it too |
//! | --- | --- |
//! | it has process ids of its own | a service with `PrivatePIDs`, or a distribution in WSL |
//! | its root is an image: an overlay, or a folder of a larger file system | a live system, or one that boots from OSTree |
//! | `/etc/hosts` is mounted into it | a command under `ip netns exec` |

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{env, fs, io};

use crate::net::failure::answer;

const VARIABLES: [&str; 2] = ["container", "KUBERNETES_SERVICE_HOST"];

/// Of Docker, of Podman, and of systemd when it boots a container.
const MARKER_FILES: [&str; 3] = ["/.dockerenv", "/run/.containerenv", "/run/systemd/container"];

/// The inode of the host's PID namespace (`PROC_PID_INIT_INO` in Linux).
const HOST_PID_NAMESPACE: u64 = 0xefff_fffc;

pub(super) fn is_in_container() -> io::Result<bool> {
    let has_variable = VARIABLES.iter().any(|name| env::var_os(name).is_some_and(|value| !value.is_empty()));
    if has_variable || MARKER_FILES.iter().any(|file| Path::new(file).exists()) {
        return Ok(true);
    }
    let pid_namespace = answer(fs::metadata("/proc/self/ns/pid"))?;
    let has_own_pids = pid_namespace.is_some_and(|namespace| namespace.ino() != HOST_PID_NAMESPACE);
    let mounts = answer(fs::read("/proc/self/mountinfo"))?.unwrap_or_default();
    Ok(has_two_signs(has_own_pids, &String::from_utf8_lossy(&mounts)))
}

fn has_two_signs(has_own_pids: bool, mountinfo: &str) -> bool {
    let mount_at = |place| mountinfo.lines().filter_map(Mount::read).rfind(|mount| mount.place == place);
    let has_image = mount_at("/").is_some_and(|root| root.is_image());
    let has_mounted_hosts = mount_at("/etc/hosts").is_some();
    [has_own_pids, has_image, has_mounted_hosts].into_iter().filter(|is_there| *is_there).count() >= 2
}

/// A line of mountinfo (proc_pid_mountinfo(5)).
struct Mount<'a> {
    /// The part of the file system that is mounted.
    folder: &'a str,
    place: &'a str,
    kind: &'a str,
}

impl<'a> Mount<'a> {
    fn read(line: &'a str) -> Option<Self> {
        let mut fields = line.split(' ').skip(3);
        let (folder, place) = (fields.next()?, fields.next()?);
        let kind = fields.skip_while(|field| *field != "-").nth(1)?;
        Some(Self { folder, place, kind })
    }

    /// Many hosts boot from a subvolume of Btrfs, which looks like a folder.
    fn is_image(&self) -> bool {
        self.kind.contains("overlay") || self.folder != "/" && self.kind != "btrfs"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DISK: &str = "29 1 254:1 / / rw,relatime shared:1 - ext4 /dev/vda1 rw\n";
    const SUBVOLUME: &str = "66 1 0:33 /root / rw shared:1 - btrfs /dev/vda3 rw,subvol=/root\n";
    const OVERLAY: &str = "812 700 0:90 / / rw master:3 - overlay overlay rw,lowerdir=/a:/b\n";
    const FUSE_OVERLAY: &str = "812 700 0:90 / / rw - fuse.fuse-overlayfs fuse-overlayfs rw\n";
    const FOLDER: &str = "812 700 254:1 /var/lib/snapshots/7 / rw - ext4 /dev/vda1 rw\n";
    const HOSTS: &str = "820 812 254:1 /pods/7/etc-hosts /etc/hosts rw - ext4 /dev/vda1 rw\n";
    const READ_ONLY_ETC: &str = "90 29 254:1 /etc /etc ro - ext4 /dev/vda1 rw\n";

    #[test]
    fn containers_are_recognised_without_a_marker() {
        for (name, has_own_pids, mounts) in [
            ("a pod", true, [OVERLAY, HOSTS]),
            ("a pod with hostPID", false, [OVERLAY, HOSTS]),
            ("a pod on Btrfs", true, [SUBVOLUME, HOSTS]),
            ("ctr run", true, [OVERLAY, ""]),
            ("a rootless engine", true, [FUSE_OVERLAY, ""]),
            ("an unpacked image", true, [FOLDER, ""]),
            ("an image that hides the former root", true, [DISK, OVERLAY]),
        ] {
            assert!(has_two_signs(has_own_pids, &mounts.concat()), "{name}");
        }
    }

    #[test]
    fn hosts_and_their_sandboxed_services_are_not_containers() {
        for (name, has_own_pids, mounts) in [
            ("ProtectSystem and PrivatePIDs", true, [DISK, READ_ONLY_ETC]),
            ("PrivatePIDs on Btrfs", true, [SUBVOLUME, ""]),
            ("a live system", false, [OVERLAY, ""]),
            ("OSTree", false, [FOLDER, READ_ONLY_ETC]),
            ("ip netns exec", false, [DISK, HOSTS]),
            ("no /proc", false, ["", ""]),
        ] {
            assert!(!has_two_signs(has_own_pids, &mounts.concat()), "{name}");
        }
    }
}
