// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"math"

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

// classifyFrame checks a frame, which is nil if none arrived in time. A maxDelay of 0 accepts any delay.
func classifyFrame(f *feed.Frame, img imageFacts, minLines, maxDelay uint16) Findings {
	switch {
	case f == nil:
		return Findings{Missing: 1}
	case !img.valid:
		return Findings{Missing: 1, Invalid: 1}
	case img.lines < minLines:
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

// probeResult is a probe that counts towards an observation.
type probeResult struct {
	terms      service     // at the time of the probe
	frame      *feed.Frame // nil if none arrived in time
	image      imageFacts
	doubtful   bool
	observedMS uint64
	draw       float64 // a random number in [0, 1) that selects the probe's slot in the sample
}

// sampleSlot returns the index of the next probe in a uniform random sample of the probes (reservoir sampling), which
// the provider cannot predict. The index may be beyond the sample.
func (o *observation) sampleSlot(r *probeResult) uint64 {
	if len(o.Sample) < int(r.terms.SampleK) {
		return uint64(len(o.Sample))
	}
	return uint64(r.draw * float64(o.Probes+1))
}

// keeps reports whether the observation would keep a probe's findings. Only the frames of such probes are decoded.
func (o *observation) keeps(r *probeResult) bool {
	return r.terms.mechanism() != market.Sampling || o.sampleSlot(r) < uint64(r.terms.SampleK)
}

// addProbe records a probe.
func (o *observation) addProbe(r *probeResult) {
	kept, slot := o.keeps(r), o.sampleSlot(r)
	o.Probes++
	o.ObservedMS += r.observedMS
	if !kept {
		return
	}
	x := classifyFrame(r.frame, r.image, r.terms.Resolution, r.terms.DelayMS)
	if r.doubtful && x.Invalid == 0 {
		x.Doubtful = 1
	}
	switch {
	case r.terms.mechanism() != market.Sampling:
		o.Total.add(x)
	case slot == uint64(len(o.Sample)):
		o.Sample = append(o.Sample, x)
	default:
		o.Sample[slot] = x
	}
	if r.frame != nil {
		o.Evidence = hash(hashPair(market.Hash(o.Evidence), market.Hash(r.image.digest)))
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
