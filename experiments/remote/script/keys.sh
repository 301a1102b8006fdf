# SPDX-License-Identifier: Apache-2.0
# Prints the public keys of the replica here, whose secret is made if there is none. The argument is empty, or .next for the
# secret that it will use later.
set -eu
cd /var/lib/edgebft/node
/usr/local/bin/edgebftd "--keys${1:+=next}" --config node.yaml
chown "$(stat -c %u:%g .)" "seed$1"
