// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"log"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads/micro"
)

// threeRequests is a load that sends one request at a time, and prints each request's latency.
type threeRequests struct {
	env    protocols.LoadEnv
	sent   uint64
	sentAt protocols.Time
}

func (l *threeRequests) Start(env protocols.LoadEnv, _ int) {
	l.env = env
	l.send()
}

func (l *threeRequests) Wake(protocols.Time) {}

func (l *threeRequests) Completed(int, protocols.Completion) {
	fmt.Printf("request %d: %v\n", l.sent, l.env.Now().Sub(l.sentAt).Round(time.Millisecond))
	if l.sent < 3 {
		l.send()
	}
}

func (l *threeRequests) send() {
	l.sent++
	l.sentAt = l.env.Now()
	l.env.Invoke(0, l.sent, []byte{byte(l.sent)})
}

// Compose turns kinds of instance into a protocol. Here every message takes 1 ms, so Quorum answers in 2 ms. It needs
// all replicas, so it aborts when one crashes. The Backup, which wraps PBFT, then commits the third request.
//
// To use a composition with all commands instead, pass it to edgebft.Main.
func ExampleCompose() {
	entry := abstract.Compose("fast-or-safe", "Quorum, with PBFT as its Backup", "",
		quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota))

	options, err := protocols.ResolveOptions(entry.Options, nil)
	if err != nil {
		log.Fatal(err)
	}
	config := func(self protocols.NodeID) *protocols.Config {
		return &protocols.Config{
			Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
			NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
		}
	}
	oneWay := topology.Path{Floor: int64(time.Millisecond)}
	sim, err := netsim.New(netsim.Config{
		Seed: 1, Table: entry.Messages(),
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{oneWay}}},
		Faults:   []netsim.Fault{{Kind: netsim.FaultCrash, Nodes: protocols.Group{3}, At: protocols.Time(4 * time.Millisecond)}},
	})
	if err != nil {
		log.Fatal(err)
	}
	for id := range protocols.NodeID(4) {
		host, _ := sim.AddHost(netsim.HostSpec{})
		newLanes := func() []protocols.Node { return entry.NewReplica(config(id)) }
		sim.AddNode(netsim.NodeSpec{ID: id, Host: host, New: newLanes})
	}
	host, _ := sim.AddHost(netsim.HostSpec{})
	sim.AddClients(netsim.ClientsSpec{
		Host: host, First: protocols.FirstClient, Count: 1, Load: new(threeRequests),
		New: func(id protocols.NodeID) protocols.Client { return entry.NewClient(config(id)) },
	})
	if err := sim.Run(protocols.Time(10 * time.Second)); err != nil {
		log.Fatal(err)
	}
	// Output:
	// request 1: 2ms
	// request 2: 2ms
	// request 3: 211ms
}
