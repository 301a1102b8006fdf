// SPDX-License-Identifier: Apache-2.0

package enrol

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestChangesKeepOneSettingPerSlot(t *testing.T) {
	relay := func(slot int, address string, since uint64) Relay {
		return Relay{slot, address, protocols.Digest{1, byte(since)}, protocols.Digest{2}, protocols.Digest{3}, since}
	}
	founding := Set{Relays: []Relay{relay(0, "a:1", 0), relay(1, "b:1", 0)}}
	first, tenth, again := relay(1, "[::1]:7", 1), relay(10, "10.0.0.1:7", 1), relay(1, "b.example:1", 3)
	leaves := []protocols.NodeID{FirstLeaf + 5}
	require.Equal(t, Set{Relays: founding.Relays, Round: DefaultRound}, At(founding, nil))
	r := epoch.Founding(protocols.Byzantine, make([]epoch.Member, 4), 1, 1, nil)
	for _, step := range []struct {
		change   Change
		relays   []Relay
		revoked  []protocols.NodeID
		settings int
	}{
		{Change{Enrol: []Relay{tenth, first}, Round: time.Second}, []Relay{founding.Relays[0], first, tenth}, nil, 3},
		{Change{RevokeRelays: []int{0, 1}, RevokeLeaves: leaves}, []Relay{tenth}, leaves, 5},
		{Change{Enrol: []Relay{again}, PruneLeaves: leaves}, []Relay{again, tenth}, nil, 4},
	} {
		var plan epoch.Plan
		step.change.Plan(&plan, r)
		next, err := plan.Apply(r, protocols.Digest{})
		require.NoError(t, err)
		r = next
		require.Equal(t, Set{step.relays, time.Second, 0, step.revoked}, At(founding, r), "epoch %d", r.Epoch)
		require.Len(t, r.Settings, step.settings)
		for _, s := range r.Settings {
			require.NotEmpty(t, Describe(s), s.Name)
		}
	}
}

func TestMalformedSettingsAreIgnored(t *testing.T) {
	founding := Set{Relays: []Relay{{Slot: 0}}, Round: time.Second}
	keys := strings.Repeat("."+strings.Repeat("ab", 32), 3)
	for _, name := range []string{
		"relay.", "relay.00", "relay.0.", "relay.-1" + keys + ".a:1", "relay.128" + keys + ".a:1", "relay.1" + keys,
		"relay.1.ab.ab.ab.a:1", "leaf.3", "leaf.4831838208", "relays.round",
	} {
		s := epoch.Setting{Name: epoch.AppSetting(name), Value: 1}
		require.Equal(t, founding, At(founding, &epoch.Record{Settings: []epoch.Setting{s}}), name)
		require.Empty(t, Describe(s), name)
	}
}

func sampleLeaf() *LeafFile {
	return &LeafFile{LeafVersion, "leaf-a", FirstLeaf, [32]byte{7}, []byte("pem"), map[string][]byte{"ca.crt": {1}}}
}

func TestDecodeLeaf(t *testing.T) {
	text := sampleLeaf().Encode()
	leaf, err := DecodeLeaf(append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...))
	require.NoError(t, err)
	require.Equal(t, sampleLeaf(), leaf)
	for _, c := range []struct{ from, to, want string }{
		{`"version": 1`, `"version": 2`, "has version 2"},
		{`"version": 1,`, "", "version is missing"},
		{"536870912", "3", "the id 3"},
		{`"seed"`, `"other"`, "the seed has 0 bytes"},
		{"ca.crt", "a/../../ca.crt", "plain file name"},
		{"leaf-a", "..", "plain file name"},
		{"{", "\xff\xfe{", "UTF-16"},
		{"\n}", "", "unexpected end"},
	} {
		_, err := DecodeLeaf(bytes.Replace(text, []byte(c.from), []byte(c.to), 1))
		require.ErrorContains(t, err, c.want)
	}
}

func FuzzDecodeLeaf(f *testing.F) {
	f.Add(sampleLeaf().Encode())
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if leaf, err := DecodeLeaf(data); err == nil {
			again, err := DecodeLeaf(leaf.Encode())
			require.NoError(t, err)
			require.Equal(t, leaf, again)
		}
	})
}

func TestExplicitRoundIsFixed(t *testing.T) {
	founding, r := Set{Round: LANRound, MaxRound: MaxAdaptiveRound}, new(epoch.Record)
	require.Equal(t, founding, At(founding, r))

	var adaptive, fixed epoch.Plan
	(&Change{Round: time.Second, Adaptive: true}).Plan(&adaptive, r)
	r.Settings = []epoch.Setting{adaptive.Settings[1], adaptive.Settings[0]} // in order of name
	require.Equal(t, Set{Round: time.Second, MaxRound: MaxAdaptiveRound}, At(Set{}, r))

	(&Change{Round: LANRound}).Plan(&fixed, r)
	require.Equal(t, []string{adaptiveSetting}, fixed.Unset)
	r.Settings[1] = fixed.Settings[0]
	require.Equal(t, Set{Round: LANRound}, At(founding, r), "even if an earlier release leaves the other setting")
}
