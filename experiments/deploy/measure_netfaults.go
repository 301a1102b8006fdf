// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// netFaults holds the active network faults of a scenario.
type netFaults struct {
	c       *Cluster
	primary func() int
	active  []netFault
}

// netFault is the contribution of one fault to network.yaml, with "primary" resolved when the fault began.
type netFault struct {
	fault  *scenario.Fault
	groups [][]scenario.Node
	paths  []node.Link
}

// apply begins or ends a fault.
func (x *netFaults) apply(ctx context.Context, s faultEvent) error {
	if s.isEnd {
		x.active = slices.DeleteFunc(x.active, func(f netFault) bool { return f.fault == s.fault })
	} else {
		f, err := x.resolveFault(s.fault)
		if err != nil {
			return err
		}
		x.active = append(x.active, f)
	}
	_, err := x.c.ChangeNetwork(ctx, func(n *node.Network) error {
		n.Groups, n.Paths = nil, nil
		for _, f := range x.active {
			if f.groups != nil {
				n.Groups = f.groups // at most one partition is active; resolving the scenario has checked that
			}
			n.Paths = append(n.Paths, f.paths...)
		}
		return nil
	})
	return err
}

// resolveFault computes the partition or the path changes of a fault that starts now.
func (x *netFaults) resolveFault(f *scenario.Fault) (netFault, error) {
	out := netFault{fault: f}
	// The helper "list" below maps nodes to their processes, and returns one node per process. It resolves the name
	// "primary" to the current leader.
	leader := scenario.Node("")
	if setup.NamesPrimary(f) {
		leader = scenario.Node(strconv.Itoa(x.primary()))
	}
	list := func(nodes []scenario.Node, excludeLeader bool) ([]scenario.Node, error) {
		var names []scenario.Node
		for _, n := range nodes {
			name := leader
			if n != scenario.Primary {
				var err error
				if name, err = x.c.Process(n); err != nil {
					return nil, err
				}
				if excludeLeader && name == leader && !slices.Contains(nodes, scenario.Primary) {
					continue
				}
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return names, nil
	}
	switch f.Kind {
	case "partition":
		for _, g := range f.Groups {
			names, err := list(g, true)
			if err != nil {
				return out, err
			}
			if len(names) > 0 {
				out.groups = append(out.groups, names)
			}
		}
	case "isolate":
		alone, err := list(f.Nodes, false)
		if err != nil {
			return out, err
		}
		var rest []scenario.Node
		for _, p := range x.c.Processes() {
			if slices.Contains(alone, p) {
				out.groups = append(out.groups, []scenario.Node{p})
			} else {
				rest = append(rest, p)
			}
		}
		if len(rest) > 0 {
			out.groups = append(out.groups, rest)
		}
	default: // slow-link, clog
		ends := func(nodes []scenario.Node) ([]scenario.Node, error) {
			if len(nodes) == 0 {
				return x.c.Processes(), nil
			}
			return list(nodes, false)
		}
		from, err := ends(f.From)
		if err != nil {
			return out, err
		}
		to, err := ends(f.To)
		if err != nil {
			return out, err
		}
		for _, a := range from {
			for _, b := range to {
				if a != b {
					out.paths = append(out.paths, node.Link{From: a, To: b, Delay: f.Delay, Jitter: f.Jitter, Stall: f.Kind == "clog"})
				}
			}
		}
	}
	return out, nil
}
