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

// detectionCluster is a cluster with fault detection in which replica 0 is Byzantine. It collects the accusations that
// the correct replicas send.
type detectionCluster struct {
	*testCluster
	accusations []*Accusation
}

// newDetectionCluster creates a detectionCluster with real cryptography.
func newDetectionCluster(t testing.TB, s setup, faults ...netsim.Fault) *detectionCluster {
	t.Helper()
	r := new(detectionCluster)
	options := map[string]int64{"detect": 1, "checkpoint": 128} // keep the logs unpruned
	for name, v := range s.Options {
		options[name] = v
	}
	taps := s.Taps
	s.Options, s.Taps = options, adversaries{}
	s.Config = func(c *netsim.Config) { c.RealCrypto = true }
	for i := range protocols.NodeID(2*max(s.F, 1) + 1) {
		if s.Liars[i] != nil {
			continue
		}
		tap, _ := taps[i].(scriptedAdversary)
		tap.hook = func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if a, ok := m.(*Accusation); ok && !slices.Contains(r.accusations, a) {
				r.accusations = append(r.accusations, a)
			}
			return m
		}
		s.Taps[i] = tap
	}
	r.testCluster = newTestCluster(t, s, faults...)
	return r
}

// auditor is a party outside the cluster that can only verify signatures. It caches the results.
type auditor struct {
	protocols.Auth
	ring     *auth.Ring
	n        int
	groups   *Groups
	verdicts map[string]bool
}

func (r *detectionCluster) newAuditor() *auditor {
	secret := binary.LittleEndian.AppendUint64(nil, r.Seed+1) // the simulator derives its key secret in the same way
	ring := auth.NewReal(cluster.ID, secret)
	return &auditor{auth.New(ring.Keys(1<<30), "", nil), ring, r.N, groupsOf(r.F), make(map[string]bool)}
}

func (s *auditor) check(p *protocols.Part) bool {
	key := fmt.Sprint(p.Signer, p.Path, p.Type, p.Digest, p.Proof)
	good, known := s.verdicts[key]
	if !known {
		good = s.VerifyPart(p, 0, s.n)
		s.verdicts[key] = good
	}
	return good
}

func (s *auditor) accepts(a *Accusation) bool { return a.Verify(s, "", s.check, s.groups) == nil }

// requireAccusation requires that every correct replica has exactly one accusation, against replica 0 and with the
// given kind and view, and that an auditor accepts it.
func (r *detectionCluster) requireAccusation(t testing.TB, kind uint8, view uint64) *Accusation {
	t.Helper()
	require.NotEmpty(t, r.accusations)
	s := r.newAuditor()
	for _, a := range r.accusations {
		require.Equal(t, accusationKey{0, kind, view}, accusationKey{a.Accused, a.Kind, a.View}, "%s",
			AccusationName(a.Kind))
		require.NoError(t, a.Verify(s, "", s.check, s.groups))
	}
	for i := range protocols.NodeID(r.N) {
		if r.Liars[i] == nil {
			require.Equal(t, map[accusationKey]bool{{0, kind, view}: true}, r.replica(i).detection.accusations, "s%d",
				i)
		}
	}
	return r.accusations[0]
}

// forceViewChange makes a replica suspect its view without cause.
func forceViewChange(_ protocols.Env, x protocols.Node) {
	replicaOf(x).suspect("forced by the test", protocols.Nobody)
}

// corruptAt returns an action in which a replica alters its own logs and ends the view. All messages that it then signs
// are consistent with the altered logs.
func corruptAt(at time.Duration, change func(auth protocols.Auth, x *Replica)) action {
	return action{at, func(env protocols.Env, n protocols.Node) {
		change(env.Auth(), replicaOf(n))
		forceViewChange(env, n)
	}}
}

// dropSlotsAbove removes the slots above the given one from the prepare and commit logs.
func dropSlotsAbove(above uint64) func(protocols.Auth, *Replica) {
	return func(_ protocols.Auth, x *Replica) {
		for _, s := range x.log.slots {
			if s.seq > above {
				s.entry, s.proposed = nil, false
			}
		}
	}
}

// forkSlot puts an empty batch, signed by the primary, into a slot of the prepare log, and hides the commit log.
func forkSlot(seq uint64) func(protocols.Auth, *Replica) {
	return func(auth protocols.Auth, x *Replica) {
		for _, s := range x.log.slots {
			s.entry = nil
		}
		s := x.log.slotAt(seq)
		s.digest = protocols.Digest{}
		s.primarySig = auth.Sign(TagPrepare, prepareDigest(auth, s.view, seq, s.digest))
	}
}

// The paper's example with fault detection. It starts like TestPublishedExample, but view 1 also selects the requests
// that were only prepared, so r3 comes last and s1 rolls nothing back. When s0 hides r3 in the next view change, the
// commit log of s2 proves the state loss.
func TestPublishedExampleWithDetection(t *testing.T) {
	w := newDetectionCluster(t, setup{
		Options: map[string]int64{"batch_max": 1, "resend": int64(time.Minute)},
		Plan:    []clientPlan{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: detectionTime + 3*delta, Ops: 1}},
		Liars: adversaries{
			0: scriptedAdversary{actions: []action{corruptAt(detectionTime+5*delta, dropSlotsAbove(3))}},
		},
	}, partition(3*hop+hop/2, detectionTime+3*delta, nodes{1}))
	w.Run(t, 10*hop)
	require.Equal(t, []string{"0/1", "1/1", "2/1"}, w.executionOrders[1])
	w.Run(t, detectionTime+3*delta-20*hop)
	require.EqualValues(t, 3, w.replica(2).log.initialLogEnd, "length of the initial log of view 1")
	w.Run(t, delta+20*hop)
	order := []string{"0/1", "1/1", "2/1", "3/1"}
	require.Equal(t, order, w.executionOrders[2])
	require.Empty(t, w.accusations)
	// Skip the anarchy check. The oracle treats s0 as Byzantine throughout, but s0 was correct during the partition.
	w.World.Finish(t, time.Minute)
	w.Run(t, 5*delta)
	require.Contains(t, w.viewStartedAt, uint64(2))
	require.Equal(t, order, w.executionOrders[1])
	require.Equal(t, order, w.executionOrders[2])
	require.Zero(t, w.rolledBackRequests)
	a := w.requireAccusation(t, StateLoss, 2)
	require.EqualValues(t, 4, a.Seq)
	require.EqualValues(t, 2, a.Changes[1].Replica)
}

// The primary loses both logs and conceals the loss.
func TestConcealedStateLossIsDetected(t *testing.T) {
	w := newDetectionCluster(t, setup{Clients: 2, PerClient: 50, Liars: adversaries{0: scriptedAdversary{actions: []action{{100 * hop, func(env protocols.Env, x protocols.Node) {
		r := x.(*Replica)
		*r = *NewReplica(r.cfg)
		r.Start(env, protocols.Boot{})
		forceViewChange(env, x)
	}}}}}})
	w.finish(t, time.Minute)
	w.requireAccusation(t, StateLoss, 1)
}

// A prepare log overrides the commit logs of earlier views, so it must carry the VC-CONFIRMs of all active replicas of
// its view. Here view 1 never started, and its primary s0 cannot replace commits with an invented log.
func TestUnconfirmedPrepareLogIsIgnored(t *testing.T) {
	for confirms := range 3 {
		w := newDetectionCluster(t, setup{Clients: 2, PerClient: 50, Options: map[string]int64{"batch_max": 1}, Liars: adversaries{0: scriptedAdversary{actions: []action{
			{20 * hop, forceViewChange},
			corruptAt(21*hop, func(auth protocols.Auth, x *Replica) {
				c := Confirm{View: 1}
				c.Signature = auth.Sign(TagConfirm, c.digest(auth))
				x.log.prepareView, x.detection.viewOrigins = 1, []Origin{{View: 1, Confirms: slices.Repeat([]Confirm{c}, confirms)}}
				for _, s := range x.log.slots {
					s.view = 1
					forkSlot(s.seq)(auth, x)
				}
			}),
		}}}})
		w.finish(t, time.Minute)
		require.NotContains(t, w.viewStartedAt, uint64(1))
		require.Contains(t, w.viewStartedAt, uint64(2))
	}
}

// The primary of a confirmed view withholds NEW-VIEW, and later presents a prepare log that replaces an acknowledged
// request. Every replica that confirmed the view can recompute its initial log and prove the fork, whether or not the
// primary signed the replaced entry.
func TestForkOfAViewThatNeverBegan(t *testing.T) {
	silent := func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if m.Tag() == TagNewView || m.Tag() == TagAccusation {
			return nil
		}
		return m
	}
	for _, faults := range [][]netsim.Fault{nil, {crash(26*hop, 2*hop, 2)}} {
		w := newDetectionCluster(t, setup{Clients: 2, PerClient: 30, Options: map[string]int64{"batch_max": 1}, Liars: adversaries{0: scriptedAdversary{
			hook: silent, actions: []action{{20 * hop, forceViewChange}, corruptAt(34*hop+hop/2, forkSlot(2))},
		}}}, faults...)
		w.World.Finish(t, time.Minute) // no anarchy check: s0 misbehaves only after s2 has restarted
		require.EqualValues(t, 2, w.requireAccusation(t, ForkII, 2).Seq)
		require.NotContains(t, w.viewStartedAt, uint64(1))
	}
	w := newDetectionCluster(t, setup{
		Clients: 2, PerClient: 100, Options: map[string]int64{"batch_max": 1},
		Liars: adversaries{
			0: scriptedAdversary{hook: silent, actions: []action{{10 * hop, forceViewChange}, {12*hop + hop/2, forceViewChange}, corruptAt(104*hop+hop/2, forkSlot(9))}},
		},
		Taps: adversaries{1: scriptedAdversary{actions: []action{{100 * hop, forceViewChange}}}},
	})
	w.Run(t, 100*hop-1)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.EqualValues(t, 2, w.replica(1).log.slotAt(9).entry.View)
	w.finish(t, time.Minute)
	require.EqualValues(t, 9, w.requireAccusation(t, ForkII, 4).Seq)
}

// However many views fail, a replica keeps the VC-CONFIRMs that justify its prepare log.
func TestOriginOfThePrepareLogIsNeverEvicted(t *testing.T) {
	x := &Replica{log: slotLog{prepareView: 3}}
	for view := uint64(2); view < 200; view++ {
		x.storeViewOrigin(&Origin{View: view})
	}
	x.detection.setConfirms(3, []Confirm{{View: 3}})
	require.Len(t, x.detection.viewOrigins, maxViewOrigins)
	require.Equal(t, []Confirm{{View: 3}}, x.detection.viewOrigins[x.detection.originIndex(3)].Confirms)
	require.NotEqual(t, -1, x.detection.originIndex(199))
}

// The primary's prepare log has a proposal whose batch no replica holds, in the next slot or far beyond it.
func TestProposalWithoutABatchDoesNotBlockViewChange(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for _, above := range testenv.Sample([]uint64{1, 100, 10_000}, 2) {
			w := newDetectionCluster(t, setup{F: f, Clients: 2, PerClient: 30, Liars: adversaries{0: scriptedAdversary{actions: []action{corruptAt(20*hop, func(auth protocols.Auth, x *Replica) {
				s := x.log.extendTo(x.log.lastPrepared + above)
				s.proposed, s.view, s.digest = true, x.view, protocols.Digest{7}
				s.primarySig = auth.Sign(TagPrepare, prepareDigest(auth, s.view, s.seq, s.digest))
			})}}}})
			w.finish(t, time.Minute)
			require.Less(t, len(w.replica(1).log.slots), 100)
		}
	}
}

// faultScenarios has, for each kind of accusation, a run in which replica 0 commits that fault.
var faultScenarios = map[uint8]func(t testing.TB) (*auditor, *Accusation){
	StateLoss: func(t testing.TB) (*auditor, *Accusation) {
		w := newDetectionCluster(t, setup{
			Clients: 2, PerClient: 10,
			Liars: adversaries{0: scriptedAdversary{actions: []action{corruptAt(20*hop, dropSlotsAbove(0))}}},
		})
		w.finish(t, time.Minute)
		return w.newAuditor(), w.requireAccusation(t, StateLoss, 1)
	},
	ForkI: func(t testing.TB) (*auditor, *Accusation) {
		w := newDetectionCluster(t, setup{
			Clients: 2, PerClient: 10, Liars: adversaries{
				0: scriptedAdversary{actions: []action{corruptAt(20*hop, forkSlot(2))}},
			},
		})
		w.finish(t, time.Minute)
		a := w.requireAccusation(t, ForkI, 1)
		require.EqualValues(t, 2, a.Seq)
		return w.newAuditor(), a
	},
	// View 1 ends right after its primary has sent NEW-VIEW (four message delays after the SUSPECT), so it commits
	// nothing. Only its active replicas can recompute its initial log.
	ForkII: func(t testing.TB) (*auditor, *Accusation) {
		w := newDetectionCluster(t, setup{F: 2, Clients: 2, PerClient: 10, Options: map[string]int64{"batch_max": 1}, Liars: adversaries{0: scriptedAdversary{
			actions: []action{{20 * hop, forceViewChange}, corruptAt(24*hop+hop/2, forkSlot(2))},
		}}})
		w.finish(t, time.Minute)
		a := w.requireAccusation(t, ForkII, 2)
		require.EqualValues(t, 2, a.Seq)
		require.NotZero(t, w.sentCount("FORK-II-QUERY"))
		return w.newAuditor(), a
	},
	Equivocation: func(t testing.TB) (*auditor, *Accusation) {
		w := newDetectionCluster(t, setup{Clients: 2, PerClient: 10, Liars: adversaries{0: scriptedAdversary{
			hook: func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if v, ok := m.(*ViewChange); ok && v.View == 2 && to == 2 {
					other := *v
					other.Log = nil
					return signAgain(env, &other)
				}
				return m
			},
			actions: []action{{20 * hop, forceViewChange}, {30 * hop, forceViewChange}},
		}}})
		w.finish(t, time.Minute)
		return w.newAuditor(), w.requireAccusation(t, Equivocation, 2)
	},
}

// An auditor accepts each kind of accusation. An altered accusation is rejected or still accuses the same replica, so
// no replica can be framed.
func TestAccusationsAreTransferableAndUnforgeable(t *testing.T) {
	for kind, run := range faultScenarios {
		t.Run(AccusationName(kind), func(t *testing.T) {
			s, a := run(t)
			proof := encode(a)
			copied := func() *Accusation {
				c := new(Accusation)
				_, err := c.UnmarshalMsg(slices.Clone(proof))
				require.NoError(t, err)
				require.True(t, s.accepts(c))
				return c
			}
			alterations := map[string]func(*Accusation){
				"another replica":                func(a *Accusation) { a.Accused = 1 },
				"another view":                   func(a *Accusation) { a.View++ },
				"no VIEW-CHANGE":                 func(a *Accusation) { a.Changes = nil },
				"another signature":              func(a *Accusation) { a.Changes[0].Signature[7] ^= 1 },
				"altered VIEW-CHANGE":            func(a *Accusation) { a.Changes[0].Forgot = true },
				"a slot where there is no fault": func(a *Accusation) { a.Seq = 1000 },
				"one VIEW-CHANGE twice":          func(a *Accusation) { a.Changes = []ViewChange{a.Changes[0], a.Changes[0]} },
				"swapped VIEW-CHANGEs":           func(a *Accusation) { slices.Reverse(a.Changes); a.Accused = a.Changes[0].Replica },
			}
			switch kind {
			case Equivocation: // names no slot, and both VIEW-CHANGEs have the same sender
				delete(alterations, "a slot where there is no fault")
				delete(alterations, "swapped VIEW-CHANGEs")
			case ForkII: // has one VIEW-CHANGE and the origin of its prepare log
				delete(alterations, "one VIEW-CHANGE twice")
				delete(alterations, "swapped VIEW-CHANGEs")
				alterations["missing VC-CONFIRM"] = func(a *Accusation) { a.Confirms = a.Confirms[1:] }
				alterations["missing VC-FINAL"] = func(a *Accusation) { a.Finals = a.Finals[1:] }
				alterations["one VC-FINAL twice"] = func(a *Accusation) { a.Finals[1] = a.Finals[0] }
				alterations["truncated VC-FINAL"] = func(a *Accusation) { a.Finals[0].Set = a.Finals[0].Set[1:] }
			}
			for why, alter := range alterations {
				c := copied()
				alter(c)
				require.False(t, s.accepts(c), why)
			}
			for _, other := range []uint8{StateLoss, ForkI, ForkII, Equivocation} {
				c := copied()
				c.Kind = other
				require.Equal(t, other == kind, s.accepts(c), AccusationName(other))
			}
			for i := 0; i < len(proof); i += 1 + len(proof)/testenv.Size(50, 500) {
				b := slices.Clone(proof)
				b[i] ^= 1 << (i % 8)
				requireNoFalseAccusation(t, s, b)
			}
		})
	}
}

// requireNoFalseAccusation fails if the auditor accepts an encoded accusation against any replica other than 0.
func requireNoFalseAccusation(t testing.TB, s *auditor, b []byte) {
	a := new(Accusation)
	if _, err := a.UnmarshalMsg(b); err == nil && s.accepts(a) {
		require.Zero(t, a.Accused)
	}
}

// No input yields a valid accusation against a correct replica.
func FuzzAccusation(f *testing.F) {
	ring := auth.NewReal(cluster.ID, []byte("a secret of thirty-two characters"))
	s := &auditor{auth.New(ring.Keys(1<<30), "", nil), ring, 3, groupsOf(1), make(map[string]bool)}
	zero, one := auth.New(ring.Keys(0), "", nil), auth.New(ring.Keys(1), "", nil)
	batch := protocols.Digest{1}
	proposal := zero.Sign(TagPrepare, prepareDigest(s, 0, 1, batch))
	second := ViewChange{View: 1, Prepares: []Chosen{{Seq: 1, Digest: batch, Signature: proposal}}}
	hides, shows := ViewChange{View: 1}, ViewChange{
		View: 1, Replica: 1, Prepares: []Chosen{{Seq: 1, Digest: batch, Signature: proposal}},
		Log: []Entry{{Seq: 1, Digest: batch, Signers: nodes{0, 1}, Signatures: [][]byte{proposal, one.Sign(TagCommit, commitDigest(s, 0, 1, batch, protocols.Digest{}))}}},
	}
	hides.Signature, second.Signature, shows.Signature = zero.Sign(TagViewChange,
		hides.digest(s)), zero.Sign(TagViewChange, second.digest(s)), one.Sign(TagViewChange, shows.digest(s))
	for _, a := range []*Accusation{{Kind: StateLoss, View: 1, Seq: 1, Changes: []ViewChange{hides, shows}}, {Kind: Equivocation, View: 1, Changes: []ViewChange{hides, second}}} {
		require.True(f, s.accepts(a))
		f.Add(encode(a))
	}
	f.Fuzz(func(t *testing.T, b []byte) { requireNoFalseAccusation(t, s, b) })
}

// A Byzantine replica cannot frame a correct replica by forging its signature on a commit log entry.
func TestForgedAccusationIsRejected(t *testing.T) {
	s, a := faultScenarios[StateLoss](t)
	victim := a.Changes[1]
	require.NotZero(t, victim.Replica)
	own := auth.New(s.ring.Keys(0), "", nil)
	e := Entry{Seq: 1000, Digest: protocols.Digest{1}, Signers: []protocols.NodeID{0, 1}, Signatures: [][]byte{
		own.Sign(TagPrepare, prepareDigest(own, 0, 1000, protocols.Digest{1})), own.Sign(TagCommit, commitDigest(own, 0, 1000, protocols.Digest{1}, protocols.Digest{})),
	}}
	altered := ViewChange{View: victim.View, Log: []Entry{e}}
	altered.Signature = own.Sign(TagViewChange, altered.digest(own))
	require.Equal(t, StateLoss, contradictionKind(&victim, &e))
	require.ErrorContains(t, (&Accusation{Kind: StateLoss, View: victim.View, Accused: victim.Replica, Seq: 1000, Changes: []ViewChange{victim, altered}}).Verify(s, "", s.check, s.groups),
		"invalid signature in VIEW-CHANGE 1")
}

// The cases in which a replica's prepare log contradicts a commit log entry.
func TestContradictionClassifiesFaults(t *testing.T) {
	batch := func(i byte) protocols.Digest { return protocols.Digest{i} }
	prepared := func(pre uint64, d protocols.Digest) *ViewChange {
		return &ViewChange{
			View: 9, Replica: 1, Pre: pre,
			Prepares: []Chosen{{Seq: 4, Digest: batch(4)}, {Seq: 5, Digest: d}, {Seq: 7, Digest: batch(7)}},
		}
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
		{"matching entry", prepared(3, batch(5)), committed(3, 5), 0},
		{"missing slot", prepared(3, batch(5)), committed(3, 6), StateLoss},
		{"slot beyond the prepare log", prepared(3, batch(5)), committed(3, 8), StateLoss},
		{"missing slot in an earlier view", prepared(2, batch(5)), committed(3, 6), StateLoss},
		{"another batch of the same view", prepared(3, batch(6)), committed(3, 5), ForkI},
		{"the same batch of an earlier view", prepared(2, batch(5)), committed(3, 5), ForkI},
		{"the same batch of a later view", prepared(4, batch(5)), committed(3, 5), 0},
		{"another batch of a later view", prepared(4, batch(6)), committed(3, 5), ForkII},
		{"missing slot in a later view", prepared(4, batch(5)), committed(3, 6), ForkII},
		{"a checkpoint has passed the slot", collected, committed(3, 5), 0},
		{"sender did not sign the entry", prepared(3, batch(6)), &Entry{View: 3, Seq: 5, Digest: batch(5), Signers: []protocols.NodeID{0, 2}}, 0},
	} {
		require.Equal(t, AccusationName(c.want), AccusationName(contradictionKind(c.m, c.e)), c.why)
	}

	// findFaults compares all pairs of VIEW-CHANGEs, and reports one contradiction per sender.
	honest := &ViewChange{Replica: 0, Log: []Entry{*committed(3, 5), *committed(3, 6), *committed(3, 8)}}
	proven, suspected := findFaults(9, []*ViewChange{honest, prepared(3, batch(6))})
	require.Len(t, proven, 2, "replica 0 is accused too, because it has no prepare log")
	require.EqualValues(t, 0, proven[0].Accused)
	require.Equal(t,
		Accusation{Kind: ForkI, View: 9, Accused: 1, Seq: 5, Changes: []ViewChange{*prepared(3, batch(6)), *honest}},
		proven[1])
	require.Empty(t, suspected)
	for i := range honest.Log { // remove replica 0 from the signers
		honest.Log[i].Signers = nodes{1, 2}
	}
	proven, suspected = findFaults(9, []*ViewChange{honest, prepared(4, batch(6)), prepared(4, batch(5))})
	require.Len(t, proven, 1)
	require.Equal(t, Equivocation, proven[0].Kind)
	require.Len(t, suspected, 1)
	require.EqualValues(t, 5, suspected[0].Seq)
	honest.Stable.Seq = 6
	_, suspected = findFaults(9, []*ViewChange{honest, prepared(4, batch(6))})
	require.Len(t, suspected, 1)
	require.EqualValues(t, 8, suspected[0].Seq, "slots up to a checkpoint are ignored")
}

// The observer reports a violation only if a correct replica accuses another correct replica.
func TestWrongAccusationsAreReported(t *testing.T) {
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	o := observers(&protocols.Config{N: 3, F: 1, Options: options}, func(id protocols.NodeID) bool { return id != 2 })[0]
	accuse := func(who, whom protocols.NodeID) []protocols.Violation {
		o.Observe(0, who, &protocols.Event{
			Kind: protocols.EventProtocol, Note: accusationNotePrefix + AccusationName(ForkI), Peer: whom,
		})
		return o.Finish(0)
	}
	require.Empty(t, accuse(0, 2))
	require.Empty(t, accuse(2, 0))
	found := accuse(0, 1)
	require.Len(t, found, 1)
	require.Equal(t, Accuracy, found[0].Invariant)
}

// Crashes that preserve the disk, slow links, view changes and log pruning never lead to an accusation. The protocol's
// observer would report one as a violation.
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
			x := delayLinks(upTo(30*hop), nodes{all[r.IntN(len(all))]}, nil)
			x.At, x.For = protocols.Time(upTo(400*hop)), upTo(200*hop)
			faults = append(faults, x)
		}
		w := newTestCluster(t, setup{F: f, Seed: seed, Clients: 2, PerClient: 50, Options: map[string]int64{
			"detect": 1, "checkpoint": 4, "batch_max": 1, "delta": int64(10 * hop), "client_timeout": int64(20 * hop), "request_timeout": int64(20 * hop),
			"view_change_timeout": int64(100 * hop), "resend": int64(10 * hop),
		}}, faults...)
		w.finish(t, time.Hour)
		checkpoints += w.sentCount("CHKPT")
		views += len(w.viewStartedAt)
	}
	if testenv.All() {
		require.Greater(t, checkpoints, 10*seeds)
		require.Greater(t, views, seeds)
	}
}

// An active replica sends a VC-CONFIRM with a different digest.
func TestConfirmMismatchEndsTheView(t *testing.T) {
	w := newDetectionCluster(t, setup{Clients: 2, PerClient: 30, Liars: adversaries{0: scriptedAdversary{
		hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Confirm); ok {
				altered := *c
				altered.Digest[0] ^= 1
				altered.Signature = env.Auth().Sign(TagConfirm, altered.digest(env.Auth()))
				return &altered
			}
			return m
		},
		actions: []action{{20 * hop, forceViewChange}},
	}}})
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects, "replica 2, view 1: VC-CONFIRMs differ")
	require.NotContains(t, w.viewStartedAt, uint64(1))
	require.Contains(t, w.viewStartedAt, uint64(2))
	require.Empty(t, w.accusations)
}
