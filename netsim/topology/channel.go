// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Channel is a medium that the hosts of all places that name it share. Unless Plain is set, it is a Wi-Fi channel with
// one access point.
type Channel struct {
	Name string
	// Rate is the physical bit rate in bit/s. A place can have its own (Radio).
	Rate int64
	// Preamble is the fixed duration before each transmission, in nanoseconds.
	Preamble int64
	// NeighboursPPM is the share of airtime that other networks take, in parts per million.
	NeighboursPPM int64
	// Queue bounds the bytes that wait in the access point.
	Queue int64
	// DoubleSpeed halves the duration of transmissions, gaps and backoff slots. This doubles the capacity for packets
	// of any size, which doubling Rate would not. It is used to test whether the channel is a run's bottleneck.
	// Topology files cannot set it.
	DoubleSpeed bool
	// Plain makes the channel a single drop-tail queue of size Queue, served at Rate. A packet crosses it once if both
	// its sender and its receiver are on the channel. Preamble and NeighboursPPM do not apply.
	Plain bool
	// Framing and Burst apply to a plain channel as they do to a Link.
	Framing, Burst int64
}

// MaxStations is the maximum number of hosts on a channel: 802.11 has that many association IDs.
const MaxStations = 2007

// Bounds and defaults of a channel.
const (
	minChannelRate, maxChannelRate = 100e3, 100e9
	maxPreamble                    = time.Millisecond
	maxNeighboursPPM               = 950_000
	defaultPreamble                = 36 * time.Microsecond
	defaultChannelQueue            = 4 << 20
)

// ChannelOf returns the index in Channels of a place's channel, or -1 if it has none.
func (t *Topology) ChannelOf(place int) int {
	return slices.IndexFunc(t.Channels, func(c Channel) bool { return c.Name == t.Places[place].Channel })
}

// Check returns an error if a field is outside the range that Parse accepts.
func (c *Channel) Check() error {
	if c.Name == "" {
		return fmt.Errorf("a channel has no name")
	}
	for _, f := range []struct {
		name            string
		value, min, max int64
	}{
		{"Rate", c.Rate, minChannelRate, maxChannelRate},
		{"Preamble", c.Preamble, 0, int64(maxPreamble)},
		{"NeighboursPPM", c.NeighboursPPM, 0, maxNeighboursPPM},
		{"Queue", c.Queue, c.minQueue(), maxQueueBytes},
		{"Framing", c.Framing, 0, maxFraming},
		{"Burst", c.Burst, 0, maxBurst},
	} {
		if f.value < f.min || f.value > f.max {
			return fmt.Errorf("channel %q: %s is %d; the allowed range is %d to %d", c.Name, f.name, f.value, f.min, f.max)
		}
	}
	return nil
}

func (c *Channel) minQueue() int64 {
	if c.Plain {
		return minBuffer
	}
	return maxMTU
}

func (p *parser) parseChannel(name string, v strict.Cursor) Channel {
	m := v.Map("kind", "rate", "preamble", "neighbours", "queue", "framing", "burst")
	c := Channel{Name: name, Preamble: int64(defaultPreamble), Queue: defaultChannelQueue}
	if name == "" {
		v.Failf("a channel needs a name, for example wifi")
	}
	otherKind, otherKeys := "plain", []string{"framing", "burst"}
	if e := m.Get("kind"); e.Present() && e.OneOf("wifi", "plain") == "plain" {
		c.Plain, c.Preamble = true, 0
		otherKind, otherKeys = "wifi", []string{"preamble", "neighbours"}
	}
	for _, key := range otherKeys {
		if e := m.Get(key); e.Present() {
			e.Failf("applies only to a channel of kind %s; remove it or change the kind", otherKind)
		}
	}
	c.Framing, c.Burst = optionalInt(m.Get("framing"), 1, maxFraming), optionalInt(m.Get("burst"), 0, maxBurst)
	c.Rate = parsePhysicalRate(m.Need("rate"), "channel")
	if e := m.Get("preamble"); e.Present() {
		c.Preamble = int64(e.Duration(0, maxPreamble))
	}
	if e := m.Get("neighbours"); e.Present() {
		var share strict.PPM
		if err := share.ParseScalar(e.Text()); err != nil || share < 0 || share > maxNeighboursPPM {
			e.Failf("is %q; give a share of the airtime from 0%% to %s, for example 30%%", e.Text(),
				strict.PPM(maxNeighboursPPM))
		}
		c.NeighboursPPM = int64(share)
	}
	if e := m.Get("queue"); e.Present() {
		c.Queue = e.Int(c.minQueue(), maxQueueBytes)
	}
	return c
}

func parsePhysicalRate(v strict.Cursor, owner string) int64 {
	var rate strict.BitRate
	if err := rate.ParseScalar(v.Text()); err != nil || rate < minChannelRate || rate > maxChannelRate {
		v.Failf("is %q; give the bit rate of the %s, from %s to %s, for example 72.2Mbit/s",
			v.Text(), owner, strict.BitRate(minChannelRate), strict.BitRate(maxChannelRate))
	}
	return int64(rate)
}

// channelName reads a place's reference to a channel.
func channelName(v strict.Cursor, channels []Channel) string {
	if len(channels) == 0 {
		v.Failf("unknown channel %[1]q; declare it, for example with channels: {%[1]s: {rate: 72.2Mbit/s}}", v.Text())
		return ""
	}
	var names []string
	for _, c := range channels {
		names = append(names, c.Name)
	}
	return v.OneOf(names...)
}
