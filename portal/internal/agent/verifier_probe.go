// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"math"
	"math/rand/v2"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Findings counts probes by their outcome. A probe inspects the latest frame of a camera service.
type Findings struct {
	Good          uint64 `json:"good"`
	Missing       uint64 `json:"missing"`
	LowResolution uint64 `json:"lowResolution"`
	Late          uint64 `json:"late"`
	// DelayMS is the longest delay of a good frame.
	DelayMS uint16 `json:"delayMs"`
	// Invalid is how many of the Missing probes received a frame that was not an image. Doubtful is how many of the
	// Missing and Late probes coincided with a stall of a broker that the provider chose.
	Invalid  uint64 `json:"invalid,omitempty"`
	Doubtful uint64 `json:"doubtful,omitempty"`
}

func (f *Findings) add(x Findings) {
	*f = Findings{
		f.Good + x.Good, f.Missing + x.Missing, f.LowResolution + x.LowResolution, f.Late + x.Late,
		max(f.DelayMS, x.DelayMS), f.Invalid + x.Invalid, f.Doubtful + x.Doubtful,
	}
}

// scaleGoodShare returns total multiplied by the fraction of good probes, rounded down.
func (f *Findings) scaleGoodShare(total uint64) uint64 {
	return f.Good * total / max(1, f.Good+f.Missing+f.LowResolution+f.Late)
}

// mostFrequentCause returns the most frequent defect.
func (f *Findings) mostFrequentCause() market.Cause {
	switch max(f.Missing-f.Invalid, f.Invalid, f.LowResolution, f.Late) {
	case 0:
		return market.NoCause
	case f.LowResolution:
		return market.CauseResolution
	case f.Late:
		return market.CauseLate
	case f.Invalid:
		return market.CauseInvalid
	}
	return market.CauseMissing
}

// frameDelayMS returns the absolute difference between arrival and capture time, so that a provider gains nothing by
// postdating a frame.
func frameDelayMS(f *feed.Frame) uint64 {
	return max(f.Arrived, f.Captured) - min(f.Arrived, f.Captured)
}

func isLate(f *feed.Frame, maxDelay uint16) bool {
	return maxDelay != 0 && frameDelayMS(f) > uint64(maxDelay)
}

// inspectFrame checks a frame, which is nil if none arrived in time. A maxDelay of 0 accepts any delay.
func inspectFrame(f *feed.Frame, minLines, maxDelay uint16) Findings {
	if f == nil {
		return Findings{Missing: 1}
	}
	switch lines, err := frameResolution(f.Image); {
	case err != nil:
		return Findings{Missing: 1, Invalid: 1}
	case lines < minLines:
		return Findings{LowResolution: 1}
	case isLate(f, maxDelay):
		return Findings{Late: 1}
	}
	return Findings{Good: 1, DelayMS: uint16(min(frameDelayMS(f), math.MaxUint16))}
}

// observation is a verifier's stored record of one provider in one epoch.
type observation struct {
	Device   id     `json:"device"`
	Service  id     `json:"service"`
	Epoch    uint32 `json:"epoch"`
	Provider uint64 `json:"provider"`
	// TurnMS is how long the provider was active in the epoch. ObservedMS is the part of TurnMS that the probes cover.
	TurnMS     uint64 `json:"turnMs"`
	ObservedMS uint64 `json:"observedMs"`
	Probes     uint64 `json:"probes"`
	// The mechanism market.Sampling stores its results in Sample. All other mechanisms use Total.
	Total  Findings   `json:"total"`
	Sample []Findings `json:"sample,omitempty"`
	// Evidence is a hash chain over the inspected frames.
	Evidence hash `json:"evidence"`
	// Sealed is set before the commitment for a vote is sent. The observation must not change afterwards.
	Sealed bool `json:"sealed"`
	// Blind is set if a frame was missing or late while the verifier could not locate the broker or refused to dial it.
	Blind bool `json:"blind,omitempty"`

	lastProbeEmpty bool // the last probe found no frame
	committed      bool
}

// addProbe records the result of checking a frame. With the sampling mechanism, it keeps a uniform random sample of the
// probes (reservoir sampling), which the provider cannot predict. Only the sampled frames are then decoded.
func (o *observation) addProbe(s *service, f *feed.Frame, doubtful bool) {
	inspect := func() Findings {
		x := inspectFrame(f, s.Resolution, s.DelayMS)
		if doubtful {
			x.Doubtful = 1
		}
		return x
	}
	o.Probes++
	o.lastProbeEmpty = f == nil
	switch i := rand.Uint64N(o.Probes); {
	case s.mechanism() != market.Sampling:
		o.Total.add(inspect())
	case len(o.Sample) < int(s.SampleK):
		o.Sample = append(o.Sample, inspect())
	case i < uint64(len(o.Sample)):
		o.Sample[i] = inspect()
	default:
		return
	}
	if f != nil {
		o.Evidence = hash(hashPair(market.Hash(o.Evidence), sha256.Sum256(f.Image)))
	}
}

func (o *observation) findings() Findings {
	sum := o.Total
	for _, f := range o.Sample {
		sum.add(f)
	}
	return sum
}

// isConclusive reports whether the probes cover at least half of the provider's active time in the epoch.
func (o *observation) isConclusive() bool { return o.Probes > 0 && 2*o.ObservedMS >= o.TurnMS }
