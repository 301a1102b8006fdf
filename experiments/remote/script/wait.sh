# SPDX-License-Identifier: Apache-2.0
# Waits until a node answers a question with yes. Arguments: question, seconds, and for a follower its unit and command.
unit=${3:-edgebft} daemon=${4:-/usr/local/bin/edgebftd --config /var/lib/edgebft/node/node.yaml}
until=$(($(date +%s) + $2))
restarts() { systemctl show -p NRestarts --value "$unit" 2>/dev/null | grep . || echo 0; }
crashing=$(($(restarts) + 3))
while ! why=$($daemon --check="$1" 2>&1); do
	if [ "$(restarts)" -ge $crashing ] || [ "$(systemctl is-active "$unit")" = failed ]; then
		echo "the service keeps failing:" >&2
		journalctl -u "$unit" -n 8 --no-pager -o cat >&2
		exit 1
	fi
	if [ "$(date +%s)" -ge "$until" ]; then
		printf '%s\n' "$why" >&2
		systemctl is-active --quiet "$unit" || journalctl -u "$unit" -n 3 --no-pager -o cat >&2
		exit 1
	fi
	sleep 1
done
