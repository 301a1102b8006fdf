// SPDX-License-Identifier: Apache-2.0

package edgebft_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// customTopology is a topology that is not built in.
const customTopology = `schema: 1
name: cellar
doc: one switch below the ground
links: {access: {up: 1Gbit/s, down: 1Gbit/s}}
places: [{name: cellar, link: access}]
within: {rtt: {median: 4ms}}
replicas: [cellar]
clients: [cellar]
`

// extendedProgram returns a program with a custom protocol, instance, application and topology.
func extendedProgram() edgebft.Program {
	protocol := pbft.Protocol()
	protocol.Name = "mine"
	instance := zlight.Kind()
	instance.Name = "swift"
	return edgebft.Program{
		Protocols: []protocols.Entry{protocol},
		Instances: []abstract.Kind{instance},
		Applications: []workloads.App{{
			Name: "bell", Doc: "rings", Classes: []string{"ring"},
			Options: []protocols.Option{{Name: "tone", Default: 3, Min: 1, Max: 1000, Doc: "bytes of an answer"}},
			NewApplication: func(_ *workloads.Spec, _ *workloads.Env, o protocols.Options) protocols.Application {
				return micro.New(micro.Config{ReplyBytes: o.Int("tone")})
			},
			NewGenerator: func(_ *workloads.Spec, _ *workloads.Env, _ protocols.Options, le protocols.LoadEnv, first, users int) load.Generator {
				a, b := le.Stream("bell")
				g, err := micro.NewGenerator(8, first, users, a, b)
				if err != nil {
					panic(err)
				}
				return g
			},
		}},
		Topologies: [][]byte{[]byte(customTopology)},
	}
}

// Scenarios select a program's extensions by name, like the built-in ones.
func TestScenariosUseProgramExtensions(t *testing.T) {
	testenv.Slow(t)
	out, err := extendedProgram().Run(context.Background(), "{compose: [swift, {backup: {over: mine}}], workload: {app: bell, options: {tone: 5}}, topology: cellar, clients: 4, duration: 200ms}")
	require.NoError(t, err)
	r := out.Result
	state, why := r.Judge()
	require.Equal(t, "ok", string(state), why)
	require.Equal(t, "swift-backup(over=mine)", r.Protocol)
	require.Equal(t, "swift", r.Instances[0].Kind)
	require.NotZero(t, r.Instances[0].Committed)
	require.Equal(t, "ring", r.Classes[0].Name)
	require.Equal(t, "cellar", r.Topology)
	require.GreaterOrEqual(t, r.LatencyMS.P50.Float(), 6.0, "three delays of 2 ms")
	require.NoError(t, extendedProgram().Check(context.Background(), "mine", 20))
	require.NoError(t, extendedProgram().Check(context.Background(), "[swift, backup]", 20))
	require.NoError(t, extendedProgram().CheckBinding(context.Background(), "mine", 2, nil))

	// The extensions are not visible to another program in the same process.
	for text, want := range map[string]string{
		"protocol: mine":                          `unknown protocol "mine"`,
		"compose: [swift, backup]":                `compose[0]: unknown instance "swift"`,
		"{protocol: pbft, workload: {app: bell}}": `unknown workload "bell"`,
		"{protocol: pbft, topology: cellar}":      `unknown name "cellar"`,
	} {
		_, err := edgebft.Run(context.Background(), text)
		require.ErrorContains(t, err, want)
	}
	_, err = extendedProgram().Run(context.Background(), "compose: [swfit, backup]")
	require.ErrorContains(t, err, `did you mean "swift"?`)
}

// The protocol names quorum, chain and zlight were unused in earlier releases, so a program that registers one of them
// keeps its own protocol.
func TestOwnProtocolReplacesSingleInstance(t *testing.T) {
	for _, name := range []string{"quorum", "chain", "zlight"} {
		p := extendedProgram()
		p.Protocols[0].Name = name
		out, err := p.Run(context.Background(), "{protocol: "+name+", duration: 20ms}")
		require.NoError(t, err)
		require.Positive(t, out.Result.Committed)
		require.Empty(t, out.Result.Instances, "the built-in composition ran")
		require.NoError(t, p.Check(context.Background(), name, 2))

		out, err = p.Run(context.Background(), "{compose: ["+name+", backup], duration: 20ms}")
		require.NoError(t, err)
		require.Equal(t, name, out.Result.Instances[0].Kind, "the instance keeps its name")

		p.Protocols = append(p.Protocols, p.Protocols[0])
		_, err = p.Run(context.Background(), "protocol: pbft")
		require.ErrorContains(t, err, "the name is already registered")
	}
}

// Invalid extensions are rejected at startup, even if the command does not use them.
func TestProgramRejectsInvalidExtensions(t *testing.T) {
	for want, change := range map[string]func(*edgebft.Program){
		`protocol "pbft": the name is already registered`:             func(p *edgebft.Program) { p.Protocols[0].Name = "pbft" },
		`protocol "pbft-hasty": the name is already registered`:       func(p *edgebft.Program) { p.Protocols[0].Name = "pbft-hasty" },
		`protocol "mine": the name is already registered`:             func(p *edgebft.Program) { p.Protocols = append(p.Protocols, p.Protocols[0]) },
		`protocol "My own": a name has`:                               func(p *edgebft.Program) { p.Protocols[0].Name = "My own" },
		`entry "mine" needs Name, Replicas`:                           func(p *edgebft.Program) { p.Protocols[0].NewClient = nil },
		`instance "quorum": the name is already registered`:           func(p *edgebft.Program) { p.Instances[0].Name = "quorum" },
		`instance "swift" needs Delays`:                               func(p *edgebft.Program) { p.Instances[0].NewCaller = nil },
		`application "kv": the name is already registered`:            func(p *edgebft.Program) { p.Applications[0].Name = "kv" },
		`application "bell" needs NewApplication and at least one of`: func(p *edgebft.Program) { p.Applications[0].NewApplication = nil },
		`topology 1 of the program:1`:                                 func(p *edgebft.Program) { p.Topologies[0] = []byte("schema: 2\n") },
	} {
		p := extendedProgram()
		change(&p)
		_, err := p.Run(context.Background(), "protocol: pbft")
		require.ErrorContains(t, err, want)
	}
	p := extendedProgram()
	source, err := topology.Source("lan")
	require.NoError(t, err)
	p.Topologies[0] = source
	_, err = p.Run(context.Background(), "protocol: pbft")
	require.ErrorContains(t, err, `topology "lan": the name is already registered`)
}
