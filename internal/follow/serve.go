// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// maxPark is the longest time that a PULL waits for a block.
	maxPark = 2 * tick
	// peerBudget is the number of bytes served to one peer per tick. A request counts as at least requestCost.
	peerBudget  = 8 << 20
	requestCost = 1 << 10
	// subscriptionIdleTimeout is the idle time after which a peer no longer counts towards Config.MaxPeers.
	subscriptionIdleTimeout = 5 * time.Second
	// reservedAccounts are for the follower's own peers, so that leaves cannot lock out relays.
	reservedAccounts = 256
)

// server holds the accounts of the peers that a follower serves.
type server struct {
	accounts    []*account // in order of arrival
	byPeer      map[protocols.NodeID]*account
	subscribers int
	news        bool // a block or an epoch arrived since the parked requests were last checked
	snapshot    snapshot
}

type account struct {
	peer       protocols.NodeID
	spent      int // bytes
	submitted  int // operations in flight
	subscribed bool
	seen       protocols.Time // of the last request other than PEEK

	parked   *Pull
	parkedAt protocols.Time
	reply    func(protocols.WireMessage)
}

// Serve answers a request of another follower. It calls reply exactly once, perhaps in a later handler. Limits apply
// per value of from, and a second PULL ends the wait of the first.
func (f *Follower) Serve(from protocols.NodeID, m protocols.WireMessage, reply func(protocols.WireMessage)) {
	a, refusal := f.admit(from, m)
	if refusal != nil {
		reply(refusal)
		return
	}
	charged := func(m protocols.WireMessage) {
		m = f.limitLinks(from, m)
		a.spent += m.Msgsize()
		reply(m)
	}
	switch m := m.(type) {
	case *Pull:
		f.unpark(a)
		a.parked, a.parkedAt, a.reply = m, f.env.Now(), charged
		if !m.Wait || f.hasNews(m) {
			f.unpark(a)
		}
	case *Peek:
		charged(f.answerPeek(m.ID, m.Epoch))
	case *GetState:
		charged(f.answerGetState(m))
	case *GetProof:
		f.onGetProof(from, m, charged)
	case *Submit:
		f.onSubmit(a, m, charged)
	default:
		charged(f.refuse(idOf(m), "message type %#04x is not a request", uint16(m.Tag())))
	}
}

func (f *Follower) maxAccounts() int { return 2*f.cfg.MaxPeers + reservedAccounts }

// admit charges a request to its sender's account, or refuses it. PEEK and GET-PROOF do not make the sender a
// subscriber.
func (f *Follower) admit(from protocols.NodeID, m protocols.WireMessage) (*account, *Refused) {
	s, id := &f.server, idOf(m)
	if f.stopped {
		return nil, f.refuse(id, "this follower has stopped, because its state differs from the certified state")
	}
	a, subscribes := s.byPeer[from], m.Tag() != tagPeek && m.Tag() != tagGetProof
	joins := subscribes && (a == nil || !a.subscribed)
	full := joins && s.subscribers >= f.cfg.MaxPeers || a == nil && len(s.accounts) >= 2*f.cfg.MaxPeers
	if full && (!f.peers.has(from) || len(s.accounts) >= f.maxAccounts()) {
		return nil, f.refuse(id, "the limit of %d peers is reached; use another relay, or add relays", f.cfg.MaxPeers)
	}
	if a == nil {
		if a = (&account{peer: from}); s.byPeer == nil {
			s.byPeer = make(map[protocols.NodeID]*account)
		}
		s.accounts, s.byPeer[from] = append(s.accounts, a), a
	}
	if a.spent >= peerBudget {
		refusal := f.refuse(id, "the limit of %d MiB per second and peer is reached; retry later", peerBudget>>20)
		refusal.Retry = true
		return nil, refusal
	}
	a.spent += max(requestCost, m.Msgsize())
	if joins {
		s.subscribers++
	}
	if subscribes {
		a.subscribed, a.seen = true, f.env.Now()
	}
	return a, nil
}

func (f *Follower) refuse(id uint64, format string, args ...any) *Refused {
	const maxReason = 512
	f.status.Refused++
	reason := fmt.Appendf(nil, format, args...)
	return &Refused{ID: id, Reason: reason[:min(len(reason), maxReason)]}
}

// latest returns the certificate of the state, or nil at genesis and while the links that prove it are missing.
func (f *Follower) latest() *smr.Certificate {
	if len(f.at.Signers) == 0 || f.at.Epoch > f.epoch() {
		return nil
	}
	return f.at
}

func (f *Follower) answerPeek(id, peerEpoch uint64) protocols.WireMessage {
	if peerEpoch < f.epoch() {
		return f.linksFrom(id, peerEpoch)
	}
	return &Head{
		ID: id, Latest: f.latest(), HasState: f.servesStates(), Barred: f.peers.barred, ContactAgeMS: f.contactAgeMS(),
	}
}

func (f *Follower) hasNews(m *Pull) bool { return m.After < f.at.Applied || m.Epoch < f.epoch() }

func replyLimit(asked uint32) int { return int(min(max(asked, minReplyBytes), maxReplyBytes)) }

func (f *Follower) answerPull(m *Pull) protocols.WireMessage {
	until := min(cmp.Or(m.Until, f.at.Applied), f.at.Applied)
	pieces, end := f.store.read(m.After, until, replyLimit(m.Limit))
	switch {
	case m.Epoch < f.epoch() || len(pieces) == 0 && end < until:
		return f.answerPeek(m.ID, m.Epoch)
	case end < until:
		return &Blocks{ID: m.ID, Pieces: pieces, Latest: f.latest(), ContactAgeMS: f.contactAgeMS()}
	}
	return &Blocks{ID: m.ID, Pieces: pieces, ContactAgeMS: f.contactAgeMS()}
}

// unpark answers a peer's waiting PULL, if it has one.
func (f *Follower) unpark(a *account) {
	if m, reply := a.parked, a.reply; m != nil {
		a.parked, a.reply = nil, nil
		reply(f.answerPull(m))
	}
}

func (f *Follower) answerParked() {
	if !f.server.news {
		return
	}
	f.server.news = false
	for _, a := range f.server.accounts {
		if a.parked != nil && f.hasNews(a.parked) {
			f.unpark(a)
		}
	}
}

// tickServer ends long waits, refills the budgets and evicts idle peers.
func (f *Follower) tickServer() {
	s := &f.server
	for _, a := range s.accounts {
		if f.since(a.parkedAt) > maxPark-tick {
			f.unpark(a)
		}
		a.spent = max(a.spent-peerBudget, 0)
		if a.subscribed && a.submitted == 0 && f.since(a.seen) > subscriptionIdleTimeout {
			a.subscribed = false
			s.subscribers--
		}
		if !a.subscribed {
			delete(s.byPeer, a.peer)
		}
	}
	s.accounts = slices.DeleteFunc(s.accounts, func(a *account) bool { return !a.subscribed })
	if f.since(s.snapshot.read) > snapshotIdleTimeout {
		s.snapshot.release()
	}
}
