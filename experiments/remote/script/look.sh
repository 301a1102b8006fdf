# SPDX-License-Identifier: Apache-2.0
# Says what this machine is and has, in lines of a key and a value. Changes nothing.
# Arguments: addresses that the replica here has to reach, as host port host port...
say() { printf '%s %s\n' "$1" "$2"; }
root=
if [ "$(id -u)" != 0 ]; then
	root='sudo -n'
	sudo -n true 2>/dev/null || root=false
fi
say os "$(uname -s)"
say processor "$(uname -m)"
say model "$({ tr -d '\0' </proc/device-tree/model || sed -n 's/^model name[^:]*: *//p' /proc/cpuinfo | sed -n 1p; } 2>/dev/null)"
say features "$(sed -nE 's/^(Features|flags)[[:space:]]*: *//p' /proc/cpuinfo 2>/dev/null | sed -n 1p)"
say controllers "$({ cat /sys/fs/cgroup/cgroup.controllers || awk '$4 == 1 { printf "%s ", $1 }' /proc/cgroups; } 2>/dev/null)"
say cores "$(nproc 2>/dev/null)"
say disk "$(stat -f -c %t /var/tmp 2>/dev/null)"
say root "${root:-yes}"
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
if [ "$root" != false ]; then
	say cluster "$($root sed -n 's/^cluster: *//p' /var/lib/edgebft/cluster.yaml 2>/dev/null)"
	say node "$($root sed -n 's/^node: *//p' /var/lib/edgebft/node/node.yaml 2>/dev/null)"
	[ ! -L /var/lib/edgebft ] && $root test -d /var/lib/private/edgebft && say orphaned yes
	say portal "$($root sed -n 's/^\(cluster\|node\): *\([0-9][0-9]*\)/\2/p' /var/lib/edgebft-portal/cluster.yaml /var/lib/edgebft-portal/node/node.yaml 2>/dev/null | tr '\n' ' ')"
	say portal-flags "$($root sha256sum /etc/systemd/system/edgebft-portal.env 2>/dev/null | cut -d' ' -f1)"
	say gateway "$($root cat /var/lib/edgebft-gateway/identity 2>/dev/null)"
	say gateway-flags "$($root sha256sum /etc/systemd/system/edgebft-gateway.env 2>/dev/null | cut -d' ' -f1)"
	say follower "$($root cat /var/lib/edgebft-follower/identity 2>/dev/null)"
	say epochs "$($root stat -c %s /var/lib/edgebft/node/data/epochs 2>/dev/null)"
	say addresses "$($root sed -n 's/^revision: *//p' /var/lib/edgebft/addresses.yaml 2>/dev/null)"
	say authorities "$($root cat /var/lib/edgebft/ca.crt 2>/dev/null | tr '\n' '|')"
	$root test -d /var/lib/edgebft/node/data && say data yes
	$root test -f /var/lib/edgebft/restart-due && say due yes
	systemctl is-active --quiet edgebft 2>/dev/null && say active yes
	if [ -x /usr/local/bin/edgebftd ] && $root test -f /var/lib/edgebft/node/node.yaml; then
		behind=$($root /usr/local/bin/edgebftd --check=caught-up --config /var/lib/edgebft/node/node.yaml 2>&1) && say caught-up yes
		case $behind in # an earlier release does not know the question
		*'invalid '*) $root /usr/local/bin/edgebftd --check --config /var/lib/edgebft/node/node.yaml 2>/dev/null && say caught-up yes ;;
		esac
		$root /usr/local/bin/edgebftd --check=alive --config /var/lib/edgebft/node/node.yaml 2>/dev/null && say alive yes
		say behind "$(printf %s "$behind" | tr '\n' ' ')"
		for next in '' .next; do
			$root test -f "/var/lib/edgebft/node/seed$next" &&
				say keys "$($root /usr/local/bin/edgebftd "--keys${next:+=next}" --config /var/lib/edgebft/node/node.yaml 2>/dev/null | tr '\n' ' ')"
		done
	fi
fi
# A refused connection has got there: nobody listens yet. Only bash can tell without further programs.
command -v bash >/dev/null && command -v timeout >/dev/null || exit 0
while [ $# -ge 2 ]; do
	problem=$(timeout 10 bash -c ': </dev/tcp/"$0"/"$1"' "$1" "$2" 2>&1) || case $problem in
	*refused*) ;;
	'') say unreachable "$1:$2 no answer" ;;
	*) say unreachable "$1:$2 ${problem##*: }" ;;
	esac
	shift 2
done
exit 0
