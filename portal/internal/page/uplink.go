// SPDX-License-Identifier: Apache-2.0

package page

import "github.com/edgebft/edgebft/portal/internal/monitor"

// freshnessNotice holds the age of the state and any problem with the uplink. Every page shows it if the portal takes
// its blocks from a follower.
type freshnessNotice struct {
	Age, Problem string
	Stale        bool
}

func (s *server) freshness() *freshnessNotice {
	if s.options.Uplink == nil {
		return nil
	}
	age, problem := s.ledger.Age(s.options.Origin(), s.options.Now()), s.options.Uplink().Problem()
	return &freshnessNotice{Age: formatDuration(age), Problem: problem, Stale: problem != "" || age > maxClockLag}
}

func uplinkFinding(u monitor.Uplink) healthFinding {
	meaning := map[monitor.Uplink]string{
		monitor.UplinkUp:            "Blocks and transactions pass through a follower.",
		monitor.UplinkDown:          "The follower has no upstream. Check this site's network and the relays.",
		monitor.FollowerUnreachable: "The follower does not answer. Check that it runs at the address given to --follow.",
		monitor.FollowerInvalid:     "The follower's data fails verification. Check that it belongs to this cluster.",
	}
	return healthFinding{"Uplink", string(u), meaning[u], u == monitor.UplinkUp}
}
