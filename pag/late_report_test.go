// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// A node that forwards nothing and omits its successors' acknowledgements is convicted, even if it delays its report
// until monitors have little time left to question it.
func TestLateReportDoesNotEvadeConviction(t *testing.T) {
	const byzantine, after = 7, 6
	for step := range firstStepForStatements + 1 { // the attacker releases its report of round R at this step of round R+2
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			w := smallSimulation(t)
			o, err := protocols.ResolveOptions(newAttack("late", "", nil).Options,
				map[string]int64{"after": int64(w.config.Round) * after})
			require.NoError(t, err)
			w.adversaries[byzantine] = newAttack("late", "",
				func(d *attacker, m protocols.WireMessage) protocols.WireMessage {
					if w := d.batchToForward(m); w != nil {
						w.items = nil
					}
					switch m := m.(type) {
					case *Ack:
						return d.dropIf(m, m.Exchange.From == byzantine)
					case *Report:
						switch x := d.node.findRound(m.Round); {
						case m.Node != byzantine || m.Round < after:
						case m.Round == d.node.round:
							forged := *m
							forged.Sent, forged.LateSent = make([]protocols.Digest, len(m.Sent)), nil
							forged.Signature = d.node.auth.Sign(TagReport, forged.digest(d.node.auth))
							*x.report = forged // retransmissions must carry the same false report
							return nil
						default:
							return d.dropIf(m, d.node.round < m.Round+2 || d.node.step < step)
						}
					}
					return m
				}).New(&protocols.Config{Self: byzantine, N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}, o, nil)
			w.run(after + 6)
			require.Len(t, w.verdicts(), 1)
			require.Equal(t, protocols.NodeID(byzantine), w.registrar.Verdicts[0].Accused)
		})
	}
}
