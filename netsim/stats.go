// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// DropReason is the reason why a message was dropped.
type DropReason uint8

// Reasons for dropping a message.
const (
	DropSendQueue DropReason = iota // the sender's NIC queue was full
	DropRecvQueue                   // the receiver's NIC queue was full
	DropInbox                       // the lane's inbox was full
	DropBadSeal                     // failed admission
	DropUnknown                     // no such destination
	DropDown                        // the receiver was down, or restarted meanwhile
	DropCrash                       // the sender crashed before the message left
	DropPartition                   // a partition or an endless clog
	DropLoss                        // lost on the path
	DropLane                        // addressed to a lane that the receiver does not have
	NumDropReasons
)

func (r DropReason) String() string {
	return [...]string{
		"send-queue", "receive-queue", "inbox", "bad-seal", "unknown-destination", "down", "crash",
		"partition", "loss", "no-lane", "?",
	}[min(r, NumDropReasons)]
}

// Traffic counts copies of messages. Bytes is the size of their frames, and Wire their size on the link. With
// Transport TCP, Wire counts the packets actually sent, including acknowledgements and retransmissions.
type Traffic struct{ Messages, Bytes, Wire uint64 }

func (t *Traffic) add(bytes, wire int64) {
	t.Messages++
	t.Bytes += uint64(bytes)
	t.Wire += uint64(wire)
}

// NodeStats holds the counters of one process: a replica, an agent, or all clients of one ClientsSpec.
type NodeStats struct {
	// ID is the id of the node or, for a client process, of its first client.
	ID      protocols.NodeID
	Clients int
	Host    HostID
	// Sent and Received are indexed by traffic class. Received counts the messages that reached a handler.
	Sent, Received [protocols.NumClasses]Traffic
	// Ops and OpBytes count the charged operations and their input bytes, indexed by protocols.Op.
	Ops, OpBytes [protocols.NumOps]uint64
	// CPU is the total time on cores in ns. LaneCPU is the share of each lane, and AdmissionCPU the share of admission
	// outside the lanes, on multi-core hosts.
	CPU          int64
	LaneCPU      []int64
	CoreWait     int64 // ns for which steps waited for a core that other work occupied, unless cores are time-sliced
	AdmissionCPU int64
	Steps        uint64
	// Queued is the total time in ns that handled items waited for their lane and a core after becoming ready. Divided
	// by the elapsed time it is the average number of items that waited (Little's law).
	Queued int64
	// SendQueued is the total time in ns that sent messages waited in their TCP connections for the window or the link.
	// BusTime is the total time in ns for which the Wi-Fi bus of the host was busy.
	SendQueued, BusTime int64
	// Records and LogBytes count the logged records and their bytes. Fsyncs counts the syncs started.
	Records, LogBytes, Fsyncs uint64
	// SnapshotBytes is the part of LogBytes in records that hold a snapshot.
	SnapshotBytes uint64
	// Drops is indexed by DropReason. The sender counts DropSendQueue, DropCrash and DropUnknown; the receiver counts
	// the rest.
	Drops       [NumDropReasons]uint64
	Incarnation uint32
	// Down and Paused give the current state of the process.
	Down, Paused bool
}

// TypeStats holds the counters of one message type over all nodes. A broadcast counts once per recipient.
type TypeStats struct {
	Name                   string
	Tag                    protocols.Tag
	Sent, Bytes, Delivered uint64
	// WireBytes is the part of Traffic.Wire that these messages fill. With Transport TCP, it includes TLS and the
	// packing of bundles, and omits the copies that stay on their host.
	WireBytes uint64
	// BadSeals counts the message copies that failed authentication, BadParts those with a part that failed admission.
	BadSeals, BadParts uint64
	// Airtime is the time in ns that the arrived copies took on shared channels. A transmission, with the contention and
	// collisions before it, is divided among its messages by size.
	Airtime int64
}

// ChannelStats holds the counters of a shared channel. Times are in ns.
type ChannelStats struct {
	Name     string
	Stations int
	// Airtime is the time spent on transmissions and on the contention for them. Collided is the part of it that
	// collisions wasted, and Neighbours the further time that other networks took.
	Airtime, Collided, Neighbours int64
	// Aggregates and Packets count successful transmissions and their content, once per hop. Dropped counts the packets
	// that found the access point's queue full.
	Aggregates, Packets, Dropped int64
	// Capacity is the TCP payload in bytes per second that one hop carries in full packets and aggregates, without
	// collisions, frame errors and TCP acknowledgements, at the channel's rate.
	Capacity int64
}

// RadioStats holds the counters of the hosts of one place on a Wi-Fi channel.
type RadioStats struct {
	Place    int // index in Topology.Places
	Stations int
	// Airtime is the part of ChannelStats.Airtime that was spent on packets from and to these hosts, in ns.
	Airtime int64
	// Capacity is ChannelStats.Capacity at the place's rate and frame error rate.
	Capacity int64
}

// Stats describes a run so far.
type Stats struct {
	// Mode is "exact", "fast" or "mixed". Streams reports whether broadcasts took one queue entry per destination
	// place.
	Mode    string
	Streams bool
	// Now is the virtual time in ns.
	Now protocols.Time
	// Events counts the events popped from the queue, Steps the handler calls, and Deliveries the messages that reached
	// a handler.
	Events, Steps, Deliveries uint64
	// Pending is the number of events in the queue.
	Pending int
	// Untriggered counts the faults whose event has not occurred.
	Untriggered int
	// TraceHash is SHA-256 over (node, steps, chain) in the order of creation.
	TraceHash string
	// Stopped holds the reason given to Stop, if any.
	Stopped string
	Nodes   []NodeStats
	Types   []TypeStats
	// Channels is in the order of Topology.Channels.
	Channels []ChannelStats
	// Radios has an entry for each place with hosts on a Wi-Fi channel.
	Radios []RadioStats
	// Uplinks has an entry for each place with a shared uplink.
	Uplinks []UplinkStats
}

// Node returns the entry of a node, or nil.
func (s *Stats) Node(id protocols.NodeID) *NodeStats {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; id >= n.ID && id < n.ID+protocols.NodeID(max(n.Clients, 1)) {
			return n
		}
	}
	return nil
}

// Type returns the entry of a message type by name, or a zero one.
func (s *Stats) Type(name string) TypeStats {
	for _, t := range s.Types {
		if t.Name == name {
			return t
		}
	}
	return TypeStats{}
}

// Rejections describes the messages that failed authentication or admission, by type.
func (s *Stats) Rejections() string {
	describe := func(count func(TypeStats) uint64) string {
		var list []string
		for _, t := range s.Types {
			if count(t) > 0 {
				list = append(list, fmt.Sprintf("%d of %d %s", count(t), t.Sent, t.Name))
			}
		}
		return cmp.Or(strings.Join(list, ", "), "none")
	}
	return "failed authentication: " + describe(func(t TypeStats) uint64 { return t.BadSeals }) +
		"; failed admission: " + describe(func(t TypeStats) uint64 { return t.BadParts })
}

// Stats returns the counters. It costs time proportional to the number of nodes.
func (s *Sim) Stats() Stats {
	st := Stats{
		Streams: s.useBroadcastStreams, Now: protocols.Time(s.now), Events: s.counts.events, Steps: s.counts.steps,
		Deliveries: s.counts.deliveries, Pending: s.queue.len() + s.windows.count, Stopped: s.status.stopReason,
		TraceHash: s.TraceHash(), Mode: s.modeName(),
	}
	st.Nodes, st.Types = slices.Grow(st.Nodes, len(s.procs)), slices.Grow(st.Types, len(s.types)-1)
	for _, p := range s.procs {
		n := p.stats
		n.ID, n.Host, n.Incarnation = p.node, HostID(p.host.id), p.incarnation
		n.Down, n.Paused = p.down, p.pause.active
		n.LaneCPU = append([]int64(nil), n.LaneCPU...)
		if p.pool != nil {
			n.Clients = len(p.endpoints)
		}
		if radio := p.host.station; radio != nil {
			n.BusTime = radio.bus.busyTime
		}
		st.Nodes = append(st.Nodes, n)
	}
	for i, c := range s.tcp.channels {
		if c.plain != nil {
			st.Channels = append(st.Channels, c.plain.statsAt(s.now))
			continue
		}
		n := c.Counters(s.now)
		st.Channels = append(st.Channels, ChannelStats{
			Name: s.cfg.Topology.Channels[i].Name, Stations: c.Stations(),
			Airtime: n.Airtime, Collided: n.Collided, Neighbours: n.Neighbours,
			Aggregates: n.Aggregates, Packets: n.Packets, Dropped: n.Dropped,
		})
	}
	for i, c := range s.tcp.channels {
		spec := &s.cfg.Topology.Channels[i]
		st.Channels[i].Capacity = c.capacity(spec, topology.Radio{Rate: spec.Rate})
	}
	st.Radios = s.radioStats()
	for i, u := range s.tcp.uplinks {
		if u != nil {
			st.Uplinks = append(st.Uplinks, UplinkStats{Place: i, Up: u.up.statsAt(s.now), Down: u.down.statsAt(s.now)})
		}
	}
	for _, x := range s.faults.all {
		if !x.scheduled {
			st.Untriggered++
		}
	}
	for _, t := range s.types[1:] {
		st.Types = append(st.Types, t.TypeStats)
	}
	return st
}

func (s *Sim) modeName() string {
	fast, exact := 0, 0
	for _, h := range s.hosts {
		if h.fastMode {
			fast++
		} else {
			exact++
		}
	}
	switch {
	case fast == 0:
		return "exact"
	case exact == 0:
		return "fast"
	default:
		return "mixed"
	}
}

// TraceHash identifies the run so far: equal for equal seed and configuration,
// in any process and on any architecture, whatever the kernel mode.
func (s *Sim) TraceHash() string {
	h := sha256.New()
	var b [20]byte
	for _, p := range s.procs {
		binary.BigEndian.PutUint32(b[:], uint32(p.node))
		binary.BigEndian.PutUint64(b[4:], p.hashChain.steps)
		binary.BigEndian.PutUint64(b[12:], p.hashChain.hash)
		h.Write(b[:])
	}
	return hex.EncodeToString(h.Sum(nil))
}
