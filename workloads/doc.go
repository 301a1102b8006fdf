// SPDX-License-Identifier: Apache-2.0

// Package workloads assembles a cluster's workload: the replicated application, the client load, and auxiliary agents.
//
//	app, err := workloads.Lookup(spec.App)
//	table := protocols.NewMessageTable(entry.Messages().Types, app.Messages())
//	built, err := workloads.New(spec, env)
//	config.NewApplication = built.NewApplication
//	// Start one client process for each of built.Loads.
//	// Start one node for each of built.Agents, on the host of that agent's replica.
//	// Call Agent.Attach with the configuration of that replica.
//	// If built.Collector is not nil, start one more client and wrap it with the collector.
//
// The applications are listed by [Apps]: micro (no-op requests), kv (registers whose histories can be checked for
// linearizability), market (the IoT marketplace with all families of transactions at once) and the marketplace
// workloads w1 to w11 and city, which docs/research/workloads.md lists.
//
// The subpackages are arrival (request arrival times), load (open and closed loops, recorded loads), replay (files of
// recorded loads), micro, kv, market (applications), mix (sessions in the marketplace), ladder (contention between
// users), agents (nodes that advance ledger time), commute (which operations commute). This package only selects and
// connects them.
package workloads
