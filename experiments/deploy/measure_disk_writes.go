// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/resources"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/disk"
	appusage "github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/contract/usageview"
)

// diskBytesWritten returns the bytes that a replica's process has written to disk, or -1 if the process is not running
// here or the count is unavailable. Linux counts whole dirtied pages, and excludes the file system's journal and
// in-memory file systems.
func (c *testbed) diskBytesWritten(i int) int64 {
	p, err := c.replicaProcess(i)
	if err != nil || p.pid == 0 {
		return -1
	}
	if kind := disk.FileSystem(c.Path(ReplicaName(i))); kind == "tmpfs" || kind == "ramfs" {
		return -1
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.pid))
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(data)) {
		if text, ok := strings.CutPrefix(line, "write_bytes: "); ok {
			if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
				return n
			}
		}
	}
	return -1
}

// diskBytesPerRequest returns the bytes written per request in the measured window, averaged over the replicas. It
// returns nil if a replica's count is unavailable or a replica has restarted.
func (d *loadRun) diskBytesPerRequest(p *observations, requests int64) *result.Fixed {
	sum := int64(0)
	for i, f := range d.monitor.replicas {
		from, to := p.atWindowStart.diskBytesWritten[i], p.atWindowEnd.diskBytesWritten[i]
		if from < 0 || to < 0 || f.restartCount > 0 {
			return nil
		}
		sum += to - from
	}
	per := result.FixedRatio(sum, requests*int64(len(d.monitor.replicas)))
	return &per
}

// storageUsage returns what the replicas have stored in the measured window.
func (d *loadRun) storageUsage(p *observations) *resources.Storage {
	from, to := &p.atWindowStart, &p.atWindowEnd
	w := &resources.Storage{
		GatewayRequests: to.gatewayRequests - from.gatewayRequests, RequestBytes: to.submittedBytes - from.submittedBytes,
		TransactionBytes: to.transactionBytes - from.transactionBytes, StateBefore: from.state, StateAfter: to.state,
	}
	var busiest uint64
	for i, f := range d.monitor.replicas {
		if i >= len(from.diskBytesWritten) || min(from.diskBytesWritten[i], to.diskBytesWritten[i]) < 0 || f.restartCount > 0 {
			return w
		}
		busiest = max(busiest, uint64(to.diskBytesWritten[i]-from.diskBytesWritten[i]))
	}
	w.MaxLogBytes = &busiest
	return w
}

// pollStateUsage returns the report of the first correct replica that is up, or nil if it does not count its state.
func (w *monitor) pollStateUsage(ctx context.Context) *appusage.Report {
	i := slices.IndexFunc(w.replicas, (*nodePoller).isCorrectAndUp)
	var status struct {
		StateUsage *usageview.Status `json:"state_usage"`
	}
	if i < 0 || !w.replicas[i].getJSON(ctx, "/status", &status) || status.StateUsage == nil {
		return nil
	}
	if status.StateUsage.UsedBytes == 0 { // a marketplace counts its state only if it has a budget
		return nil
	}
	return &appusage.Report{Used: status.StateUsage.UsedBytes, History: status.StateUsage.HistoryBytes}
}
