#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Writes the golden files of a revision: test/golden/make.sh PROGRAMS OUT [NAME...]
# PROGRAMS is the directory with edgebft and edgebftd of that revision, and OUT a directory named after the revision.
# NAME is a cluster, application, demo, upgrade, federation, calls, results, market, calibration, suites, interface or
# documents. The default is all. The script needs go, curl, jq, OpenSSL 3, GNU tar, zstd and a few minutes.
set -euo pipefail
[ $# -ge 2 ] || { sed -n '3,6s/^# //p' "$0" >&2; exit 2; }
repository=$(cd "$(dirname "$0")/../.." && pwd)
programs=$(cd "$1" && pwd)
mkdir -p "$2"
out=$(cd "$2" && pwd)
shift 2
export PATH="$programs:$PATH"
work=$(mktemp -d "${TMPDIR:-/tmp}/edgebft-golden.XXXXXX")
cd "$work"

cleanup() {
	set +e
	cd "$work"
	kill $(jobs -p)
	wait
	for dir in cluster {demo,calls,federation/hub,federation/site}/cluster; do edgebft cluster down "$dir"; done
	./store-program cluster down application/cluster
	rm -rf "$work"
} >/dev/null 2>&1
trap cleanup EXIT

# await repeats a command until it succeeds.
await() { # command...
	for _ in $(seq 600); do
		"$@" >/dev/null 2>&1 && return
		sleep 0.5
	done
	echo "timed out: $*" >&2
	return 1
}

# serve starts a server on a free port, and sets pid and url.
serve() { # command...
	rm -f served.json
	"$@" --listen 127.0.0.1:0 --quiet --json >served.json &
	pid=$!
	await grep -q http served.json
	url=$(jq -r .url served.json)
}

stop() { kill "$pid" && wait "$pid"; }

# holds reports whether the server's response satisfies a jq condition.
holds() { curl -sf "$url$1" | jq -e "$2"; } # path, condition

pack() { # directory, archive
	tar --create --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 "$1" | zstd -q --ultra -22 --long=27 -f -o "$2"
	rm -rf "$1"
	echo "$(basename "$2"): $(stat -c %s "$2") bytes"
}

said() { edgebft cluster status cluster --json | jq -c '[.[].said]'; }

load() { # duration, flags...
	edgebft load cluster --results "$work/results" --quiet --json --duration "$1" --set window.warmup=0s --set window.cooldown=0s "${@:2}" >load.json ||
		[ $? = 7 ] # agreement is undecided while a new member catches up; settle compares the roots
	jq -e '.committed > 0 and .timed_out == 0 and .safety.violations == []' load.json >/dev/null || { cat load.json >&2; return 1; }
}

# settle continues until all replicas are at one height and report the root of the state there. In the marketplace that takes a
# checkpoint right at the end. Reads of kv change no state, so that any root after the last write is the final one.
settle() { # application
	local from
	from=$(said | jq 'map(.height) | max')
	for _ in $(seq 100); do
		if [ "$1" = kv ]; then load 300ms --set workload.mix.get=1; else sleep 2; fi
		said | jq -e --argjson from "$from" --arg app "$1" '
			(map(.height) | unique | length) == 1 and (map(.root) | unique | length) == 1 and
			all(.root_at >= (if $app == "kv" then $from else .height end))' >/dev/null && return
		[ "$1" = kv ] || load 1s
	done
	echo "the replicas never reported the root of their last state: $(said)" >&2
	return 1
}

# publish removes the files that belong to this machine from a cluster's directory, and warns of its keys.
publish() { # directory
	echo "The keys in this directory are published. They are test data: never run a cluster with them." >"$1/TEST-KEYS"
	rm -f "$1"/*/pid "$1"/*/control "$1"/*/log
}

# follow runs the leaf until it and the relay have the replicas' state.
follow() { # height
	local data
	edgebftd --join cluster/followers/leaf-0.leaf --log error &
	pid=$!
	for data in relay-0/data followers/leaf-0; do await jq -e ".applied == $1" "cluster/$data/status.json"; done
	stop
}

# make writes one cluster. Its history is a list of events, separated by commas:
#   load          a load of the given duration
#   replace, add  a membership change
#   upgrade       a raise to the newest cluster version, which is also a membership change
#   followers     the enrolment of a relay and a leaf, which is also a membership change
#   backup        a backup, which is kept in backups/
#   kill          a view change, and kill -9 of all replicas at the end
# A protocol in brackets is a composition. A setting is key=value, where a bare key is an option of the protocol.
# version=N creates the cluster at that cluster version instead of the newest.
# A membership change needs port=N: it puts the addresses into a signed record, so the tests cannot move them. The cluster takes N
# to N+9; choose them below 12000, where edgebft never picks a free port.
make() { # name, protocol, application, duration of the load, events, settings...
	local name=$1 protocol=$2 app=$3 duration=$4 events=$5 end=down flags=() state port event o i
	shift 5
	case $protocol in
	\[*) flags+=(--set "compose=$protocol") protocol=$(tr -d '[]' <<<"$protocol" | tr , -) ;;
	*) flags+=(--protocol "$protocol") ;;
	esac
	# Small states, so that the archives are small.
	case $app in
	kv) flags+=(--set workload.keys=64) ;;
	*) flags+=(--set workload.keys=8 --set workload.options.users=16) ;;
	esac
	case $app in market | w4) flags+=(--set workload.options.services=1) ;; esac
	for o in "$@"; do
		case $o in
		port=*) port=${o#port=} flags+=(--port "${o#port=}") ;;
		version=*) flags+=(--cluster-version "${o#version=}") ;;
		topology=* | workload.*) flags+=(--set "$o") ;;
		*) flags+=(--set "options.$o") ;;
		esac
	done
	edgebft cluster up cluster --f 1 --workload "$app" --clients 2 --set client_hosts=1 --set workload.think=5ms "${flags[@]}" >/dev/null
	for event in ${events//,/ }; do
		case $event in
		load) load "$duration" ;;
		replace) edgebft cluster member replace cluster 1 --hosts "127.0.0.1:$((port + 8))" --quiet >/dev/null ;;
		add) edgebft cluster member add cluster --hosts "127.0.0.1:$((port + 8))" --quiet >/dev/null ;;
		upgrade) edgebft cluster upgrade cluster --quiet >/dev/null ;;
		followers)
			edgebft cluster follower add cluster relay-0 --address "127.0.0.1:$((port + 8))" --quiet >/dev/null
			edgebft cluster follower add cluster leaf-0 --quiet >/dev/null
			edgebft cluster identity add cluster clients-1 --quiet >/dev/null # an epoch that the leaf file lacks
			;;
		backup)
			mkdir -p "$out/backups"
			edgebft cluster backup cluster "$work/$name.backup" --quiet --json >backup.json
			install -m 644 "$work/$name.backup" "$out/backups/"
			;;
		kill)
			end=kill
			edgebft cluster fault kill 0 cluster >/dev/null
			load 4s
			edgebft cluster fault start 0 cluster >/dev/null
			;;
		esac
	done
	settle "$app"
	state=$(said)
	case $events in *followers*) follow "$(jq '.[0].height' <<<"$state")" ;; esac
	if [ "$end" = kill ]; then
		for i in $(seq 0 $(($(jq length <<<"$state") - 1))); do edgebft cluster fault kill "$i" cluster >/dev/null; done
	else
		edgebft cluster down cluster >/dev/null
	fi
	edgebft cluster member list cluster --json >members.json 2>/dev/null || echo '{"epoch": 0}' >members.json # raft has no epochs
	jq --arg protocol "$protocol" --arg app "$app" --arg stopped "$end" --slurpfile members members.json '{
		protocol: $protocol, application: $app, stopped: $stopped, epoch: $members[0].epoch,
		height: .[0].height, root_at: .[0].root_at, root: .[0].root,
		replicas: map({view, height, final, root_at, root})}' <<<"$state" >"$out/$name.json"
	case $events in *backup*) jq '{anchor, height, epoch, state_bytes}' backup.json >"$out/backups/$name.json" ;; esac
	publish cluster
	pack cluster "$out/$name.tar.zst"
}

# The logs of the first group hold a snapshot and what came after it. Those of the second have no snapshot: their replicas derive
# the genesis from the stored scenario and replay from there, so any change of a workload's genesis gives another root.
clusters() {
	make pbft-replaced pbft kv 1s load,replace,load,backup port=11410 checkpoint=4 snapshot_every=150
	make rbft-replaced rbft w4 3s replace,load,backup port=11420 checkpoint=1 topology=t1-site
	make xpaxos-grown xpaxos w3 500ms load,add,load port=11430 checkpoint=1
	make aliph-replaced aliph market 500ms load,replace,load port=11440 checkpoint=1 pbft_checkpoint=4 workload.options.epochs=60
	make pbft-killed pbft kv 1s load,kill checkpoint=4 snapshot_every=150
	make etcd-raft etcd-raft kv 2s load checkpoint=4 snapshot_every=150
	make raft raft kv 2s load snapshot_every=150 snapshot_interval=200ms trailing_logs=64
	make chain chain kv 1s load,backup checkpoint=4 snapshot_every=150
	make quorum quorum kv 1s load checkpoint=4 snapshot_every=150
	make simplex simplex kv 200ms load checkpoint=4 snapshot_every=16 workload.think=20ms
	make followers pbft w3 100ms load,upgrade,followers,load port=11450 checkpoint=1 block=1 workload.think=20ms
	make quorum-v6 quorum kv 500ms load,upgrade,load port=11460 version=5 checkpoint=4 snapshot_every=32 workload.think=20ms
	make quorum-edge quorum kv 500ms load checkpoint=4 snapshot_every=32 workload.think=20ms edge=true
	make chain-v6 chain kv 500ms load,upgrade,load port=11480 version=5 checkpoint=4 snapshot_every=32 workload.think=20ms
	make chain-edge chain kv 500ms load checkpoint=4 snapshot_every=32 workload.think=20ms edge=true
	make rbft-v6 rbft kv 500ms load,upgrade,load port=11500 version=5 checkpoint=4 snapshot_every=32 workload.think=20ms
	make rbft-edge rbft kv 500ms load checkpoint=4 snapshot_every=32 workload.think=20ms edge=true
	make xpaxos-v6 xpaxos kv 500ms load,upgrade,load port=11520 version=5 checkpoint=4 snapshot_every=32 workload.think=20ms
	make xpaxos-edge xpaxos kv 500ms load,backup checkpoint=4 snapshot_every=32 workload.think=20ms edge=true
	make pbft-v6 pbft kv 500ms load,upgrade,load port=11540 version=5 checkpoint=4 snapshot_every=32 workload.think=20ms
	make pbft-edge pbft kv 500ms load checkpoint=4 snapshot_every=32 workload.think=20ms edge=true

	make w1-young '[chain,backup]' w1 2s load checkpoint=1 topology=t1-site
	make w3-young pbft w3 2s load checkpoint=1 topology=t1-site
	make w4-young xpaxos w4 3s load checkpoint=1 topology=t1-site
	make w5-young azyzzyva w5 2s load checkpoint=1 topology=t1-site
}

# invoke sends an operation to the gateway and prints the exchange.
invoke() { # idempotency key, operation, expected HTTP status
	[ "$(curl -s -o result -w '%{http_code}' -H "Idempotency-Key: $1" --data-binary "$2" "$url/v1/invoke")" = "$3" ]
	jq -n --arg key "$1" --arg op "$2" --rawfile result result '{key: $key, op: $op, result: $result}'
}

# signed sends a device's operation to the gateway and prints the exchange. The cluster's id is in cluster_id.
signed() { # device, sequence number, operation
	local pem=application/$1.pem key signature
	key=$(./store-program cluster device key "$pem")
	printf 'edgebft device request 1\n%s\n%s\n%s' "$cluster_id" "$2" "$3" >message
	signature=$(openssl pkeyutl -sign -rawin -inkey "$pem" -in message | openssl base64 -A)
	curl -sSf -o result --data-binary "$3" "$url/v1/device" -H "Device-Cluster: $cluster_id" -H "Device-Key: $key" \
		-H "Device-Sequence: $2" -H "Device-Signature: $signature"
	jq -n --arg device "$1" --argjson sequence "$2" --arg op "$3" --rawfile result result '{$device, $sequence, $op, $result}'
}

# application writes the source of a generated application, and its cluster with the key store of a gateway. The gateway
# is killed while its last operation is unfinished. Padding takes the state above 1 MiB, so that the logs hold a background
# snapshot with the requests that followed it. Of its three devices, meter-1 sends only before the other operations, so
# its session is in the snapshot. meter-2 also sends after them, and meter-3 is revoked.
application() {
	local store=./store-program cluster=application/cluster padding=72 width=16000 cluster_id i
	mkdir -p source application "$out/application"
	git -C "$repository" archive "$(basename "$out")" | tar -x -C source
	edgebft new application store module --edgebft source >/dev/null
	go -C source build -ldflags=-w -o "../$store" "$work"/module/{main,load,store}.go
	cp module/{main,load,store}.go application/
	$store cluster up $cluster --protocol xpaxos --workload store --clients 2 --set client_hosts=1 \
		--set options.checkpoint=4 --set options.snapshot_every=8 >/dev/null
	for i in 1 2 3; do
		$store cluster device enrol $cluster --name meter-$i --key "$($store cluster device key application/meter-$i.pem)"
	done >/dev/null
	cluster_id=$($store cluster device list $cluster --json | jq -er .cluster)
	serve $store gateway $cluster/clients-0 --timeout 3s --log error
	for i in 1 2 3; do
		signed meter-$i 1 "append device/meter-$i/watts 1,"
		signed meter-$i 2 "append device/meter-$i/watts 2,"
	done >signed.json
	$store cluster device revoke $cluster --name meter-3 >/dev/null
	for i in $(seq $padding); do invoke "padding-$i" "put padding-$i $(printf "%0${width}d" "$i")" 200; done >/dev/null
	for i in $(seq 46); do invoke "order-$i" "append key-$((i % 3)) $i," 200; done >finished.json
	signed meter-2 3 "append device/meter-2/watts 3," >>signed.json
	for i in 0 1 2; do $store cluster fault pause $i $cluster >/dev/null; done
	invoke order-47 "append unfinished once" 504 >unfinished.json
	kill -KILL "$pid"
	wait "$pid" 2>/dev/null || :
	for i in 0 1 2; do $store cluster fault resume $i $cluster >/dev/null; done
	$store cluster down $cluster >/dev/null
	grep -q edgebftX1 $cluster/replica-*/data/log/journal/*.body || { echo "no log has a background snapshot" >&2; return 1; }
	grep -q 'edgebft keys 2' $cluster/clients-0/gateway.db || { echo "the key store is not of version 2" >&2; return 1; }
	jq -s --argjson keys $padding --argjson width $width --arg cluster "$cluster_id" --slurpfile requests signed.json '{
		finished: .[:-1], unfinished: (last | del(.result)), padding: {$keys, $width},
		sessions: {$cluster, $requests, revoked: "meter-3"}}' finished.json unfinished.json >"$out/application/store.json"
	publish $cluster
	cp $cluster/TEST-KEYS application/
	pack application "$out/application/store.tar.zst"
}

# portal runs a user's command at the portal url. The user's key is in the directory keys, by default that of the demo.
portal() { edgebft portal "${@:2}" --key "${keys:-demo/keys}/$1.key" --portal "$url" --json --quiet; } # user, arguments...

# await_demo_devices waits until the demo's 14 devices are registered, and all but one of them have checked in.
await_demo_devices() { await holds /v1/devices '.items | length >= 14 and (map(select(.checkedIn)) | length) >= 13'; }

device() { # title
	jq -r --arg title "$1" 'select(.title == $title).id | split(":") | last' demo/cluster/portal-0/things/*.json
}

# demo writes the directory of a demo marketplace, and its portal's responses about the final state. In addition to the
# demo's own trades, Bob has a channel with unclaimed promises, Alice an unused channel, and Alice's service has an epoch
# without a report, because its auditor is not running.
demo() {
	local meter camera auditor service paid unused path
	mkdir -p "$out/portal"
	serve edgebft portal demo demo
	await_demo_devices
	meter=$(device "Grid meter")
	camera=$(device "Garden camera")
	await holds "/v1/devices/$meter/offer" .price
	edgebft portal key new demo/keys/inspector.key >/dev/null
	auditor=$(portal registrar account open demo/keys/inspector.key --role auditor --organisation 81 --tokens 100 | jq -er .account)
	service=$(portal alice service post "$camera" --price 12 --fee 3 --stake 100 --epoch 20s --epochs 3 \
		--resolution 720 --method sampling --auditor "$auditor" | jq -er .service)
	paid=$(portal bob channel open "$meter" --deposit 20 | jq -er .channel)
	portal bob channel pay "$paid" --count 3 >/dev/null
	unused=$(portal alice channel open "$meter" --deposit 20 | jq -er .channel)
	await holds "/v1/services/$service" '.epoch > 0'
	stop

	# Without its clock and its users, the ledger does not change. A copy serves it, so the demo's files stay as they are.
	cp -a demo/cluster cluster
	edgebft cluster up cluster >/dev/null
	serve edgebft portal serve cluster --no-clock --mqtt '' --log error
	await holds /v1/status ".applied | tonumber >= $(said | jq 'map(.height) | max')"
	jq -n --argjson status "$(curl -sf "$url/v1/status")" --argjson devices "$(curl -sf "$url/v1/devices")" \
		'{status: $status, devices: $devices.items}' >"$out/portal/demo.json"
	for path in channels/{"$paid","$unused"} services "services/$service"/{offers,verdicts/0} $(seq -f accounts/%g "$auditor"); do
		curl -sf "$url/v1/$path" | jq --arg path "/v1/$path" '{($path): del(.applied)}'
	done | jq -s --arg service "$service" --arg paid "$paid" --arg unused "$unused" \
		'{service: $service, paid: $paid, promised: 3, unused: $unused, responses: add}' >"$out/portal/trades.json"
	stop
	edgebft cluster down cluster >/dev/null
	rm -r cluster

	publish demo/cluster
	cp demo/cluster/TEST-KEYS demo/
	pack demo "$out/portal/demo.tar.zst"
}

# upgrade writes a demo for later releases to raise to their rules. It stops with Alice's audited and voted services
# running, Bob's bid on her plug sealed, and his promises to the grid meter unclaimed.
upgrade() {
	local plug meter camera auction bidder method services=() channel
	mkdir -p "$out/portal"
	serve edgebft portal demo demo
	await_demo_devices
	plug=$(device "Kitchen plug")
	meter=$(device "Grid meter")
	camera=$(device "Garden camera")
	await holds "/v1/devices/$meter/offer" .price
	edgebft portal buy auction "$plug" --bid 8000 --lock 10000 --bids demo/edgebft-bids.json --key demo/keys/bob.key \
		--portal "$url" --json >bids.json 2>/dev/null &
	bidder=$!
	await grep -q placed bids.json
	pid=$bidder stop || :
	auction=$(curl -sf "$url/v1/auctions?device=$plug" | jq -er '.items[0].auction')
	for method in sampling voting; do
		services+=("$(portal alice service post "$camera" --price 12 --fee 3 --stake 100 --epoch 20s --epochs 4 \
			--resolution 720 --method $method | jq -er .service)")
	done
	channel=$(portal bob channel open "$meter" --deposit 20 | jq -er .channel)
	portal bob channel pay "$channel" --count 3 >/dev/null
	await holds "/v1/services/${services[1]}" '.epoch > 0'
	stop
	jq -n --arg auction "$auction" --arg channel "$channel" \
		'{auction: $auction, channel: $channel, promised: 3, services: $ARGS.positional}' --args "${services[@]}" \
		>"$out/portal/upgrade.json"
	publish demo/cluster
	cp demo/cluster/TEST-KEYS demo/
	pack demo "$out/portal/upgrade.tar.zst"
}

# marketplace creates a trial marketplace and starts its validators.
marketplace() { # directory, protocol, flags of the genesis...
	edgebft portal genesis new "$1" "${@:3}" >/dev/null
	edgebft cluster up "$1/cluster" --protocol "$2" --genesis "$1/genesis.yaml" --keys "$1/keys" >/dev/null
}

# serve_portal starts the portal of a marketplace, and waits until it is connected to all validators.
serve_portal() { # directory, flags...
	serve edgebft portal serve "$1/cluster" --mqtt '' --log error "${@:2}"
	await holds /v1/status '.validators.up == 4 and (.applied | tonumber) > 0'
}

# responses prints the portal's responses as one object, by path.
responses() { # path...
	local path
	for path in "$@"; do curl -sSf "$url$path" | jq --arg path "$path" '{($path): del(.applied)}'; done | jq -s add
}

# federation writes a hub and a site, with payments between Alice (account 12) at the site and Bob (13) at the hub:
#   100, to the hub   complete
#   20, to the hub    credited, but the site lacks the acknowledgement and will send it again
#   3, to the hub     not sent
#   50, to the site   not fetched
federation() {
	local site=federation/site hub=federation/hub keys hub_url hub_pid hub_status site_status alice bob i
	at_hub() { url=$hub_url keys=$hub/keys "$@"; }
	pay_bob() { portal alice federation pay "$1" --chain "$(jq -r .chain <<<"$hub_status")" --to "$bob" >/dev/null; }
	mkdir -p federation "$out/portal"
	keys=$site/keys
	marketplace $hub rbft --backing 1000000
	marketplace $site chain
	serve_portal $hub
	hub_url=$url hub_pid=$pid
	serve_portal $site --hub "$hub_url"
	hub_status=$(curl -sSf "$hub_url/v1/federation")
	site_status=$(curl -sSf "$url/v1/federation")
	alice=$(portal alice account show | jq -er .key)
	bob=$(at_hub portal bob account show | jq -er .key)
	for i in 0 1; do
		portal administrator-$i federation join "$hub_url" --fingerprint "$(jq -r .fingerprint <<<"$hub_status")"
	done >/dev/null
	edgebft portal federation export --portal "$url" >site.json
	for i in 0 1; do
		at_hub portal administrator-$i federation open site.json --backing 1000000 \
			--fingerprint "$(jq -r .fingerprint <<<"$site_status")"
	done >/dev/null
	await pay_bob 100 # refused until the site has learnt that the hub has opened it
	await holds /v1/accounts/12/payments '.items | map(.state) == ["handedOver"]'
	stop

	serve_portal $site
	pay_bob 20
	stop
	# Without its validators, the site's portal can send the payment, but cannot record the acknowledgement.
	edgebft cluster down $site/cluster >/dev/null
	serve edgebft portal serve $site/cluster --mqtt '' --log error --hub "$hub_url"
	await at_hub holds /v1/accounts/13/payments '.items | map(.state) == ["received", "received"]'
	stop
	edgebft cluster up $site/cluster >/dev/null
	serve_portal $site
	pay_bob 3
	at_hub portal bob federation pay 50 --chain "$(jq -r .chain <<<"$site_status")" --to "$alice" >/dev/null
	await holds /v1/accounts/12/payments '.items | map(.state) == ["handedOver", "pending", "pending"]'
	await at_hub holds /v1/accounts/13/payments '.items | map(.state) == ["received", "received", "pending"]'

	jq -n --argjson site "$(responses /v1/federation /v1/accounts/12{,/payments})" \
		--argjson hub "$(at_hub responses /v1/federation /v1/accounts/13{,/payments})" \
		'{$site, $hub} | del(.[]["/v1/federation"].uplink)' >"$out/portal/federation.json"
	stop
	pid=$hub_pid stop
	for i in $site $hub; do
		edgebft cluster down $i/cluster >/dev/null
		publish $i/cluster
	done
	cp $hub/cluster/TEST-KEYS federation/
	pack federation "$out/portal/federation.tar.zst"
}

# calls writes a marketplace with the files of a payer, Bob, and of a seller, Alice's station. Bob has paid for three
# calls, and the station has claimed nothing. The station resells the portal's status, so it needs no other upstream.
# It has no address of its own, because the payer would store that address and dial it in every test.
calls() {
	local keys=calls/keys station seller i
	mkdir -p "$out/portal"
	marketplace calls quorum
	serve_portal calls
	edgebft portal key new $keys/station.key >/dev/null
	portal registrar account open $keys/station.key --tokens 10 >/dev/null
	edgebft portal device $keys/station.key --maker $keys/maker.key --owner $keys/alice.key --portal "$url" --quiet \
		--upstream "$url" --route /v1/status=2 >station.txt &
	seller=$!
	await grep -E '^[0-9a-f]{32}$' station.txt
	station=$(head -1 station.txt)
	edgebft portal spending limit --key $keys/bob.key --per-call 5 --per-day 200 >/dev/null
	await portal bob call "$station/.edgebft/terms"
	for i in 1 2 3; do portal bob call "$station/v1/status" -H "Idempotency-Key: call-$i" -o body >/dev/null; done
	pid=$seller stop
	edgebft portal spending list --key $keys/bob.key --json | jq -s --arg device "$station" --rawfile body body \
		'{$device, payments: ., last: {key: "call-3", $body}}' >"$out/portal/calls.json"
	stop
	edgebft cluster down calls/cluster >/dev/null
	publish calls/cluster
	cp calls/cluster/TEST-KEYS calls/
	pack calls "$out/portal/calls.tar.zst"
}

# results writes a store with cells of both modes and what the program says of it.
results() {
	mkdir store "$out/results" -p
	cat >store/tiny-suite.yaml <<-'EOF'
		suite: tiny
		question: What does a request cost with one client and with four?
		base:
		  protocol: pbft
		  f: 1
		  workload: {app: kv, kind: closed, keys: 16}
		  window: {warmup: 100ms, measure: 300ms, cooldown: 0s}
		matrix:
		  clients: [1, 4]
		  seed: {count: 2}
		figures:
		  - {kind: tput-latency, by: protocol, title: One to four clients}
		  - {kind: latency-cdf, by: clients, title: Latencies}
		claims:
		  - id: more
		    text: four clients have at least twice the throughput of one
		    check: {ratio: peak_tput, of: {clients: 4}, to: {clients: 1}, min: 2}
	EOF
	(
		cd store
		for mode in sim local; do edgebft sweep tiny-suite.yaml --mode $mode --results results --quiet >/dev/null; done
		edgebft sim --protocol xpaxos --f 1 --workload market --clients 4 --duration 200ms --json --quiet >sim.json
		find results \( -name '*.pdf' -o -name '*.png' -o -name '*.svg' -o -name report.html \) -delete # drawn again any time
	)
	pack store "$out/results/store.tar.zst"
}

# market writes a store of marketplace cells on a slow topology, with a composition and no timeout set.
market() {
	mkdir store "$out/results" -p
	cat >store/market-suite.yaml <<-'EOF'
		suite: market
		question: What do two marketplace workloads cost on Raspberry Pis?
		base:
		  f: 1
		  topology: t1-site
		  workload: {kind: closed, keys: 8}
		  window: {warmup: 1s, measure: 2s, cooldown: 0s}
		matrix:
		  variant:
		    PBFT: {protocol: pbft}
		    Quorum: {compose: [quorum, backup]}
		  workload.app: [w3, w5]
		  clients: [2, 8]
		figures:
		  - {kind: tput-latency, by: variant, title: Two to eight clients}
		  - {kind: latency-cdf, by: variant, title: Latencies}
	EOF
	(
		cd store
		edgebft sweep market-suite.yaml --results results --quiet >/dev/null
		find results \( -name '*.pdf' -o -name '*.png' -o -name '*.svg' -o -name report.html \) -delete
	)
	pack store "$out/results/market.tar.zst"
}

# calibration writes a profile of this machine, and the throughput of a simulation with it. The machine need not be idle.
calibration() {
	mkdir -p "$out/calibration"
	edgebft calibrate --real --rounds 3 --force --quiet --out profile.yaml >/dev/null
	edgebft sim --protocol pbft --clients 1 --duration 2s --set costs=profile.yaml --json --quiet |
		jq '{throughput_tps}' >"$out/calibration/sim.json"
	install -m 644 profile.yaml "$out/calibration/"
}

# suites packs the suites that come with the program and the cells that each has, with every default written out.
suites() {
	local s
	mkdir suites "$out/results" -p
	git -C "$repository" archive "$(basename "$out")" experiments/suite/suites | tar -x --strip-components=3 -C suites
	for s in suites/*.yaml; do edgebft sweep expand "$s" --json >"${s%.yaml}.json"; done
	pack suites "$out/results/suites.tar.zst"
}

# help prints what a command and those below it say of themselves.
help() { # command...
	local text below
	text=$("$@" --help 2>&1) || : # edgebftd ends with 2
	printf '$ %s --help\n%s\n\n' "$*" "$text"
	for below in $(sed -n '/^[A-Za-z]* Commands:/,/^$/s/^  \([a-z-]*\) .*/\1/p' <<<"$text"); do
		case $below in help | completion) ;; *) help "$@" "$below" ;; esac
	done
}

# interface writes what the command line and the keys of files are.
interface() {
	local x
	mkdir -p "$out/interface"
	{ help edgebft && help edgebftd; } >"$out/interface/help.txt"
	for x in scenario suite result topology choose cluster node genesis founders entry; do
		edgebft schema $x | jq -c . >"$out/interface/$x.schema.json"
	done
	for x in protocols attacks member-attacks faults points workloads topologies profiles suites metrics mistakes; do edgebft list $x --json >"$out/interface/$x.json"; done
}

# documents writes the commands in the revision's documents, without comments and output. "# PAGE" starts a page, and a
# command from a sentence keeps its backquotes.
documents() {
	local revision page
	revision=$(basename "$out")
	mkdir -p "$out/interface"
	for page in $(git -C "$repository" ls-tree -r --name-only "$revision" README.md CONTRIBUTING.md docs | grep '\.md$'); do
		git -C "$repository" show "$revision:$page" | awk -v page="$page" '
			function emit(text) { if (!named++) print "# " page; printf "%s", text }
			/^```/ {
				if (inside && shell && block ~ /(^|\n)(edgebftd? |go run \.\/cmd\/edgebft |\.\/|curl )/) emit(block)
				inside = !inside; shell = /^```(sh)?$/; block = ""; transcript = 0
				next
			}
			!inside {
				for (; match($0, /`edgebft [^`]+`/); $0 = substr($0, RSTART + RLENGTH)) emit(substr($0, RSTART, RLENGTH) "\n")
				next
			}
			{
				if (sub(/^\$ /, "")) transcript = 1; else if (transcript) next
				while (sub(/ *\\$/, "") && (getline more) > 0) { sub(/^ */, " ", more); $0 = $0 more }
				sub(/ +# .*/, "")
				if ($0 != "") block = block $0 "\n"
			}'
	done >"$out/interface/documents.txt"
}

if [ $# -eq 0 ]; then
	clusters
	set -- application demo upgrade federation calls results market calibration suites interface documents
fi
for name in "$@"; do
	case $name in
	application | demo | upgrade | federation | calls) "$name" ;;
	results | market | calibration | suites | interface | documents) "$name" ;;
	*)
		line=$(declare -f clusters | grep -E "^ *make $name ") || { echo "there is no cluster $name" >&2; exit 2; }
		eval "${line%;}"
		;;
	esac
done
