// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/contract/clockview"
)

func portalReport(name string, state frontend.State) frontend.Report {
	e := frontend.Endpoint{Kind: frontend.Portal, Name: name, URL: &url.URL{Scheme: "http", Host: "pi"}, Machine: "pi"}
	return frontend.Report{Endpoint: e, State: state}
}

func TestStatusNamesTheCauseOfAStoppedClock(t *testing.T) {
	running, idle := new(clockview.Status), &clockview.Status{OverdueMS: 30_000}
	signed := &clockview.Status{OverdueMS: 30_000, Requested: true, Signed: true}
	var portals []frontend.Report
	examine := func(clocks ...*clockview.Status) findings {
		list := make([]deploy.Status, 4)
		for i := range list {
			list[i] = deploy.Status{Replica: i, Address: string(rune('a' + i)), State: "down"}
		}
		for i, c := range clocks {
			list[i].State, list[i].Said.LedgerTime, list[i].ClockOffset = "up", c, -time.Duration(i/3)*5*time.Second
		}
		list[0].Said.Unready = len(clocks) < 3
		return examineSite(list, clusterHealth{memberCount: 4, f: 1, quorum: 3, availableCount: len(clocks)}, portals)
	}
	require.Zero(t, examine())
	require.Zero(t, examine(idle, nil, nil, nil))
	require.Zero(t, examine(idle, running, running, running), "a replica that lags is not a stop")
	require.Zero(t, examine(idle, running, running))

	withoutPortals := examine(idle, idle, idle, running)
	require.Contains(t, withoutPortals.warnings[0], "stood still for 30s: no portal collects", "one replica hides nothing")
	require.Empty(t, withoutPortals.failure)

	require.Contains(t, examine(signed, signed).failure, "are ready; restore replica 2 at c, replica 3 at d")
	require.Contains(t, examine(signed, signed, idle, idle).failure, "replica 2 at c, replica 3 at d (clock offset -5s),")
	require.Contains(t, examine(signed, signed, signed, idle).failure, "have not ordered it")
	portals = []frontend.Report{portalReport("portal-0", frontend.Down)}
	require.Contains(t, examine(idle, idle, idle).failure, "clock readings; restore portal-0 at http://pi")
	portals[0].State, portals[0].CannotCommit = frontend.NotReady, true
	require.Contains(t, examine(signed, signed, signed).failure, "not committed by portal-0")
}

func TestStatusShowsClockOffsets(t *testing.T) {
	list := []deploy.Status{{State: "up"}, {Replica: 1, State: "up", ClockOffset: -time.Hour}, {Replica: 2, State: "up"}}
	var out strings.Builder
	printClockOffsets(&out, list)
	require.Equal(t, "clock offset: -1h0m0s (replicas: 1)\nclock offset: 0s (replicas: 0, 2)\n", out.String())
	require.Contains(t, describeWrongClocks(list, nil), "the clocks of replica 1 differ")
}

func TestCheckFailsForFrontendsThatLeaveClientsWithoutService(t *testing.T) {
	now := time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC)
	up, down := portalReport("portal-0", frontend.Up), portalReport("portal-1", frontend.Down)
	local, full, expiring, expired := down, up, up, up
	local.Machine, full.CannotWrite = "", true
	expiring.HTTPSExpiry, expired.HTTPSExpiry = now.AddDate(0, 0, 1), now.AddDate(0, 0, -1)
	for _, c := range []struct {
		reports []frontend.Report
		warning string
		fails   bool
	}{
		{[]frontend.Report{up, down}, "portal-1 at http://pi is down", false},
		{[]frontend.Report{down}, "is down", true},
		{[]frontend.Report{local}, "is down", false},
		{[]frontend.Report{up, portalReport("portal-1", frontend.NotReady)}, "is not ready", true},
		{[]frontend.Report{full}, "cannot write", true},
		{[]frontend.Report{expiring}, "expires on 2030-01-11", false},
		{[]frontend.Report{expired}, "expired on 2030-01-09 (today is 2030-01-10 by", true},
	} {
		var f findings
		f.addFrontendFindings(c.reports, now)
		require.Len(t, f.warnings, 1)
		require.Contains(t, f.warnings[0], c.warning)
		require.Equal(t, c.fails, f.failure != "", c.warning)
	}
}
