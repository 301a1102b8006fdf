// SPDX-License-Identifier: Apache-2.0

package node

import (
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Corruption is counted by kind, and the view appears as soon as the replica reports it.
func TestMetrics(t *testing.T) {
	m := newMetrics(&protocols.Entry{Name: "pbft", FaultModel: protocols.Byzantine}, 2)
	m.views.recordBoot(protocols.Recovered)
	m.observe(1, &protocols.Event{Kind: protocols.EventNewView, View: 5, Peer: 1})
	m.observe(2, &protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteWrongState})
	m.static.self = 1
	for _, kind := range []string{"record", "state", "record"} {
		m.countCorruption(kind)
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

func TestMetricAndLogNameTheServingInstance(t *testing.T) {
	m := newMetrics(&protocols.Entry{Name: "mine", Instances: []string{"quorum", "quorum", "backup"}}, 0)
	var log strings.Builder
	for number := range uint64(7) {
		m.observe(1, &protocols.Event{Kind: protocols.EventProtocol, Numbers: protocols.InstanceBegun{Instance: number}})
		m.logInstance(slog.New(slog.NewTextHandler(&log, nil)))
	}
	require.Equal(t, []string{"quorum number=1", "backup number=3", "quorum number=4", "backup number=6"},
		regexp.MustCompile(`\S+ number=.*`).FindAllString(strings.ReplaceAll(log.String(), "kind=", ""), -1))
	w := httptest.NewRecorder()
	m.serve(w, nil)
	require.Equal(t, []string{
		`edgebft_serving_instance{protocol="mine",replica="0",kind="backup"} 1`,
		`edgebft_serving_instance{protocol="mine",replica="0",kind="quorum"} 0`,
	}, regexp.MustCompile(`edgebft_serving_instance\{.*`).FindAllString(w.Body.String(), -1))
}
