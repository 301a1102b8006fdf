// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Radio describes the link between each host of a place and the access point of its Wi-Fi channel, in both directions.
type Radio struct {
	// Rate is the physical bit rate in bit/s; 0 is the channel's rate.
	Rate int64
	// ErrorsPPM is the share of frames that are lost without a collision, in parts per million. The link layer repeats
	// them.
	ErrorsPPM int64
}

// maxFrameErrorsPPM bounds Radio.ErrorsPPM. With more errors, a real radio would lower its rate or drop packets, and
// the model does neither.
const maxFrameErrorsPPM = 500_000

// EffectiveRate returns the bit rate that remains after frame errors.
func (r Radio) EffectiveRate() int64 { return r.Rate * (1_000_000 - r.ErrorsPPM) / 1_000_000 }

// RadioOf returns the radio of a place with its rate filled in, or the zero Radio if the place is not on Wi-Fi.
func (t *Topology) RadioOf(place int) Radio {
	i := t.ChannelOf(place)
	if i < 0 || t.Channels[i].Plain {
		return Radio{}
	}
	r := t.Places[place].Radio
	r.Rate = cmp.Or(r.Rate, t.Channels[i].Rate)
	return r
}

// HasRadioSettings reports whether any place has its own rate or frame errors.
func (t *Topology) HasRadioSettings() bool {
	return slices.ContainsFunc(t.Places, func(p Place) bool { return p.Radio != Radio{} })
}

// CheckRadio returns an error if Parse would reject the radio of a place.
func (t *Topology) CheckRadio(place int) error {
	p, r := &t.Places[place], t.RadioOf(place)
	switch {
	case p.Radio == Radio{}:
	case r == Radio{}:
		return fmt.Errorf("place %s has a Radio, but no Wi-Fi channel", p.Name)
	case r.Rate < minChannelRate || r.Rate > maxChannelRate || r.ErrorsPPM < 0 || r.ErrorsPPM > maxFrameErrorsPPM:
		return fmt.Errorf("place %s has the Radio %+v; the allowed ranges are %.0f to %.0f, and 0 to %d",
			p.Name, r, minChannelRate, maxChannelRate, maxFrameErrorsPPM)
	}
	return nil
}

// parseRadio reads the radio of the last place in t.
func parseRadio(v strict.Cursor, t *Topology) (r Radio) {
	m := v.Map("rate", "errors")
	if t.RadioOf(len(t.Places)-1) == (Radio{}) {
		v.Failf("needs a Wi-Fi channel, which this place does not have; name one with channel, or remove radio")
	}
	if e := m.Get("rate"); e.Present() {
		r.Rate = parsePhysicalRate(e, "radio")
	}
	if e := m.Get("errors"); e.Present() {
		var share strict.PPM
		if err := share.ParseScalar(e.Text()); err != nil || share < 0 || share > maxFrameErrorsPPM {
			e.Failf("is %q; give the share of lost frames from 0%% to %s, for example 10%%; "+
				"with more errors, a real radio lowers its rate", e.Text(), strict.PPM(maxFrameErrorsPPM))
		}
		r.ErrorsPPM = int64(share)
	}
	return r
}
