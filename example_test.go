// SPDX-License-Identifier: Apache-2.0

package edgebft_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/workloads"
)

// Run takes the text of a scenario file, and returns the result as Go values.
func ExampleRun() {
	out, err := edgebft.Run(context.Background(), "{protocol: pbft, f: 1, clients: 4, topology: lan, duration: 200ms}")
	if err != nil {
		panic(err)
	}
	r := out.Result
	state, _ := r.Judge()
	fmt.Println(r.Protocol, "on", r.N, "replicas:", state)
	fmt.Println("agreement:", r.Safety.Agreement)
	fmt.Println("answered:", r.Committed > 100, "half of them within 5 ms:", time.Duration(r.LatencyMS.P50) < 5*time.Millisecond)
	fmt.Println("requests in the histogram:", out.Load.Window.TotalCount() == r.Committed)
	// Output:
	// pbft on 4 replicas: ok
	// agreement: true
	// answered: true half of them within 5 ms: true
	// requests in the histogram: true
}

// Overrides vary one scenario, here by the number of tolerated faults.
func ExampleRun_overrides() {
	scenario := "{protocol: pbft, clients: 4, workload: {app: kv}, duration: 100ms}"
	for _, f := range []int{1, 2, 3} {
		out, err := edgebft.Run(context.Background(), scenario, fmt.Sprintf("f=%d", f))
		if err != nil {
			panic(err)
		}
		fmt.Println(out.Result.N, "replicas survive", out.Result.F)
	}
	// Output:
	// 4 replicas survive 1
	// 7 replicas survive 2
	// 10 replicas survive 3
}

// Errors in a scenario are reported with their position, before anything runs.
func ExampleRun_mistake() {
	_, err := edgebft.Run(context.Background(), "protocol: pbft\nclinets: 4\n")
	fmt.Println(err)
	// Output: scenario:2:1: clinets: unknown key "clinets"; did you mean "clients"?
}

// This program adds a topology, which its scenarios can select by name. Protocols, instances and applications are added
// in the same way. Call Main instead of Run to get the full command line.
func ExampleProgram() {
	program := edgebft.Program{Topologies: [][]byte{[]byte(`
schema: 1
name: cellar
doc: one slow switch below the ground
links: {access: {up: 100Mbit/s, down: 100Mbit/s}}
places: [{name: cellar, link: access}]
within: {rtt: {median: 20ms}}
replicas: [cellar]
clients: [cellar]
`)}}
	out, err := program.Run(context.Background(), "{protocol: pbft, topology: cellar, clients: 1, duration: 1s}")
	if err != nil {
		panic(err)
	}
	fmt.Println(out.Result.Topology, time.Duration(out.Result.LatencyMS.P50).Round(10*time.Millisecond))
	// Output: cellar 50ms
}

// An application is one function over a Store, which provides rollback, snapshots and state transfer. Here the clients
// compete for seats while a replica loses its disk. Quorum executes speculatively, so the Store also rolls back.
func ExampleStore() {
	reserve := func(s *edgebft.Store, seat []byte) []byte {
		key := "seats/" + string(seat)
		if s.Get(key) != nil {
			return []byte("taken")
		}
		s.Put(key, []byte("reserved"))
		return []byte("yours")
	}
	randomSeat := func(r *rand.Rand) []byte { return fmt.Append(nil, r.IntN(500)) }
	app := edgebft.NewStoreApplication("seats", reserve, nil, randomSeat)

	program := edgebft.Program{Applications: []workloads.App{app}}
	out, err := program.Run(context.Background(), `
protocol: quorum
clients: 4
workload: {app: seats, think: 20ms}
duration: 3s
faults: [{kind: crash, nodes: [1], at: 1s, for: 500ms, disk: wipe}]
`)
	if err != nil {
		panic(err)
	}
	safety := out.Result.Safety
	fmt.Println("equal state roots:", safety.Root, "linearizable:", safety.Linearizable)
	// Output: equal state roots: true linearizable: true
}
