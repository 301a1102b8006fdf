// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSwitchLogKeepsTheEarliestReportOfEachSwitch(t *testing.T) {
	const s = time.Second
	var l instanceSwitchLog
	origin := time.Unix(1000, 0)
	l.add(origin.Add(5*s), []node.Switch{{Instance: 1, Age: 4 * s}, {Instance: 2, Age: 2 * s}, {Instance: 3, Age: s}})
	l.add(origin.Add(6*s), []node.Switch{{Instance: 1, Age: 7 * s}, {Instance: 2, Age: 4 * s, Reason: "quota", History: 9}})
	l.recordAnswer(origin.Add(s), 2)
	l.recordAnswer(origin.Add(3*s), 3)
	l.recordAnswer(origin.Add(4*s), 3)
	require.Equal(t, []result.Switch{
		{
			AtS: result.Seconds(2 * s), From: "backup", To: "chain", Reason: "quota", Instance: 2, History: 9,
			TookMS: new(result.Millis(s)),
		},
		{AtS: result.Seconds(4 * s), From: "chain", To: "backup", Instance: 3},
	}, l.switchesSince(origin, []string{"chain", "backup"}))
}

func TestRunListsSwitches(t *testing.T) {
	testenv.Campaign(t)
	s := resolveScenario(t, "protocol=chain", "window.measure=2s", "workload.timeout=1m", "fsync=never",
		"faults=[{kind: crash, at: 0s, nodes: [2]}]")
	out, err := Run(context.Background(), run.Catalog(), s,
		RunOptions{Dir: t.TempDir(), Daemon: buildDaemon(t), Logger: discardLogger()})
	require.NoError(t, err)
	require.NotEmpty(t, out.Result.Switches)
	first := out.Result.Switches[0]
	require.Equal(t, []string{"chain", "backup"}, []string{first.From, first.To})
	require.NotEmpty(t, first.Reason)
	require.NotNil(t, first.TookMS)
}
