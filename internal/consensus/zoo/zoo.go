// SPDX-License-Identifier: Apache-2.0

// Package zoo describes protocols with an injected bug. Some bugs were published as part of a protocol and found later;
// others were written for this project. Schedule exploration (package explore) must find these known bugs; its success
// measures how well it would find unknown bugs.
//
// A [Mistake] wraps the correct protocol: the protocol's own code builds the replicas and clients, and a [Rule] then
// changes the messages, records or state of a node. The protocol itself is unmodified. Rules that need unexported names
// are in the protocol's package, in a file zoo.go; experiments/catalog gathers them all. Adversaries are not injected
// bugs: a correct protocol tolerates them.
package zoo

import "github.com/edgebft/edgebft/protocols"

// Own is the value of Mistake.Source for a bug that was written for this project and never published.
const Own = "own"

// Mistake is a protocol with one injected bug.
type Mistake struct {
	// Name is the name on the command line: the correct protocol's name, a dash, and one or two words.
	Name string
	// The field Of is the correct protocol into which the bug is injected.
	Of protocols.Entry
	// Wrong describes the bug in one line.
	Wrong string
	// Breaks names the violated guarantee, such as agreement or liveness.
	Breaks string
	// Source cites the paper or public issue that describes the bug, or is [Own].
	Source string
	// Hidden is set for a bug that no schedule can expose, and explains why. It is empty for all other bugs.
	Hidden string
	// NewReplica and NewClient build nodes that have the bug, usually by calling [Replica] and [Client]. If a function is
	// nil, correct nodes are built.
	NewReplica func(c *protocols.Config) []protocols.Node
	NewClient  func(c *protocols.Config) protocols.Client
}

// Entry returns the buggy protocol, which runs only in the simulator.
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
