# SPDX-License-Identifier: Apache-2.0
# Runs as process 1 of new namespaces, and boots systemd from a directory that flash.sh wrote.
# Only that directory and the process's own cgroup remain writable.
set -eu
[ $$ = 1 ]
read -r _ # waits for the network interface
mount() { command mount -n "$@"; }
mount --rbind "$1" "$1"
cd "$1"
mount -o remount,bind,suid,exec .
mount --bind -o ro /usr usr
mount --bind local usr/local
mount --bind locale usr/lib/locale
mount --bind units usr/lib/systemd/system
mount -t tmpfs tmpfs usr/lib/systemd/system-generators
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . root
umount -nl /root
mount --make-rshared /
exec env -i container=test setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_control \
	/lib/systemd/systemd --unit=multi-user.target
