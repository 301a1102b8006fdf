// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const composedScenario = "compose: [quorum, chain, {backup: {over: pbft, k: 1, growth: 2, cap: 2048}}]"

func TestCompositionIsAProtocol(t *testing.T) {
	s := mustResolve(t, composedScenario)
	require.Equal(t, "quorum-chain-backup", s.Protocol)
	require.Equal(t, "quorum-chain-backup", s.Entry().Name)
	require.Equal(t, 4, s.N)
	// The options of the framework, of an instance and of the backup's protocol all have their defaults.
	require.Equal(t, 128, s.Options.Resolved.Int("checkpoint"))
	require.Equal(t, 64, s.Options.Resolved.Int("chain_batch"))
	require.Equal(t, 64, s.Options.Resolved.Int("pbft_batch.max"))
	require.Equal(t, 8, mustResolve(t, composedScenario, "options.chain_batch=8").Options.Resolved.Int("chain_batch"))

	// The cell id does not depend on whether default parameters are written out.
	require.Equal(t, s.ID(), mustResolve(t, "compose: [quorum, chain, backup]").ID())
	require.Equal(t, s.ID(), mustResolve(t, "compose: [quorum, chain, {backup: {}}]").ID())
	ids := map[string]string{s.ID(): composedScenario, mustResolve(t, "protocol: pbft").ID(): "pbft"}
	names := map[string]bool{s.Protocol: true}
	for _, text := range []string{
		"compose: [quorum, backup]", "compose: [chain, quorum, backup]", "compose: [quorum, chain, {backup: {k: 2}}]",
		"compose: [quorum, chain, {backup: {growth: 3}}]", "compose: [quorum, chain, {backup: {cap: 64}}]", "compose: [quorum, chain, {backup: {over: raft}}]",
	} {
		x := mustResolve(t, text)
		require.Empty(t, ids[x.ID()], text)
		require.False(t, names[x.Protocol], "%s is called %s", text, x.Protocol)
		ids[x.ID()], names[x.Protocol] = text, true
	}
}

func TestCompositionRoundTrips(t *testing.T) {
	for _, text := range []string{composedScenario, "compose: [zlight, {backup: {k: 4}}]", "compose: [quorum]"} {
		s := mustResolve(t, text)
		for _, marshal := range []func(any) ([]byte, error){json.Marshal, yaml.Marshal} {
			b, err := marshal(s.Text())
			require.NoError(t, err)
			require.NotContains(t, string(b), "protocol", "a composition's name is not a valid value for protocol")
			back, err := resolve(t, string(b))
			require.NoError(t, err, "%s", b)
			require.Equal(t, s.Hash(), back.Hash(), "%s", b)
		}
		e, parts, err := Select(testCatalog().Registry, s.Selection())
		require.NoError(t, err)
		require.Equal(t, s.Protocol, e.Name)
		require.Equal(t, s.Compose, parts)
	}
	b, err := json.Marshal(mustResolve(t, composedScenario).Text())
	require.NoError(t, err)
	require.Contains(t, string(b), `"compose":["quorum","chain",{"backup":{"over":"pbft","k":1,"growth":2,"cap":2048}}]`)
}

func TestProtocolAndComposeOverrideEachOther(t *testing.T) {
	require.Equal(t, "zlight-backup", mustResolve(t, "protocol: pbft", "compose=[zlight, backup]").Protocol)
	require.Equal(t, "pbft", mustResolve(t, composedScenario, "protocol=pbft").Protocol)
	require.Equal(t, "quorum-chain-backup(k=4)", mustResolve(t, composedScenario, "compose[2].backup.k=4").Protocol)
}

func TestCompositionErrorsHavePositions(t *testing.T) {
	for _, x := range []struct{ text, want string }{
		{"n: 4\ncompose: [quorum,\n  chian, backup]", `s.yaml:3:3: compose[1]: unknown instance "chian"; did you mean "chain"?`},
		{"compose: [quorum, {backup: {ovr: pbft}}]", `s.yaml:1:29: compose[1].backup.ovr: unknown key "ovr"; did you mean "over"?`},
		{"compose: [quorum, {backup: {over: pbtf}}]", `compose[1]: unknown protocol "pbtf"; did you mean "pbft"?`},
		{"compose: [quorum, {backup: {over: part}}]", "part cannot be inside a backup"},
		{"compose: [quorum, {backup: {k: 0}}]", "the minimum is 1"},
		{"compose: [quorum, {backup: {k: 8, cap: 4}}]", "k is 8; it must be 1 to cap, which is 4"},
		{"compose: [quorum, {chain: {k: 1}}]", "chain takes no parameters; write chain alone"},
		{"compose: [{quorum: {}, chain: {}}]", "an instance has one name, not 2"},
		{"compose: [quorum, chain]", "no instance makes progress when a replica fails; add a backup"},
		{"compose: [backup, backup]", "2 instances contain a protocol; at most one may"},
		{"compose: []", "name at least one"},
		{"compose: quorum", "a list [..] is needed"},
		{"protocol: pbft\ncompose: [quorum]", "s.yaml:2:10: compose: compose and protocol are mutually exclusive"},
		{"{compose: [backup], options: {chain_batch: 8}}", `unknown option "chain_batch"`},
	} {
		_, err := resolve(t, x.text)
		require.ErrorContains(t, err, x.want, "%s", x.text)
	}
	_, err := resolve(t, composedScenario, "compose[0]=quorun")
	require.ErrorContains(t, err, `--set compose[0]=quorun: compose[0]: unknown instance "quorun"; did you mean "quorum"?`)
}

func TestPhasesOfTheLoad(t *testing.T) {
	const text = "{protocol: pbft, workload: {phases: [{at: 0s, clients: 1}, {at: 2s, clients: 50}, {at: 4s, clients: 1}]}}"
	s := mustResolve(t, text)
	require.Equal(t, 50, s.Clients, "the maximum over all phases")
	require.Len(t, s.Spec().Phases, 3)
	require.Equal(t, 60, mustResolve(t, text, "clients=60").Clients)
	_, err := resolve(t, "{protocol: pbft, workload: {kind: open, rate: 1/s, phases: [{clients: 1}]}}")
	require.ErrorContains(t, err, "phases belongs to a closed workload")
}
