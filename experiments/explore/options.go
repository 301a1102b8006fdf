// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
)

// drawOptions draws the parameters of a protocol or an attack. Many options keep their default, so that each option is
// also tested in isolation. For the other options, small values are more likely, because they make buffers wrap around
// and cause checkpoints and state transfers.
//
// All durations of a schedule are multiplied by one common scale factor, which is usually small. Each duration then
// deviates from its scaled default by up to a factor of four. Timeouts may thus be too short or too long, for the
// network or relative to each other, but not so far apart that retransmissions dominate the run.
func drawOptions(decl []protocols.Option, scale int64, d draw) map[string]string {
	set := make(map[string]string)
	for _, o := range decl {
		if o.Weakens || o.Name == edge.Name || o.Name == certroute.ForwarderOption { // see drawEdgeOption and drawForwarder
			continue
		}
		if o.Name == pacing.Name { // it only delays requests, and drawing it would change the schedules of all seeds
			continue
		}
		change := d.oneIn(2)
		var v int64
		switch o.Kind {
		case protocols.OptionBool:
			v = d.between(0, 1)
		case protocols.OptionChoice:
			v = d.between(0, int64(len(o.Choices)-1))
		case protocols.OptionDuration:
			deviation := d.between(-2, 2)
			if o.Default == 0 { // off by default
				v = d.logUniform(o.Min, min(o.Max, int64(100*time.Millisecond)))
			} else {
				change, v = scale != 0 || change, scaleByPowerOfTwo(o.Default, scale+deviation)
			}
			v -= v % int64(time.Microsecond)
			v = max(o.Min, min(v, o.Max))
		default:
			change = !d.oneIn(4)
			v = d.logUniform(o.Min, min(o.Max, max(o.Min+15, o.Default)))
			// Draw an attack's "rate" (in thousandths) uniformly. Attacks that multiply messages are exempt, and keep the
			// small value drawn above. They are recognised by a default below 500.
			if o.Name == "rate" && o.Default >= 500 {
				v = d.between(o.Min, o.Max)
			}
			if o.Name == "limit" { // the option that bounds how many messages an attack sends or forges
				change, v = true, d.logUniform(o.Min, min(o.Max, o.Min+500))
			}
		}
		// with fixed timing, an omitted option takes its legacy value instead of the default
		if change && v != o.Default || o.Legacy != "" {
			set[o.Name] = formatOption(o, v)
		}
	}
	if len(set) == 0 {
		return nil
	}
	return set
}

// drawSmallValues sets most integer options of a protocol to values near their minimum.
func drawSmallValues(o *scenario.Options, decl []protocols.Option, d draw) {
	if o.Set == nil {
		o.Set = make(map[string]string)
	}
	for _, x := range decl {
		if x.Kind == protocols.OptionInt && !x.Weakens && x.Name != certroute.ForwarderOption && !d.oneIn(4) {
			o.Set[x.Name] = formatOption(x, d.logUniform(x.Min, min(x.Max, x.Min+15)))
		}
	}
}

// formatOption formats an option's value in the syntax of scenario files.
func formatOption(o protocols.Option, v int64) string {
	switch o.Kind {
	case protocols.OptionDuration:
		return strict.Duration(v).String()
	case protocols.OptionBytes:
		return strict.Bytes(v).String()
	}
	return o.Format(v)
}

// drawSwitchingRule draws the option "switching" of a composition. It picks the default rule in three out of four
// schedules, and always with checks.timely. The option is always set explicitly: schedules use scenario.TimingFixed,
// under which an omitted option selects the published rule instead of the default.
func (sp *Space) drawSwitchingRule(s *scenario.Scenario, d draw) {
	for _, o := range sp.entry.Options {
		if o.Name != "switching" || o.Legacy == "" {
			continue
		}
		if s.Options.Set == nil {
			s.Options.Set = make(map[string]string)
		}
		if s.Options.Set[o.Name] = formatOption(o, o.Default); d.oneIn(4) && !s.Checks.Timely {
			s.Options.Set[o.Name] = o.Legacy
		}
	}
}

// drawEdgeOption turns the option "edge" on in a quarter of the schedules, unless the option is already set. These
// schedules are exempt:
//   - those with injected bugs (which run only in the simulator), because the bugs alter the published messages;
//   - enumerated Twins schedules, which vary no option;
//   - gossip schedules.
func (sp *Space) drawEdgeOption(s *scenario.Scenario, d draw) {
	_, fixed := s.Options.Set[edge.Name]
	exempt := sp.entry.Hosts == protocols.OnSimulator || sp.twinRounds > 0 || sp.testsGossip
	if fixed || exempt || !scenario.HasEdge(sp.entry) || !d.oneIn(4) {
		return
	}
	if s.Options.Set == nil {
		s.Options.Set = make(map[string]string)
	}
	s.Options.Set[edge.Name] = "true"
}
