// SPDX-License-Identifier: Apache-2.0

package protocols_test

import (
	"context"
	"fmt"
	"log"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// viewPrinter is an Observer that prints each view that replica 2 enters.
type viewPrinter struct{}

func (viewPrinter) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node == 2 && ev.Kind == protocols.EventNewView && ev.View > 0 {
		fmt.Printf("view %d, with replica %d as primary\n", ev.View, ev.Peer)
	}
}

// Finish returns the violations that the observer has found. A violation fails the run.
func (viewPrinter) Finish(protocols.Time) []protocols.Violation { return nil }

// An Entry is all that the hosts know about a protocol. This example derives an Entry from PBFT's, adds an Observer,
// and simulates a crash of the primary. The examples of packages netsim and protocols/kit write a protocol's nodes.
func Example() {
	entry := pbft.Protocol()
	entry.Name = "watched-pbft"
	ownObservers := entry.Observers
	entry.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
		return append(ownObservers(c, correct), viewPrinter{})
	}
	n := entry.Replicas(1)
	fmt.Printf("f = 1 needs %d replicas, with quorums of %d\n", n, entry.QuorumSize(n, 1))

	program := edgebft.Program{Protocols: []protocols.Entry{entry}}
	out, err := program.Run(context.Background(), `
protocol: watched-pbft
clients: 2
workload: {app: kv, think: 20ms}
duration: 3s
faults: [{kind: crash, nodes: [0], at: 500ms}]
`)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("agreement:", out.Result.Safety.Agreement, "liveness:", out.Result.Safety.Liveness)
	// Output:
	// f = 1 needs 4 replicas, with quorums of 3
	// view 1, with replica 1 as primary
	// agreement: true liveness: true
}
