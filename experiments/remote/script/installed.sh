# SPDX-License-Identifier: Apache-2.0
# Describes the installed services and their directories, in lines of a key and a value. Runs as root.
say() { printf '%s %s\n' "$1" "$2"; }
for dir in /var/lib/private /usr/local/bin /usr/local/lib /etc/systemd/system; do directory $dir; done
say cluster "$(sed -n 's/^cluster: *//p' /var/lib/edgebft/cluster.yaml 2>/dev/null)"
say node "$(sed -n 's/^node: *//p' /var/lib/edgebft/node/node.yaml 2>/dev/null)"
[ ! -L /var/lib/edgebft ] && test -d /var/lib/private/edgebft && say orphaned yes
say portal "$(sed -n 's/^\(cluster\|node\): *\([0-9][0-9]*\)/\2/p' /var/lib/edgebft-portal/cluster.yaml /var/lib/edgebft-portal/node/node.yaml 2>/dev/null | tr '\n' ' ')"
say portal-flags "$(sha256sum /etc/systemd/system/edgebft-portal.env 2>/dev/null | cut -d' ' -f1)"
say gateway "$(cat /var/lib/edgebft-gateway/identity 2>/dev/null)"
say gateway-flags "$(sha256sum /etc/systemd/system/edgebft-gateway.env 2>/dev/null | cut -d' ' -f1)"
say follower "$(cat /var/lib/edgebft-follower/identity 2>/dev/null)"
say epochs "$(stat -c %s /var/lib/edgebft/node/data/epochs 2>/dev/null)"
say addresses "$(sed -n 's/^revision: *//p' /var/lib/edgebft/addresses.yaml 2>/dev/null)"
say authorities "$(cat /var/lib/edgebft/ca.crt 2>/dev/null | tr '\n' '|')"
test -d /var/lib/edgebft/node/data && say data yes
test -f /var/lib/edgebft/restart-due && say due yes
systemctl is-active --quiet edgebft 2>/dev/null && say active yes
if [ -x /usr/local/bin/edgebftd ] && test -f /var/lib/edgebft/node/node.yaml; then
	/usr/local/bin/edgebftd --check=alive --config /var/lib/edgebft/node/node.yaml 2>/dev/null && say alive yes &
	behind=$(/usr/local/bin/edgebftd --check=caught-up --config /var/lib/edgebft/node/node.yaml 2>&1) && say caught-up yes
	case $behind in # an earlier release does not know the question
	*'invalid '*) /usr/local/bin/edgebftd --check --config /var/lib/edgebft/node/node.yaml 2>/dev/null && say caught-up yes ;;
	esac
	say behind "$(printf %s "$behind" | tr '\n' ' ')"
	for next in '' .next; do
		test -f "/var/lib/edgebft/node/seed$next" &&
			say keys "$(/usr/local/bin/edgebftd "--keys${next:+=next}" --config /var/lib/edgebft/node/node.yaml 2>/dev/null | tr '\n' ' ')"
	done
fi
wait
