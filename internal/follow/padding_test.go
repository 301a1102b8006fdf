// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestPaddingNeedsAWeakQuorumOfReplicas(t *testing.T) {
	w, ordered := newWorld(t), 0
	n := w.addLeaf(w.addRelay())
	n.cfg.PadAfter = func() time.Duration { return tickPeriod }
	n.cfg.Order = func(_ []byte, done func([]byte, error)) { ordered++; done(nil, nil) }
	w.run(tickPeriod)
	for _, answer := range []struct {
		from    protocols.NodeID
		missing uint32
		want    int
	}{{0, 1, 0}, {0, 1, 0}, {9, 1, 0}, {1, testBlockLength + 1, 0}, {2, 3, 3}, {3, 3, 3}} {
		n.Receive(&protocols.Envelope{From: answer.from}, &smr.Block{From: answer.missing}, noVerdicts)
		require.Equal(t, answer.want, ordered, "%+v", answer)
	}
}
