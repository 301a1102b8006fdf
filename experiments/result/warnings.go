// SPDX-License-Identifier: Apache-2.0

package result

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// maxResentPercent is the share of retransmitted requests above which a run gets a warning.
const maxResentPercent = 5

// maxRelayCores is the CPU load of a relay, in cores, above which a run gets a warning.
const maxRelayCores = 0.85

// The timeout options that can cause view changes, instance switches and retransmissions. In a nested protocol, these
// names have a prefix.
var (
	viewChangeTimeoutOptions     = []string{"view_change_timeout", "round_timeout", "election_timeout", "request_timeout", "heartbeat", "lambda", "omega"}
	instanceSwitchTimeoutOptions = []string{"delta"}
	resendTimeoutOptions         = []string{"client_timeout"}
)

// Warn fills in Warnings. It warns if the window misses a fault or is too short, if the gossip settings are deprecated,
// or if timeouts expired in a run without faults. The texts contain no counts, so that a sweep can merge the warnings
// of many runs.
func (r *Result) Warn(s *scenario.Scenario, l *Load) {
	r.warnOfFaultsOutsideWindow(s)
	r.warnOfShortWindow(s, l)
	r.labelSparseLoad(s)
	r.setShape(s)
	r.warnOfDeprecatedGossip(s.Gossip)
	if len(s.Faults) > 0 || len(s.Adversaries) > 0 || s.Membership != nil {
		return
	}
	e := s.Entry()
	warn := func(symptom string, keys []string) {
		if len(keys) > 0 {
			symptom += "; if that is not intended, raise " + strings.Join(keys, " or ")
		}
		r.Warnings = append(r.Warnings, symptom)
	}
	expected := int64(0)
	if len(durationKeys(e, []string{"election_timeout"})) > 0 {
		expected = 1 // the election of the first leader counts as a view change
	}
	if r.ViewChanges > expected {
		warn("view changes without a fault", durationKeys(e, viewChangeTimeoutOptions))
	}
	if c := r.Contention; r.InstanceChanges > 0 && slices.Contains(e.BaseInstances, "quorum") && s.Gateways == nil &&
		c != nil && c.Overlap.Float() > 1 {
		warn("instance switches without a fault: Quorum aborts under contention, so it needs one client or a portal (--portals 1)", nil)
	} else if r.InstanceChanges > 0 {
		warn("instance switches without a fault, caused by contention or by a timeout", durationKeys(e, instanceSwitchTimeoutOptions))
	}
	if l.numResent*100 > l.Offered*maxResentPercent {
		keys := durationKeys(e, resendTimeoutOptions)
		switch {
		case s.Gateways.Options().Portals:
			keys = []string{"portal.timeout"}
		case s.Gateways != nil: // the measured requests come from devices
			keys = []string{"gateways.patience"}
		case len(e.Instances) > 0:
			keys = durationKeys(e, instanceSwitchTimeoutOptions)
		}
		warn("many requests were retransmitted without a fault", keys)
	}
	if r.TimedOut > 0 {
		warn("requests timed out without a fault", []string{"workload.timeout"})
	}
	if g := r.Gossip; g != nil && g.Blocks != nil && g.Updates == 0 {
		warn("no block was certified in the measured window; lower options.block, or measure for longer", nil)
	}
	if g := r.Gossip; g != nil && g.Followers != nil && g.Way == scenario.WayPAG {
		switch f := g.Followers; {
		case f.RelayCores.Float() > maxRelayCores && g.Delivery.Mean.Float() < 1:
			warn("relays cannot keep up with the ledger; lower the load", nil)
		case f.Standings["delay"]+f.Standings["clock"]+g.Verdicts.Wrong > 0:
			warn("correct relays were too slow for PAG and pulled their blocks", []string{"gossip.round"})
		case f.Standings["joining"] > 0 && f.RoundMS > s.Gossip.Round.Std().Milliseconds():
			warn("the gossip round grew, and relays had not yet rejoined PAG", []string{"window.warmup"})
		case f.Standings["too-few"] > 0:
			warn("too few relays were ready for PAG, so relays pulled their blocks", []string{"gossip.nodes"})
		}
	}
}

// warnOfDeprecatedGossip warns if the scenario uses the deprecated setting "roster: ledger", whether explicitly or by
// default.
func (r *Result) warnOfDeprecatedGossip(g *scenario.Gossip) {
	if g != nil && g.Blocks() && !g.Tiered() {
		r.Warnings = append(r.Warnings, "gossip.roster: ledger is deprecated and not deployable; set gossip.roster to signed")
	}
}

// warnOfFaultsOutsideWindow warns if the measured window misses a fault or attack.
func (r *Result) warnOfFaultsOutsideWindow(s *scenario.Scenario) {
	missed := func(f scenario.Fault) bool {
		return f.On == nil && f.At > 0 && f.At.Std() < s.Window.Start()
	}
	if slices.ContainsFunc(s.Faults, missed) {
		r.Warnings = append(r.Warnings, "a fault occurs before the measured window, which begins at "+s.Window.Warmup.String()+
			"; to measure its onset, inject it later or lower window.warmup")
	}
	for _, a := range s.Adversaries {
		after, until := a.Options.Values["after"], a.Options.Values["until"]
		if after >= int64(s.Window.End()) || until > 0 && until <= max(after, int64(s.Window.Start())) {
			r.Warnings = append(r.Warnings, "attack "+a.Attack+" is not active in the measured window; check its options after and until")
		}
	}
}

// durationKeys returns the scenario keys of the protocol's duration options that match one of names.
func durationKeys(e *protocols.Entry, names []string) (keys []string) {
	for _, o := range e.Options {
		named := func(name string) bool { return o.Name == name || strings.HasSuffix(o.Name, "_"+name) }
		if o.Kind == protocols.OptionDuration && slices.ContainsFunc(names, named) {
			keys = append(keys, "options."+o.Name)
		}
	}
	return keys
}
