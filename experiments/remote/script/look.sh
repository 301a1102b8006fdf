# SPDX-License-Identifier: Apache-2.0
# Says what this machine is and has, in lines of a key and a value. Changes nothing.
say() { printf '%s %s\n' "$1" "$2"; }
say os "$(uname -s)"
say processor "$(uname -m)"
say model "$({ tr -d '\0' </proc/device-tree/model || sed -n 's/^model name[^:]*: *//p' /proc/cpuinfo | sed -n 1p; } 2>/dev/null)"
say features "$(sed -nE 's/^(Features|flags)[[:space:]]*: *//p' /proc/cpuinfo 2>/dev/null | sed -n 1p)"
say controllers "$({ cat /sys/fs/cgroup/cgroup.controllers || awk '$4 == 1 { printf "%s ", $1 }' /proc/cgroups; } 2>/dev/null)"
say cores "$(nproc 2>/dev/null)"
say systemd "$(systemctl --version 2>/dev/null | sed -n 1p)"
say time "$(date +%s)"
say boot "$(cat /proc/sys/kernel/random/boot_id 2>/dev/null) $(readlink /proc/self/ns/net 2>/dev/null)"
say ports "$(awk '$4 == "0A" { sub(/.*:/, "", $2); print $2 }' /proc/net/tcp /proc/net/tcp6 2>/dev/null | tr '\n' ' ')"
say free "$(df -Pk /var/lib /var/lib/private 2>/dev/null | awk 'NR > 1 { print $4 }' | sort -n | sed -n 1p)"
say connection "${SSH_CONNECTION:-}"
say interfaces "$(awk '/32 host LOCAL/ && !seen[last]++ { printf "%s ", last } { last = $2 }' /proc/net/fib_trie 2>/dev/null)"
say interfaces "$(sed 's/ .*//; s/..../&:/g; s/:$//' /proc/net/if_inet6 2>/dev/null | tr '\n' ' ')"
for device in /sys/class/net/*; do
	[ -e "$device/phy80211" ] && [ "$(cat "$device/operstate")" != down ] || continue
	name=${device##*/}
	case $(PATH=$PATH:/usr/sbin:/sbin && { iw dev "$name" get power_save || iwconfig "$name"; }) in
	*'Power save: on'* | *'Power Management:on'*) say power-saving "$name" ;;
	esac
done 2>/dev/null
has() { command -v "$1" >/dev/null; }
for tool in awk df gzip mktemp sed sha256sum stat tar; do has $tool || say missing $tool; done
dialer=none
if has timeout && has bash; then
	dialer=bash
elif has timeout && has nc; then
	case $(nc -h 2>&1) in *-z*) dialer=nc-z ;; *BusyBox*'-e PROG'*) dialer=nc-e ;; esac
fi
say dialer $dialer
