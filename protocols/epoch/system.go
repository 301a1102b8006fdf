// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// system is the state shared by the nodes of a simulated cluster or of a process.
type system struct {
	entry          *protocols.Entry // the wrapped protocol
	foundingRecord *Record
	rosters        *rosters
	linkCaches     *linkCaches
	opt            Options
}

// Options holds the host's settings and callbacks.
type Options struct {
	// Known, if set, returns saved proofs of epoch changes. Nodes verify them like proofs from peers. A client calls
	// Known again when a request stalls, because all replicas of its epoch may have left while the client was idle.
	Known func() []Link
	// Newest is the highest cluster version that the nodes support; 0 selects MaxVersion.
	Newest uint32
	// LegacyBatchDigest is true for a cluster that was created by release 0.2 or earlier. RBFT then computes batch
	// digests in the old way until the cluster version reaches [Cofactored].
	LegacyBatchDigest bool
	// LegacySnapshots is true for a cluster that was created by release 0.3 or earlier. While the cluster version is
	// below 5, replicas then write logs that the old release can read, so that an upgrade can be rolled back.
	LegacySnapshots bool
	// MaxFaults is the largest f of any epoch, or 0 if unknown. In protocols whose number of lanes grows with f, setting
	// MaxFaults avoids creating lanes that would never be used.
	MaxFaults int
	// Joins is true if new members will join the cluster later. The function [Of] then rejects a protocol whose replicas
	// cannot start without a state.
	Joins bool
	// Entered, if set, is called from a node's event loop when that node enters an epoch.
	Entered func(r *Record, links []Link)
	// Supports, if set, returns an error if this program cannot execute the epoch of a record. The replica then stops.
	Supports func(r *Record) error
	// Prepare, if set, is called with each application that a node creates, and with the record of the epoch in which
	// that application will execute. It is called again if that application continues in the next epoch.
	Prepare func(app protocols.Application, r *Record)
	// Application, if set, returns the application's constructor for the epoch that the given record describes. A nil
	// result selects the configured constructor. If the application changes between epochs, Migrate converts the state:
	// see smr.Changes.Migrate.
	Application func(r *Record) func() protocols.Application
	Migrate     func(app protocols.Application, next *Record) protocols.Application
	// Beside identifies the process in which a client runs, by returning the ID of that process's first client. The
	// clients of a process share a cache of verified epoch changes. If Beside is nil, all clients belong to one process.
	Beside func(client protocols.NodeID) protocols.NodeID
	// Readers, if set, returns the nodes that may fetch certified blocks in the epoch of a record, in addition to
	// protocols.Config.Readers. It must be the same function on all replicas.
	Readers func(r *Record) protocols.Group
}

func (x *system) savedLinks() []Link {
	if x.opt.Known == nil {
		return nil
	}
	return x.opt.Known()
}

// liveQuorum returns how many members of a record must run for both the protocol and reconfiguration to make progress.
func (x *system) liveQuorum(r *Record) int {
	return max(r.quorum(), x.entry.QuorumSize(len(r.Members), int(r.F)))
}

// newestVersion returns the highest cluster version that the nodes of this process support.
func (x *system) newestVersion() uint32 { return cmp.Or(x.opt.Newest, maxVersion) }

// notifyEntered calls Options.Entered, if it is set.
func (x *system) notifyEntered(r *Record, links []Link) {
	if x.opt.Entered != nil {
		x.opt.Entered(r, links)
	}
}

// Of wraps a protocol with fixed membership and returns a reconfigurable protocol. Call it once per run. Replicas that
// are not in the founding record wait until a change adds them.
func Of(e *protocols.Entry, founding *Record, opt Options) (*protocols.Entry, error) {
	if e.NewReplica == nil {
		return nil, fmt.Errorf("%s: reconfiguration is not supported, because an external library runs the replicas", e.Name)
	}
	x := &system{entry: e, foundingRecord: founding, rosters: new(rosters), linkCaches: new(linkCaches), opt: opt}
	x.rosters.add(founding)
	probe := protocols.Config{
		N: len(founding.Members), F: int(founding.F), Replicas: protocols.Replicas(len(founding.Members)),
		NewApplication: func() protocols.Application { return nil },
	}
	probe.Options, _ = protocols.ResolveOptions(e.Options, nil) // defaults are valid
	if err := x.checkRequiredMethods(&probe); err != nil {
		return nil, fmt.Errorf("%s: reconfiguration is not implemented for this protocol: %w", e.Name, err)
	}
	out := *e
	out.Messages = func() *protocols.MessageTable { return x.rosters.messageTable(e.Messages()) }
	out.Lanes = x.laneNames
	out.NewReplica = func(c *protocols.Config) []protocols.Node {
		nodes := make([]protocols.Node, len(x.laneNames(c)))
		nodes[0] = &Replica{system: x, cfg: *c, numLanes: len(nodes)}
		for i := 1; i < len(nodes); i++ {
			nodes[i] = new(sideLane)
		}
		return nodes
	}
	out.NewClient = func(c *protocols.Config) protocols.Client { return &Client{system: x, cfg: *c} }
	if e.Observers != nil {
		out.Observers = x.newObservers
	}
	return &out, nil
}

// checkRequiredMethods returns an error if the protocol's nodes lack methods that reconfiguration needs. The error
// names those methods.
func (x *system) checkRequiredMethods(c *protocols.Config) error {
	first, err := firstLane(x.entry.NewReplica(c))
	if err != nil {
		return err
	}
	if x.entry.Outstanding > 1 {
		client := x.entry.NewClient(c)
		if _, ok := client.(resumer); !ok {
			return fmt.Errorf("the client %T has no method Resume(id, timestamp uint64, op []byte); "+
				"add it, or set Entry.Outstanding to 1", client)
		}
	}
	if r, ok := first.(interface{ CheckJoin() error }); ok && x.opt.Joins {
		return r.CheckJoin()
	}
	return nil
}

// firstLane returns the first of a replica's lanes (event loops), which is the lane that executes requests.
func firstLane(lanes []protocols.Node) (innerReplica, error) {
	if len(lanes) == 0 {
		return nil, errors.New("Entry.NewReplica returned no lanes")
	}
	first, ok := lanes[0].(innerReplica)
	if !ok {
		return nil, fmt.Errorf("the replica %T needs the methods Follow and Close of smr.Replica", lanes[0])
	}
	return first, nil
}

// innerReplica is the wrapped protocol's replica for one epoch. If that replica has several lanes (event loops), the
// interface refers to the first lane, which executes requests.
type innerReplica interface {
	protocols.Node
	// Follow gives the replica its settings and callbacks for reconfiguration. It is called before Start.
	Follow(c *smr.Changes)
	// Close releases the replica's snapshots. The replica receives no further input.
	Close()
}

// innerConfig returns the configuration that the wrapped protocol gets at a node, in the epoch that r describes.
func (x *system) innerConfig(c *protocols.Config, r *Record, self protocols.NodeID) *protocols.Config {
	own := *c
	own.Self, own.N, own.F = self, len(r.Members), int(r.F)
	own.Replicas, own.ClusterVersion = protocols.Replicas(own.N), r.Version
	if set := r.protocolOptions(); len(set) > 0 {
		own.Options = c.Options.With(set)
	}
	if x.opt.Readers != nil && self.IsReplica() {
		own.Readers = slices.Concat(c.Readers, x.opt.Readers(r))
	}
	if x.opt.Application != nil {
		if other := x.opt.Application(r); other != nil {
			own.NewApplication = other
		}
	}
	if inside := own.NewApplication; inside != nil && x.opt.Prepare != nil {
		own.NewApplication = func() protocols.Application {
			app := inside()
			x.opt.Prepare(app, r)
			return app
		}
	}
	return &own
}

// peersOf returns r's members as peers for the host. It omits members without an address.
func peersOf(r *Record) (list []protocols.Peer) {
	for i := range r.Members {
		if m := &r.Members[i]; m.Address != "" {
			list = append(list, protocols.Peer{ID: m.ID, Address: m.Address, TLS: m.TLS, Verify: m.Verify, Agree: m.Agree})
		}
	}
	return list
}

// currentPeers returns the host's peers in the epoch of a record: the members, and the former members marked as Left.
func currentPeers(r *Record) []protocols.Peer {
	list := peersOf(r)
	for id := protocols.NodeID(0); len(list) > 0 && id < r.Next; id++ {
		if r.rank(id) < 0 {
			list = append(list, protocols.Peer{ID: id, Left: true})
		}
	}
	return list
}

// joiningPeers returns the members of r that are not in old. New keys of existing members apply only when r takes
// effect.
func joiningPeers(r, old *Record) []protocols.Peer {
	return slices.DeleteFunc(peersOf(r), func(p protocols.Peer) bool { return old.rank(p.ID) >= 0 })
}

// messageTypes returns this package's message types. The signatures in these messages are verified by the handlers
// rather than by the host, because the applicable keys depend on the epoch's record.
func messageTypes() []protocols.MessageType {
	plain := func(
		tag protocols.Tag, name string, class protocols.Class, mk func() protocols.WireMessage,
		round func(m protocols.WireMessage) uint64,
	) protocols.MessageType {
		mt := protocols.MessageType{Tag: tag, Name: name, Class: class, Seal: protocols.SealMAC, New: mk}
		if round != nil {
			mt.Round = func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: round(m)} }
		}
		return mt
	}
	record := func(tag protocols.Tag, name string, mk func() protocols.WireMessage) protocols.MessageType {
		return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassOrder, Record: true, New: mk}
	}
	handover := plain(TagHandover, "HANDOVER", protocols.ClassOrder,
		func() protocols.WireMessage { return new(Handover) },
		func(m protocols.WireMessage) uint64 { return m.(*Handover).Epoch })
	handover.Once = handover.Round
	handover.Trace = func(m protocols.WireMessage, t protocols.TraceHash) {
		h := m.(*Handover)
		t.U64(h.Epoch)
		t.U64(h.Applied)
		t.Digest(h.State)
		t.Digest(h.Next)
	}
	// LINKS needs no MAC, because it is self-certifying. This lets it reach a replica whose key was replaced, which has
	// no other way to learn of the replacement.
	links := plain(TagLinks, "LINKS", protocols.ClassClient, func() protocols.WireMessage { return new(Links) }, nil)
	links.Seal = protocols.SealNone
	return []protocols.MessageType{
		plain(TagReady, "READY", protocols.ClassClient, func() protocols.WireMessage { return new(Ready) }, nil),
		plain(TagDraft, "DRAFT", protocols.ClassClient, func() protocols.WireMessage { return new(Draft) }, nil),
		plain(TagHail, "HAIL", protocols.ClassOrder, func() protocols.WireMessage { return new(Hail) }, nil),
		handover,
		links,
		plain(TagAsk, "ASK", protocols.ClassClient, func() protocols.WireMessage { return new(Ask) },
			func(m protocols.WireMessage) uint64 { return m.(*Ask).Epoch }),
		record(TagChain, "epochs", func() protocols.WireMessage { return new(Chain) }),
		record(TagOver, "epoch over", func() protocols.WireMessage { return new(Over) }),
	}
}
