// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/contract/clockview"
)

// maxClockOffset is the offset from this machine's clock at which a clock counts as wrong.
const maxClockOffset = 10 * time.Second

// stoppedFor returns for how long ledger time has stood still, or 0 if it advances. It advances if more than f replicas
// have seen a recent tick, so that no single replica can hide a stop by restarting, by replaying its log or by being
// Byzantine.
func stoppedFor(members []deploy.Status, f int) time.Duration {
	var stops []time.Duration
	advancing := 0
	for _, st := range members {
		switch s := st.Said.LedgerTime; {
		case st.State != "up":
		case s != nil && s.OverdueMS >= uint64(clockview.MaxDelay.Milliseconds()):
			stops = append(stops, time.Duration(s.OverdueMS/1000)*time.Second)
		default: // includes the earlier releases, which do not report ledger time
			advancing++
		}
	}
	if len(stops) == 0 || advancing > f {
		return 0
	}
	return slices.Min(stops)
}

// noCollectorCause is the cause of a stop in a marketplace whose portals do not run.
const noCollectorCause = `no portal collects clock readings; run a portal without --no-clock, or "edgebft portal clock"`

// describeStopCause explains why ledger time stands still, and names the machines that are responsible.
func describeStopCause(members []deploy.Status, h clusterHealth, frontends []frontend.Report) string {
	var lost, unready, unsigned, mute, down []string
	signed, requested := 0, false
	for _, st := range members {
		name := fmt.Sprintf("replica %d at %s", st.Replica, st.Address)
		if st.State != "up" {
			lost = append(lost, name)
		} else if !isAvailable(&st) {
			unready = append(unready, name)
		}
		s := st.Said.LedgerTime
		requested = requested || s != nil && s.Requested
		switch {
		case s != nil && s.Signed:
			signed++
		case st.ClockOffset != 0:
			unsigned = append(unsigned, fmt.Sprintf("%s (clock offset %v)", name, st.ClockOffset))
		default:
			unsigned = append(unsigned, name)
		}
	}
	for _, r := range frontends {
		if r.Kind == frontend.Portal && r.CannotCommit {
			mute = append(mute, frontendLabel(&r))
		} else if r.Kind == frontend.Portal && r.State == frontend.Down {
			down = append(down, frontendLabel(&r))
		}
	}
	switch {
	case len(members)-len(lost) < h.quorum: // the others are unready only for lack of a quorum
		return "too few validators are ready; restore " + strings.Join(lost, ", ")
	case h.spareFaults() < 0:
		return "too few validators are ready; check " + strings.Join(append(lost, unready...), ", ")
	case signed >= h.quorum && len(mute) > 0:
		return "the validators are ready and have signed the next tick, but it is not committed by " +
			strings.Join(mute, ", ") + "; read the portal's log first"
	case !requested && len(down) > 0:
		return "no portal collects clock readings; restore " + strings.Join(down, ", ")
	case signed >= h.quorum:
		return "the validators have signed the next tick, but have not ordered it; " +
			"read their logs, and check that a portal is still running"
	case requested:
		return fmt.Sprintf("too few validators answer the collector (%d, and %d are needed); check the system clocks of "+
			"%s, and the portal's connections to them", signed, h.quorum, strings.Join(unsigned, ", "))
	}
	return noCollectorCause
}

// printClockOffsets prints one line for each offset from this machine's clock.
func printClockOffsets(w io.Writer, list []deploy.Status) {
	replicas := make(map[time.Duration][]string)
	for _, st := range list {
		if st.State == "up" {
			replicas[st.ClockOffset] = append(replicas[st.ClockOffset], strconv.Itoa(st.Replica))
		}
	}
	for _, offset := range slices.Sorted(maps.Keys(replicas)) {
		fmt.Fprintf(w, "clock offset: %v (replicas: %s)\n", offset, strings.Join(replicas[offset], ", "))
	}
}

// describeWrongClocks names the processes whose clocks differ from this machine's, or returns "".
func describeWrongClocks(list []deploy.Status, frontends []frontend.Report) string {
	var names []string
	for _, st := range list {
		if st.ClockOffset.Abs() >= maxClockOffset {
			names = append(names, fmt.Sprint("replica ", st.Replica))
		}
	}
	for _, r := range frontends {
		if r.ClockOffset.Abs() >= maxClockOffset {
			names = append(names, r.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the clocks of %s differ from this machine's by %v or more; check their time servers",
		strings.Join(names, ", "), maxClockOffset)
}
