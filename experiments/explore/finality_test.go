// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/xpaxos"
)

// Replica 4 has recovered from a disk loss, finalizes slot 2 with t=2, and then enters view 1.
func TestFinalityCountsOnlyWitnessesOfTheNextViewChange(t *testing.T) {
	for _, tt := range []struct {
		name           string
		confirms       []smr.Confirm // by sender
		viewChange, ok bool
	}{
		{"t others and itself", []smr.Confirm{{Position: 2}, {Position: 3}}, true, true},
		{"itself barred", []smr.Confirm{{Position: 2}, {Position: 2}}, false, false},
		{"barred but not needed", []smr.Confirm{{Position: 2}, {Position: 2}, {Position: 2}}, false, true},
		{"an earlier slot", []smr.Confirm{{Position: 2}, {Position: 1}}, true, false},
		{"another view", []smr.Confirm{{Position: 2}, {Term: 1, Position: 2}}, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := newFinalityChecker(5, 2, func(protocols.NodeID) bool { return false })
			o.Observe(1, 4, &protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered})
			o.Observe(2, 4, &protocols.Event{Kind: protocols.EventProtocol, Note: commitNote, Seq: 2, Index: 7})
			for from := range tt.confirms {
				o.onStep(netsim.Transit{At: 3, From: protocols.NodeID(from), To: 4, Message: &tt.confirms[from]})
			}
			o.Observe(3, 4, &protocols.Event{Kind: protocols.EventFinal, Index: 7})
			o.onStep(netsim.Transit{At: 4, From: 3, To: 4, Message: &smr.Confirm{Position: 2}}) // too late to count
			o.Observe(5, 4, &protocols.Event{Kind: protocols.EventViewChange, View: 1})
			if tt.viewChange {
				o.Sent(6, 4, "", xpaxos.Messages().Lookup(xpaxos.TagViewChange), &xpaxos.ViewChange{View: 1})
			}
			require.Equal(t, tt.ok, len(o.Finish(protocols.Time(time.Minute))) == 0)
		})
	}
}

func TestFinalityExcusesOnlyAWitnessThatWasDownDuringTheViewChange(t *testing.T) {
	for _, down := range []bool{false, true} {
		o := newFinalityChecker(5, 2, func(protocols.NodeID) bool { return false })
		o.Observe(1, 4, &protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered})
		o.Restarted(4)
		o.Observe(2, 0, &protocols.Event{Kind: protocols.EventNewView, View: 3})
		if down {
			o.Restarted(4)
		}
		o.Observe(3, 4, &protocols.Event{Kind: protocols.EventViewChange, View: 3})
		require.Equal(t, down, len(o.silentDepartures) == 0)
	}
}

// The replicas assume a smaller t than the checker does, so the checker must find too few witnesses. This shows that
// the checker recognizes the events that XPaxos really emits.
func TestFinalityRecognizesTheEventsOfXPaxos(t *testing.T) {
	c := simCatalog()
	sp, err := NewSpace(c, "xpaxos")
	require.NoError(t, err)
	s, err := scenario.Parse("test.yaml", []byte(`{protocol: xpaxos, clients: 1, workload: {think: 300ms},
window: {measure: 1s, warmup: 0s}, gossip: {content: blocks, nodes: 1}}`))
	require.NoError(t, err)
	for threshold, want := range map[int]string{1: "", 2: invariantFinality} {
		o, r := newFinalityChecker(3, threshold, func(protocols.NodeID) bool { return false }), NewSimulator(c)
		r.Configure(func(k *netsim.Config) { k.OnStep, k.Observers = o.onStep, append(k.Observers, o) })
		out, err := sp.Run(r, s)
		require.NoError(t, err)
		require.Equal(t, want, out.Invariant, out.String())
	}
}

// Replicas 0, 1 and 2 are the witnesses of view 0. Replica 2 then loses its disk, recovers in view 2, and enters view 3.
func TestFinalityTracksRequestsAcrossDiskLoss(t *testing.T) {
	const second = protocols.Time(time.Second)
	event := func(o *finalityChecker, at protocols.Time, node protocols.NodeID, ev protocols.Event) {
		o.Observe(at, node, &ev)
	}
	execute := func(o *finalityChecker, id protocols.NodeID) {
		event(o, 1, id, protocols.Event{Kind: protocols.EventExecuted, Client: protocols.FirstClient, Timestamp: 1, Index: 1})
	}
	for tracked, track := range map[string]func(*finalityChecker){
		"acknowledged request": func(o *finalityChecker) {
			for id := range protocols.NodeID(3) {
				execute(o, id)
			}
			event(o, 2, protocols.FirstClient, protocols.Event{Kind: protocols.EventAccepted, Timestamp: 1})
			execute(o, 3) // too late to count
		},
		"final slot": func(o *finalityChecker) {
			event(o, 1, 0, protocols.Event{Kind: protocols.EventProtocol, Note: commitNote, Seq: 1, Index: 1})
			for _, from := range (protocols.Group{1, 2}) {
				o.onStep(netsim.Transit{At: 1, From: from, To: 0, Message: &smr.Confirm{Position: 1}})
			}
			event(o, 2, 0, protocols.Event{Kind: protocols.EventFinal, Index: 1})
		},
	} {
		crashAt := func(at protocols.Time) func(*finalityChecker) {
			return func(o *finalityChecker) {
				o.System(&protocols.SystemEvent{Kind: protocols.SystemCrash, At: at, Node: 2})
				o.Restarted(2)
			}
		}
		emit := func(node protocols.NodeID, ev protocols.Event) func(*finalityChecker) {
			return func(o *finalityChecker) { event(o, second, node, ev) }
		}
		for name, c := range map[string]struct {
			before, after func(*finalityChecker) // relative to entering view 3
			ok            bool
		}{
			"silent": {},
			"sends its log": {after: func(o *finalityChecker) {
				o.Sent(2*second, 2, "", xpaxos.Messages().Lookup(xpaxos.TagViewChange), &xpaxos.ViewChange{View: 3, Forgot: true})
			}, ok: true},
			"crashes at once":          {after: crashAt(2*second + 1), ok: true},
			"crashes much later":       {after: crashAt(10 * second)},
			"is recovering again":      {before: emit(2, protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteLost}), ok: true},
			"a later view has started": {before: emit(0, protocols.Event{Kind: protocols.EventNewView, View: 2}), ok: true},
			"skips to a checkpoint":    {before: emit(0, protocols.Event{Kind: protocols.EventCheckpoint, View: 3}), ok: true},
		} {
			o := newFinalityChecker(5, 2, func(id protocols.NodeID) bool { return id == 1 })
			track(o)
			event(o, 3, 2, protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteLost})
			event(o, 4, 2, protocols.Event{Kind: protocols.EventViewChange, View: 2})
			event(o, 5, 2, protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered})
			if c.before != nil {
				c.before(o)
			}
			event(o, 2*second, 2, protocols.Event{Kind: protocols.EventViewChange, View: 3})
			if c.after != nil {
				c.after(o)
			}
			require.Equal(t, c.ok, len(o.Finish(60*second)) == 0, "%s: %s", tracked, name)
		}
	}
}

// Replica 4 finalizes slot 2 with t=2, after the Byzantine forwarder 2 has passed on a MAC that may be replica 0's.
func TestFinalityCountsAForwardedMACOnlyForItsOrigin(t *testing.T) {
	vector := &certroute.ConfirmVector{Position: 2}
	for receiver := range byte(5) {
		vector.MACs = append(vector.MACs, bytes.Repeat([]byte{receiver}, protocols.MACSize)...)
	}
	for name, tt := range map[string]struct {
		confirmed uint64
		mac       byte
	}{"valid": {2, 4}, "an earlier slot": {1, 4}, "another receiver": {2, 3}, "invented": {2, 9}} {
		o := newFinalityChecker(5, 2, func(id protocols.NodeID) bool { return id == 2 })
		o.Observe(1, 4, &protocols.Event{Kind: protocols.EventProtocol, Note: commitNote, Seq: 2, Index: 7})
		vector.Position = tt.confirmed
		o.onStep(netsim.Transit{At: 2, From: 0, To: 2, Message: vector})
		macs := slices.Concat(bytes.Repeat([]byte{tt.mac}, protocols.MACSize), bytes.Repeat([]byte{7}, protocols.MACSize))
		o.onStep(netsim.Transit{At: 3, From: 2, To: 4, Message: &certroute.ForwardedConfirms{
			Groups: []certroute.ConfirmGroup{{Position: 2, Witnesses: []protocols.NodeID{0, 2}, MACs: macs}},
		}})
		o.Observe(3, 4, &protocols.Event{Kind: protocols.EventFinal, Index: 7})
		require.Equal(t, name == "valid", len(o.Finish(protocols.Time(time.Minute))) == 0, name)
	}
}
