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

// epochLabel returns the path of an epoch's instance. The first epoch has the root path, like a cluster without epochs.
func epochLabel(epoch uint64) string {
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
// it does not matter which node adds the epoch first.
type rosters struct{ byEpoch atomic.Pointer[[]*roster] }

// roster is an epoch's membership as the wrapped protocol sees it.
type roster struct {
	group protocols.Group // members by rank
	f     int
}

func (x *rosters) add(r *Record) {
	epoch := r.Epoch
	for {
		old := x.byEpoch.Load()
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
		if x.byEpoch.CompareAndSwap(old, &list) {
			return
		}
	}
}

// forEpoch returns the roster of an epoch, or nil if no local node has entered it.
func (x *rosters) forEpoch(epoch uint64) *roster {
	if list := x.byEpoch.Load(); list != nil && epoch < uint64(len(*list)) {
		return (*list)[epoch]
	}
	return nil
}

// rankOf returns the rank of a replica in a group, or Nobody if it is not in the group. The ID of a node that is not a
// replica, such as a client, is returned unchanged.
func rankOf(g protocols.Group, id protocols.NodeID) protocols.NodeID {
	if !id.IsReplica() {
		return id
	}
	return protocols.NodeID(g.Index(id)) // Index returns -1 for a non-member, which equals protocols.Nobody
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

// messageTable returns the message types of the wrapped protocol and of this package. The protocol's messages name
// replicas by rank, so their signers are translated into member IDs.
func (x *rosters) messageTable(inner *protocols.MessageTable) *protocols.MessageTable {
	var list []protocols.MessageType
	for _, mt := range inner.Types() {
		own := *mt
		own.Parts, own.Likely = x.translateParts(mt.Parts, protocols.Part{Kind: protocols.PartUnknown}), x.translateParts(mt.Likely)
		list = append(list, own)
	}
	for _, mt := range smr.StateRecordTypes() {
		if inner.Lookup(mt.Tag) == nil {
			list = append(list, mt)
		}
	}
	return protocols.NewMessageTable(list, messageTypes())
}

type partsFunc = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part

// translateParts wraps a function that lists a message's authenticated parts, and translates their signers from ranks
// into member IDs. If no local node has entered the message's epoch, the wrapper cannot translate the signers, and
// appends the placeholder parts given as the last arguments instead. Such a message must not appear verified, because
// the node may enter that epoch while the message waits in its inbox.
func (x *rosters) translateParts(inner partsFunc, unknown ...protocols.Part) partsFunc {
	if inner == nil {
		return nil
	}
	return func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		r := x.forEpoch(OfPath(e.Path))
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
