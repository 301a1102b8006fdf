// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"slices"
	"time"
)

// Units of benchmarks.
const (
	unitOpsPerSecond = "op/s"
	unitMS           = "ms"
)

// Settings that several scenarios share.
const (
	smallRequestSettings = "workload.app=micro workload.request_bytes=128B checks.linearizability=false "
	manyClientsSettings  = smallRequestSettings + "mode=local clients=1024 "
	syncedLogSettings    = "fsync=always "
	noLogSettings        = "fsync=off options.log=false "

	// Settings for comparing the simulator with real processes. The first three constants apply to both sides of such a
	// benchmark. realSettings selects real processes, and simSettings selects the simulator.
	simVersusRealSettings = smallRequestSettings + "protocol=pbft n=4 client_hosts=1 options.log=false "
	closedLoopSettings    = simVersusRealSettings + "clients=64 "
	lightLoadSettings     = simVersusRealSettings + "clients=256 workload.kind=open workload.rate=1000/s "
	realSettings          = "mode=local fsync=off"
	simSettings           = "placement=shared topology=lan costs=" + machineProfileFile
)

// Contests lists all benchmarks, starting with the marketplace benchmarks.
func Contests() []Contest {
	return slices.Concat(defaultBenchmarks(), largeStateBenchmarks(), portalBenchmarks(), releaseBenchmarks())
}

func defaultBenchmarks() []Contest { return append(marketBenchmarks(), microBenchmarks()...) }

// signaturesPerTransaction is the mean number of signatures that the ledger verifies per transaction of the "market"
// workload.
const signaturesPerTransaction = 1.22

// marketBenchmarks returns benchmarks that compare the marketplace's goodput with a CPU limit. The limit is the rate
// that this machine would reach if it did nothing but verify the signatures, using crypto/ed25519.
func marketBenchmarks() (list []Contest) {
	for _, p := range []struct {
		protocol, name string
		// replicas is the number of replicas that verify the ledger's signatures, and clientChecks the number that also
		// verify the client's signature.
		replicas, clientChecks float64
	}{{"pbft", "PBFT", 4, 0}, {"chain", "Chain", 4, 0}, {"rbft", "RBFT", 4, 4}, {"xpaxos", "XPaxos", 3, 2}} {
		checks := p.replicas*signaturesPerTransaction + p.clientChecks
		list = append(list, Contest{
			Name: "market-" + p.protocol, Unit: "tx/s",
			Doc: fmt.Sprintf("marketplace goodput of %s with 512 clients versus the CPU limit for %.2f crypto/ed25519 verifications per transaction", p.name, checks),
			A:   Side{p.name, noLogSettings + "workload.app=market checks.linearizability=false mode=local clients=512 protocol=" + p.protocol, measureReal("goodput")},
			B:   Side{"signatures", "", measureSignatures(0, checks)},
			Aim: Aim{Least: 1.4}, Window: 5 * time.Second, // long enough to include a snapshot
		})
	}
	return list
}

func microBenchmarks() []Contest {
	return []Contest{
		{
			Name: "pbft-raft", Doc: "throughput of PBFT (n=4) versus hashicorp/raft (n=3): 1,024 clients, 128-byte requests, no log", Unit: unitOpsPerSecond,
			A:   Side{"PBFT", manyClientsSettings + noLogSettings + "protocol=pbft", measureReal("throughput")},
			B:   Side{"Raft", manyClientsSettings + "fsync=off protocol=raft", measureReal("throughput")},
			Aim: Aim{Least: 1},
		},
		{
			Name: "pbft-raft-log", Doc: "throughput of PBFT versus hashicorp/raft, with logs synced before every acknowledgement", Unit: unitOpsPerSecond,
			A:   Side{"PBFT", manyClientsSettings + syncedLogSettings + "protocol=pbft", measureReal("throughput")},
			B:   Side{"Raft", manyClientsSettings + syncedLogSettings + "protocol=raft", measureReal("throughput")},
			Aim: Aim{Least: 0.9},
		},
		{
			// Chain gets a longer checkpoint interval to keep the comparison fair: Chain's interval counts requests, whereas
			// PBFT's interval counts batches of up to 64 requests.
			Name: "chain-pbft", Doc: "throughput of Chain, with a checkpoint every 1,024 requests, versus PBFT: 1,024 clients, no log", Unit: unitOpsPerSecond,
			A:   Side{"Chain", manyClientsSettings + noLogSettings + "compose=[chain,backup] options.checkpoint=1024", measureReal("throughput")},
			B:   Side{"PBFT", manyClientsSettings + noLogSettings + "protocol=pbft", measureReal("throughput")},
			Aim: Aim{Least: 1.3},
		},
		{
			Name: "xpaxos-signatures", Doc: "throughput of XPaxos versus the CPU limit for one Ed25519 signature and three verifications per operation", Unit: unitOpsPerSecond,
			A: Side{
				"XPaxos", smallRequestSettings + noLogSettings + "mode=local clients=256 protocol=xpaxos",
				measureReal("throughput"),
			},
			B:   Side{"signatures", "", measureSignatures(1, 3)},
			Aim: Aim{Least: 0.8},
		},
		{
			Name: "rbft-signatures", Doc: "throughput of RBFT versus the CPU limit for one signature and four verifications", Unit: unitOpsPerSecond,
			A: Side{
				"RBFT", smallRequestSettings + noLogSettings + "mode=local clients=256 protocol=rbft",
				measureReal("throughput"),
			},
			B:   Side{"signatures", "", measureSignatures(1, 4)},
			Aim: Aim{Least: 0.8},
		},
		{
			Name: "hotstuff-signatures", Doc: "throughput of HotStuff with 1,024 clients versus the same CPU limit", Unit: unitOpsPerSecond,
			A:   Side{"HotStuff", manyClientsSettings + noLogSettings + "protocol=hotstuff", measureReal("throughput")},
			B:   Side{"signatures", "", measureSignatures(1, 4)},
			Aim: Aim{Least: 0.8},
		},
		{
			Name: "jolteon-signatures", Doc: "throughput of Jolteon with 1,024 clients versus the same CPU limit", Unit: unitOpsPerSecond,
			A:   Side{"Jolteon", manyClientsSettings + noLogSettings + "protocol=jolteon", measureReal("throughput")},
			B:   Side{"signatures", "", measureSignatures(1, 4)},
			Aim: Aim{Least: 0.8},
		},
		{
			Name: "quorum-echo", Doc: "median latency of Quorum with one client versus a bare TLS echo to four processes", Unit: unitMS,
			A: Side{
				"Quorum", smallRequestSettings + noLogSettings + "mode=local clients=1 protocol=aliph",
				measureReal("latency_p50"),
			},
			B:   Side{"echo", "", measureEcho(4)},
			Aim: Aim{Most: 1.3},
		},
		{
			Name: "bytes-per-request", Doc: "disk bytes written per request by a PBFT replica, at 10 requests/s with a 650 ms batch delay", Unit: "B/op",
			A:   Side{"PBFT", smallRequestSettings + syncedLogSettings + "mode=local protocol=pbft clients=64 workload.kind=open workload.arrivals=constant workload.rate=10/s options.idle_delay=650ms options.client_timeout=1s options.view_change_timeout=2s", measureReal("written_bytes_per_req")},
			Aim: Aim{Most: 2000}, Window: 14 * time.Second, // at this rate there is a checkpoint every 13 s
		},
		{
			Name: "simulated-closed", Doc: "simulated versus real throughput of PBFT with 64 clients", Unit: unitOpsPerSecond,
			A:   Side{"simulated", closedLoopSettings + simSettings, measureSim("throughput")},
			B:   Side{"real", closedLoopSettings + realSettings, measureReal("throughput")},
			Aim: Aim{Least: 0.85, Most: 1.15},
		},
		{
			Name: "simulated-light", Doc: "simulated versus real median latency of PBFT at 1,000 requests/s", Unit: unitMS,
			A:   Side{"simulated", lightLoadSettings + simSettings, measureSim("latency_p50")},
			B:   Side{"real", lightLoadSettings + realSettings, measureReal("latency_p50")},
			Aim: Aim{Least: 0.85, Most: 1.15},
		},
		{
			Name: "simulator-1000", Doc: "CPU time of the simulator for one decision of PBFT with 1,000 replicas", Unit: "s",
			// The single client sends one request, so that the run has exactly one decision.
			A:   Side{"simulator", smallRequestSettings + "protocol=pbft n=1000 clients=1 workload.think=1h window.warmup=0s window.measure=1s", measureSimulatorCPU},
			Aim: Aim{Most: 0.6},
		},
	}
}
