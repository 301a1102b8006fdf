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
	// maxPullWait is the longest time that a PULL waits for a block.
	maxPullWait = 2 * tickPeriod
	// peerBytesPerTick is the maximum number of bytes served to one peer per tick. A request counts as at least
	// minRequestCostBytes.
	peerBytesPerTick    = 8 << 20
	minRequestCostBytes = 1 << 10
	// subscriptionIdleTimeout is the idle time after which a peer no longer counts towards Config.MaxPeers.
	subscriptionIdleTimeout = 5 * time.Second
	// reservedAccountCount is the number of extra peerAccount entries for the nodes in Config.Peers, so that leaves
	// cannot lock out relays.
	reservedAccountCount = 256
)

// server holds the state for serving other followers: each peer's resource usage, and the shared snapshot.
type server struct {
	accounts        []*peerAccount // in order of arrival
	accountsByPeer  map[protocols.NodeID]*peerAccount
	subscriberCount int
	hasNewData      bool // a block or an epoch has arrived since the waiting PULLs were last checked
	snapshot        snapshot
}

type peerAccount struct {
	peer          protocols.NodeID
	spentBytes    int // bytes charged to the peer; each tick subtracts peerBytesPerTick
	opsInFlight   int // SUBMITs of the peer that await their result
	subscribed    bool
	lastRequestAt protocols.Time // time of the peer's last request other than PEEK and GET-PROOF

	parkedPull *Pull
	parkedAt   protocols.Time
	reply      func(protocols.WireMessage)
}

// Serve answers a request from another follower. It calls reply exactly once, possibly after Serve has returned. Limits
// apply per sender. If a sender already has a PULL waiting, a second PULL causes the first to be answered at once.
func (f *Follower) Serve(from protocols.NodeID, m protocols.WireMessage, reply func(protocols.WireMessage)) {
	a, refusal := f.admitRequest(from, m)
	if refusal != nil {
		reply(refusal)
		return
	}
	charged := func(m protocols.WireMessage) {
		m = f.limitLinks(from, m)
		a.spentBytes += m.Msgsize()
		reply(m)
	}
	switch m := m.(type) {
	case *Pull:
		f.answerParkedPull(a)
		a.parkedPull, a.parkedAt, a.reply = m, f.env.Now(), charged
		if !m.Wait || f.hasNewDataFor(m) {
			f.answerParkedPull(a)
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

func (f *Follower) maxAccounts() int { return 2*f.cfg.MaxPeers + reservedAccountCount }

// admitRequest charges a request to its sender's byte budget, or returns a refusal if a limit is reached. A peer that
// sends only PEEK and GET-PROOF does not count towards Config.MaxPeers.
func (f *Follower) admitRequest(from protocols.NodeID, m protocols.WireMessage) (*peerAccount, *Refused) {
	s, id := &f.server, idOf(m)
	if f.stopped {
		return nil, f.refuse(id, "this follower has stopped, because its state differs from the certified state")
	}
	a, subscribes := s.accountsByPeer[from], m.Tag() != tagPeek && m.Tag() != tagGetProof
	joins := subscribes && (a == nil || !a.subscribed)
	full := joins && s.subscriberCount >= f.cfg.MaxPeers || a == nil && len(s.accounts) >= 2*f.cfg.MaxPeers
	if full && (!f.peers.has(from) || len(s.accounts) >= f.maxAccounts()) {
		return nil, f.refuse(id, "the limit of %d peers is reached; use another relay, or add relays", f.cfg.MaxPeers)
	}
	if a == nil {
		if a = (&peerAccount{peer: from}); s.accountsByPeer == nil {
			s.accountsByPeer = make(map[protocols.NodeID]*peerAccount)
		}
		s.accounts, s.accountsByPeer[from] = append(s.accounts, a), a
	}
	if a.spentBytes >= peerBytesPerTick {
		refusal := f.refuse(id, "the limit of %d MiB per second and peer is reached; retry later", peerBytesPerTick>>20)
		refusal.Retry = true
		return nil, refusal
	}
	a.spentBytes += max(minRequestCostBytes, m.Msgsize())
	if joins {
		s.subscriberCount++
	}
	if subscribes {
		a.subscribed, a.lastRequestAt = true, f.env.Now()
	}
	return a, nil
}

func (f *Follower) refuse(id uint64, format string, args ...any) *Refused {
	const maxReason = 512
	f.status.Refused++
	reason := fmt.Appendf(nil, format, args...)
	return &Refused{ID: id, Reason: reason[:min(len(reason), maxReason)]}
}

// latestCertificate returns the certificate of the follower's state. It returns nil at genesis, and if the follower
// cannot yet prove the certificate's epoch.
func (f *Follower) latestCertificate() *smr.Certificate {
	if len(f.stateCert.Signers) == 0 || f.stateCert.Epoch > f.epoch() {
		return nil
	}
	return f.stateCert
}

func (f *Follower) answerPeek(id, peerEpoch uint64) protocols.WireMessage {
	if peerEpoch < f.epoch() {
		return f.linksFrom(id, peerEpoch)
	}
	return &Head{
		ID: id, Latest: f.latestCertificate(), HasState: f.servesStates(), Barred: f.peers.barred,
		ContactAgeMS: f.contactAgeMS(),
	}
}

func (f *Follower) hasNewDataFor(m *Pull) bool {
	return m.After < f.stateCert.Applied || m.Epoch < f.epoch()
}

func clampReplyBytes(asked uint32) int { return int(min(max(asked, minReplyBytes), maxReplyBytes)) }

func (f *Follower) answerPull(m *Pull) protocols.WireMessage {
	until := min(cmp.Or(m.Until, f.stateCert.Applied), f.stateCert.Applied)
	pieces, end := f.store.read(m.After, until, clampReplyBytes(m.Limit))
	switch {
	case m.Epoch < f.epoch() || len(pieces) == 0 && end < until:
		return f.answerPeek(m.ID, m.Epoch)
	case end < until:
		return &Blocks{ID: m.ID, Pieces: pieces, Latest: f.latestCertificate(), ContactAgeMS: f.contactAgeMS()}
	}
	return &Blocks{ID: m.ID, Pieces: pieces, ContactAgeMS: f.contactAgeMS()}
}

// answerParkedPull answers a peer's waiting PULL, if it has one.
func (f *Follower) answerParkedPull(a *peerAccount) {
	if m, reply := a.parkedPull, a.reply; m != nil {
		a.parkedPull, a.reply = nil, nil
		reply(f.answerPull(m))
	}
}

func (f *Follower) answerParkedPullsOnNewData() {
	if !f.server.hasNewData {
		return
	}
	f.server.hasNewData = false
	for _, a := range f.server.accounts {
		if a.parkedPull != nil && f.hasNewDataFor(a.parkedPull) {
			f.answerParkedPull(a)
		}
	}
}

// tickServer answers the PULLs that have waited too long, refills the peers' byte budgets, and evicts idle peers.
func (f *Follower) tickServer() {
	s := &f.server
	for _, a := range s.accounts {
		if f.since(a.parkedAt) > maxPullWait-tickPeriod {
			f.answerParkedPull(a)
		}
		a.spentBytes = max(a.spentBytes-peerBytesPerTick, 0)
		if a.subscribed && a.opsInFlight == 0 && f.since(a.lastRequestAt) > subscriptionIdleTimeout {
			a.subscribed = false
			s.subscriberCount--
		}
		if !a.subscribed {
			delete(s.accountsByPeer, a.peer)
		}
	}
	s.accounts = slices.DeleteFunc(s.accounts, func(a *peerAccount) bool { return !a.subscribed })
	if f.since(s.snapshot.lastReadAt) > snapshotIdleTimeout {
		s.snapshot.release()
	}
}
