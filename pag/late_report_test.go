// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Who forwards nothing and denies what successors acknowledged does not get away with it by reporting at the last moment, when
// there is little time left to ask it.
func TestLateReportsAreNoWayOut(t *testing.T) {
	const liar, after = 7, 6
	for step := range statementStep + 1 { // in the second round after, from which on the liar shows a report
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			w := small(t)
			o, err := protocols.ResolveOptions(attack("late", "", nil).Options, map[string]int64{"after": int64(w.config.Round) * after})
			require.NoError(t, err)
			w.adversaries[liar] = attack("late", "", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
				if w := d.received(m); w != nil {
					w.items = nil
				}
				switch m := m.(type) {
				case *Ack:
					return d.unless(m, m.Exchange.From == liar)
				case *Report:
					switch x := d.node.slot(m.Round); {
					case m.Node != liar || m.Round < after:
					case m.Round == d.node.round:
						lie := *m
						lie.Sent, lie.LateSent = make([]protocols.Digest, len(m.Sent)), nil
						lie.Signature = d.node.auth.Sign(TagReport, lie.digest(d.node.auth))
						*x.report = lie // it sticks to the lie
						return nil
					default:
						return d.unless(m, d.node.round < m.Round+2 || d.node.step < step)
					}
				}
				return m
			}).New(&protocols.Config{Self: liar, N: w.n, Replicas: protocols.Replicas(w.n)}, o, nil)
			w.run(after + 6)
			require.Len(t, w.verdicts(), 1)
			require.Equal(t, protocols.NodeID(liar), w.registrar.Verdicts[0].Accused)
		})
	}
}
