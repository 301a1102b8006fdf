// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// ProfileFile is the name of the CPU profile among the attachments of a result; go tool pprof reads it.
const ProfileFile = "cpu.pprof"

// profileLeader takes a CPU profile of the replica that leads when the measurement window begins. The profile lasts as long
// as the window, rounded up to whole seconds.
func (d *loadRun) profileLeader(ctx context.Context, begun time.Time) ([]byte, error) {
	if ctxtime.Sleep(ctx, time.Until(begun.Add(d.scenario.Window.Start()))) != nil {
		return nil, ctx.Err()
	}
	leader := d.monitor.primary()
	if leader < 0 || leader >= len(d.monitor.replicas) { // no known leader
		leader = 0
	}
	n := d.monitor.pollerOf(leader).node
	seconds := (d.scenario.Window.Measure.Std() + time.Second - 1) / time.Second
	data, err := fetchAt(ctx, n, n.Pprof, fmt.Sprintf("/debug/pprof/profile?seconds=%d", seconds), 64<<20)
	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("cannot get the CPU profile of replica %d: %w", leader, err)
	}
	return data, err
}
