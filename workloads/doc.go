// SPDX-License-Identifier: Apache-2.0

// Package workloads assembles a cluster's workload: the replicated application, the client load, and auxiliary agents.
//
//	app, err := workloads.Lookup(spec.App)
//	table := protocols.NewMessageTable(entry.Messages().Types, app.Messages())
//	built, err := workloads.New(spec, env)
//	config.NewApplication = built.NewApplication
//	// one client process per built.Loads[i]; one node per built.Agents[i],
//	// on the host of its replica; and, if built.Collector is not nil, one more
//	// client that it wraps
//
// The applications are listed by [Apps]: micro (no operation), kv (registers whose histories can be checked for
// linearizability), market (the IoT marketplace with all families of transactions at once) and the marketplace
// workloads w1 to w11 and city, which docs/research/workloads.md lists.
//
// The parts are packages of their own: arrival (times of requests), load (open and closed loops, recorded loads),
// replay (files of recorded loads), micro, kv, market (applications), mix (sessions in the marketplace), ladder
// (contention between users), agents (clocks), commute (which operations commute). This package only selects and
// connects them.
package workloads
