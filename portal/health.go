// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/base/memory"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/workloads/market"
)

// serveReady handles the readiness probe.
func (p *process) serveReady(w http.ResponseWriter, _ *http.Request) {
	if err := p.checkReady(p.clusterLink.CommitWait()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, proved := p.clusterLink.ProvedAge()
	writeReadyResponse(w, proved)
}

// checkReady returns an error unless the portal's requests commit, its state is recent, and ledger time advances.
func (p *process) checkReady(commitWait time.Duration) error {
	if p.Follow != nil {
		if problem := p.clusterLink.Uplink().Problem(); problem != "" {
			return errors.New(problem)
		}
	}
	if up, need := p.clusterLink.Up(), p.clusterLink.Quorum(); up < need {
		return fmt.Errorf("%d of %d validators can be reached, %d are needed", up, p.clusterLink.N(), need)
	}
	progress := monitor.Progress{CommitWait: commitWait, SinceBlock: time.Since(p.ledger.Certified())}
	// Only a portal that can advance ledger time is responsible for it. Without a genesis file, time advances only under
	// load.
	if !p.Reserve && p.Follow == nil && p.cluster.Genesis() != nil {
		progress.TickDelay = p.tickDelay()
	}
	return errors.Join(p.clusterLink.CheckAge(), progress.Check())
}

// tickDelay returns how long the next clock tick is overdue, on the monotonic clock.
func (p *process) tickDelay() time.Duration {
	var period, idle time.Duration
	p.ledger.View(func(v *ledger.View) {
		period = time.Duration(v.Param(market.TickPeriod)) * time.Millisecond
		idle = time.Duration(min(v.Param(market.IdleTickMS), math.MaxUint32)) * time.Millisecond
	})
	return min(time.Since(p.ledger.TickArrived()), time.Since(p.startedAt)) - period - max(idle, p.IdleTick)
}

// writeReadyResponse writes the response of a ready portal. Readiness probes expect a fixed body, so any further
// information goes into headers.
func writeReadyResponse(w http.ResponseWriter, ageProved bool) {
	if !ageProved {
		w.Header().Set("Edgebft-Age", "unproved")
	}
	fmt.Fprintln(w, "ok")
}

func (p *process) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	health := frontend.Health{
		Identity: frontend.Identity(p.cluster.ID, p.node.Node), CommitWait: p.clusterLink.CommitWait(),
		Writable: !p.saveFailed.Load() && frontend.IsWritable(p.Dir),
	}
	health.Ready = p.checkReady(health.CommitWait) == nil
	for _, x := range p.certificates() {
		if health.TLSExpiry.IsZero() || x.End.Before(health.TLSExpiry) {
			health.TLSExpiry = x.End
		}
	}
	health.ServeMetrics(w, frontend.Portal)
	gauge := func(name, help string, v float64) { frontend.Portal.WriteGauge(w, name, help, v) }
	gauge("transactions", "Transactions in certified blocks that this portal has executed.", float64(p.ledger.Position()))
	gauge("operations", "The same in ordered operations, of which a bundle is one.", float64(p.ledger.Applied()))
	if p.Follow == nil {
		gauge("validators_up", "Validators that this portal is connected to.", float64(p.clusterLink.Up()))
		gauge("validators", "Validators of the cluster.", float64(p.clusterLink.N()))
	} else {
		up := 0.0
		if p.clusterLink.Uplink() == monitor.UplinkUp {
			up = 1
		}
		gauge("uplink_up", "1 if the portal's follower answers and has an upstream.", up)
		age := p.ledger.Age(time.Unix(0, p.cluster.Origin), time.Now())
		gauge("state_age_seconds", "Age of the state that reads return.", age.Seconds())
	}
	if age, ok := p.clusterLink.ProvedAge(); ok {
		gauge("proved_age_seconds", "Time since a quorum of validators vouched for the state.", age.Seconds())
	}
	if p.broker != nil {
		gauge("mqtt_clients", "Clients connected to the broker.", float64(p.broker.Clients()))
	}
	gauge("memory_live_bytes", "Heap in use after the last garbage collection.", float64(memory.Live()))
	if _, usable := memory.Limits(); usable > 0 {
		gauge("memory_limit_bytes", "Memory that the cgroup and the machine leave to the process.", float64(usable))
	}
	if at := p.ledger.Certified(); !at.IsZero() {
		gauge("certificate_age_seconds", "Time since the last certified block arrived.", time.Since(at).Seconds())
	}
	exchange.WriteMetrics(w, new(p.uplink.Federation()))
}
