// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/cgroup"
)

// A run that its control group throttled is invalid, because it measured the group's limit.
func TestThrottledRun(t *testing.T) {
	begin := cpuSnapshot{
		takenAt: time.Unix(100, 0), hasMachineNanos: true, limitMillicores: 500,
		throttling: cgroup.Throttling{Periods: 7, Time: time.Second},
	}
	end := begin
	end.takenAt = begin.takenAt.Add(10 * time.Second)
	end.ownProcessNanos, end.runProcessNanos, end.machineNanos = int64(time.Second), int64(4*time.Second),
		int64(4*time.Second)
	judged := func() (*result.Result, *result.Real) {
		r, x := &result.Result{Validity: result.Validity{Valid: true}}, new(result.Real)
		reportCPUUsage(r, x, &begin, &end)
		return r, x
	}
	r, x := judged()
	require.True(t, r.Validity.Valid)
	require.Equal(t, 200, r.Validity.GeneratorCPUPermille, "1 s of the 5 s that half a core has")
	require.Equal(t, 800, r.Validity.BottleneckPermille)
	require.Zero(t, x.OthersPermille)
	require.Contains(t, r.Labels[0], "a control group leaves 0.50 of ")

	end.throttling = cgroup.Throttling{Periods: 19, Time: 1340 * time.Millisecond}
	r, _ = judged()
	require.False(t, r.Validity.Valid)
	require.Len(t, r.Validity.Reasons, 1)
	require.Contains(t, r.Validity.Reasons[0], "in 12 periods of the window, for 340ms")
}

func TestPortalCPURatioComparesTheBusiestProcessesInTheWindow(t *testing.T) {
	snapshot := func(portals, replicas []int64) *counterSnapshot {
		s := new(counterSnapshot)
		for _, cpu := range portals {
			s.gateways = append(s.gateways, node.Counters{CPU: cpu})
		}
		for _, cpu := range replicas {
			s.replicas = append(s.replicas, node.Counters{CPU: cpu})
		}
		return s
	}
	from := snapshot([]int64{900, 100}, []int64{700, 100})
	require.Equal(t, 1.5, portalCPURatio(from, snapshot([]int64{950, 400}, []int64{800, 300})).Float())
	require.Nil(t, portalCPURatio(from, snapshot([]int64{900, 100}, []int64{800, 300})), "the portals report no CPU time")
	require.Nil(t, portalCPURatio(from, snapshot([]int64{950, 400}, []int64{700, 100})), "the replicas report no CPU time")
}
