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
	// GB is what 10^9 bytes cost in thousandths of a US dollar, where bytes have a price.
	GB int64
}

// Place is where hosts stand.
type Place struct {
	Name string
	Link Link
	// Profile names the host profile (netsim/profile) that fits the place; "" is
	// no suggestion. A scenario may override it.
	Profile string
	// Channel names the shared channel that the hosts use in addition to their links; "" is none.
	Channel string
}

// Topology is a set of places and the paths between them.
type Topology struct {
	Name, Doc string
	Places    []Place
	// Paths[i][j] leads from place i to place j; Paths[i][i] joins two hosts of
	// one place.
	Paths [][]Path
	// Channels are the Wi-Fi channels that places name.
	Channels []Channel
	// IndependentJitter draws a delay for each message (with TCP, each packet) instead of each path and time. That
	// produces more orders of arrival, but delays on a connection then grow with the message rate.
	IndependentJitter bool
	// Changes are paths that become others while a run lasts, in the order of their times.
	Changes []Change
	// Replicas and Clients name the places that replicas and client hosts are put
	// at in turn, as indices into Places.
	Replicas, Clients []int
	// Gateways and Devices are the same for gateways on machines of their own, and for the
	// clients behind gateways. They are those of replicas and clients unless a file says more.
	Gateways, Devices []int
	// Hash identifies the content in results: 16 hex digits.
	Hash string
}

// Change gives one direction between two places another path.
type Change struct {
	// At is when packets begin to take it, in nanoseconds from the start of the run.
	At       int64
	From, To int // indices into Places
	Path     Path
}

// Lossy says whether some path loses packets, at some time.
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

// Quantile returns the one-way delay of a probability in parts per million.
func (p *Path) Quantile(ppm int64) int64 {
	if p.Jitter == nil {
		return p.Floor
	}
	return p.Floor + p.Jitter.At(ppm)
}
