# SPDX-License-Identifier: Apache-2.0
# Stops the services in the arguments, and deletes their units, binaries, keys and data.
set -eu
for unit; do
	[ ! -f "/etc/systemd/system/$unit.service" ] || systemctl disable --now --quiet "$unit"
	rm -f "/etc/systemd/system/$unit.service" "/etc/systemd/system/$unit.env"
	# systemd keeps the files below private, and links to them. A mount point among them is emptied and stays.
	for dir in "/var/lib/private/$unit" "/var/lib/$unit"; do
		rm -rf "$dir" 2>/dev/null || [ -z "$(find "$dir" ! -type d)" ] || rm -rf "$dir"
	done
	case $unit in
	edgebft) rm -f /usr/local/bin/edgebftd ;;
	edgebft-portal | edgebft-gateway) rm -f "/usr/local/bin/$unit" ;;
	edgebft-follower) rm -rf /usr/local/lib/edgebft-follower ;;
	esac
done
systemctl daemon-reload
