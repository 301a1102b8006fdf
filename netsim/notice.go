// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// noticePeriod is the minimum interval between two notices of the same kind about the same peer.
const noticePeriod = int64(time.Second)

// maxNotices bounds the entries of a noticeTable. Further peers cause no notices, but their drops are still counted.
const maxNotices = 1 << 12

// noticeTable rate-limits the notices of one incarnation of a process. byKey and list hold the same entries.
type noticeTable struct {
	byKey        map[noticeKey]*noticeState
	list         []*noticeState
	pendingCount int // entries with a scheduled evNotice
}

type noticeKey struct {
	endpoint int32
	peer     protocols.NodeID
	kind     protocols.NoticeKind
}

type noticeState struct {
	noticeKey
	notBefore int64  // earliest time of the next notice
	count     uint64 // occurrences since the last notice
	pending   bool   // an evNotice is scheduled
	index     uint32 // position in noticeTable.list
}

// notify sends the node at an endpoint a notice about a peer, at most once per noticePeriod.
func (s *Sim) notify(ep int32, peer protocols.NodeID, kind protocols.NoticeKind) {
	s.notifyWithCount(ep, peer, kind, 1)
}

func (s *Sim) notifyWithCount(ep int32, peer protocols.NodeID, kind protocols.NoticeKind, n uint64) {
	p := s.endpoints[ep].proc
	if p.down {
		return
	}
	k := noticeKey{ep, peer, kind}
	st := p.notices.byKey[k]
	if st == nil {
		if len(p.notices.list) >= maxNotices {
			return
		}
		if p.notices.byKey == nil {
			p.notices.byKey = make(map[noticeKey]*noticeState)
		}
		st = &noticeState{noticeKey: k, index: uint32(len(p.notices.list))}
		p.notices.byKey[k] = st
		p.notices.list = append(p.notices.list, st)
	}
	st.count += n
	now := s.now
	if s.current.active {
		now = max(now, s.current.start)
	}
	now = s.lossNoticeTime(p.host, now)
	if now >= st.notBefore && !st.pending {
		s.deliverNotice(p, st, now)
		return
	}
	if !st.pending {
		st.pending = true
		p.notices.pendingCount++
		s.push(p.host, event{
			at: st.notBefore, key: s.tieKey(p.id, 0, saltNotice, st.notBefore, st.index), src: p.id,
			dst: int32(p.incarnation), kind: evNotice, ref: st.index,
		})
	}
}

// onNotice delivers a notice that the rate limit has delayed.
func (s *Sim) onNotice(e *event) {
	p := s.procs[e.src]
	if uint32(e.dst) != p.incarnation || p.down {
		return
	}
	st := p.notices.list[e.ref]
	st.pending = false
	p.notices.pendingCount--
	s.deliverNotice(p, st, s.now)
}

func (s *Sim) deliverNotice(p *proc, st *noticeState, now int64) {
	ref, lo := s.slabs.localMessages.take()
	*lo = localMessage{
		msg: &protocols.Notice{Kind: st.kind, Peer: st.peer, Count: st.count}, fromLane: -1, endpoint: st.endpoint,
		incarnation: p.incarnation,
	}
	st.count, st.notBefore = 0, now+noticePeriod
	l := p.lanes[0]
	l.inbox.insert(inboxItem{
		readyAt: now, key: s.tieKey(st.endpoint, int32(st.peer), saltNotice+uint64(st.kind), now, 0), kind: itemLocal,
		endpoint: st.endpoint, src: -1, ref: ref,
	})
	s.scheduleWake(l, max(now, l.busyUntil, s.now))
}

// reportLossToReceiver notifies the receiver of a lost message. With Sim.trackInFlight, the notice is deferred until
// the next message from the same sender arrives.
func (s *Sim) reportLossToReceiver(src, dst int32) {
	if s.trackInFlight {
		s.inFlight.unreportedLosses[packPair(src, dst)]++
		return
	}
	s.notify(dst, s.endpoints[src].id, protocols.Lost)
}
