// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
)

// ClusterStatus prints the state of every replica, relay, portal and HTTP gateway.
func ClusterStatus(ctx context.Context, w IO, o ClusterOptions) error {
	return reportStatus(ctx, w, o, false)
}

// findings holds the problems that "cluster status" reports as warnings.
type findings struct {
	warnings []string
	failure  string // the first problem that fails --check
}

func (f *findings) add(isFailure bool, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	f.warnings = append(f.warnings, text)
	if isFailure {
		f.failure = cmp.Or(f.failure, text)
	}
}

// examineSite finds the problems of ledger time, wall clocks, portals and gateways.
func examineSite(members []deploy.Status, h clusterHealth, frontends []frontend.Report) (f findings) {
	if delay := stoppedFor(members, h.f); delay > 0 {
		cause := describeStopCause(members, h, frontends)
		hasPortal := slices.ContainsFunc(frontends, func(r frontend.Report) bool {
			return r.Kind == frontend.Portal && (r.URL != nil || r.Machine != "")
		})
		// A new marketplace passes the check until its first portal is set up.
		f.add(hasPortal || cause != noCollectorCause, "ledger time has stood still for %v: %s", delay, cause)
	}
	if problem := describeWrongClocks(members, frontends); problem != "" {
		f.add(false, "%s", problem)
	}
	f.addFrontendFindings(frontends, time.Now())
	return f
}

// reportStatus implements ClusterStatus. If the cluster has just started, its portals and gateways need not run yet, so
// neither they nor ledger time are checked.
func reportStatus(ctx context.Context, w IO, o ClusterOptions, justStarted bool) error {
	c, _, err := openToRead(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	var frontends []frontend.Report
	var polling sync.WaitGroup
	if !justStarted {
		_ = c.WriteTargets() // adds front ends that were started by hand; the directory may be read-only
		polling.Go(func() { frontends = frontend.Poll(ctx, frontend.List(c.Cluster), o.SSHConfig) })
	}
	list, err := c.Status(ctx)
	polling.Wait()
	if err != nil {
		return err
	}
	n, err := c.Network()
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	defer warnOfExpiringCertificates(ctx, w, c)
	if err := c.CheckEdge(list); err != nil {
		fmt.Fprintln(w.Err, "warning:", err)
	}
	_, f := c.Size()
	markDivergenceByPanics(list, f)
	h := healthOf(c, list)
	var site findings
	var verdict error
	if !justStarted {
		isOutsider := func(st deploy.Status) bool { return !slices.Contains(c.Present(), st.Replica) }
		site = examineSite(slices.DeleteFunc(slices.Clone(list), isOutsider), h, frontends)
	}
	defer func() {
		for _, warning := range site.warnings {
			if verdict == nil || warning != verdict.Error() {
				fmt.Fprintln(w.Err, "warning:", warning)
			}
		}
	}()
	stateUsage := latestStateUsage(list)
	if stateUsage != nil && stateUsage.Warning() != "" {
		defer fmt.Fprintf(w.Err, "warning: %s; to raise the budget, run: %s\n", stateUsage.Warning(),
			cluster.BudgetCommand(c.Cluster))
	}
	diverged := slices.IndexFunc(list, func(st deploy.Status) bool { return st.Said.DivergedAt > 0 })
	if o.Check && diverged >= 0 {
		verdict = exit.Errorf(exit.Liveness, "%s; %s", describeDivergence(&list[diverged]), divergence.Remedy)
	} else if o.Check && h.spareFaults() < 0 {
		verdict = exit.Errorf(exit.Liveness, "%s", h)
	} else if o.Check && site.failure != "" {
		verdict = exit.Errorf(exit.Liveness, "%s", site.failure)
	}
	if w.JSON {
		return cmp.Or(w.printJSON(list), verdict)
	}
	printStatus(w, c, n, list)
	if diverged >= 0 && !o.Check {
		fmt.Fprintln(w.Out, divergence.Remedy)
	}
	if !justStarted {
		printClockOffsets(w.Out, list)
	}
	printRelays(w.Out, c.RelayStatus(ctx))
	if err := printPortals(ctx, w, c); err != nil {
		return err
	}
	if !cluster.HasScenarioPortals(c.Cluster) {
		printFrontends(w.Out, frontends)
	}
	if slices.ContainsFunc(list, func(st deploy.Status) bool { return st.Said.Edge }) {
		fmt.Fprintln(w.Out, "the replicas run with options.edge")
	}
	if stateUsage != nil {
		fmt.Fprint(w.Out, stateUsage.Describe())
	}
	r := c.Record()
	if interval := pacing.Interval(cluster.OptionsAt(c.Cluster, r)); interval > 0 {
		fmt.Fprintf(w.Out, "options.%s is %v\n", pacing.Name, interval)
	}
	fmt.Fprintf(w.Out, "epoch %d, cluster version %d%s: %s\n", r.Epoch, r.Version, describeReleases(list), h)
	return verdict
}

// markDivergenceByPanics sets DivergedAt for each replica that has successfully executed an operation that panicked on
// f+1 other replicas. That happens if the replica catches up after the cause of the panic was fixed.
//
// Only replicas at equal positions are compared, because speculative histories may differ under load. A cluster under
// load does not need this check, since its replicas soon compare their states at a checkpoint.
func markDivergenceByPanics(list []deploy.Status, f int) {
	for i := range list {
		own, witnesses := &list[i].Said, make(map[uint64]int)
		for k := range list {
			other := &list[k].Said
			if other.PanicsUpTo != own.PanicsUpTo {
				continue
			}
			for _, at := range slices.Compact(slices.Sorted(slices.Values(other.Panics))) {
				witnesses[at]++
				if witnesses[at] > f && own.PanicsAfter < at && at <= own.PanicsUpTo && !slices.Contains(own.Panics, at) {
					own.DivergedAt = cmp.Or(own.DivergedAt, at)
				}
			}
		}
	}
}

func describeDivergence(st *deploy.Status) string {
	return fmt.Sprintf("replica %d has diverged from the other replicas at or before position %d",
		st.Replica, st.Said.DivergedAt)
}

func printStatus(w IO, c *deploy.Cluster, n *node.Network, list []deploy.Status) {
	fmt.Fprintf(w.Out, "%-8s %-22s %-9s %8s %7s %6s %7s %10s\n", "replica", "address", "state", "pid", "rss MB", "view", "primary", "height")
	for _, st := range list {
		if st.State == "down" {
			fmt.Fprintf(w.Out, "%-8d %-22s %-9s\n", st.Replica, st.Address, st.State)
			continue
		}
		pid, rss := strconv.Itoa(st.PID), strconv.FormatInt(st.RSSMB, 10)
		if st.PID == 0 { // the replica runs on another machine
			pid, rss = "-", "-"
		}
		view, primary, height := strconv.FormatUint(st.Said.View, 10), strconv.FormatInt(st.Said.Primary, 10), strconv.FormatUint(st.Said.Height, 10)
		if st.State != "up" {
			view, primary, height = "-", "-", "-" // the replica has not answered
		} else if st.Said.Behind != "" && st.Said.Height == 0 {
			height = "-"
		}
		fmt.Fprintf(w.Out, "%-8d %-22s %-9s %8s %7s %6s %7s %10s\n", st.Replica, st.Address, st.State, pid, rss, view, primary, height)
	}
	printInstances(w, list)
	_, f := c.Size()
	for _, st := range list {
		switch {
		case st.Reason != "":
			fmt.Fprintf(w.Out, "replica %d is unreachable: %s\n", st.Replica, st.Reason)
		case st.State != "up":
		case !slices.Contains(c.Present(), st.Replica):
			fmt.Fprintf(w.Out, "replica %d is waiting to join; rerun the member command that created it\n", st.Replica)
		case st.Said.DivergedAt > 0:
			fmt.Fprintln(w.Out, describeDivergence(&st))
		case st.Said.Learns:
			fmt.Fprintf(w.Out, "replica %d lost its disk and may not vote yet; until then it counts towards the f=%d tolerated faults\n", st.Replica, f)
		case st.Said.ReplayTarget > 0:
			fmt.Fprintf(w.Out, "replica %d is replaying its log; its last checkpoint was at height %d\n",
				st.Replica, st.Said.ReplayTarget)
		case st.Said.Behind != "":
			fmt.Fprintf(w.Out, "replica %d has not caught up yet: %s\n", st.Replica, st.Said.Behind)
		}
	}
	if c.Topology() != nil || len(n.Lines()) > 0 {
		printNetwork(w, c, n)
	}
	for _, st := range list {
		if st.State == "up" && st.Said.Network != n.Revision {
			fmt.Fprintf(w.Out, "replica %d applies revision %d of %s, not %d\n", st.Replica, st.Said.Network, c.Path(node.NetworkFile), n.Revision)
		}
	}
}

// printInstances names the serving instance of a composition. It adds no column to the table, which scripts parse.
func printInstances(w IO, list []deploy.Status) {
	replicas := make(map[string][]string)
	for _, st := range list {
		if kind := st.Said.Instance; st.State == "up" && kind != "" {
			replicas[kind] = append(replicas[kind], strconv.Itoa(st.Replica))
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(replicas)) {
		fmt.Fprintf(w.Out, "serving instance: %s (replicas: %s)\n", kind, strings.Join(replicas[kind], ", "))
	}
}

// describeReleases lists the versions of the running binaries, for the summary line.
func describeReleases(list []deploy.Status) string {
	var names []string
	for _, st := range list {
		if name := cmp.Or(st.Said.Release, "unknown"); st.State == "up" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return ", release " + strings.Join(names, " and ")
}

// clusterHealth counts the members of an epoch that are available.
type clusterHealth struct{ memberCount, f, quorum, availableCount int }

func newClusterHealth(c *deploy.Cluster, members, f, available int) clusterHealth {
	return clusterHealth{members, f, node.Quorum(c.Resolved().Entry(), members, f), available}
}

// healthOf counts the members that report that they can serve.
func healthOf(c *deploy.Cluster, list []deploy.Status) clusterHealth {
	members, f := c.Size()
	h := newClusterHealth(c, members, f, 0)
	for _, st := range list {
		if isAvailable(&st) && slices.Contains(c.Present(), st.Replica) {
			h.availableCount++
		}
	}
	return h
}

func isAvailable(st *deploy.Status) bool {
	return st.State == "up" && !st.Said.Learns && !st.Said.Unready && st.Said.DivergedAt == 0
}

// spareFaults returns the number of further faults that the cluster tolerates. It is negative without a quorum.
func (h clusterHealth) spareFaults() int { return min(h.f, h.availableCount-h.quorum) }

func (h clusterHealth) String() string {
	ready := fmt.Sprintf("%d of %d members are ready", h.availableCount, h.memberCount)
	switch spare := h.spareFaults(); {
	case spare < 0:
		return fmt.Sprintf("no quorum: %s, and %d are needed", ready, h.quorum)
	case spare == 0:
		return ready + "; the next fault can stop the cluster"
	}
	return fmt.Sprintf("%s; %d more may fail", ready, h.spareFaults())
}
