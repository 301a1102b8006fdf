// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// faultEvent is the beginning or the end of a fault of a scenario.
type faultEvent struct {
	at    time.Duration // from the start of the load
	fault *scenario.Fault
	isEnd bool // the fault ends
}

// processAction returns the process action, such as Kill, that starts or ends a crash or pause.
func (x faultEvent) processAction() string {
	kinds := map[string][2]string{"crash": {Kill, Start}, "pause": {Pause, Resume}}[x.fault.Kind]
	if x.isEnd {
		return kinds[1]
	}
	return kinds[0]
}

// faultEvents returns the starts and ends of a scenario's faults in time order. At equal times, ends come first.
func faultEvents(s *scenario.Scenario) []faultEvent {
	var out []faultEvent
	for i := range s.Faults {
		f := &s.Faults[i]
		out = append(out, faultEvent{at: f.At.Std(), fault: f})
		if f.For > 0 {
			out = append(out, faultEvent{at: (f.At + f.For).Std(), fault: f, isEnd: true})
		}
	}
	slices.SortStableFunc(out, func(a, b faultEvent) int {
		switch {
		case a.at != b.at:
			return int(max(min(a.at-b.at, 1), -1))
		case a.isEnd && !b.isEnd:
			return -1
		case b.isEnd && !a.isEnd:
			return 1
		}
		return 0
	})
	return out
}

// injectFaults applies a scenario's faults at their times relative to begun, until all have ended or ctx is done. It
// resumes any paused replicas before it returns.
func (c *testbed) injectFaults(ctx context.Context, w *monitor, gateways gatewayPollers, s *scenario.Scenario, begun time.Time, daemon string) (err error) {
	affected := make(map[*scenario.Fault][]int) // the replicas chosen when each fault began
	net := &netFaults{c: c.Cluster, primary: w.primary}
	defer func() {
		for _, f := range w.replicas {
			if f.paused.Swap(false) {
				if e := c.faultReplica(Resume, f.id, daemon); err == nil {
					err = e
				}
			}
		}
	}()
	for _, x := range faultEvents(s) {
		if ctxtime.Sleep(ctx, time.Until(begun.Add(x.at))) != nil {
			return nil
		}
		if setup.OfNetwork(x.fault.Kind) {
			if err := net.apply(ctx, x); err != nil && ctx.Err() == nil {
				return fmt.Errorf("fault %s at %v: %w", x.fault.Kind, x.at, err)
			}
			continue
		}
		if err := c.applyFaultToGossipMembers(x, daemon); err != nil {
			return fmt.Errorf("fault %s at %v: %w", x.fault.Kind, x.at, err)
		}
		if !x.isEnd {
			affected[x.fault] = targetReplicas(x.fault, w.primary)
		}
		for _, r := range affected[x.fault] {
			if err := c.applyFaultToReplica(x, r, daemon, w.pollerOf(r)); err != nil {
				return fmt.Errorf("fault %s of replica %d at %v: %w", x.fault.Kind, r, x.at, err)
			}
		}
		if err := c.applyFaultToGateways(x, affected[x.fault], gateways, daemon); err != nil {
			return fmt.Errorf("fault %s at %v: %w", x.fault.Kind, x.at, err)
		}
	}
	return nil
}

// targetReplicas returns the replicas that a fault affects.
func targetReplicas(f *scenario.Fault, primary func() int) []int {
	var out []int
	for _, n := range f.Nodes {
		r, ok := n.Replica()
		if n == scenario.Primary {
			r = primary()
		} else if !ok {
			continue
		}
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out
}

func (c *testbed) applyFaultToReplica(x faultEvent, r int, daemon string, f *nodePoller) error {
	switch {
	case x.fault.Kind == "pause" && !x.isEnd:
		f.paused.Store(true)
		return c.faultReplica(Pause, r, daemon)
	case x.fault.Kind == "pause":
		defer f.paused.Store(false)
		return c.faultReplica(Resume, r, daemon)
	case !x.isEnd:
		return c.faultReplica(Kill, r, daemon)
	}
	if x.fault.Disk == "wipe" {
		if err := c.wipeReplica(r); err != nil {
			return err
		}
	}
	return c.faultReplica(Start, r, daemon)
}

// applyFaultToGossipMembers begins or ends a fault for the gossip members that it names.
func (c *testbed) applyFaultToGossipMembers(x faultEvent, daemon string) error {
	for _, n := range x.fault.Nodes {
		first, end, ok := n.Members()
		for i := first; ok && i < end; i++ {
			if err := c.FaultMember(x.processAction(), i, daemon); err != nil {
				return fmt.Errorf("member %d: %w", i, err)
			}
		}
	}
	return nil
}

// applyFaultToGateways begins or ends a fault for the gateways that it names, and for the gateways that share a machine
// with the affected replicas.
func (c *testbed) applyFaultToGateways(x faultEvent, replicas []int, all gatewayPollers, daemon string) error {
	for i, r := range all {
		g := c.Resolved().Gateways
		if !slices.Contains(x.fault.Nodes, scenario.Node("g"+strconv.Itoa(i))) && !(g.Beside() && slices.Contains(replicas, i%c.Resolved().N)) {
			continue
		}
		if c.machines != nil { // a remote gateway has already received its replica's fault
			r.paused.Store(x.processAction() == Pause)
			r.wasKilled.CompareAndSwap(false, x.processAction() == Kill)
			continue
		}
		p, err := c.processByName(GatewayName(i))
		if err != nil {
			return err
		}
		// Skip a gateway that another fault has already killed.
		if r.paused.Store(x.processAction() == Pause); p.pid == 0 && x.processAction() != Start {
			continue
		}
		if x.processAction() == Kill {
			r.wasKilled.Store(true)
		}
		if err := c.applyProcessFault(x.processAction(), GatewayName(i), daemon); err != nil {
			return fmt.Errorf("gateway %d: %w", i, err)
		}
	}
	return nil
}
