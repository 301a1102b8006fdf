// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// submitter is a test fixture with one leaf and two relays. The relays record operations instead of ordering them.
type submitter struct {
	*world
	node            *testNode
	completionFuncs []func(error) // one per recorded operation; the result echoes the operation
	results         []string
	errs            []error
}

func newSubmitter(t *testing.T) *submitter {
	s := &submitter{world: newWorld(t)}
	c := Config{Order: func(op []byte, done func([]byte, error)) {
		s.completionFuncs = append(s.completionFuncs, func(err error) { done(op, err) })
	}}
	s.node = s.addLeaf(s.add(c, ""), s.add(c, ""))
	return s
}

func (s *submitter) submit(op string) {
	s.node.Submit([]byte(op), func(result []byte, err error) {
		s.results, s.errs = append(s.results, string(result)), append(s.errs, err)
	})
}

func TestSubmitQueuesBeyondTheLimitInFlight(t *testing.T) {
	s, ops := newSubmitter(t), strings.Fields("a b c d e f")
	for _, op := range ops {
		s.submit(op)
	}
	s.run(tickPeriod)
	require.Len(t, s.completionFuncs, maxSubmissionsInFlight)
	requireRefusal(t, s.nodes[0].ask(s.node.id, new(Submit)), "the limit of 4 operations in flight")
	for i := range ops {
		s.completionFuncs[i](nil)
		s.run(2 * timeStep)
	}
	require.Equal(t, ops, s.results)
	require.NoError(t, errors.Join(s.errs...))
}

func TestSubmitNeverResendsAndLeavesARelayThatDropsOperations(t *testing.T) {
	s := newSubmitter(t)
	s.submit("a")
	s.run(resultTimeout + 2*maxPullWait)
	require.Len(t, s.completionFuncs, 1)
	s.completionFuncs[0](nil)
	s.run(tickPeriod)
	require.Equal(t, []error{ErrOutcomeUnknown}, s.errs)
	require.Equal(t, s.nodes[1].id, s.node.Status().Upstream)
}

func TestSubmitReportsUnsubmittedOperations(t *testing.T) {
	s := newSubmitter(t)
	requireRefusal(t, s.nodes[0].ask(1, &Submit{Op: new(epoch.Change).Op()}), "reserved")
	s.nodes[0].down, s.nodes[1].down = true, true
	s.submit(strings.Repeat("x", protocols.MaxOperation+1))
	for range maxSubmissions + 1 {
		s.submit("a")
	}
	s.run(queueTimeout + tickPeriod)
	require.Len(t, s.errs, maxSubmissions+2)
	require.ErrorContains(t, s.errs[0], "1048577 bytes; the limit is 1048576")
	require.ErrorContains(t, s.errs[1], "the limit of 1024 pending operations")
	require.ErrorContains(t, s.errs[2], "not submitted: no upstream")
	require.Empty(t, s.completionFuncs)
}
