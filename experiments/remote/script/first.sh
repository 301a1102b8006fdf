# SPDX-License-Identifier: Apache-2.0
# Gives a replica that never ran its directory of data, with the one file that says so: its name and content are the
# arguments. One that has a directory already keeps it as it is.
set -eu
cd /var/lib/edgebft/node
[ ! -d data ] || exit 0
rm -rf data.new
mkdir -m 700 data.new
printf %s "$2" >"data.new/$1"
chown -R "$(stat -c %u:%g .)" data.new
mv data.new data
