// SPDX-License-Identifier: Apache-2.0

package page

import "github.com/edgebft/edgebft/portal/internal/monitor"

// freshness is shown on every page of a portal that takes its blocks from a follower.
type freshness struct {
	Age, Problem string
	Stale        bool
}

func (s *server) freshness() *freshness {
	if s.o.Uplink == nil {
		return nil
	}
	age, problem := s.ledger.Age(s.o.Origin(), s.o.Now()), s.o.Uplink().Problem()
	return &freshness{Age: formatDuration(age), Problem: problem, Stale: problem != "" || age > maxClockLag}
}

func uplinkFinding(u monitor.Uplink) finding {
	meaning := map[monitor.Uplink]string{
		monitor.UplinkUp:            "Blocks and transactions pass through a follower.",
		monitor.UplinkDown:          "The follower has no upstream. Check this site's network and the relays.",
		monitor.FollowerUnreachable: "The follower does not answer. Check that it runs at the address given to --follow.",
		monitor.FollowerInvalid:     "The follower's data fails verification. Check that it belongs to this cluster.",
	}
	return finding{"Uplink", string(u), meaning[u], u == monitor.UplinkUp}
}
