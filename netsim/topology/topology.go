// SPDX-License-Identifier: Apache-2.0

package topology

// Path is the one-way path between two places.
type Path struct {
	// Floor is the mandatory minimum delay in nanoseconds, Jitter the tail on top
	// of it (nil for none).
	Floor  int64
	Jitter *Quantiles
	// LossPPM is the mean loss in packets per million, Burst the mean length of a
	// loss burst in packets (at least 1).
	LossPPM int64
	Burst   int64
}

// Link is the access link of a host: rates in bit/s, 0 for unlimited.
type Link struct {
	Up, Down int64
	MTU      int64
	// Queue bounds the backlog in bytes in each direction.
	Queue int64
	// GB is the price of 10^9 bytes in thousandths of a US dollar; 0 on an unmetered link.
	GB int64

	// The remaining fields apply only to the TCP transport of the simulator.

	// Framing is the number of bytes that the rate is charged for each packet beyond its IP size; 0 is Ethernet's 38.
	Framing int64
	// Burst is the number of bytes that an idle link passes without delay, as a token bucket does.
	Burst int64
	// Buffer replaces Queue for received packets, if it is not 0. It is the buffer of the switch or router.
	Buffer int64
}

// Place is a location of hosts, such as a site or a region.
type Place struct {
	Name string
	Link Link
	// Profile, if not empty, names the default host profile (netsim/profile) for this place. A scenario may override
	// it.
	Profile string
	// Channel names the shared channel that the hosts use in addition to their links; "" is none.
	Channel string
	// Uplink, if not nil, carries all traffic between the hosts of this place and other places.
	Uplink *Uplink
	// Radio applies on a Wi-Fi channel. The zero value is the channel's rate, without frame errors.
	Radio Radio
	// Host, if not empty, is the address of the real machine that the place describes. It does not affect a run.
	Host string
}

// Topology is a set of places and the paths between them.
type Topology struct {
	Name, Doc string
	Places    []Place
	// Paths[i][j] leads from place i to place j; Paths[i][i] joins two hosts of
	// one place.
	Paths [][]Path
	// Channels are the shared channels that places name.
	Channels []Channel
	// IndependentJitter draws a new delay for each message (with TCP, each packet), instead of one per path and time
	// interval. That produces more arrival orders, but delays on a connection then grow with the message rate.
	IndependentJitter bool
	// Changes are the path changes during a run, sorted by time.
	Changes []Change
	// Replicas and Clients list the places to which replicas and client hosts are assigned round-robin, as indices into
	// Places.
	Replicas, Clients []int
	// Gateways lists the places of dedicated gateway machines, and Devices those of the clients behind gateways. They
	// default to Replicas and Clients.
	Gateways, Devices []int
	// Hash identifies the content in results: 16 hex digits.
	Hash string
}

// Change replaces the path in one direction between two places.
type Change struct {
	// At is the time of the change, in nanoseconds from the start of the run.
	At       int64
	From, To int // indices into Places
	Path     Path
}

// Lossy reports whether any path loses packets, initially or after a change.
func (t *Topology) Lossy() bool {
	for _, row := range t.Paths {
		for i := range row {
			if row[i].LossPPM > 0 {
				return true
			}
		}
	}
	for i := range t.Changes {
		if t.Changes[i].Path.LossPPM > 0 {
			return true
		}
	}
	return false
}

// Delay turns 64 uniform bits into a one-way delay in nanoseconds.
func (p *Path) Delay(u uint64) int64 {
	if p.Jitter == nil {
		return p.Floor
	}
	return p.Floor + p.Jitter.Sample(u)
}

// Quantile returns a quantile of the one-way delay, for a probability in parts per million.
func (p *Path) Quantile(ppm int64) int64 {
	if p.Jitter == nil {
		return p.Floor
	}
	return p.Floor + p.Jitter.At(ppm)
}
