// SPDX-License-Identifier: Apache-2.0

package edgebft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// These wrappers have only the required methods of their interfaces, and hide all optional methods.
type (
	bareOrderer struct{ smr.Orderer }
	bareNode    struct{ protocols.Node }
	bareClient  struct{ protocols.Client }
)

func withBareOrderer(c *protocols.Config) protocols.Node {
	oc := pbft.Configure(c)
	return smr.NewReplica(c, bareOrderer{pbft.NewOrderer(oc)}, smr.ReplicaOptions{Window: 1, TransferTimeout: oc.Resend})
}

func withBareNode(c *protocols.Config) protocols.Node { return bareNode{pbft.NewReplica(c)} }

// A protocol without the optional methods runs in scenarios that do not need them. In other scenarios, the error names
// the missing method.
func TestMissingMethods(t *testing.T) {
	const (
		join  = "membership={changes: [{at: 10ms, join: [4], leave: [0]}]}"
		leave = "membership={changes: [{at: 10ms, leave: [4]}]}"
		// The check before a run builds a replica with default options, so it misses a method that is absent only with this
		// option.
		unusual = "options.batch_max=7"
	)
	replica := func(build func(*protocols.Config) protocols.Node, always bool) func(*protocols.Entry) {
		return func(e *protocols.Entry) {
			e.NewReplica = func(c *protocols.Config) []protocols.Node {
				if always || c.Options.Int("batch_max") == 7 {
					return []protocols.Node{build(c)}
				}
				return []protocols.Node{pbft.NewReplica(c)}
			}
		}
	}
	client := func(e *protocols.Entry) {
		e.Outstanding = 2
		e.NewClient = func(c *protocols.Config) protocols.Client { return bareClient{pbft.NewClient(c)} }
	}
	for _, c := range []struct {
		name string
		edit func(*protocols.Entry)
		set  []string
		want string
	}{
		{"orderer, fixed members", replica(withBareOrderer, true), nil, ""},
		{"orderer, leave", replica(withBareOrderer, true), []string{"n=5", leave}, ""},
		{"orderer, join", replica(withBareOrderer, true), []string{join}, `membership: mine: .*bareOrderer has no method AwaitState`},
		{"orderer by option", replica(withBareOrderer, false), []string{join, unusual}, `node 4 cannot continue: .*no method AwaitState`},
		{"node, fixed members", replica(withBareNode, true), nil, ""},
		{"node, join", replica(withBareNode, true), []string{join}, `membership: mine: .*bareNode needs the methods Follow and Close`},
		{"node by option", replica(withBareNode, false), []string{join, unusual}, `cannot start: .*methods Follow and Close`},
		{"client, join", client, []string{join}, `membership: mine: .*bareClient has no method Resume`},
		{"entry", func(e *protocols.Entry) { e.NewClient = nil }, nil, `"mine" needs .*NewClient`},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := pbft.Protocol()
			e.Name = "mine"
			c.edit(&e)
			p := edgebft.Program{Protocols: []protocols.Entry{e}}
			out, err := p.Run(t.Context(), "{protocol: mine, clients: 1, topology: lan-1ms, duration: 500ms}", c.set...)
			if c.want != "" {
				require.Error(t, err)
				require.Regexp(t, c.want, err.Error())
				return
			}
			require.NoError(t, err)
			require.Positive(t, out.Result.Committed)
		})
	}
}

func TestMisuseDuringARunIsNotAStartupFailure(t *testing.T) {
	spec := blockchain.Spec{Name: "mine", Votes: []blockchain.VoteSpec{{Name: "VOTE"}}, Rules: []blockchain.Rule{
		func(c *blockchain.Chain) {
			if c.Expired(1) {
				c.Enter(c.View() + 1)
			}
		},
	}}
	p := edgebft.Program{Protocols: []protocols.Entry{spec.Entry()}}
	_, err := p.Run(t.Context(), "{protocol: mine, clients: 1, topology: lan-1ms, duration: 2s}")
	require.ErrorContains(t, err, "cannot continue: protocol mine misuses package blockchain: Enter(2)")
}
