// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// roundTimeout is the time allowed for one round of profile.Measure. It suffices for a slow board with a slow disk.
const roundTimeout = 20 * time.Second

// Board holds the measured CPU and disk costs of one machine.
type Board struct {
	Name          string
	Profile       *profile.Profile
	noisy         bool
	profileCopied bool // Profile was measured on another machine with the same kernel
}

// Verify returns the time to verify a signature. This time is used to compare the boards' CPUs.
func (b Board) Verify() time.Duration {
	return time.Duration(b.Profile.Ops[protocols.OpVerify].At(0) / 1000)
}

// Sync returns the time to make one record durable.
func (b Board) Sync() time.Duration { return time.Duration(b.Profile.SyncTime(1, 0, 0) / 1000) }

// RAMDisks returns the names of the machines whose Machine.Dir is on a RAM disk.
func RAMDisks(ctx context.Context, machines []Machine) (names []string, err error) {
	for _, m := range machines {
		r, err := m.ask(ctx, hostprobe.Request{Costs: &hostprobe.Costs{Dir: m.Dir, CheckOnly: true}}, 0)
		if err != nil {
			return nil, err
		}
		if r.RAMDisk {
			names = append(names, m.Name)
		}
	}
	return names, nil
}

// MeasureCosts measures all machines at the same time. Machines that share a kernel would disturb each other, so only
// the first of them is measured.
func MeasureCosts(ctx context.Context, machines []Machine, rounds int) ([]Board, error) {
	boards := make([]Board, len(machines))
	first := func(i int) int {
		if machines[i].Kernel == "" {
			return i
		}
		return slices.IndexFunc(machines, func(m Machine) bool { return m.Kernel == machines[i].Kernel })
	}
	group, ctx := errgroup.WithContext(ctx)
	for i, m := range machines {
		if boards[i] = (Board{Name: m.Name, profileCopied: first(i) != i}); boards[i].profileCopied {
			continue
		}
		group.Go(func() error {
			q := hostprobe.Request{Costs: &hostprobe.Costs{Dir: m.Dir, Rounds: rounds}}
			r, err := m.ask(ctx, q, time.Duration(rounds)*roundTimeout)
			if err == nil {
				boards[i].noisy = r.Noisy
				boards[i].Profile, err = profile.Parse("profile of "+m.Name, r.Profile)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i := range boards {
		boards[i].Profile = boards[first(i)].Profile
	}
	return boards, nil
}

// Slowest returns a profile with the slowest CPU, the fewest cores and the slowest disk of the boards. A scenario has
// only one profile for all replicas. The slowest values apply because the Chain and Quorum protocols wait for every
// replica.
func Slowest(boards []Board, name string) (_ *profile.Profile, warnings []string) {
	slowest := func(part string, cost func(Board) time.Duration) *profile.Profile {
		order := func(a, b Board) int { return cmp.Compare(cost(a), cost(b)) }
		fast, slow := slices.MinFunc(boards, order), slices.MaxFunc(boards, order)
		if ratio := float64(cost(slow)) / float64(max(cost(fast), 1)); ratio > 1+relativeTolerance {
			warnings = append(warnings, fmt.Sprintf("the %s of %s is %.1f times slower than that of %s; "+
				"all simulated replicas get the slower one", part, slow.Name, ratio, fast.Name))
		}
		return slow.Profile
	}
	p := *slowest("CPU", Board.Verify)
	disk := slowest("disk", Board.Sync)
	p.Name, p.Fsync, p.PerRecord = name, disk.Fsync, disk.PerRecord
	for _, b := range boards {
		p.Cores = min(p.Cores, b.Profile.Cores)
		if b.noisy {
			warnings = append(warnings, fmt.Sprintf("CPU times on %s varied by more than %d %%; "+
				"the fastest samples are used", b.Name, profile.MaxSpreadPermille/10))
		}
	}
	if slices.ContainsFunc(boards, func(b Board) bool { return b.Profile.Cores > p.Cores }) {
		warnings = append(warnings, fmt.Sprintf("the numbers of cores differ; all simulated replicas get %d", p.Cores))
	}
	if slices.ContainsFunc(boards, func(b Board) bool { return b.profileCopied }) {
		warnings = append(warnings, "machines that share a kernel were measured once; "+
			"the simulator gives each its own CPU and disk")
	}
	return &p, warnings
}
