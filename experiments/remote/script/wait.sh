# SPDX-License-Identifier: Apache-2.0
# Waits until the replica answers a question with yes. Arguments: question, seconds.
until=$(($(date +%s) + $2))
restarts() { systemctl show -p NRestarts --value edgebft 2>/dev/null | grep . || echo 0; }
crashing=$(($(restarts) + 3))
while ! why=$(/usr/local/bin/edgebftd --check="$1" --config /var/lib/edgebft/node/node.yaml 2>&1); do
	if [ "$(restarts)" -ge $crashing ] || [ "$(systemctl is-active edgebft)" = failed ]; then
		echo "the service keeps failing:" >&2
		journalctl -u edgebft -n 8 --no-pager -o cat >&2
		exit 1
	fi
	if [ "$(date +%s)" -ge "$until" ]; then
		printf '%s\n' "$why" >&2
		systemctl is-active --quiet edgebft || journalctl -u edgebft -n 3 --no-pager -o cat >&2
		exit 1
	fi
	sleep 1
done
