// SPDX-License-Identifier: Apache-2.0

package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

func TestMergePrefersAFinishedCellToAStoppedOne(t *testing.T) {
	s, finished, stopped := newScenario(t, "protocol: alpha"), openStore(t), openStore(t)
	require.NoError(t, recordCell(t, finished, s, false))
	p, err := stopped.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	out := &result.Outcome{Attachments: []result.Attachment{{Name: LimitFile, Data: []byte("1s")}}}
	require.NoError(t, p.Commit(out, result.UndecidedState, "stopped", false))
	for _, c := range []struct{ into, from *Store }{{finished, stopped}, {stopped, finished}} {
		rep, err := c.into.Merge(c.from)
		require.NoError(t, err)
		require.Empty(t, rep.Conflicts)
		r, err := c.into.Read(s.ID())
		require.NoError(t, err)
		require.Equal(t, result.OK, r.State())
	}
}
