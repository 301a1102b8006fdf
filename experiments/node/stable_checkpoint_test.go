// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestStableHeight(t *testing.T) {
	final := func(slot, index uint64) protocols.Event {
		return protocols.Event{Kind: protocols.EventFinal, Seq: slot, Index: index}
	}
	checkpoint := func(path string, slot uint64) protocols.Event {
		return protocols.Event{Kind: protocols.EventCheckpoint, Path: path, Seq: slot}
	}
	for _, tc := range []struct {
		name     string
		composed bool
		events   []protocols.Event
		want     uint64
	}{
		{name: "nothing yet", events: []protocols.Event{final(128, 500)}},
		{name: "stable", events: []protocols.Event{final(128, 500), final(256, 900), checkpoint("o", 128)}, want: 500},
		{name: "late event of an older checkpoint", events: []protocols.Event{final(128, 500), final(256, 900), checkpoint("o", 256), checkpoint("o", 128)}, want: 900},
		{name: "restarted", events: []protocols.Event{{Kind: protocols.EventTransfer, Index: 700}}, want: 700},
		{name: "instance beside the master", events: []protocols.Event{final(128, 500), checkpoint("1/o", 128)}},
		{name: "composition", composed: true, events: []protocols.Event{final(0, 300), final(0, 500), checkpoint("", 128)}, want: 500},
		{name: "orderer in a composition", composed: true, events: []protocols.Event{final(0, 300), checkpoint("b/o", 128)}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := checkpointTracker{isComposition: tc.composed}
			for i := range tc.events {
				s.observe(&tc.events[i])
			}
			height, known := s.stableHeight()
			require.Equal(t, tc.want, height)
			require.Equal(t, tc.want > 0, known)
		})
	}
}
