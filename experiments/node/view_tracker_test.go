// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestViewTracker(t *testing.T) {
	type event = protocols.Event
	leaves := func(view uint64, path, note string) event {
		return event{Kind: protocols.EventViewChange, View: view, Peer: 2, Path: path, Note: note}
	}
	enters := func(view uint64, path string, instance uint64) event {
		return event{Kind: protocols.EventNewView, View: view, Peer: 1, Path: path, Index: instance}
	}
	note := func(view uint64, note string) event {
		return event{Kind: protocols.EventProtocol, View: view, Note: note}
	}
	begins := func(instance uint64, out bool) event {
		return event{Kind: protocols.EventProtocol, View: instance, Numbers: protocols.InstanceBegun{Instance: instance, Out: out}}
	}
	for _, tc := range []struct {
		name     string
		composed bool
		model    protocols.FaultModel
		boot     protocols.BootKind
		events   []event
		view     uint64
		primary  protocols.NodeID
		part     bool
		learns   bool
	}{
		{name: "first incarnation", model: protocols.Byzantine, boot: protocols.Fresh, part: true},
		{name: "leaders rotate", model: protocols.Byzantine, boot: protocols.Fresh, events: []event{
			enters(2, "o", 0), {Kind: protocols.EventProtocol, Note: protocols.NoteRotated, View: 8, Peer: 3},
		}, view: 8, primary: 3, part: true},
		{name: "no leader yet", model: protocols.Crash, boot: protocols.Fresh},
		{name: "elected", model: protocols.Crash, boot: protocols.Fresh, events: []event{leaves(3, "", ""), enters(4, "", 0)}, view: 4, primary: 1, part: true},
		{name: "silent since its restart", boot: protocols.Recovered},
		{name: "restarted in a view", boot: protocols.Recovered, events: []event{enters(5, "o", 0)}, view: 5, primary: 1, part: true},
		{name: "restarted between two", boot: protocols.Recovered, events: []event{leaves(5, "o", "")}, view: 5, primary: 2},
		{name: "between two views", model: protocols.Byzantine, boot: protocols.Fresh, events: []event{enters(1, "o", 0), leaves(2, "o", "")}, view: 1, primary: 1},
		{name: "in the next one", model: protocols.Byzantine, boot: protocols.Fresh, events: []event{leaves(2, "o", ""), enters(2, "o", 0)}, view: 2, primary: 1, part: true},
		{name: "without its disk", boot: protocols.Wiped, events: []event{leaves(3, "o", protocols.NoteLearns)}, view: 3, primary: 2, learns: true},
		{name: "may vote again", boot: protocols.Wiped, events: []event{leaves(3, "o", protocols.NoteLearns), enters(3, "o", 0), note(3, protocols.NoteRecovered)}, view: 3, primary: 1, part: true},
		{name: "idle composition has recovered", composed: true, boot: protocols.Wiped, events: []event{note(0, protocols.NoteLost), note(2, protocols.NoteRecovered)}, view: 2, part: true},
		{name: "only the inner protocol votes", composed: true, boot: protocols.Wiped, events: []event{note(0, protocols.NoteLost), begins(1, false), enters(0, "b/o", 0)}, view: 1, primary: 1, learns: true},
		{name: "no events yet", boot: protocols.Wiped, learns: true},
		{name: "found its log damaged", boot: protocols.Recovered, events: []event{note(3, protocols.NoteLost), leaves(3, "", protocols.NoteLearns)}, view: 3, primary: 2, learns: true},
		{name: "recovered its votes", boot: protocols.Wiped, events: []event{leaves(3, "", protocols.NoteLearns), note(3, protocols.NoteRecovered), leaves(3, "", protocols.NoteFollows)}, view: 3, primary: 2, part: true},
		{name: "others order", boot: protocols.Recovered, events: []event{leaves(3, "", protocols.NoteFollows)}, view: 3, primary: 2, part: true},
		{name: "one instance of two", model: protocols.Byzantine, boot: protocols.Fresh, events: []event{leaves(1, "0/o", ""), leaves(1, "1/o", ""), enters(1, "0/o", 0)}, view: 1, primary: 1},
		{name: "both instances", model: protocols.Byzantine, boot: protocols.Fresh, events: []event{leaves(1, "0/o", ""), leaves(1, "1/o", ""), enters(1, "0/o", 0), enters(1, "1/o", 1)}, view: 1, primary: 1, part: true},
		{name: "one instance learns", boot: protocols.Wiped, events: []event{
			leaves(1, "0/o", protocols.NoteLearns), {Kind: protocols.EventViewChange, Path: "1/o", Index: 1, Note: protocols.NoteLearns}, enters(1, "0/o", 0),
		}, view: 1, primary: 1, learns: true},
		{name: "a lane is late for the next epoch", boot: protocols.Wiped, events: []event{
			{Kind: protocols.EventProtocol, Path: "members", Seq: 1, Note: protocols.NoteMember}, leaves(0, "i1", protocols.NoteLearns), enters(2, "e1/i0", 0),
		}, view: 2, primary: 1, part: true},
		{name: "composition", composed: true, boot: protocols.Recovered, events: []event{begins(4, false), leaves(1, "b", "")}, view: 4, part: true},
		{name: "composition without its disk", composed: true, boot: protocols.Wiped, events: []event{note(0, protocols.NoteLost)}, learns: true},
		{name: "composition with a new instance", composed: true, boot: protocols.Wiped, events: []event{note(0, protocols.NoteLost), begins(6, false)}, view: 6, learns: true},
		{name: "composition that may vote again", composed: true, boot: protocols.Wiped, events: []event{note(0, protocols.NoteLost), begins(6, false), enters(0, "b/o", 0), note(6, protocols.NoteRecovered)}, view: 6, primary: 1, part: true},
		{name: "composition in which it has to stay out", composed: true, boot: protocols.Recovered, events: []event{begins(6, true)}, view: 6},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := &protocols.Entry{FaultModel: tc.model}
			if tc.composed {
				e.Instances = []string{"quorum", "chain", "backup"}
			}
			s := newViewTracker(e)
			s.recordBoot(tc.boot)
			for i := range tc.events {
				s.observe(&tc.events[i])
			}
			view, primary, part := s.currentView()
			require.Equal(t, tc.view, view)
			require.Equal(t, tc.primary, primary)
			require.Equal(t, tc.part, part)
			require.Equal(t, tc.learns, s.isRecovering())
			if joined, _ := s.lastJoinedView(); tc.part {
				require.Equal(t, tc.view, joined)
			} else {
				require.Contains(t, []uint64{0, 1}, joined, "a pending view must not count")
			}
		})
	}
}
