// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism admission reads the rosters while a replica enters an epoch over TCP; each epoch has one

package epoch

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Path is the instance path of this package's messages, which separates them from the wrapped protocol's messages.
const Path = "members"

// label returns the path of an epoch's instance. The first epoch has the root path, like a cluster without epochs.
func label(epoch uint64) string {
	if epoch == 0 {
		return ""
	}
	return "e" + strconv.FormatUint(epoch, 10)
}

// OfPath returns the epoch that a path belongs to.
func OfPath(path string) uint64 {
	first, _, _ := strings.Cut(path, "/")
	if len(first) < 2 || first[0] != 'e' {
		return 0
	}
	n, err := strconv.ParseUint(first[1:], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// rosters holds the membership of each epoch for all nodes of a process or simulation. An epoch has a unique record, so
// it does not matter which node adds it first.
type rosters struct{ all atomic.Pointer[[]*roster] }

// roster is an epoch's membership as the wrapped protocol sees it.
type roster struct {
	group protocols.Group // members by rank
	f     int
}

func (x *rosters) enter(r *Record) {
	epoch := r.Epoch
	for {
		old := x.all.Load()
		var list []*roster
		if old != nil {
			if uint64(len(*old)) > epoch && (*old)[epoch] != nil {
				return
			}
			list = append(list, *old...)
		}
		for uint64(len(list)) <= epoch {
			list = append(list, nil)
		}
		list[epoch] = &roster{r.Group(), int(r.F)}
		if x.all.CompareAndSwap(old, &list) {
			return
		}
	}
}

// of returns the roster of an epoch, or nil if no local node has entered it.
func (x *rosters) of(epoch uint64) *roster {
	if list := x.all.Load(); list != nil && epoch < uint64(len(*list)) {
		return (*list)[epoch]
	}
	return nil
}

// rankOf returns the rank of a replica in a group, or Nobody if it is not in the group. Other nodes keep their IDs.
func rankOf(g protocols.Group, id protocols.NodeID) protocols.NodeID {
	if !id.IsReplica() {
		return id
	}
	return protocols.NodeID(g.Index(id)) // -1 is Nobody
}

// memberAt is the inverse of rankOf.
func memberAt(g protocols.Group, rank protocols.NodeID) protocols.NodeID {
	switch {
	case !rank.IsReplica():
		return rank
	case int(rank) < len(g):
		return g[rank]
	}
	return protocols.Nobody
}

// table returns the message types of the wrapped protocol and of this package. The protocol's messages name replicas by
// rank, so their signers are translated into member IDs.
func (x *rosters) table(inner *protocols.MessageTable) *protocols.MessageTable {
	var list []protocols.MessageType
	for _, mt := range inner.Types() {
		own := *mt
		own.Parts, own.Likely = x.parts(mt.Parts, protocols.Part{Kind: protocols.PartUnknown}), x.parts(mt.Likely)
		list = append(list, own)
	}
	for _, mt := range smr.StateRecordTypes() {
		if inner.Lookup(mt.Tag) == nil {
			list = append(list, mt)
		}
	}
	return protocols.NewMessageTable(list, messageTypes())
}

type partsOf = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part

// parts wraps a function so that it translates signers into member IDs. For an epoch that no local node has entered,
// the wrapper returns unknown, because the node may enter that epoch while the message waits in its inbox.
func (x *rosters) parts(inner partsOf, unknown ...protocols.Part) partsOf {
	if inner == nil {
		return nil
	}
	return func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		r := x.of(OfPath(e.Path))
		if r == nil {
			return append(dst, unknown...)
		}
		g := r.group
		at := len(dst)
		to := rankOf(g, e.To)
		if from := rankOf(g, e.From); from == e.From && to == e.To {
			dst = inner(dst, h, e, m)
		} else {
			by := *e
			by.From, by.To = from, to
			dst = inner(dst, h, &by, m)
		}
		for i := at; i < len(dst); i++ {
			p := &dst[i]
			p.Signer = memberAt(g, p.Signer)
			if p.Kind == protocols.PartMAC && p.Size == 0 {
				p.Index, p.Size = int(to), len(g)
			}
		}
		return dst
	}
}
