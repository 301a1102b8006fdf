# SPDX-License-Identifier: Apache-2.0
# Starts the follower if it is stopped or has new files, and then prints "started".
set -eu
due=/var/lib/edgebft-follower/restart-due
[ -f $due ] || ! systemctl is-active --quiet edgebft-follower || exit 0
chmod 755 /usr/local/lib/edgebft-follower
systemctl daemon-reload
systemctl enable --quiet edgebft-follower
systemctl restart edgebft-follower
rm -f $due
echo started
