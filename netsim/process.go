// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// proc is a process: a replica or agent with its lanes, or many clients on one lane. A process crashes as a unit, and
// has its own hash chain in the trace.
type proc struct {
	id            int32
	host          *host
	node          protocols.NodeID // id of the node, or of the first client
	spec          *NodeSpec        // nil for a client process
	lanes         []*lane
	endpoints     []int32
	keys          auth.Keys
	admissionAuth *auth.Auth
	authIndex     int         // position of the node in MAC authenticators
	pool          *clientPool // nil for a replica or agent
	sched         schedState

	incarnation uint32 // incremented by every crash
	down        bool
	// bootedWiped is the value of disk.wiped at the last restart. It is saved so that all lanes get the same boot kind.
	bootedWiped bool
	amnesia     bool // the process boots as Fresh instead of Wiped
	pause       pauseState
	verifier    verifierState

	sendCount     uint64 // messages sent so far; a broadcast counts once
	arrivalBound  arrivalBound
	uplink        uplinkEstimator
	flows         []*flow // open outgoing TCP flows
	inboundCopies int     // message copies in flight to this incarnation; maintained only with Sim.trackInFlight

	digests   digestTable
	hashChain hashChain
	stats     NodeStats
	notices   noticeTable
	disk      procDisk
	// background holds the snapshots that are being written beside the lanes.
	background []*backgroundJob
}

// AddNode puts a replica or an agent on a host. It starts when the run reaches the current time.
func (s *Sim) AddNode(spec NodeSpec) (Endpoint, error) {
	h, err := s.host(spec.Host)
	if err != nil {
		return 0, err
	}
	if s.status.started {
		return 0, fmt.Errorf("netsim: node %d added at %d ns; nodes are added before the first Run", spec.ID, s.now)
	}
	if spec.ID < 0 || spec.ID.IsClient() {
		return 0, fmt.Errorf("netsim: node id %d; replicas are 0 to %d, agents count from %d", spec.ID,
			protocols.FirstClient-1, protocols.FirstAgent)
	}
	if spec.New == nil {
		return 0, fmt.Errorf("netsim: node %d has no constructor; set NodeSpec.New", spec.ID)
	}
	if len(s.directory.lookup(spec.ID)) > 0 && !spec.Twin {
		return 0, fmt.Errorf("netsim: node %d exists already; set Twin to give its identity to a second endpoint",
			spec.ID)
	}
	p := &proc{
		id: int32(len(s.procs)), host: h, node: spec.ID, spec: &spec, authIndex: int(spec.ID),
		disk: procDisk{maxLogBytes: unlimitedLogBytes},
	}
	if spec.Index != nil {
		p.authIndex = *spec.Index
	}
	p.keys = s.keyring.Keys(spec.ID)
	p.admissionAuth = auth.New(p.keys, "", s.chargeCPU)
	s.procs = append(s.procs, p)
	h.procs = append(h.procs, p)
	ep := int32(len(s.endpoints))
	s.endpoints = append(s.endpoints, s.newEndpoint(spec.ID, p, 0))
	p.endpoints = []int32{ep}
	s.directory.byID[spec.ID] = append(s.directory.byID[spec.ID], ep)
	nodes := spec.New()
	if len(nodes) == 0 || len(nodes) > 256 {
		return 0, fmt.Errorf("netsim: node %d has %d lanes; allowed are 1 to 256", spec.ID, len(nodes))
	}
	for i := range nodes {
		l := s.newLane(p, i)
		l.endpoint = ep
		p.lanes = append(p.lanes, l)
	}
	p.stats.LaneCPU = make([]int64, len(nodes))
	s.installNodes(p, nodes)
	return Endpoint(ep), nil
}

// installNodes attaches the nodes of a new incarnation to the lanes of a process.
func (s *Sim) installNodes(p *proc, nodes []protocols.Node) {
	for i, l := range p.lanes {
		var e protocols.Env = newEnv(s, l, p.endpoints[0], p.keys)
		n := nodes[i]
		if a := p.spec.Adversary; a != nil {
			e = s.withIntendedSendRecorder(a.Env(i, e))
			n = a.Node(i, n)
		} else if tap := s.cfg.Tap; tap != nil {
			e, n = tap.Env(i, e), tap.Node(i, n)
		}
		l.node, l.env = n, e
	}
}

// NodeInfo describes a process of a run, for exporters.
type NodeInfo struct {
	// ID is the id of the node or, for a client process, of its first client.
	ID          protocols.NodeID
	Clients     int
	Host, Place string
	// Byzantine nodes have an adversary.
	Byzantine bool
	// Lanes holds the name of each lane, as given in NodeSpec. The default is "lane" followed by the index.
	Lanes []string
}

// Nodes describes the processes in the order in which they were added.
func (s *Sim) Nodes() []NodeInfo {
	var out []NodeInfo
	for _, p := range s.procs {
		n := NodeInfo{
			ID: p.node, Host: p.host.name, Place: s.cfg.Topology.Places[p.host.place].Name, Byzantine: p.byzantine(),
		}
		if p.pool != nil {
			n.Clients = len(p.endpoints)
		}
		for i := range p.lanes {
			name := fmt.Sprintf("lane%d", i)
			if p.spec != nil && i < len(p.spec.Lanes) {
				name = p.spec.Lanes[i]
			}
			n.Lanes = append(n.Lanes, name)
		}
		out = append(out, n)
	}
	return out
}
