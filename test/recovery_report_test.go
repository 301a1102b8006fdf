// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// replaceDisks wipes each replica of an idle cluster as soon as the previous one has reported its recovery. It requires
// one report per replica, and that a client is served afterwards.
func replaceDisks(t *testing.T, name string, load []cluster.Shift, faults ...netsim.Fault) {
	e, err := catalog.Protocols().Lookup(name)
	require.NoError(t, err)
	all := protocols.Replicas(e.Replicas(1))
	loss := netsim.Fault{Kind: netsim.FaultCrash, At: diskLossAt, For: time.Millisecond, Wipe: true}
	for _, r := range all {
		loss.Nodes = protocols.Group{r}
		faults = append(faults, loss)
		loss.At, loss.On = 1, recoveryTrigger(r)
	}
	options := make(map[string]int64)
	for _, o := range e.Options {
		switch o.Name {
		case "checkpoint", "pbft_checkpoint", "aardvark_checkpoint":
			options[o.Name] = 8
		}
	}
	var events cluster.Events
	const idleUntil = 2 * time.Minute
	w := cluster.New(t, cluster.Setup{
		Entry: *e, Options: options, Config: events.With(faults...),
		Plan: append([]cluster.Shift{{Begin: idleUntil, Ops: 3}}, load...),
	})
	w.Run(t, idleUntil-time.Second)
	var recovered protocols.Group
	for _, ev := range events {
		if ev.Note == protocols.NoteRecovered {
			recovered = append(recovered, ev.Node)
		}
	}
	require.Equal(t, all, recovered)
	w.Finish(t, time.Minute)
}

func recoveryTrigger(r protocols.NodeID) *netsim.Trigger {
	return &netsim.Trigger{Event: protocols.EventProtocol, Note: protocols.NoteRecovered, Node: r, Nth: 1}
}

func TestIdleClusterReplacesAllDisks(t *testing.T) {
	for _, name := range []string{"quorum", "chain", "aliph", "r-aliph", "rbft", "xpaxos", "pbft", "etcd-raft", "simplex", "minimmit"} {
		for _, load := range [][]cluster.Shift{nil, {{Ops: 20}, {Ops: 21}}} {
			t.Run(fmt.Sprintf("%s after %d clients", name, len(load)), func(t *testing.T) { replaceDisks(t, name, load) })
		}
	}
}

// A crash makes Quorum switch to its Backup protocol, and then all disks are replaced. The number of requests varies,
// so that the test covers both a finished and a running Backup instance.
func TestIdleBackupReplacesAllDisks(t *testing.T) {
	for ops := 1; ops <= 3; ops++ {
		replaceDisks(t, "quorum", []cluster.Shift{{Ops: ops}},
			netsim.Fault{Kind: netsim.FaultCrash, For: time.Duration(diskLossAt) * 9 / 10, Nodes: protocols.Group{3}})
	}
}

func TestRecoverySurvivesRestarts(t *testing.T) {
	slowDisk := netsim.Fault{Kind: netsim.FaultSlowDisk, Delay: 5 * time.Millisecond, Nodes: protocols.Group{0}}
	for _, name := range []string{"aliph", "rbft", "xpaxos", "pbft", "etcd-raft", "tendermint", "simplex", "minimmit"} {
		for when, on := range map[string]*netsim.Trigger{
			"at the state transfer": {Event: protocols.EventTransfer, Nth: 1},
			"at the report":         recoveryTrigger(0),
		} {
			t.Run(name+" "+when, func(t *testing.T) {
				replaceDisks(t, name, []cluster.Shift{{Ops: 20}}, slowDisk,
					netsim.Fault{Kind: netsim.FaultCrash, At: 1, On: on, For: time.Millisecond, Nodes: protocols.Group{0}})
			})
		}
	}
}
