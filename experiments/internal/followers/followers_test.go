// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestInvariantsCoverOnlyCorrectNodes(t *testing.T) {
	const correct, byzantine protocols.NodeID = 10, 11
	for node, want := range map[protocols.NodeID]int{correct: 2, byzantine: 0} {
		g := &Group{roots: make(map[uint64]protocols.Digest)}
		g.config.Byzantine = func(id protocols.NodeID) bool { return id == byzantine }
		g.Observe(0, 0, &protocols.Event{Kind: protocols.EventProtocol, Note: smr.Certified, Index: 5})
		g.checkRoot(1, node, 5, protocols.Digest{1})
		g.onRoster(2, relay.Report{Barred: []protocols.NodeID{node}})
		require.Len(t, g.Finish(3), want)
		require.Equal(t, want == 0, g.RootsEqual())
	}
}

// counter is an application whose root is its version. An operation has one signature per byte.
type counter struct {
	protocols.Application
	version uint64
}

func (c *counter) Version() uint64        { return c.version }
func (c *counter) Root() protocols.Digest { return protocols.Digest{byte(c.version)} }
func (c *counter) Release(uint64)         {}

func (c *counter) Apply(op []byte, verify protocols.Verify) []byte {
	for range op {
		verify(protocols.SigCheck{})
	}
	c.version++
	return nil
}

type countingAuth struct {
	protocols.Auth
	ops [protocols.NumOps]int
}

func (a *countingAuth) Charge(op protocols.Op, _ int) { a.ops[op]++ }

func (a *countingAuth) VerifyApp(protocols.SigCheck) bool {
	a.ops[protocols.OpAppVerify]++
	return true
}

func TestSharedExecutionHandlesOverlapsAndStateTransfers(t *testing.T) {
	at := func(n uint64) *smr.Certificate { return &smr.Certificate{Applied: n, Root: protocols.Digest{byte(n)}} }
	app := new(counter)
	shared := &sharedExecution{machine: follow.NewMachine(app, *at(0), nil)}
	leaves := []sharedMachine{{shared: shared}, {shared: shared}, {shared: shared}}
	require.NoError(t, leaves[2].Adopt(at(6), &counter{version: 6}))
	for _, step := range []struct{ leaf, to, executed uint64 }{
		{0, 2, 2}, {1, 1, 2}, {1, 4, 4}, {2, 7, 4}, {0, 8, 8}, {2, 9, 9}, {1, 9, 9},
	} {
		leaf := &leaves[step.leaf]
		var requests []protocols.Request
		var got, want countingAuth
		for i := leaf.certificate.Applied; i < step.to; i++ {
			requests = append(requests, protocols.Request{Op: make([]byte, i)})
			want.ops[protocols.OpApply]++
			want.ops[protocols.OpAppVerify] += int(i)
		}
		require.NoError(t, leaf.Apply(&got, at(step.to), requests, nil))
		require.Equal(t, want, got, step)
		require.Equal(t, step.executed, app.version, step)
	}
}
