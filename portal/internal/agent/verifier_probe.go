// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"math"
	"math/rand/v2"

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
}

func (f *Findings) add(x Findings) {
	*f = Findings{
		f.Good + x.Good, f.Missing + x.Missing, f.LowResolution + x.LowResolution, f.Late + x.Late,
		max(f.DelayMS, x.DelayMS),
	}
}

// goodOf scales the share of good probes to a total, rounding down.
func (f *Findings) goodOf(total uint64) uint64 {
	return f.Good * total / max(1, f.Good+f.Missing+f.LowResolution+f.Late)
}

// inspectFrame checks a frame, which is nil if none arrived in time. A maxDelay of 0 accepts any delay.
func inspectFrame(f *receivedFrame, minLines, maxDelay uint16) Findings {
	if f == nil {
		return Findings{Missing: 1}
	}
	delay := max(f.arrived, f.captured) - min(f.arrived, f.captured) // a capture time in the future gains nothing
	switch lines, err := frameResolution(f.image); {
	case err != nil:
		return Findings{Missing: 1}
	case lines < minLines:
		return Findings{LowResolution: 1}
	case maxDelay != 0 && delay > uint64(maxDelay):
		return Findings{Late: 1}
	}
	return Findings{Good: 1, DelayMS: uint16(min(delay, math.MaxUint16))}
}

// observation is a verifier's stored record of one provider in one epoch.
type observation struct {
	Device   id     `json:"device"`
	Service  id     `json:"service"`
	Epoch    uint32 `json:"epoch"`
	Provider uint64 `json:"provider"`
	// TurnMS is the provider's part of the epoch, and ObservedMS the part of that which the probes cover.
	TurnMS     uint64 `json:"turnMs"`
	ObservedMS uint64 `json:"observedMs"`
	Probes     uint64 `json:"probes"`
	// Sampling fills Sample; the other mechanisms fill Total.
	Total  Findings   `json:"total"`
	Sample []Findings `json:"sample,omitempty"`
	// Evidence is a hash chain over the inspected frames.
	Evidence hash `json:"evidence"`
	// Sealed means that a vote may have been committed, so the record must not change.
	Sealed bool `json:"sealed"`

	silent    bool // the last probe found no frame
	committed bool
}

// probe records a frame. Sampling keeps a uniform sample of the probes (reservoir sampling), which the provider cannot
// predict, and decodes only the frames that enter it.
func (o *observation) probe(s *service, minLines uint16, f *receivedFrame) {
	o.Probes++
	o.silent = f == nil
	switch i := rand.Uint64N(o.Probes); {
	case s.mechanism() != market.Sampling:
		o.Total.add(inspectFrame(f, minLines, s.DelayMS))
	case len(o.Sample) < int(s.SampleK):
		o.Sample = append(o.Sample, inspectFrame(f, minLines, s.DelayMS))
	case i < uint64(len(o.Sample)):
		o.Sample[i] = inspectFrame(f, minLines, s.DelayMS)
	default:
		return
	}
	if f != nil {
		o.Evidence = hash(pair(market.Hash(o.Evidence), sha256.Sum256(f.image)))
	}
}

func (o *observation) findings() Findings {
	sum := o.Total
	for _, f := range o.Sample {
		sum.add(f)
	}
	return sum
}

// conclusive reports whether the probes cover at least half of the provider's turn.
func (o *observation) conclusive() bool { return o.Probes > 0 && 2*o.ObservedMS >= o.TurnMS }
