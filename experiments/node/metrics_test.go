// SPDX-License-Identifier: Apache-2.0

package node

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Damage is counted by kind, and the view is shown as soon as a replica says it.
func TestMetrics(t *testing.T) {
	m := newMetrics(&protocols.Entry{Name: "pbft", FaultModel: protocols.Byzantine}, 2)
	m.stand.begin(protocols.Recovered)
	m.observe(1, &protocols.Event{Kind: protocols.EventNewView, View: 5, Peer: 1})
	m.observe(2, &protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteWrongState})
	m.about.self = 1
	for _, kind := range []string{"record", "state", "record"} {
		m.damaged(kind)
	}
	w := httptest.NewRecorder()
	m.serve(w, nil)
	for _, want := range []string{
		`edgebft_view{protocol="pbft",replica="2"} 5`,
		`edgebft_is_primary{protocol="pbft",replica="2"} 1`,
		`edgebft_root_mismatch_total{protocol="pbft",replica="2"} 1`,
		`edgebft_storage_damage_total{protocol="pbft",replica="2",kind="record"} 2`,
		`edgebft_storage_damage_total{protocol="pbft",replica="2",kind="state"} 1`,
	} {
		require.Contains(t, w.Body.String(), want+"\n")
	}
}
