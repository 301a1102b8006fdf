// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func newTestClient(moves bool) (*Client, *scripted.Host) {
	h, cfg := newHost(clientID)
	c := NewClient(cfg, ClientOptions{
		Quorum: 2, Timeout: time.Second, MaxTimeout: time.Minute, Moves: moves, Probe: true,
		Primary: func(view uint64) protocols.NodeID { return protocols.NodeID(view % 4) },
	})
	c.Start(h.Env(""), protocols.Boot{})
	return c, h
}

func TestClientAdvancesToTheLowestViewOfAQuorum(t *testing.T) {
	c, h := newTestClient(false)
	for i, step := range []struct {
		views [2]uint64
		want  uint64
	}{{[2]uint64{1, 7}, 1}, {[2]uint64{0, 0}, 1}, {[2]uint64{7, 2}, 2}} {
		c.Invoke(0, nil)
		for id := range protocols.NodeID(2) {
			m := &protocols.Reply{View: step.views[id], Replica: id, Client: clientID, Timestamp: uint64(i + 1)}
			h.Deliver(c, id, "", m)
		}
		require.Equal(t, step.want, h.Completions[i].View)
		require.Equal(t, step.want, c.host.View, "the other clients of the process share the view")
	}
	c.host.View, h.Sends = 3, nil
	c.Invoke(0, nil)
	require.Equal(t, protocols.Group{3}, h.Sends[0].To, "another client has found a later view")
}

func TestClientFailsOverOnlyIfAQuorumPromptlyReportsItsRequestMissing(t *testing.T) {
	missing := probe.Busy{Timestamp: 1, Round: 1}
	for name, row := range map[string]struct {
		from  protocols.NodeID
		first probe.Busy
		delay time.Duration
	}{
		"valid":         {3, missing, 0},
		"same replica":  {2, missing, 0},
		"not a member":  {4, missing, 0},
		"home replica":  {0, missing, 0},
		"slow network":  {3, missing, time.Second / 4},
		"other request": {3, probe.Busy{Timestamp: 2, Round: 1}, 0},
		"full queue":    {3, probe.Busy{Timestamp: 1, Full: true}, 0},
		"held":          {3, probe.Busy{Timestamp: 1, Round: 1, Held: true}, 0},
	} {
		c, h := newTestClient(true)
		c.Invoke(0, nil)
		h.Advance(c, h.Timers[0].At.Sub(h.Now))
		require.Len(t, takeSent[*probe.Probe](h), 1)
		h.Now = h.Now.Add(row.delay)
		h.Deliver(c, row.from, "", &row.first)
		h.Deliver(c, 2, "", &missing)
		h.Sends = nil
		h.Timers = slices.DeleteFunc(h.Timers, func(timer scripted.Timer) bool { return timer.Kind != timerFailover })
		h.Advance(c, time.Minute)
		if name == "valid" {
			require.Equal(t, []scripted.Send{{To: protocols.Group{2}, Message: c.currentRequest}}, h.Sends)
		} else {
			require.Empty(t, h.Sends, name)
		}
	}
}
