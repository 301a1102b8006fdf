// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Fault is one timed entry of the faultload. Which fields apply depends on the
// kind; see FaultKinds.
type Fault struct {
	Kind string `key:"kind" doc:"kind of fault"`
	// At is the fault's start time, measured from the start of the run. If On is set, At is instead the delay after the
	// triggering event.
	At  strict.Duration `key:"at" max:"3600000000000000" doc:"start time, relative to the start of the run or, with on, to the event"`
	For strict.Duration `key:"for" max:"3600000000000000" doc:"duration; 0 means until the end of the run"`
	On  *Trigger        `key:"on" doc:"event that triggers the fault, instead of a fixed time"`

	Nodes  []Node   `key:"nodes" doc:"affected nodes"`
	Groups [][]Node `key:"groups" doc:"sides of a partition; unlisted replicas form one more group, and unlisted clients reach all groups; listing primary overrides the group of its id"`
	OneWay bool     `key:"one_way" doc:"drop only the messages that the first group sends"`
	// From and To select directed paths; empty means all nodes.
	From     []Node   `key:"from" doc:"senders of the paths concerned; all if left out"`
	To       []Node   `key:"to" doc:"receivers of the paths concerned; all if left out"`
	Messages []string `key:"messages" later:"1" doc:"names of the message types that a clog holds back; all if left out"`

	Disk      string          `key:"disk" enum:"keep,torn,wipe,forget" doc:"disk of a crashed node when it restarts: everything durable (keep); perhaps also a part of the last write (torn); nothing (wipe); nothing, and the node boots as if it had never run, which makes it Byzantine (forget)"`
	Delay     strict.Duration `key:"delay" max:"3600000000000000" doc:"additional one-way delay"`
	Jitter    strict.Duration `key:"jitter" max:"3600000000000000" doc:"additional uniformly distributed delay"`
	Loss      strict.PPM      `key:"loss" max:"1000000" doc:"fraction of messages lost"`
	Duplicate strict.PPM      `key:"duplicate" max:"1000000" doc:"fraction of messages delivered twice"`
	Corrupt   strict.PPM      `key:"corrupt" max:"1000000" doc:"fraction of messages that arrive corrupted and fail authentication"`
	Slowdown  int             `key:"slowdown" min:"0" max:"1000" doc:"CPU times multiplied by this"`
	Offset    strict.Duration `key:"offset" min:"-315576000000000000" doc:"step of the wall clock, may be negative"`
	Drift     strict.PPM      `key:"drift" min:"-500000" max:"500000" doc:"rate error of the wall clock, may be negative"`
	Reorder   strict.PPM      `key:"reorder" later:"1" max:"1000000" doc:"fraction of messages held back past later ones"`
	Rate      strict.BitRate  `key:"rate" later:"1" min:"1" doc:"bit rate of each sender on all these paths together"`
	Misdirect strict.PPM      `key:"misdirect" later:"1" max:"1000000" doc:"fraction of records written to the wrong disk location"`
	Room      strict.Bytes    `key:"room" later:"1" doc:"free space left for a node's log; compaction frees space"`
	Shape     string          `key:"shape" later:"1" enum:"linear,periodic,step,noisy" doc:"wall clock error in addition to offset and drift: none (linear), a sine of the given amplitude (periodic), a jump by amplitude every period (step), or periodic with noise (noisy)"`
	Amplitude strict.Duration `key:"amplitude" later:"1" min:"-86400000000000" max:"86400000000000" doc:"size of the error of a shape, may be negative"`
	Period    strict.Duration `key:"period" later:"1" max:"3600000000000000" doc:"period of a shape"`
	Fsync     strict.Duration `key:"fsync" max:"3600000000000000" doc:"additional time of each durable write"`
}

// Trigger is an event that a fault waits for.
type Trigger struct {
	Event string `key:"event" doc:"kind of event, for example view-change"`
	Node  Node   `key:"node" doc:"the node that emits it; any if left out"`
	Note  string `key:"note" later:"1" doc:"text of the event, for example recovered from a lost disk; any if left out"`
	Count int    `key:"count" min:"1" doc:"occurrence of the event that triggers the fault"`
}

// SetDefaults implements strict.Defaulter.
func (t *Trigger) SetDefaults() { t.Count = 1 }

// FaultKind describes one kind of fault: the keys that it takes, and the nodes that it can affect.
type FaultKind struct {
	Name, Doc string
	// The field Need lists the required keys. The field May lists the optional keys other than "kind", "at", "for" and
	// "on".
	Need, May []string
	// Clients is set if the fault can affect clients.
	Clients bool
	// NoPrimary is set if "primary" is not allowed as a node.
	NoPrimary bool
	// Instant is set if the fault has no duration.
	Instant bool
}

var faultKinds = []FaultKind{
	{Name: "crash", Doc: "nodes stop and lose all non-durable state; if for is set, they restart after that time, with or without their disk", Need: []string{"nodes"}, May: []string{"disk"}, Clients: true},
	{Name: "pause", Doc: "nodes stop for a while and lose nothing", Need: []string{"nodes", "for"}, Clients: true},
	{Name: "partition", Doc: "messages between the groups are lost; streams break, and both ends are notified", Need: []string{"groups"}, May: []string{"one_way"}},
	{Name: "isolate", Doc: "each listed node is disconnected in both directions from all other nodes, listed or not", Need: []string{"nodes"}, May: []string{"one_way"}, Clients: true},
	{Name: "slow-link", Doc: "paths take longer", May: []string{"from", "to", "delay", "jitter"}, Clients: true},
	{Name: "loss", Doc: "paths lose messages (datagram) or deliver them late (tcp)", Need: []string{"loss"}, May: []string{"from", "to"}, Clients: true},
	{Name: "duplicate", Doc: "paths deliver messages twice (datagram)", Need: []string{"duplicate"}, May: []string{"from", "to"}, Clients: true},
	{Name: "corrupt", Doc: "paths corrupt messages, which then fail authentication", Need: []string{"corrupt"}, May: []string{"from", "to"}, Clients: true},
	{Name: "reorder", Doc: "paths hold messages back past later ones (datagram)", Need: []string{"reorder"}, May: []string{"from", "to"}, Clients: true},
	{Name: "capacity", Doc: "paths carry no more than a rate; further messages wait in a queue, and are lost when it is full", Need: []string{"rate"}, May: []string{"from", "to"}, Clients: true},
	{Name: "clog", Doc: "paths stop for a while and then deliver in a burst", Need: []string{"for"}, May: []string{"from", "to", "messages"}, Clients: true},
	{Name: "slow-cpu", Doc: "nodes compute more slowly", Need: []string{"nodes", "slowdown"}, Clients: true},
	{Name: "slow-disk", Doc: "durable writes take longer", Need: []string{"nodes", "fsync"}},
	{Name: "disk-corrupt", Doc: "records on the disks of nodes become unreadable; a node detects this when it restarts, and starts without its disk", Need: []string{"nodes", "corrupt"}, Instant: true},
	{Name: "disk-misdirect", Doc: "durable writes go to the wrong disk location and may overwrite another record; a node detects this when it restarts, and starts without its disk", Need: []string{"nodes", "misdirect"}},
	{Name: "disk-error", Doc: "disk writes fail; a node stops at its next write, and restarts from its durable state when the fault ends", Need: []string{"nodes"}},
	{Name: "disk-full", Doc: "disks are full; a node stops at the first record that does not fit, and restarts from its durable state when the fault ends", Need: []string{"nodes"}, May: []string{"room"}},
	{Name: "leave", Doc: "members leave the gossip at the next epoch; if for is set, they ask to rejoin after that time", Need: []string{"nodes"}, Clients: true, NoPrimary: true},
	{Name: "clock", Doc: "the wall clock of nodes jumps, drifts or oscillates", Need: []string{"nodes"}, May: []string{"offset", "drift", "shape", "amplitude", "period"}, Clients: true},
}

// FaultKinds lists the kinds of fault.
func FaultKinds() []FaultKind { return append([]FaultKind(nil), faultKinds...) }

func findFaultKind(name string) (FaultKind, error) {
	names := make([]string, len(faultKinds))
	for i, k := range faultKinds {
		if k.Name == name {
			return k, nil
		}
		names[i] = k.Name
	}
	return FaultKind{}, fmt.Errorf("unknown kind of fault %q%s", name, strict.Suggest(name, names))
}

// EventNames lists the events that a trigger can wait for.
func EventNames() []string {
	var names []string
	for k := protocols.EventExecuted; k.String() != "?"; k++ {
		names = append(names, k.String())
	}
	return names
}

// presentKeys reports for each kind-specific key whether it is set.
func (f *Fault) presentKeys() map[string]bool {
	set := map[string]bool{
		"nodes": len(f.Nodes) > 0, "groups": len(f.Groups) > 0, "one_way": f.OneWay,
		"from": len(f.From) > 0, "to": len(f.To) > 0, "disk": f.Disk != "",
		"delay": f.Delay != 0, "jitter": f.Jitter != 0, "loss": f.Loss != 0,
		"duplicate": f.Duplicate != 0, "corrupt": f.Corrupt != 0,
		"slowdown": f.Slowdown != 0, "offset": f.Offset != 0, "drift": f.Drift != 0,
		"fsync": f.Fsync != 0, "for": f.For != 0, "reorder": f.Reorder != 0, "rate": f.Rate != 0, "room": f.Room != 0, "misdirect": f.Misdirect != 0,
		"shape": f.Shape != "", "amplitude": f.Amplitude != 0, "period": f.Period != 0, "messages": len(f.Messages) > 0,
	}
	return set
}

// affectsClient reports whether the nodes of a fault include a client.
func (f *Fault) affectsClient() bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool { _, is := n.Client(); return is })
}

// check validates one fault of a scenario.
func (f *Fault) check(s *Scenario, path string) error {
	fail := func(key, format string, args ...any) error {
		if key != "" {
			key = "." + key
		}
		return s.doc.Errorf(path+key, format, args...)
	}
	if f.Kind == "" {
		return fail("", "a fault needs a kind; allowed: %s", strings.Join(faultNames(), ", "))
	}
	kind, err := findFaultKind(f.Kind)
	if err != nil {
		return fail("kind", "%v", err)
	}
	given := f.presentKeys()
	allowed := map[string]bool{"for": !kind.Instant}
	for _, k := range kind.Need {
		if !given[k] {
			return fail("", "a %s fault needs %s", f.Kind, k)
		}
		allowed[k] = true
	}
	for _, k := range kind.May {
		allowed[k] = true
	}
	keys := make([]string, 0, len(given))
	for k := range given {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	for _, k := range keys {
		if given[k] && !allowed[k] {
			has := append(append([]string{"at", "for", "on"}, kind.Need...), kind.May...)
			if kind.Instant {
				has = append([]string{"at", "on"}, has[3:]...)
			}
			return fail(k, "a %s fault has no %s; it has: %s", f.Kind, k, strings.Join(has, ", "))
		}
	}
	if f.Disk != "" && f.For == 0 {
		return fail("disk", "disk is the state of the disk when a node restarts; give for too")
	}
	if f.Kind == "slow-link" && f.Delay == 0 && f.Jitter == 0 {
		return fail("", "a slow-link fault needs delay or jitter")
	}
	if len(f.From) == 1 && len(f.To) == 1 && f.From[0] == f.To[0] {
		return fail("to", "paths from %s to itself do not exist; name another node", f.To[0])
	}
	if f.Kind == "slow-cpu" && s.Costs == "none" {
		return fail("kind", "with costs: none there is no CPU time to multiply; name a profile")
	}
	if f.Kind == "clock" {
		hasWaveform := f.Shape != "" && f.Shape != "linear"
		switch {
		case !hasWaveform && (f.Amplitude != 0 || f.Period != 0):
			return fail("", "amplitude and period belong to a clock fault with shape: periodic, step or noisy")
		case hasWaveform && (f.Amplitude == 0 || f.Period < 64):
			return fail("", "a clock fault with shape: %s needs amplitude and a period of at least 64ns", f.Shape)
		case !hasWaveform && f.Offset == 0 && f.Drift == 0:
			return fail("", "a clock fault needs offset or drift, or a shape")
		}
	}
	if f.Kind == "leave" {
		if err := s.checkLeaveFault(f); err != nil {
			return fail("nodes", "%v", err)
		}
	}
	if f.Disk == "forget" {
		if slices.Contains(f.Nodes, Primary) {
			return fail("nodes", "disk: forget makes a replica Byzantine, which must be named by its number")
		}
	}
	for _, n := range f.Nodes {
		_, replica := n.Replica()
		_, _, member := n.Members()
		switch {
		case f.Disk == "" || replica || n == Primary:
		case !member || !s.Gossip.Tiered() || s.Mode != Sim:
			return fail("disk", "only replicas have a disk, and simulated relays and leaves; leave it out")
		case f.Disk != "keep" && f.Disk != "wipe":
			return fail("disk", "a relay or leaf has no log, so disk: %s does not apply; choose keep or wipe", f.Disk)
		}
	}
	if (f.Kind == "duplicate" || f.Kind == "reorder") && s.Transport == "tcp" {
		return fail("kind", "transport tcp hides repeated and reordered messages from the protocol; choose transport: datagram")
	}
	if (f.Kind == "loss" || f.Kind == "duplicate" || f.Kind == "reorder") && s.Transport == "stream" {
		return fail("kind", "transport stream neither loses nor repeats nor reorders messages; choose transport: datagram (the protocol sees it) or tcp (messages come late)")
	}
	if f.On == nil && f.At.Std() >= s.Window.Total() {
		return fail("at", "%s is not before the end of the run (%s)", f.At, s.Window.Total())
	}
	if f.On != nil {
		if !contains(EventNames(), f.On.Event) {
			return fail("on.event", "unknown event %q%s", f.On.Event, strict.Suggest(f.On.Event, EventNames()))
		}
		if f.On.Node != "" {
			if err := s.checkNode(f.On.Node, true, false); err != nil {
				return fail("on.node", "%v", err)
			}
			if len(f.On.Node.expand()) > 1 {
				return fail("on.node", "%s are several nodes; name one, or leave it out for any", f.On.Node)
			}
		}
	}
	for _, list := range []struct {
		key   string
		nodes []Node
	}{{"nodes", f.Nodes}, {"from", f.From}, {"to", f.To}} {
		if err := s.checkNodes(list.nodes, kind.Clients, !kind.NoPrimary); err != nil {
			return fail(list.key, "%v", err)
		}
		if err := s.checkWholeProcesses(list.nodes); err != nil {
			return fail(list.key, "%v", err)
		}
	}
	seen := map[Node]bool{}
	for i, g := range f.Groups {
		if len(g) == 0 {
			return fail(fmt.Sprintf("groups[%d]", i), "a group is empty")
		}
		for _, n := range g {
			if err := s.checkNode(n, true, true); err != nil {
				return fail(fmt.Sprintf("groups[%d]", i), "%v", err)
			}
			for _, one := range n.expand() {
				if seen[one] {
					return fail(fmt.Sprintf("groups[%d]", i), "node %s is in two groups", one)
				}
				seen[one] = true
			}
		}
		if err := s.checkWholeProcesses(g); err != nil {
			return fail(fmt.Sprintf("groups[%d]", i), "%v", err)
		}
	}
	if len(f.Groups) == 1 && s.containsAllReplicas(f.Groups[0]) {
		return fail("groups", "one group of all %d replicas is not a partition; leave some out, or write a second group", cmp.Or(len(s.memberIDs), s.N))
	}
	return nil
}

// containsAllReplicas reports whether the group lists every replica by number.
func (s *Scenario) containsAllReplicas(group []Node) bool {
	in := map[int]bool{}
	for _, n := range group {
		if i, ok := n.Replica(); ok {
			in[i] = true
		}
	}
	return len(in) == cmp.Or(len(s.memberIDs), s.N)
}

func faultNames() []string {
	names := make([]string, len(faultKinds))
	for i, k := range faultKinds {
		names[i] = k.Name
	}
	return names
}

func (s *Scenario) checkNodes(nodes []Node, clients, primary bool) error {
	seen := map[Node]bool{}
	for _, n := range nodes {
		if err := s.checkNode(n, clients, primary); err != nil {
			return err
		}
		for _, one := range n.expand() {
			if seen[one] {
				return fmt.Errorf("node %s is named twice", one)
			}
			seen[one] = true
		}
	}
	return nil
}

func (s *Scenario) checkNode(n Node, clients, primary bool) error {
	if n == Primary {
		if !primary {
			return fmt.Errorf("primary is not allowed here; name a replica")
		}
		return nil
	}
	if i, ok := n.Replica(); ok {
		if s.memberIDs != nil && !slices.Contains(s.memberIDs, i) {
			return fmt.Errorf("replica %s does not exist; the cluster's members are %v", n, s.memberIDs)
		}
		if s.memberIDs == nil && (i < 0 || i >= s.Machines()) {
			return fmt.Errorf("replica %s does not exist; with n=%d they are 0 to %d", n, s.N, s.Machines()-1)
		}
		return nil
	}
	if i, ok := n.Client(); ok {
		if !clients {
			return fmt.Errorf("client %s is not allowed here; name a replica", n)
		}
		if i < 0 || i >= s.Clients {
			return fmt.Errorf("client %s does not exist; with clients=%d they are c0 to c%d", n, s.Clients, s.Clients-1)
		}
		return nil
	}
	if i, ok := n.Gateway(); ok {
		switch {
		case s.Gateways == nil:
			return fmt.Errorf("gateway %s does not exist; add gateways to the scenario ({} uses the defaults)", n)
		case !clients:
			return fmt.Errorf("gateway %s is not allowed here; name a replica", n)
		case i >= s.Gateways.Count:
			return fmt.Errorf("gateway %s does not exist; with gateways.count=%d they are g0 to g%d", n, s.Gateways.Count, s.Gateways.Count-1)
		}
		return nil
	}
	if first, end, ok := n.Members(); ok {
		return s.checkGossipMember(n, first, end, clients)
	}
	return fmt.Errorf("%q is not a node; write a replica (0), a client (c0), a gateway (g0), a member of the gossip (m0) or primary", n)
}

func contains(list []string, s string) bool {
	for _, x := range list {
		if x == s {
			return true
		}
	}
	return false
}
