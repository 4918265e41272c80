# shellcheck shell=bash
# Sourced first in the new namespaces of a sandbox, in its folder. Leaves no way to change a setting of the real host.
set -euo pipefail
if [ "$PPID" != 1 ] || [ "$(< /proc/1/comm)" != catatonit ]; then
    echo "error: only sandbox.py may run this script" >&2
    exit 2
fi

# A read-only /sys that shows only the sandbox's cgroups.
mount --make-rprivate /
umount --recursive /sys
mount -t sysfs sysfs /sys
mount -o remount,bind,ro /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while IFS=: read -r _ controller _; do
    [ -n "$controller" ] || continue
    mkdir "/sys/fs/cgroup/${controller#name=}"
    mount -t cgroup -o "${controller/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controller#name=}"
done < /proc/self/cgroup
mkdir /sys/fs/cgroup/unified
mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified
for settings in /proc/sys/{vm,kernel,fs}; do mount --bind -o ro "$settings" "$settings"; done

# Neither the host's sockets nor its name servers. Where resolv.conf is a link into /run, it has gone with that.
mount -t tmpfs tmpfs /run
touch /run/resolv.conf
[ ! -e /etc/resolv.conf ] || mount --bind /run/resolv.conf /etc/resolv.conf
hostname "${PWD##*/}"
ip link set lo up

# daemon PROGRAM ARGUMENT...: logs to PROGRAM.log.
daemon() { "$@" >> "$1.log" 2>&1 & }
