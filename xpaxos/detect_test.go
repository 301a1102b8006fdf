// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/test/cluster"
)

// Fault detection.

// trial is a cluster with fault detection in which replica 0 lies, and what the others say of it.
type trial struct {
	*world
	found []*Accusation
}

// try plays a cluster with real keys, in which the hooks of correct replicas gather accusations.
func try(t testing.TB, s setup, faults ...netsim.Fault) *trial {
	t.Helper()
	r := new(trial)
	options := map[string]int64{"detect": 1, "checkpoint": 128} // so that logs are whole
	for name, v := range s.Options {
		options[name] = v
	}
	taps := s.Taps
	s.Options, s.Taps = options, actors{}
	s.Config = func(c *netsim.Config) { c.RealCrypto = true }
	for i := range protocols.NodeID(2*max(s.F, 1) + 1) {
		if s.Liars[i] != nil {
			continue
		}
		tap, _ := taps[i].(liar)
		tap.hook = func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if a, ok := m.(*Accusation); ok && !slices.Contains(r.found, a) {
				r.found = append(r.found, a)
			}
			return m
		}
		s.Taps[i] = tap
	}
	r.world = play(t, s, faults...)
	return r
}

// stranger is somebody outside of a cluster, who can check signatures and no more. It remembers
// what it has checked.
type stranger struct {
	protocols.Auth
	ring   *auth.Ring
	n      int
	groups *Groups
	good   map[string]bool
}

func (r *trial) stranger() *stranger {
	secret := binary.LittleEndian.AppendUint64(nil, r.Seed+1) // as the simulator derives it
	ring := auth.NewReal(cluster.ID, secret)
	return &stranger{auth.New(ring.Keys(1<<30), "", nil), ring, r.N, groupsOf(r.F), make(map[string]bool)}
}

func (s *stranger) check(p *protocols.Part) bool {
	key := fmt.Sprint(p.Signer, p.Path, p.Type, p.Digest, p.Proof)
	good, known := s.good[key]
	if !known {
		good = s.VerifyPart(p, 0, s.n)
		s.good[key] = good
	}
	return good
}

func (s *stranger) believes(a *Accusation) bool { return a.Verify(s, "", s.check, s.groups) == nil }

// convicts requires that all correct replicas accuse replica 0 of one thing, and nobody of
// anything else, and that a stranger believes them.
func (r *trial) convicts(t testing.TB, kind uint8, view uint64) *Accusation {
	t.Helper()
	require.NotEmpty(t, r.found)
	s := r.stranger()
	for _, a := range r.found {
		require.Equal(t, accusationKey{0, kind, view}, accusationKey{a.Accused, a.Kind, a.View}, "%s", AccusationName(a.Kind))
		require.NoError(t, a.Verify(s, "", s.check, s.groups))
	}
	for i := range protocols.NodeID(r.N) {
		if r.Liars[i] == nil {
			require.Equal(t, map[accusationKey]bool{{0, kind, view}: true}, r.replica(i).charges, "s%d", i)
		}
	}
	return r.found[0]
}

// whim ends the view.
func whim(_ protocols.Env, x protocols.Node) { of(x).suspect("a lie", protocols.Nobody) }

// lapse lets a replica change its own logs and end the view. What it then says and signs is of one
// piece.
func lapse(at time.Duration, change func(auth protocols.Auth, x *Replica)) act {
	return act{at, func(env protocols.Env, n protocols.Node) {
		change(env.Auth(), of(n))
		whim(env, n)
	}}
}

// lose removes from both logs what is above a slot.
func lose(above uint64) func(protocols.Auth, *Replica) {
	return func(_ protocols.Auth, x *Replica) {
		for _, s := range x.log {
			if s.seq > above {
				s.entry, s.proposed = nil, false
			}
		}
	}
}

// displace puts an empty batch into a slot of the prepare log, which the primary can sign, and hides
// the commit log.
func displace(seq uint64) func(protocols.Auth, *Replica) {
	return func(auth protocols.Auth, x *Replica) {
		for _, s := range x.log {
			s.entry = nil
		}
		s := x.at(seq)
		s.digest = protocols.Digest{}
		s.proposal = auth.Sign(TagPrepare, proposed(auth, s.view, seq, s.digest))
	}
}

// The published example with fault detection. It begins as TestPublishedExample does, but what was only
// prepared is in view 1, too, so that r3 comes last and s1 has nothing to take back. When s0
// hides r3 in the next change, the commit log of s2 proves it.
func TestPublishedExampleWithDetection(t *testing.T) {
	w := try(t, setup{
		Options: map[string]int64{"batch_max": 1, "resend": int64(time.Minute)},
		Plan:    []shift{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: detection + 3*delta, Ops: 1}},
		Liars:   actors{0: liar{acts: []act{lapse(detection+5*delta, lose(3))}}},
	}, cut(3*hop+hop/2, detection+3*delta, nodes{1}))
	w.Run(t, 10*hop)
	require.Equal(t, []string{"0/1", "1/1", "2/1"}, w.orders[1])
	w.Run(t, detection+3*delta-20*hop)
	require.EqualValues(t, 3, w.replica(2).resumed, "what view 1 begins with")
	w.Run(t, delta+20*hop)
	order := []string{"0/1", "1/1", "2/1", "3/1"}
	require.Equal(t, order, w.orders[2])
	require.Empty(t, w.found)
	// The oracle knows no replica that begins to lie: s0 was correct while s1 was away.
	w.World.Finish(t, time.Minute)
	w.Run(t, 5*delta)
	require.Contains(t, w.begun, uint64(2))
	require.Equal(t, order, w.orders[1])
	require.Equal(t, order, w.orders[2])
	require.Zero(t, w.undone)
	a := w.convicts(t, StateLoss, 2)
	require.EqualValues(t, 4, a.Seq)
	require.EqualValues(t, 2, a.Changes[1].Replica)
}

// The primary loses both logs and does not say so.
func TestLostLogs(t *testing.T) {
	w := try(t, setup{Clients: 2, PerClient: 50, Liars: actors{0: liar{acts: []act{{100 * hop, func(env protocols.Env, x protocols.Node) {
		r := x.(*Replica)
		*r = *NewReplica(r.cfg)
		r.Start(env, protocols.Boot{})
		whim(env, x)
	}}}}}})
	w.finish(t, time.Minute)
	w.convicts(t, StateLoss, 1)
}

// A prepare log counts more than commit logs of earlier views. So that nobody invents one, it comes
// with the word of all who were active in its view: view 1 never began, and s0, its primary,
// displaces nothing with it.
func TestInventedPrepareLog(t *testing.T) {
	for confirms := range 3 {
		w := try(t, setup{Clients: 2, PerClient: 50, Options: map[string]int64{"batch_max": 1}, Liars: actors{0: liar{acts: []act{
			{20 * hop, whim},
			lapse(21*hop, func(auth protocols.Auth, x *Replica) {
				c := Confirm{View: 1}
				c.Signature = auth.Sign(TagConfirm, c.digest(auth))
				x.pre, x.origins = 1, []Origin{{View: 1, Confirms: slices.Repeat([]Confirm{c}, confirms)}}
				for _, s := range x.log {
					s.view = 1
					displace(s.seq)(auth, x)
				}
			}),
		}}}})
		w.finish(t, time.Minute)
		require.NotContains(t, w.begun, uint64(1))
		require.Contains(t, w.begun, uint64(2))
	}
}

// The primary of a view that everybody has confirmed keeps NEW-VIEW to itself, and shows a prepare log
// that displaces what was answered before. Whoever has confirmed the view knows what it would have begun
// with, though it never began, and whether or not the primary has signed what it displaces.
func TestForkOfAViewThatNeverBegan(t *testing.T) {
	silent := func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if m.Tag() == TagNewView || m.Tag() == TagAccusation {
			return nil
		}
		return m
	}
	for _, faults := range [][]netsim.Fault{nil, {crash(26*hop, 2*hop, 2)}} {
		w := try(t, setup{Clients: 2, PerClient: 30, Options: map[string]int64{"batch_max": 1}, Liars: actors{0: liar{
			hook: silent, acts: []act{{20 * hop, whim}, lapse(34*hop+hop/2, displace(2))},
		}}}, faults...)
		w.World.Finish(t, time.Minute) // s0 may as well begin to lie after s2 is back
		require.EqualValues(t, 2, w.convicts(t, ForkII, 2).Seq)
		require.NotContains(t, w.begun, uint64(1))
	}
	w := try(t, setup{
		Clients: 2, PerClient: 100, Options: map[string]int64{"batch_max": 1},
		Liars: actors{0: liar{hook: silent, acts: []act{{10 * hop, whim}, {12*hop + hop/2, whim}, lapse(104*hop+hop/2, displace(9))}}},
		Taps:  actors{1: liar{acts: []act{{100 * hop, whim}}}},
	})
	w.Run(t, 100*hop-1)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.EqualValues(t, 2, w.replica(1).at(9).entry.View)
	w.finish(t, time.Minute)
	require.EqualValues(t, 9, w.convicts(t, ForkII, 4).Seq)
}

// However many views come to nothing, a replica can still show what its prepare log rests on.
func TestOriginOfTheOwnLogStays(t *testing.T) {
	x := &Replica{pre: 3}
	for view := uint64(2); view < 200; view++ {
		x.remember(&Origin{View: view})
	}
	x.began(3, []Confirm{{View: 3}})
	require.Len(t, x.origins, maxOrigins)
	require.Equal(t, []Confirm{{View: 3}}, x.origins[x.origin(3)].Confirms)
	require.NotEqual(t, -1, x.origin(199))
}

// A primary shows a proposal that nobody has the batch of, or one far up: that stops no view.
func TestProposalOfNothing(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for _, above := range testenv.Sample([]uint64{1, 100, 10_000}, 2) {
			w := try(t, setup{F: f, Clients: 2, PerClient: 30, Liars: actors{0: liar{acts: []act{lapse(20*hop, func(auth protocols.Auth, x *Replica) {
				s := x.open(x.prepared + above)
				s.proposed, s.view, s.digest = true, x.view, protocols.Digest{7}
				s.proposal = auth.Sign(TagPrepare, proposed(auth, s.view, s.seq, s.digest))
			})}}}})
			w.finish(t, time.Minute)
			require.Less(t, len(w.replica(1).log), 100)
		}
	}
}

// guilty are runs in which replica 0 commits a fault of each kind.
var guilty = map[uint8]func(t testing.TB) (*stranger, *Accusation){
	StateLoss: func(t testing.TB) (*stranger, *Accusation) {
		w := try(t, setup{Clients: 2, PerClient: 10, Liars: actors{0: liar{acts: []act{lapse(20*hop, lose(0))}}}})
		w.finish(t, time.Minute)
		return w.stranger(), w.convicts(t, StateLoss, 1)
	},
	ForkI: func(t testing.TB) (*stranger, *Accusation) {
		w := try(t, setup{Clients: 2, PerClient: 10, Liars: actors{0: liar{acts: []act{lapse(20*hop, displace(2))}}}})
		w.finish(t, time.Minute)
		a := w.convicts(t, ForkI, 1)
		require.EqualValues(t, 2, a.Seq)
		return w.stranger(), a
	},
	// View 1 ends as soon as its primary has sent NEW-VIEW, after SUSPECT, VIEW-CHANGE, VC-FINAL and
	// VC-CONFIRM, and nobody commits in it. Only who was there knows what it began with.
	ForkII: func(t testing.TB) (*stranger, *Accusation) {
		w := try(t, setup{F: 2, Clients: 2, PerClient: 10, Options: map[string]int64{"batch_max": 1}, Liars: actors{0: liar{
			acts: []act{{20 * hop, whim}, lapse(24*hop+hop/2, displace(2))},
		}}})
		w.finish(t, time.Minute)
		a := w.convicts(t, ForkII, 2)
		require.EqualValues(t, 2, a.Seq)
		require.NotZero(t, w.sent("FORK-II-QUERY"))
		return w.stranger(), a
	},
	Equivocation: func(t testing.TB) (*stranger, *Accusation) {
		w := try(t, setup{Clients: 2, PerClient: 10, Liars: actors{0: liar{
			hook: func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if v, ok := m.(*ViewChange); ok && v.View == 2 && to == 2 {
					other := *v
					other.Log = nil
					return resigned(env, &other)
				}
				return m
			},
			acts: []act{{20 * hop, whim}, {30 * hop, whim}},
		}}})
		w.finish(t, time.Minute)
		return w.stranger(), w.convicts(t, Equivocation, 2)
	},
}

// Each kind of accusation convinces a stranger. An altered one does not, or still accuses the same
// replica: nobody can be framed.
func TestAccusations(t *testing.T) {
	for kind, run := range guilty {
		t.Run(AccusationName(kind), func(t *testing.T) {
			s, a := run(t)
			proof := encode(a)
			copied := func() *Accusation {
				c := new(Accusation)
				_, err := c.UnmarshalMsg(slices.Clone(proof))
				require.NoError(t, err)
				require.True(t, s.believes(c))
				return c
			}
			alterations := map[string]func(*Accusation){
				"another replica":                func(a *Accusation) { a.Accused = 1 },
				"another view":                   func(a *Accusation) { a.View++ },
				"no VIEW-CHANGE":                 func(a *Accusation) { a.Changes = nil },
				"another signature":              func(a *Accusation) { a.Changes[0].Signature[7] ^= 1 },
				"something that was not signed":  func(a *Accusation) { a.Changes[0].Forgot = true },
				"a slot where there is no fault": func(a *Accusation) { a.Seq = 1000 },
				"one VIEW-CHANGE twice":          func(a *Accusation) { a.Changes = []ViewChange{a.Changes[0], a.Changes[0]} },
				"the other way round":            func(a *Accusation) { slices.Reverse(a.Changes); a.Accused = a.Changes[0].Replica },
			}
			switch kind {
			case Equivocation: // it is about no slot, and about one replica
				delete(alterations, "a slot where there is no fault")
				delete(alterations, "the other way round")
			case ForkII: // it has one VIEW-CHANGE, and what its view began with
				delete(alterations, "one VIEW-CHANGE twice")
				delete(alterations, "the other way round")
				alterations["a VC-CONFIRM less"] = func(a *Accusation) { a.Confirms = a.Confirms[1:] }
				alterations["a VC-FINAL less"] = func(a *Accusation) { a.Finals = a.Finals[1:] }
				alterations["one VC-FINAL twice"] = func(a *Accusation) { a.Finals[1] = a.Finals[0] }
				alterations["less in a VC-FINAL"] = func(a *Accusation) { a.Finals[0].Set = a.Finals[0].Set[1:] }
			}
			for why, alter := range alterations {
				c := copied()
				alter(c)
				require.False(t, s.believes(c), why)
			}
			for _, other := range []uint8{StateLoss, ForkI, ForkII, Equivocation} {
				c := copied()
				c.Kind = other
				require.Equal(t, other == kind, s.believes(c), AccusationName(other))
			}
			for i := 0; i < len(proof); i += 1 + len(proof)/testenv.Size(50, 500) {
				b := slices.Clone(proof)
				b[i] ^= 1 << (i % 8)
				frames(t, s, b)
			}
		})
	}
}

// frames fails if an encoded accusation convinces a stranger that somebody else than replica 0 is
// faulty.
func frames(t testing.TB, s *stranger, b []byte) {
	a := new(Accusation)
	if _, err := a.UnmarshalMsg(b); err == nil && s.believes(a) {
		require.Zero(t, a.Accused)
	}
}

// Whatever an accusation is made of, nobody but the faulty replica is found guilty.
func FuzzAccusation(f *testing.F) {
	ring := auth.NewReal(cluster.ID, []byte("a secret of thirty-two characters"))
	s := &stranger{auth.New(ring.Keys(1<<30), "", nil), ring, 3, groupsOf(1), make(map[string]bool)}
	zero, one := auth.New(ring.Keys(0), "", nil), auth.New(ring.Keys(1), "", nil)
	batch := protocols.Digest{1}
	proposal := zero.Sign(TagPrepare, proposed(s, 0, 1, batch))
	hides, forgot, shows := ViewChange{View: 1}, ViewChange{View: 1, Forgot: true}, ViewChange{
		View: 1, Replica: 1, Prepares: []Chosen{{Seq: 1, Digest: batch, Signature: proposal}},
		Log: []Entry{{Seq: 1, Digest: batch, Signers: nodes{0, 1}, Signatures: [][]byte{proposal, one.Sign(TagCommit, voted(s, 0, 1, batch, protocols.Digest{}))}}},
	}
	hides.Signature, forgot.Signature, shows.Signature = zero.Sign(TagViewChange, hides.digest(s)), zero.Sign(TagViewChange, forgot.digest(s)), one.Sign(TagViewChange, shows.digest(s))
	for _, a := range []*Accusation{{Kind: StateLoss, View: 1, Seq: 1, Changes: []ViewChange{hides, shows}}, {Kind: Equivocation, View: 1, Changes: []ViewChange{hides, forgot}}} {
		require.True(f, s.believes(a))
		f.Add(encode(a))
	}
	f.Fuzz(func(t *testing.T, b []byte) { frames(t, s, b) })
}

// A liar cannot invent what a correct replica has signed.
func TestForgedAccusation(t *testing.T) {
	s, a := guilty[StateLoss](t)
	victim := a.Changes[1]
	require.NotZero(t, victim.Replica)
	own := auth.New(s.ring.Keys(0), "", nil)
	e := Entry{Seq: 1000, Digest: protocols.Digest{1}, Signers: []protocols.NodeID{0, 1}, Signatures: [][]byte{
		own.Sign(TagPrepare, proposed(own, 0, 1000, protocols.Digest{1})), own.Sign(TagCommit, voted(own, 0, 1000, protocols.Digest{1}, protocols.Digest{})),
	}}
	lie := ViewChange{View: victim.View, Log: []Entry{e}}
	lie.Signature = own.Sign(TagViewChange, lie.digest(own))
	require.Equal(t, StateLoss, contradicts(&victim, &e))
	require.ErrorContains(t, (&Accusation{Kind: StateLoss, View: victim.View, Accused: victim.Replica, Seq: 1000, Changes: []ViewChange{victim, lie}}).Verify(s, "", s.check, s.groups),
		"invalid signature in VIEW-CHANGE 1")
}

// The conditions under which the prepare log of a replica contradicts a commit log with its
// signature in it.
func TestContradictions(t *testing.T) {
	batch := func(i byte) protocols.Digest { return protocols.Digest{i} }
	prepared := func(pre uint64, d protocols.Digest) *ViewChange {
		return &ViewChange{View: 9, Replica: 1, Pre: pre, Prepares: []Chosen{{Seq: 4, Digest: batch(4)}, {Seq: 5, Digest: d}, {Seq: 7, Digest: batch(7)}}}
	}
	committed := func(view, seq uint64) *Entry {
		return &Entry{View: view, Seq: seq, Digest: batch(5), Signers: []protocols.NodeID{0, 1}}
	}
	collected := prepared(3, batch(6))
	collected.Stable.Seq = 5
	for _, c := range []struct {
		why  string
		m    *ViewChange
		e    *Entry
		want uint8
	}{
		{"it has what it signed", prepared(3, batch(5)), committed(3, 5), 0},
		{"it has nothing there", prepared(3, batch(5)), committed(3, 6), StateLoss},
		{"it has nothing so far up", prepared(3, batch(5)), committed(3, 8), StateLoss},
		{"it has nothing there, of an earlier view", prepared(2, batch(5)), committed(3, 6), StateLoss},
		{"another batch of the same view", prepared(3, batch(6)), committed(3, 5), ForkI},
		{"the same batch of an earlier view", prepared(2, batch(5)), committed(3, 5), ForkI},
		{"the same batch of a later view", prepared(4, batch(5)), committed(3, 5), 0},
		{"another batch of a later view", prepared(4, batch(6)), committed(3, 5), ForkII},
		{"nothing in a later view", prepared(4, batch(5)), committed(3, 6), ForkII},
		{"a checkpoint has passed the slot", collected, committed(3, 5), 0},
		{"it is not among the signers", prepared(3, batch(6)), &Entry{View: 3, Seq: 5, Digest: batch(5), Signers: []protocols.NodeID{0, 2}}, 0},
	} {
		require.Equal(t, AccusationName(c.want), AccusationName(contradicts(c.m, c.e)), c.why)
	}

	// In a set everybody is compared with everybody, and is accused of one thing.
	honest := &ViewChange{Replica: 0, Log: []Entry{*committed(3, 5), *committed(3, 6), *committed(3, 8)}}
	proven, suspected := examine(9, []*ViewChange{honest, prepared(3, batch(6))})
	require.Len(t, proven, 2, "the honest one has no prepare log here")
	require.EqualValues(t, 0, proven[0].Accused)
	require.Equal(t, Accusation{Kind: ForkI, View: 9, Accused: 1, Seq: 5, Changes: []ViewChange{*prepared(3, batch(6)), *honest}}, proven[1])
	require.Empty(t, suspected)
	for i := range honest.Log { // it is not among the signers
		honest.Log[i].Signers = nodes{1, 2}
	}
	proven, suspected = examine(9, []*ViewChange{honest, prepared(4, batch(6)), prepared(4, batch(5))})
	require.Len(t, proven, 1)
	require.Equal(t, Equivocation, proven[0].Kind)
	require.Len(t, suspected, 1)
	require.EqualValues(t, 5, suspected[0].Seq)
	honest.Stable.Seq = 6
	_, suspected = examine(9, []*ViewChange{honest, prepared(4, batch(6))})
	require.Len(t, suspected, 1)
	require.EqualValues(t, 8, suspected[0].Seq, "what a checkpoint has passed is no matter")
}

// The observer of the protocol reports who accuses a correct replica, if that is a correct one itself.
func TestWrongAccusationsAreReported(t *testing.T) {
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	o := observers(&protocols.Config{N: 3, F: 1, Options: options}, func(id protocols.NodeID) bool { return id != 2 })[0]
	accuse := func(who, whom protocols.NodeID) []protocols.Violation {
		o.Observe(0, who, &protocols.Event{Kind: protocols.EventProtocol, Note: noteAccuses + AccusationName(ForkI), Peer: whom})
		return o.Finish(0)
	}
	require.Empty(t, accuse(0, 2))
	require.Empty(t, accuse(2, 0))
	found := accuse(0, 1)
	require.Len(t, found, 1)
	require.Equal(t, Accuracy, found[0].Invariant)
}

// Replicas that crash and come back with their disks, and slow links, are no faults to accuse
// anybody of, whatever the view changes, and what checkpoints dropped is not lost. The observer
// of the protocol reports any accusation.
func TestNoBenignReplicaIsAccused(t *testing.T) {
	seeds := testenv.Size(20, 200)
	checkpoints, views := 0, 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 25))
		f := 1 + r.IntN(2)
		all := protocols.Replicas(2*f + 1)
		upTo := func(d time.Duration) time.Duration { return time.Duration(1 + r.Int64N(int64(d))) }
		var faults []netsim.Fault
		for range 1 + r.IntN(8) {
			faults = append(faults, crash(upTo(400*hop), upTo(100*hop), all[r.IntN(len(all))]))
		}
		for range r.IntN(8) {
			x := slow(upTo(30*hop), nodes{all[r.IntN(len(all))]}, nil)
			x.At, x.For = protocols.Time(upTo(400*hop)), upTo(200*hop)
			faults = append(faults, x)
		}
		w := play(t, setup{F: f, Seed: seed, Clients: 2, PerClient: 50, Options: map[string]int64{
			"detect": 1, "checkpoint": 4, "batch_max": 1, "delta": int64(10 * hop), "client_timeout": int64(20 * hop), "request_timeout": int64(20 * hop),
			"view_change_timeout": int64(100 * hop), "resend": int64(10 * hop),
		}}, faults...)
		w.finish(t, time.Hour)
		checkpoints += w.sent("CHKPT")
		views += len(w.begun)
	}
	if testenv.All() {
		require.Greater(t, checkpoints, 10*seeds)
		require.Greater(t, views, seeds)
	}
}

// An active replica that confirms something else ends the view.
func TestConfirmsThatDiffer(t *testing.T) {
	w := try(t, setup{Clients: 2, PerClient: 30, Liars: actors{0: liar{
		hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Confirm); ok {
				lie := *c
				lie.Digest[0] ^= 1
				lie.Signature = env.Auth().Sign(TagConfirm, lie.digest(env.Auth()))
				return &lie
			}
			return m
		},
		acts: []act{{20 * hop, whim}},
	}}})
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects, "replica 2, view 1: VC-CONFIRMs differ")
	require.NotContains(t, w.begun, uint64(1))
	require.Contains(t, w.begun, uint64(2))
	require.Empty(t, w.found)
}
