// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Polling intervals of smr.Reader. The reader's timeouts are proportional to its interval. A follower without peers
// runs close to the replicas, so it uses the shorter interval.
const (
	localPollInterval  = 100 * time.Millisecond
	remotePollInterval = 500 * time.Millisecond
)

// reader fetches blocks and states directly from the replicas of one epoch. It addresses each replica by its index
// among the epoch's members.
type reader struct {
	smr.Reader
	env                *readerEnv
	linkRequestBackoff backoff.Timer // paces the requests for later epoch links
}

func (f *Follower) startReader() {
	if f.reader != nil || f.stopped {
		return
	}
	record := f.trail.Record()
	cfg, members := f.cfg.Config(record), record.Group()
	beside := members.Index(f.cfg.Beside)
	if beside < 0 {
		beside = f.env.Rand().IntN(len(members))
	}
	r := &reader{env: &readerEnv{Env: f.trail.Within(f.outerEnv), follower: f, members: members}}
	r.Reader = smr.Reader{
		Config: cfg, Block: uint64(cfg.Options.Int("block")), Beside: protocols.NodeID(beside),
		Every:  localPollInterval,
		Window: f.cfg.Window, Speculative: f.cfg.Speculative, Deliver: f.onReaderBlock,
		Verify: func(c *smr.Certificate) error { return cmp.Or(f.trail.Certified(c, f.env.Auth()), f.admitState(c)) },
	}
	if f.cfg.Peers != nil {
		r.Every = remotePollInterval
	}
	if f.cfg.Machine != nil {
		r.Restore = f.adoptState
	}
	f.reader = r
	if f.stateDiscarded {
		r.StartFromState(r.env)
	} else {
		r.Start(r.env, f.assembledPosition())
	}
}

func (f *Follower) stopReader() {
	if f.reader != nil {
		f.reader.env.state.Release()
		f.reader = nil
	}
}

// onReaderBlock handles a block that the reader has verified. The reader skips blocks only if the follower has no
// Machine.
func (f *Follower) onReaderBlock(c *smr.Certificate, requests []protocols.Request, _ *smr.BlockTree) {
	s := newVerifiedPiece(&Piece{Certificate: *c, Requests: requests}, uint64(len(requests)), nil)
	if s.start > f.receivedPosition() {
		f.nextBlock.discardPartialBlock()
	}
	f.extendBlock(s, &f.status.Pulled)
	f.drainWaitingPieces()
}

func (f *Follower) onReplicaMessage(e *protocols.Envelope, m protocols.Message) {
	if links, ok := m.(*epoch.Links); ok {
		if !f.admitLinks(e.From, links.Links) {
			return
		}
		if err := f.learnLinks(links.Links); err != nil {
			f.reportSuspect(e.From, err)
		}
		return
	}
	r := f.reader
	if r == nil {
		return
	}
	rank := protocols.NodeID(r.env.members.Index(e.From))
	if rank < 0 || e.Path != r.env.Path() {
		return
	}
	f.noteContact(e.From, 0)
	switch m := m.(type) {
	case *smr.Block:
		r.OnBlock(rank, m)
	case *smr.StateChunk:
		r.OnState(rank, m)
	}
}

// tickReader asks a random replica whether there are new epochs. If the follower runs in a replica's process, it also
// asks that local replica. The local replica may have joined in an epoch that the follower has not seen yet.
func (f *Follower) tickReader() {
	if f.reader == nil || !f.cfg.Reconfigurable {
		return
	}
	env, members := f.outerEnv.Sub(epoch.Path), f.reader.env.members
	if now := f.since(0); f.reader.linkRequestBackoff.Ready(now) {
		f.reader.linkRequestBackoff.Pause(now, tickPeriod, maxLinkRequestInterval)
		env.Send(members[f.env.Rand().IntN(len(members))], f.trail.Ask())
	}
	if f.cfg.Beside >= f.trail.Record().Next && f.cfg.Beside.IsReplica() && !f.env.Self().IsClient() {
		env.Send(f.cfg.Beside, f.trail.Ask())
	}
}

// readerEnv is the Env of an smr.Reader. It provides the follower's snapshot storage, and counts the forgeries that the
// reader reports.
type readerEnv struct {
	protocols.Env
	follower *Follower
	members  protocols.Group
	state    *readerState // the latest state; a reader fetches only one state at a time
}

func (e *readerEnv) NewState() protocols.State {
	e.state = &readerState{State: e.follower.newState()}
	if host, ok := e.state.State.(protocols.BackgroundState); ok {
		return backgroundReaderState{host, e.state}
	}
	return e.state
}

func (e *readerEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

func (e *readerEnv) Emit(ev protocols.Event) {
	if ev.Kind == protocols.EventSuspect && ev.Peer >= 0 && int(ev.Peer) < len(e.members) {
		e.follower.countForgery(e.members[ev.Peer])
	}
	e.Env.Emit(ev)
}

// readerState wraps a State to make Release idempotent. Both the reader and stopReader may call Release.
type readerState struct {
	protocols.State
	released bool
}

// backgroundReaderState is a readerState that the host can decode in the background.
type backgroundReaderState struct {
	protocols.BackgroundState
	releaseGuard *readerState
}

func (s backgroundReaderState) Release() { s.releaseGuard.Release() }

func (s *readerState) Release() {
	if s != nil && !s.released {
		s.released = true
		s.State.Release()
	}
}
