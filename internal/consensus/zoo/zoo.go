// SPDX-License-Identifier: Apache-2.0

// Package zoo describes protocols with an injected bug. Some bugs were published as part of a protocol and found later;
// others were written for this project. Schedule exploration (package explore) must find them, as a measure of how well
// it finds unknown bugs.
//
// A [Mistake] wraps the correct protocol: its replicas and clients are built by its own code, and a [Rule] then changes
// the messages, records or state of a node. The protocol itself is unmodified. Rules that need unexported names are in
// the protocol's package, in a file zoo.go; experiments/catalog gathers them all. Adversaries are not injected bugs: a
// correct protocol tolerates them.
package zoo

import "github.com/edgebft/edgebft/protocols"

// Own is the source of a mistake that was never published: a rule of ours, broken on purpose.
const Own = "own"

// Mistake is a protocol with one rule broken.
type Mistake struct {
	// Name on the command line: that of the correct protocol, a dash, and a word or two.
	Name string
	// Of is the correct protocol.
	Of protocols.Entry
	// Wrong says in one line what is wrong.
	Wrong string
	// Breaks names the promise to users that does not hold any more: agreement, liveness, ...
	Breaks string
	// Source is a paper or a public issue, or Own.
	Source string
	// Hidden says why no schedule shows it; empty if some do.
	Hidden string
	// NewReplica and NewClient build nodes that make the mistake, mostly by Replica and Client; nil
	// builds correct ones.
	NewReplica func(c *protocols.Config) []protocols.Node
	NewClient  func(c *protocols.Config) protocols.Client
}

// Entry returns the wrong protocol, which runs in the simulator only.
func (m *Mistake) Entry() protocols.Entry {
	e := m.Of
	e.Name, e.Doc, e.Paper, e.Hosts = m.Name, m.Wrong, m.Source, protocols.OnSimulator
	if m.NewReplica != nil {
		e.NewReplica = m.NewReplica
	}
	if m.NewClient != nil {
		e.NewClient = m.NewClient
	}
	return e
}
