# SPDX-License-Identifier: Apache-2.0
# Starts the portal if it is stopped or has new files, and then prints "started". The unit waits until the portal serves.
set -eu
cd /var/lib/edgebft-portal
[ -f restart-due ] || ! systemctl is-active --quiet edgebft-portal || exit 0
if [ -f restored.tar ]; then
	tar -xmf restored.tar -C node
	chown -R "$(stat -c %u:%g .)" node
	rm restored.tar
fi
touch node/installed
systemctl daemon-reload
systemctl enable --quiet edgebft-portal
systemctl restart edgebft-portal || { journalctl -u edgebft-portal -n 5 --no-pager -o cat >&2; exit 1; }
rm -f /var/lib/edgebft-portal/restart-due
echo started
