// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/portal/internal/monitor"
)

// runEverySecond calls f now and then once a second, until ctx is done.
func runEverySecond(ctx context.Context, f func()) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// watchConsensus passes the ledger's position and the validators' reports to the monitor once a second. It uses two
// goroutines, so that a slow validator does not delay the samples of the position.
func (p *process) watchConsensus(ctx context.Context) {
	go runEverySecond(ctx, func() { p.monitor.Sample(time.Now(), p.ledger.Position()) })
	var cluster *deploy.Cluster
	var opened time.Time
	go runEverySecond(ctx, func() {
		if time.Since(opened) > 30*time.Second { // reread the cluster's files: members and addresses may change
			opened = time.Now()
			if c, err := deploy.Open(p.cluster.Dir, p.Catalog); err == nil {
				cluster = c
			}
		}
		if cluster != nil {
			_, f := cluster.Size()
			reports := fetchValidatorReports(ctx, cluster)
			p.monitor.Observe(time.Now(), f, reports)
		}
	})
}

// fetchValidatorReports fetches the status of each validator. It returns nil if the validators' node files are missing
// or no status address is reachable.
func fetchValidatorReports(ctx context.Context, c *deploy.Cluster) (reports []monitor.Validator) {
	list, err := c.Status(ctx)
	reachable := false
	for _, s := range list {
		up := s.State == "up"
		reachable = reachable || up
		reports = append(reports, monitor.Validator{
			ID: s.Replica, Up: up, Ready: up && !s.Said.Unready && !s.Said.Learns, Height: s.Said.Height,
			Position: monitor.Position{Epoch: s.Said.Epoch, View: s.Said.View, Leader: int(s.Said.Primary)},
		})
	}
	if err != nil || !reachable {
		return nil
	}
	return reports
}
