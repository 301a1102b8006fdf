# SPDX-License-Identifier: Apache-2.0
# Starts the HTTP gateway if it is stopped or has new files, and then prints "started". The unit waits until it listens.
set -eu
due=/var/lib/edgebft-gateway/restart-due
[ -f $due ] || ! systemctl is-active --quiet edgebft-gateway || exit 0
touch /var/lib/edgebft-gateway/node/installed
systemctl daemon-reload
systemctl enable --quiet edgebft-gateway
systemctl restart edgebft-gateway || { journalctl -u edgebft-gateway -n 5 --no-pager -o cat >&2; exit 1; }
rm -f $due
echo started
