// SPDX-License-Identifier: Apache-2.0

// Package workloads assembles the work of a cluster: the replicated application, the load of its clients,
// and the agents beside them.
//
//	app, err := workloads.Lookup(spec.App)
//	table := protocols.NewMessageTable(entry.Messages().Types, app.Messages())
//	built, err := workloads.New(spec, env)
//	config.NewApplication = built.NewApplication
//	// one process of clients per built.Loads[i]; one node per built.Agents[i],
//	// on the host of its replica; and, if built.Collector is not nil, one more
//	// client that it wraps
//
// The applications are listed by [Apps]: micro (no operation), kv (registers whose
// histories can be judged), market (the IoT marketplace with all families of
// transactions at once) and the marketplace workloads w1 to w11 of the edge table and the whole city, which
// docs/research/workloads.md lists.
//
// The parts are packages of their own: arrival (times of requests), load (open and closed loops, recorded
// loads), replay (files of recorded loads), micro, kv, market (applications), mix (sessions in the
// marketplace), ladder (contention between users), agents (clocks), commute (which operations commute).
// This package holds no behaviour, only the choice.
package workloads
