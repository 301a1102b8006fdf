// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
)

var (
	//go:embed script/start.sh
	startScript string
	//go:embed script/wait.sh
	waitScript string
)

// healthReportTimeout is how long a replica that has just started, or is changing views, may take to report its health.
const healthReportTimeout = 20 * time.Second

var errNoSpareReplica = errors.New("cannot restart the replica without losing the quorum; " +
	"replace the lost replicas first (edgebft cluster member replace)")

// rollout is the deployment of a cluster's replicas.
type rollout struct {
	c        *node.Cluster
	machines []*machine
	o        *Options
}

// run updates the machines. If a quorum may be serving, it updates one machine at a time, beginning with the least
// healthy.
func (r *rollout) run(ctx context.Context) error {
	if !r.mayBeServing(ctx) {
		return r.startTogether(ctx)
	}
	order := slices.Clone(r.machines)
	slices.SortStableFunc(order, func(a, b *machine) int { return cmp.Compare(a.healthRank(), b.healthRank()) })
	for _, m := range order {
		if err := r.update(ctx, m); err != nil {
			return m.wrapError(err)
		}
	}
	return nil
}

func (r *rollout) quorum() int {
	n, f := r.c.Size()
	return node.Quorum(r.c.Resolved().Entry(), n, f)
}

// membersWhere returns the machines whose replicas have joined and meet a condition.
func (r *rollout) membersWhere(meets func(m *machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return m.isJoining || !meets(m) })
}

// excludedMemberCount returns the number of members whose health is unknown, because the deployment skips them.
func (r *rollout) excludedMemberCount() int {
	n, _ := r.c.Size()
	return n - len(r.membersWhere(func(*machine) bool { return true }))
}

// lacksSpareReplica reports whether restarting one replica would leave a quorum only with the help of members that the
// deployment skips.
func (r *rollout) lacksSpareReplica() bool {
	n, _ := r.c.Size()
	return r.excludedMemberCount() > 0 && n-r.excludedMemberCount() <= r.quorum()
}

// mayBeServing reports whether a quorum of replicas is ready, after waiting briefly if necessary. Members that the
// deployment skips are assumed to be ready.
func (r *rollout) mayBeServing(ctx context.Context) bool {
	need := max(r.quorum()-r.excludedMemberCount(), 1)
	ready := func(m *machine) bool { return m.ready }
	running := r.membersWhere(func(m *machine) bool { return m.ready || m.Found.Active })
	if len(r.membersWhere(ready)) < need && len(running) >= need {
		r.o.Say("waiting for a quorum before any restart")
		_ = forEachMachine(running, func(m *machine) error { // never fails
			m.ready = m.ready || m.pollHealth(ctx, node.CanServe, healthReportTimeout) == nil
			return nil
		})
	}
	return len(r.membersWhere(ready)) >= need
}

// startTogether updates and starts all replicas at once. It is for a cluster that has no quorum, in which no replica
// can catch up before the others are running.
func (r *rollout) startTogether(ctx context.Context) error {
	if err := forEachMachine(r.machines, func(m *machine) error {
		if err := m.install(ctx, r.c, r.o); err != nil {
			return err
		}
		return m.start(ctx, r.o)
	}); err != nil {
		return err
	}
	healthCheck := node.CaughtUp
	if !slices.ContainsFunc(r.machines, func(m *machine) bool { return m.Found.Data }) {
		healthCheck = node.CanServe // no replica has data yet, so none needs to catch up
	}
	return forEachMachine(r.machines, func(m *machine) error { return m.awaitHealth(ctx, healthCheck, r.o) })
}

// update brings one machine of a serving cluster up to date.
func (r *rollout) update(ctx context.Context, m *machine) error {
	if err := m.install(ctx, r.c, r.o); err != nil {
		return err
	}
	if m.Found.Active && m.Found.Due && (m.ready || m.Found.alive) {
		if err := r.awaitQuorumWithout(ctx, m); err != nil {
			return err
		}
	}
	if err := m.start(ctx, r.o); err != nil || !m.Started && m.Found.CaughtUp {
		return err
	}
	return m.awaitHealth(ctx, node.CaughtUp, r.o)
}

// awaitQuorumWithout waits until the cluster can serve without the replica on machine m.
func (r *rollout) awaitQuorumWithout(ctx context.Context, m *machine) error {
	if m.ready && r.lacksSpareReplica() {
		return errNoSpareReplica
	}
	for _, x := range r.membersWhere(func(x *machine) bool { return x != m && (m.ready || x.ready) }) {
		if err := x.pollHealth(ctx, node.CaughtUp, r.o.Wait); err != nil {
			return fmt.Errorf("cannot restart the replica while replica %d has not caught up: %w", x.Replica, err)
		}
	}
	return nil
}

func (m *machine) healthRank() int {
	switch {
	case !m.Found.Active:
		return 0
	case !m.ready:
		return 1
	case !m.Found.CaughtUp:
		return 2
	}
	return 3
}

// pollHealth repeats a health check until it passes. It checks once if the timeout is below a second.
func (m *machine) pollHealth(ctx context.Context, healthCheck string, timeout time.Duration) error {
	_, err := m.run(ctx, waitScript, nil, healthCheck, strconv.Itoa(int(timeout/time.Second)))
	return err
}

// start starts a stopped replica, or restarts a running replica if changed files require it.
func (m *machine) start(ctx context.Context, o *Options) error {
	if m.Found.Active && !m.Found.Due {
		if slices.ContainsFunc(m.Changed, func(file string) bool { return filepath.Ext(file) == ".crt" }) {
			// Ignore errors, because the daemon also reloads its certificates by itself within a minute.
			_, _ = m.run(ctx, "systemctl reload edgebft", nil)
		}
		return nil
	}
	m.Started = true
	o.Say("replica %d, %s: starting", m.Replica, m.Destination)
	_, err := m.run(ctx, startScript, nil)
	return err
}

// awaitHealth waits until the replica passes a health check.
func (m *machine) awaitHealth(ctx context.Context, healthCheck string, o *Options) error {
	if m.isJoining {
		healthCheck = node.Alive // it cannot serve until the members admit it
	}
	o.Say("replica %d, %s: waiting until it is %s", m.Replica, m.Destination, healthCheck)
	return m.pollHealth(ctx, healthCheck, o.Wait)
}

// needsRestart reports whether a process must restart to use a changed file. A process reloads certificates and
// addresses by itself, and learns of new members from its peers.
func needsRestart(file string) bool {
	return !slices.Contains([]string{node.TLSFile, node.TLSFile + node.NextSuffix, node.CAFile, node.JoinedFile, node.EpochsFile, node.AddressesFile}, filepath.Base(file))
}
