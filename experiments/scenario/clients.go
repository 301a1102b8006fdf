// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
)

// Process is a client process that runs Count consecutive clients, starting with client number First. A fault always
// affects the whole process.
type Process struct{ First, Count int }

// ClientProcesses returns the client processes, among which the clients are divided by Spread.
func (s *Scenario) ClientProcesses() []Process {
	var out []Process
	first := 0
	for _, count := range s.Spread() {
		out = append(out, Process{First: first, Count: count})
		first += count
	}
	return out
}

// Byzantine returns the replicas that may violate the protocol: the adversaries, and replicas that restart without a
// record of the messages that they have signed (a fault with "disk: forget").
func (s *Scenario) Byzantine() []Node {
	var bad []Node
	add := func(nodes []Node) {
		for _, n := range nodes {
			if _, ok := n.Replica(); ok && !slices.Contains(bad, n) {
				bad = append(bad, n)
			}
		}
	}
	for i := range s.Adversaries {
		add(s.Adversaries[i].Nodes)
	}
	for i := range s.Faults {
		if s.Faults[i].Disk == "forget" {
			add(s.Faults[i].Nodes)
		}
	}
	return bad
}

// Volatile reports whether replicas lose their protocol state when they crash, even if their disks survive. By
// convention, a protocol that can run without a durable log has an option "log" for this.
func (s *Scenario) Volatile() bool { return s.Options.Set["log"] == "false" }

// Forgetful returns the replicas that may restart without their log. It includes only replicas that a fault identifies
// by number.
func (s *Scenario) Forgetful() []Node {
	var out []Node
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.Kind != "disk-corrupt" && f.Kind != "disk-misdirect" && (f.Kind != "crash" || f.Disk != "wipe" && f.Disk != "forget" && !s.Volatile()) {
			continue
		}
		for _, n := range f.Nodes {
			if _, ok := n.Replica(); ok && !slices.Contains(out, n) {
				out = append(out, n)
			}
		}
	}
	return out
}

// checkWholeProcesses rejects a node list that names only some clients of a process, because a fault affects the whole
// process.
func (s *Scenario) checkWholeProcesses(nodes []Node) error {
	named := make(map[int]bool)
	for _, n := range nodes {
		if c, ok := n.Client(); ok {
			named[c] = true
		}
	}
	if len(named) == 0 {
		return nil
	}
	for _, p := range s.ClientProcesses() {
		in := 0
		for c := p.First; c < p.First+p.Count; c++ {
			if named[c] {
				in++
			}
		}
		if in > 0 && in < p.Count {
			return fmt.Errorf("c%d to c%d are one process, which a fault affects as a whole; name all of them, or give client_hosts: %d", p.First, p.First+p.Count-1, s.Clients)
		}
	}
	return nil
}
