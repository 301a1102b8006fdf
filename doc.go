// SPDX-License-Identifier: Apache-2.0

// Package edgebft is the entry point for programs that extend edgebft with their own protocols or run simulations
// from Go. Generate such a program with
//
//	edgebft new protocol mine
//
// or write this main function, in which mine() returns your protocol:
//
//	func main() { edgebft.Main(mine()) }
//
// The program has all edgebft commands, and they accept the new protocol by name:
//
//	go build . && ./mine sim --protocol mine --clients 4
//	./mine check --protocol mine --seeds 10000
//	./mine cluster up --protocol mine && ./mine load --duration 10s && ./mine cluster down --purge
//
// A [Program] can also add applications, topologies and protocol instances for the Abstract framework. To replicate
// an application, write one function over a [Store]. These commands generate starting points:
//
//	edgebft new application store
//	edgebft new instance mine
//
// [Run] simulates a scenario and returns its result, which is the same on every machine:
//
//	out, err := edgebft.Run(ctx, "{protocol: pbft, clients: 4, duration: 1s}")
//	fmt.Println(out.Result.ThroughputTPS, out.Result.LatencyMS.P99)
//
// # Packages to build on
//
//   - protocols: the interfaces that a protocol implements, and the protocol registry
//   - protocols/kit: votes, log, checkpoints and recovery for a new BFT protocol
//   - protocols/kit/blockchain: a block tree, views and certificates on top of the kit
//   - protocols/smr: shared components for state machine replication
//   - protocols/auth: MACs and signatures
//   - abstract: the Abstract framework, which composes abortable protocol instances
//   - netsim: the deterministic simulator; its Example contains a complete protocol
//   - netsim/topology: network topologies and their file format
//   - nettcp: the host that runs a protocol over TCP
//   - workloads: replicated applications and request generators
//   - experiments/scenario: the configuration of a run
//   - experiments/result: the measurements and check results of a run
//   - experiments/explore: the randomised search for invariant violations
//   - client: calls the application of a running cluster
//   - portal/client: the client of the marketplace's HTTP API
//   - portal/payer: an HTTP transport that pays devices for calls
//
// The remaining packages implement the included protocols and commands. Most extensions do not need them.
package edgebft
