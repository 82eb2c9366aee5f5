"""Prefixes that show a command a host or a container, whichever of the two this machine is. They need `sandbox`."""

from rig.namespaces import SCRATCH

# The new root has the machine's folders, but neither its hidden files, such as /.dockerenv, nor the mounts inside /etc.
_ENTER = """
    cd /
    for name in *; do
        if [ -L "$name" ]; then cp -P "$name" $root
        elif [ "$name" = etc ]; then mkdir $root/etc; mount --bind etc $root/etc
        elif [ -d "$name" ]; then mkdir "$root/$name"; mount --rbind "$name" "$root/$name"
        fi
    done
"""
_OWN_PIDS = ("--pid", "--fork", "--kill-child", "--mount-proc")


def _prefix(options: tuple[str, ...], mount_root: str, finish: str = "") -> tuple[str, ...]:
    script = f"""
        root=$(mktemp -d -p {SCRATCH}); chmod 755 $root; {mount_root}; mount --make-unbindable $root
        {_ENTER}
        {finish}
        exec chroot $root env --chdir="$OLDPWD" "$@"
    """
    return ("unshare", "--mount", *options, "sh", "-ec", script, "sh")


_WHOLE_FILE_SYSTEM = "mount -t tmpfs -o mode=755 none $root"

HOST = _prefix((), _WHOLE_FILE_SYSTEM)

HARDENED_SERVICE = _prefix(_OWN_PIDS, _WHOLE_FILE_SYSTEM, "mount -o remount,bind,ro $root/etc")
"""As with `ProtectSystem` and `PrivatePIDs` of systemd."""

DOCKER = _prefix((), _WHOLE_FILE_SYSTEM, "touch $root/.dockerenv")

UNMARKED_CONTAINER = _prefix(_OWN_PIDS, "mount --bind $root $root")
"""As with containerd, whose root is an image."""

UNMARKED_POD = _prefix(_OWN_PIDS, _WHOLE_FILE_SYSTEM, "mount --bind /etc/hosts $root/etc/hosts")
"""Its root is a whole file system, as with the snapshots of ZFS or of the device mapper."""
