// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestIncarnationFloorNeedsAMajority(t *testing.T) {
	const own = 100
	for name, row := range map[string]struct {
		reports   []uint32
		isStarted bool
		want      uint32
		isKnown   bool
		fails     bool
	}{
		"a new identity":        {reports: []uint32{0, 0}, want: own, isKnown: true},
		"a lost counter":        {reports: []uint32{500, 500, 500}, want: 501, isKnown: true},
		"a counter used before": {reports: []uint32{own, own, own}, want: own + 1, isKnown: true},
		"an inflated report":    {reports: []uint32{math.MaxUint32, 7, 7}, want: own, isKnown: true},
		"a concealed report":    {reports: []uint32{0, 500, 500}, want: own},
		"the fourth decides":    {reports: []uint32{0, 500, 500, 500}, want: 501, isKnown: true},
		"its own requests":      {reports: []uint32{own, own, own}, isStarted: true, want: own},
		"reports come too late": {reports: []uint32{500, 500, 500}, isStarted: true, want: own, fails: true},
	} {
		c := newCluster(t, 4, nil, 1)
		cfg := c.hostConfig(protocols.FirstClient)
		var failure error
		cfg.Identity.Dir, cfg.Failed = t.TempDir(), func(err error) { failure = err }
		h, err := New(cfg)
		require.NoError(t, err)
		h.confirmIncarnation(protocols.Boot{Incarnation: own})
		f := h.incarnationFloor
		f.isStarted = row.isStarted
		for replica, report := range row.reports {
			h.onIncarnationReport(h.replicaPeer(protocols.NodeID(replica)), report)
		}
		require.Equal(t, row.want, f.own, name)
		require.Equal(t, row.isKnown, f.known.IsSet(), name)
		require.Equal(t, row.fails, failure != nil, name)
		require.Equal(t, row.fails || row.want > own, Lived(cfg.Identity.Dir), "%s: a raised floor is stored", name)
	}
}

// The directory of an old cluster lists more former replicas than members.
func TestIncarnationFloorIgnoresFormerReplicas(t *testing.T) {
	for _, knowsMembers := range []bool{true, false} {
		cfg := newCluster(t, 7, nil, 1).hostConfig(protocols.FirstClient)
		var failure error
		cfg.Failed = func(err error) { failure = err }
		if knowsMembers {
			cfg.Directory.Current = protocols.Group{4, 5, 6}
		}
		h, err := New(cfg)
		require.NoError(t, err)
		awaitBoot := h.confirmIncarnation(protocols.Boot{Incarnation: 100})
		h.onIncarnationReport(h.replicaPeer(5), 500)
		h.onIncarnationReport(h.replicaPeer(6), 500)
		require.Equal(t, knowsMembers, h.incarnationFloor.known.IsSet())
		if knowsMembers {
			require.EqualValues(t, 501, awaitBoot().Incarnation)
			continue
		}
		h.incarnationFloor.isStarted = true
		h.onMembershipChange([]protocols.Peer{{ID: 0, Left: true}, {ID: 1, Left: true}, {ID: 2, Left: true}, {ID: 3, Left: true}})
		require.ErrorIs(t, failure, errStaleIncarnation)
	}
}
