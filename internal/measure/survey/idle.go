// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/measure/hostprobe"
)

const (
	// minIdleTime is the shortest silence before a ping. The Raspberry Pi's driver lets the radio sleep after 2 s, and
	// minIdleTime exceeds those 2 s plus the time for a delayed TCP ACK.
	minIdleTime = 2400 * time.Millisecond
	// A sleeping radio wakes for beacons, usually every 102.4 ms. idleTimeIncrement spreads the pings evenly over that
	// interval.
	idlePingCount, idleTimeIncrement = 5, 41 * time.Millisecond
	// MaxIdle is how long the function Machine.Quietly must keep the link idle.
	MaxIdle = minIdleTime + idlePingCount*idleTimeIncrement
	// radioWakeThreshold is the extra delay after a silence that indicates a sleeping radio rather than a sleeping CPU.
	radioWakeThreshold = 20 * time.Millisecond

	powerSavingAdvice = "An idle board can then answer later than XPaxos's delta allows, and than the simulator " +
		"predicts. Turn it off: sudo iw dev wlan0 set power_save off (to persist, see docs/operations/deployment.md)"
)

// PowerSavingWarning describes interfaces that have Wi-Fi power saving enabled.
func PowerSavingWarning(interfaces []string) string {
	return "Wi-Fi power saving is enabled on " + strings.Join(interfaces, ", ") + ". " + powerSavingAdvice
}

// measureIdleRTTs returns, for each board, the sorted round-trip times of pings that follow a period without traffic.
// The controller sends the pings, because a radio wakes at once to send, but receives only after a beacon.
func (n *realNetwork) measureIdleRTTs(ctx context.Context) ([][]time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, idlePingCount*(MaxIdle+replyTimeout))
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	times := make([][]time.Duration, len(n.hosts)-1)
	for i, board := range n.hosts[:len(times)] {
		group.Go(func() error {
			ping, err := hostprobe.DialEcho(ctx, n.controllerProbe, board.Address)
			if err == nil {
				times[i], err = board.pingAfterSilence(ctx, ping)
			}
			if err != nil {
				return fmt.Errorf("measuring the idle round trip to %s: %w", board.Name, err)
			}
			return nil
		})
	}
	return times, group.Wait()
}

func (m *Machine) pingAfterSilence(ctx context.Context, ping func() (time.Duration, error)) ([]time.Duration, error) {
	times := make([]time.Duration, idlePingCount)
	for i := range times {
		if err := m.Quietly(func() (err error) {
			if ctxtime.Sleep(ctx, minIdleTime+time.Duration(i)*idleTimeIncrement) != nil {
				return ctx.Err()
			}
			times[i], err = ping()
			return err
		}); err != nil {
			return nil, err
		}
	}
	slices.Sort(times)
	return times, nil
}

// RoundTrips returns three round-trip times from the controller to a board: the median while the link is active, and
// the median and the maximum after a period without traffic.
func (m *Measurements) RoundTrips(board int) (active, idle, maxIdle time.Duration) {
	return m.rtt[flow{m.controllerIndex(), board}].median, m.idleRTTs[board][idlePingCount/2], m.idleRTTs[board][idlePingCount-1]
}

// idleWarnings returns warnings about the boards that answer late after a period without traffic.
func (m *Measurements) idleWarnings() []string {
	var late []string
	for board := range m.idleRTTs {
		if active, idle, _ := m.RoundTrips(board); idle > m.rtt[flow{m.controllerIndex(), board}].p90+radioWakeThreshold {
			late = append(late, fmt.Sprintf("%s (%.0f ms instead of %.1f)",
				m.hostName(board), 1e3*idle.Seconds(), 1e3*active.Seconds()))
		}
	}
	if late == nil {
		return nil
	}
	return []string{"round trips after silence indicate power saving on " + strings.Join(late, ", ") + ". " +
		powerSavingAdvice}
}
