# SPDX-License-Identifier: Apache-2.0
# Writes a minimal Debian system, except /usr, into an empty directory.
# Arguments: directory, host name, login shell, locale, public key of the user pi.
set -eu
umask 022
cd "$1"
name=$2 shell=$3 locale=$4 key=$5
chmod 755 .
mkdir -p dev proc sys run root usr opt tmp var/tmp var/lib var/log home/pi/.ssh local/bin local/lib locale units \
	etc/ssh etc/avahi/services etc/pam.d etc/sudoers.d etc/systemd/system
chmod 1777 tmp var/tmp
ln -s /run var/run
for d in bin sbin lib lib64; do ln -s usr/$d $d; done
cp -a /etc/alternatives /etc/ld.so.cache etc
[ "$locale" = C ] || localedef -i "${locale%.*}" -f UTF-8 "./locale/$locale"

echo "$name" >etc/hostname
printf '%s\n' '127.0.0.1 localhost' "127.0.1.1 $name" >etc/hosts
printf '%s\n' 'passwd: files' 'group: files' 'hosts: files mdns4_minimal [NOTFOUND=return] dns' >etc/nsswitch.conf
echo 'nameserver 127.0.0.1' >etc/resolv.conf

account() { # name, id, home, shell
	echo "$1:x:$2:$2::$3:$4" >>etc/passwd
	echo "$1:x:$2:" >>etc/group
	echo "$1:*:::::::" >>etc/shadow
}
account root 0 /root /bin/sh
account sshd 100 / /bin/false
account avahi 101 / /bin/false
account messagebus 102 / /bin/false
account pi 1000 /home/pi "$shell"
echo "$key" >home/pi/.ssh/authorized_keys
chown -R 1000:1000 home/pi
ln -s /bin/busybox local/bin/ash
printf '%s required pam_unix.so\n' auth account session >etc/pam.d/other
cat >etc/sudoers <<END
Defaults env_reset, use_pty, secure_path=/usr/local/bin:/usr/sbin:/usr/bin
pi ALL=(ALL) ALL
@includedir /etc/sudoers.d
END
echo 'pi ALL=(ALL) NOPASSWD: ALL' >etc/sudoers.d/nopasswd

ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
cat >etc/ssh/sshd_config <<END
HostKey /etc/ssh/ssh_host_ed25519_key
KexAlgorithms curve25519-sha256
PermitRootLogin no
SetEnv LANG=$locale
END
printf '%s\n' '[server]' enable-dbus=no >etc/avahi/avahi-daemon.conf
printf '%s\n' '[Journal]' ReadKMsg=no Audit= >etc/systemd/journald.conf

# These units replace the distribution's, many of which would configure the shared kernel.
cd units
for target in sysinit basic network-online; do echo '[Unit]' >$target.target; done
printf '%s\n' '[Unit]' 'Wants=systemd-journald.service dbus.service ssh.service avahi.service' >multi-user.target
cp /lib/systemd/system/systemd-journald.socket /lib/systemd/system/dbus.socket /lib/systemd/system/dbus.service .
service() { # name, settings...
	file=$1.service
	shift
	printf '%s\n' '[Unit]' Requires=systemd-journald.socket '[Service]' "$@" >"$file"
}
service systemd-journald Type=notify ExecStart=/lib/systemd/systemd-journald StandardOutput=null
service ssh Type=notify 'ExecStart=/usr/sbin/sshd -D -e' RuntimeDirectory=sshd
service avahi 'ExecStart=/usr/sbin/avahi-daemon --no-chroot --no-rlimits'
