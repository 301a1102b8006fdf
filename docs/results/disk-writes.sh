#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Measures the disk writes of a marketplace without users: disk-writes.sh DIR [PROTOCOL [SECONDS [FIRST-PORT]]]
# DIR must be new, and on a disk. ACCOUNTS=30000 enlarges the state by so many accounts.
set -eu
seconds=${3:-900} port=${4:-7300}
mkdir "$1"
cd "$1"
trap 'kill $(jobs -p); wait; edgebft -q cluster down edge' EXIT
edgebft -q portal genesis new shop
if [ -n "${ACCOUNTS:-}" ]; then
	python3 - "$ACCOUNTS" >accounts <<-'END'
		import itertools, sys
		p = 2**255 - 19  # a key is the y coordinate of a point on edwards25519
		d = -121665 * pow(121666, -1, p)
		points = (y for y in itertools.count(2) if pow((y * y - 1) * (d * y * y + 1), p // 2, p) == 1)
		for i, y in zip(range(int(sys.argv[1])), points):
		    print('    - {account: %d, organisation: 13, key: "%s"}' % (14 + i, y.to_bytes(32, 'little').hex()))
	END
	sed -i '/^root:/d; /^      organisation: 13$/r accounts' shop/genesis.yaml
	root=$(edgebft portal genesis show shop/genesis.yaml 2>&1 | sed -n 's/.*yield the state root //p')
	echo "root: $root" >>shop/genesis.yaml
fi
edgebft -q cluster up edge --protocol "${2:-chain}" --genesis shop/genesis.yaml --keys shop/keys --relays 1 --port "$port"
edgebft -q cluster follower add edge leaf-a
declare -A pid=([replica]=$(cat edge/replica-1/pid) [relay]=$(cat edge/relay-0/pid)) before
edgebft --join edge/followers/leaf-a.leaf >leaf.log 2>&1 &
pid[leaf]=$!
edgebft portal serve edge/portal-0 --listen "127.0.0.1:$((port + 52))" --mqtt "127.0.0.1:$((port + 53))" \
	>portal.log 2>&1 &
pid[portal]=$!
written() { sed -n 's/^write_bytes: //p' "/proc/${pid[$1]}/io"; }
sleep 45
for role in "${!pid[@]}"; do before[$role]=$(written "$role"); done
sleep "$seconds"
echo "state: $(stat -c %s edge/relay-0/data/state) bytes"
for role in replica relay leaf portal; do
	echo "$role: $((($(written $role) - before[$role]) * 86400 / seconds / 1000)) kB a day"
done
