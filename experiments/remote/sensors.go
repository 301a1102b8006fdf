// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	_ "embed"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
)

//go:embed script/sensors.sh
var sensorsScript string

const (
	sensorInterval = 5 * time.Second
	sensorTimeout  = 15 * time.Second // includes a login
)

// Bits of the Raspberry Pi firmware's get_throttled: undervoltage, capped frequency, throttling and the soft
// temperature limit.
const (
	throttledNowMask    = 0xf
	throttledStickyMask = 0xf << 16
)

// sensorReadings accumulates the samples of one machine during one run.
type sensorReadings struct {
	result.Machine
	// previousValues holds the last sample's values by key. Counters and sticky bits are reported only if they change
	// during the run.
	previousValues map[string]int64
}

// sample reads the sensors once. It ignores errors, because the run itself reports a machine that does not answer.
func (s *sensorReadings) sample(ctx context.Context, m *machine) {
	ctx, cancel := context.WithTimeout(ctx, sensorTimeout)
	defer cancel()
	_ = s.read(ctx, m)
}

func (s *sensorReadings) read(ctx context.Context, m *machine) error {
	out, err := m.run(ctx, sensorsScript, nil)
	if err == nil {
		s.addSample(out)
	}
	return err
}

// addSample merges one output of sensorsScript.
func (s *sensorReadings) addSample(out string) {
	values := make(map[string]int64)
	for line := range strings.Lines(out) {
		key, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		base := 10
		if key == "firmware" {
			base = 16
		}
		switch n, err := strconv.ParseInt(text, base, 64); {
		case key == "model":
			s.Model = strings.TrimSpace(text)
		case err != nil: // not reported
		case key != "temperature":
			values[key] += n
		case s.MaxMillicelsius == nil || n > *s.MaxMillicelsius:
			s.MaxMillicelsius = &n
		}
	}
	for key, n := range values {
		before, known := s.previousValues[key]
		var throttled bool
		switch key {
		case "firmware":
			throttled = n&throttledNowMask != 0 || known && (n&^before)&throttledStickyMask != 0
		case "events", "undervoltage":
			throttled = known && n > before
		case "cooling", "alarm":
			throttled = n > 0
		default:
			continue
		}
		if throttled || s.Throttled == nil {
			s.Throttled = &throttled
		}
	}
	s.previousValues = values
}

// newSensors returns the sensors of the machines, without samples.
func newSensors(ctx context.Context, all []*machine) ([]sensorReadings, error) {
	list := make([]sensorReadings, len(all))
	return list, forEachMachine(all, func(m *machine) (err error) {
		list[m.Replica].Host, err = m.hostName(ctx)
		return err
	})
}

// sampleAll samples all machines concurrently.
func sampleAll(ctx context.Context, all []*machine, list []sensorReadings) {
	var group sync.WaitGroup
	for i, m := range all {
		group.Go(func() { list[i].sample(ctx, m) })
	}
	group.Wait()
}

// Identify describes up to n of the machines that OpenBench would use, and changes nothing on them. For a machine that
// cannot be reached, only the field Host is set. In a dry run (o.Look), no machine is contacted.
func Identify(ctx context.Context, c *node.Cluster, n int, o Options) (found []result.Machine, err error) {
	var all []*machine
	if c != nil {
		all, err = replicaMachines(c, &o)
	} else {
		all, err = machinesByDestination(&o)
	}
	if err != nil {
		return nil, err
	}
	all = all[:min(n, len(all))]
	for i, m := range all {
		m.Replica = i
	}
	list, err := newSensors(ctx, all)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if !o.Look {
		disconnect, err := shareConnections(all)
		if err != nil {
			return nil, err
		}
		var group sync.WaitGroup
		for i, m := range all {
			group.Go(func() { m.tryLogin(ctx, func(ctx context.Context) error { return list[i].read(ctx, m) }) })
		}
		group.Wait()
		if err := errors.Join(disconnect(), ctx.Err()); err != nil {
			return nil, err
		}
	}
	for _, s := range list {
		found = append(found, s.Machine)
	}
	return found, nil
}

// Observe calls run, and meanwhile samples the sensors of the first n machines. It sets the outcome's Machines, even if
// run fails, and adds a warning to the result for each machine that was throttled.
func (b *Bench) Observe(ctx context.Context, n int, run func() (*result.Outcome, error)) (*result.Outcome, error) {
	all := b.machines[:min(n, len(b.machines))]
	list, err := newSensors(ctx, all)
	if err != nil {
		return nil, err
	}
	for i, m := range all {
		list[i].Model = m.Found.Model
	}
	sampleAll(ctx, all, list)
	running, stop := context.WithCancel(ctx)
	defer stop()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for last := false; !last; {
			select {
			case <-running.Done():
				last = true
			case <-time.After(sensorInterval):
			}
			sampleAll(ctx, all, list)
		}
	})
	out, err := run()
	stop()
	sampler.Wait()
	if out == nil {
		out = new(result.Outcome)
	}
	for _, s := range list {
		out.Machines = append(out.Machines, s.Machine)
		if r := out.Result; r != nil && s.Throttled != nil && *s.Throttled {
			r.Warnings = append(r.Warnings, "machine "+s.Host+" was throttled; check its cooling and power supply")
		}
	}
	return out, err
}
