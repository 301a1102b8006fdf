// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// fixture holds a founding record and the keys of all nodes.
type fixture struct {
	ring     *auth.Ring
	app      protocols.AppScheme
	founding *Record
}

var adminSeed = [32]byte{7}

func newFixture(n, f int) *fixture {
	c := &fixture{ring: auth.NewReal(1, []byte("court")), app: auth.RealApp()}
	c.founding = Founding(protocols.Byzantine, make([]Member, n), f, 1, []protocols.Digest{c.app.Public(adminSeed)})
	return c
}

func (c *fixture) auth(id protocols.NodeID) protocols.Auth {
	return auth.New(c.ring.Keys(id), Path, nil)
}

// approvedChange returns the approved change for a plan, with READY from the given members.
func (c *fixture) approvedChange(t *testing.T, old *Record, p Plan, ready ...protocols.NodeID) *Change {
	h := c.auth(0)
	r, err := p.Apply(old, old.Digest(h))
	require.NoError(t, err)
	out := &Change{Record: *r}
	c.approve(out)
	for _, id := range ready {
		out.Ready = append(out.Ready, c.signReady(&out.Record, id))
	}
	return out
}

func (c *fixture) approve(x *Change) {
	signature := c.app.Sign(adminSeed, ApprovalMessage(x.Record.Digest(c.auth(0))))
	x.Approvals = []Approval{{Signature: signature[:]}}
}

func (c *fixture) signReady(r *Record, id protocols.NodeID) Ready {
	a := c.auth(id)
	v := Ready{Record: r.Digest(a), Member: id, Newest: maxVersion}
	v.Signature = a.Sign(TagReady, v.digest(a))
	return v
}

func replacementPlan(leave, join protocols.NodeID) Plan {
	return Plan{F: -1, Lead: protocols.Nobody, Remove: []protocols.NodeID{leave}, Add: []Member{{ID: join}}}
}

// A change takes effect if it is approved, replaces the current record, and enough of its members are ready. Otherwise
// validateChange returns the reason.
func TestValidateChange(t *testing.T) {
	c := newFixture(4, 1)
	sum := c.founding.Digest(c.auth(0))
	for _, tc := range []struct {
		name   string
		plan   Plan
		ready  []protocols.NodeID
		spoil  func(x *Change)
		refuse string
	}{
		{name: "one member is replaced", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 3}},
		{name: "another record", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 3}, spoil: func(x *Change) { x.Record.Former[0] ^= 1; c.approve(x) }, refuse: "somebody else has changed the members since"},
		{name: "no approvals", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 3}, spoil: func(x *Change) { x.Approvals = nil }, refuse: "0 administrators approve it, and 1 have to"},
		{name: "approved for another record", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 3}, spoil: func(x *Change) { x.Record.Members[0].Address = "elsewhere" }, refuse: "the signature of administrator 0 is not good"},
		{name: "too few are ready", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2}, refuse: "2 of 4 members are ready for it, and 3 have to be"},
		{name: "duplicate READY", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 2}, refuse: "the word of member 2"},
		{name: "ready for another version", plan: Plan{F: -1, Lead: protocols.Nobody, Version: maxVersion + 1}, ready: []protocols.NodeID{0, 1, 2, 3}, refuse: "0 of 4 members are ready"},
		{name: "too many leave at once", plan: Plan{F: -1, Lead: protocols.Nobody, Remove: []protocols.NodeID{0, 1}, Add: []Member{{ID: 4}, {ID: 5}}}, ready: []protocols.NodeID{2, 3, 4}, refuse: "2 members stay with their keys, and 3 have to"},
		{name: "wrong next ID", plan: replacementPlan(0, 4), ready: []protocols.NodeID{1, 2, 3}, spoil: func(x *Change) { x.Record.Next = 9; c.approve(x) }, refuse: "new members have numbers from 4 on"},
		{name: "too few for f", plan: Plan{F: 2, Lead: protocols.Nobody, Add: []Member{{ID: 4}}}, ready: []protocols.NodeID{0, 1, 2, 3, 4}, refuse: "5 members are too few for f = 2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			x := c.approvedChange(t, c.founding, tc.plan, tc.ready...)
			if tc.spoil != nil {
				tc.spoil(x)
				for i := range x.Ready {
					x.Ready[i] = c.signReady(&x.Record, x.Ready[i].Member)
				}
			}
			for replica := range protocols.NodeID(4) { // all replicas must agree
				answer, next, why := c.founding.validateChange(sum, x.Op(), c.auth(replica), func(f int) int { return 3*f + 1 })
				if tc.refuse == "" {
					require.NoError(t, Verdict(answer))
					require.Equal(t, x.Record, *next)
					continue
				}
				require.ErrorContains(t, why, tc.refuse)
				require.Equal(t, "edgebft: refused", string(answer), "the reply is part of the state and must never change")
				require.Nil(t, next)
			}
		})
	}
	answer, next, _ := c.founding.validateChange(sum, []byte("an operation of the application"), c.auth(0), nil)
	require.Nil(t, answer)
	require.Nil(t, next)
	answer, _, why := c.founding.validateChange(sum, []byte(changeMagic+"rubbish"), c.auth(0), nil)
	require.Error(t, Verdict(answer))
	require.ErrorContains(t, why, "does not decode")
}

// The record does not depend on the order of a plan's lists, and the plan can choose the initial leader.
func TestPlanResultIsIndependentOfListOrder(t *testing.T) {
	c := newFixture(7, 2)
	sum := c.founding.Digest(c.auth(0))
	p := Plan{F: -1, Lead: 5, Remove: []protocols.NodeID{1, 3}, Add: []Member{{ID: 7}, {ID: 8}}, Settings: []Setting{{"b", 1}, {"a", 2}}}
	q := p
	q.Remove, q.Add, q.Settings = []protocols.NodeID{3, 1}, []Member{{ID: 8}, {ID: 7}}, []Setting{{"a", 2}, {"b", 1}}
	a, err := p.Apply(c.founding, sum)
	require.NoError(t, err)
	b, err := q.Apply(c.founding, sum)
	require.NoError(t, err)
	require.Equal(t, a, b)
	require.Equal(t, protocols.Group{5, 6, 7, 8, 0, 2, 4}, a.Group())
}

// signLink returns a link from the old record to the next record, signed by the given members.
func (c *fixture) signLink(old, next *Record, signers ...protocols.NodeID) Link {
	l := Link{Record: *next, Applied: 9, State: protocols.Digest{1}}
	for _, id := range signers {
		a := c.auth(id)
		m := Handover{Epoch: old.Epoch, Applied: l.Applied, State: l.State, Next: next.Digest(a)}
		l.Signers, l.Signatures = append(l.Signers, id), append(l.Signatures, a.Sign(TagHandover, m.digest(a)))
	}
	return l
}

// A link needs a quorum of the ending epoch's members. Members of other epochs do not count.
func TestLinks(t *testing.T) {
	c := newFixture(4, 1)
	h := c.auth(9)
	one := c.approvedChange(t, c.founding, replacementPlan(0, 4)).Record
	two := c.approvedChange(t, &one, replacementPlan(1, 5)).Record
	follows := func(old *Record, l Link) error {
		_, err := Prove(old, []Link{l}, h)
		return err
	}
	good := c.signLink(c.founding, &one, 0, 1, 2)
	require.NoError(t, follows(c.founding, good))
	later := c.signLink(&one, &two, 1, 2, 4)
	require.NoError(t, follows(&one, later))
	for name, l := range map[string]Link{
		"too few":          c.signLink(c.founding, &one, 0, 1),
		"duplicate signer": c.signLink(c.founding, &one, 0, 1, 1),
		"not in order":     c.signLink(c.founding, &one, 2, 1, 0),
		"not yet a member": c.signLink(c.founding, &one, 1, 2, 4),
		"skipped epoch":    later,
	} {
		require.Error(t, follows(c.founding, l), name)
	}
	require.Error(t, follows(&one, Link{}))
	gone := c.signLink(&one, &two, 0, 1, 2) // member 0 has already left
	require.Error(t, follows(&one, gone))
	changed := good
	changed.Applied++
	require.Error(t, follows(c.founding, changed))

	saved, err := Save([]Link{good, later})
	require.NoError(t, err)
	back, err := Saved(saved)
	require.NoError(t, err)
	require.Equal(t, []Link{good, later}, back)
	for n := range saved {
		_, err := Saved(saved[:n])
		require.Error(t, err)
	}
}

// At least one correct member that signed the end of an epoch must remain in the next epoch.
func TestStay(t *testing.T) {
	for _, tc := range []struct {
		model protocols.FaultModel
		least func(f int) int
		once  func(f int) int // members replaceable at once in the smallest cluster
	}{
		{protocols.Byzantine, func(f int) int { return 3*f + 1 }, func(f int) int { return f }},
		{protocols.Crash, func(f int) int { return 2*f + 1 }, func(int) int { return 0 }}, // new members must join first
	} {
		for f := 1; f < 5; f++ {
			for n := tc.least(f); n < tc.least(f)+4; n++ {
				quorum, stay := quorum(tc.model, n, f), Stay(tc.model, n, f, f)
				require.Greater(t, quorum+stay-n, f, "more than f signers must remain")
				require.LessOrEqual(t, quorum+stay-1-n, f, "the bound is tight")
				require.GreaterOrEqual(t, n-stay, tc.once(f))
				require.Equal(t, stay+1, Stay(tc.model, n, f, f+1), "raising f needs one more member with the state")
			}
		}
	}
}

func FuzzChange(f *testing.F) {
	c := newFixture(4, 1)
	sum := c.founding.Digest(c.auth(0))
	r, _ := (&Plan{F: -1, Lead: protocols.Nobody}).Apply(c.founding, sum)
	f.Add((&Change{Record: *r}).Op())
	f.Fuzz(func(t *testing.T, op []byte) {
		answer, next, _ := c.founding.validateChange(sum, slices.Concat([]byte(changeMagic), op), c.auth(0), func(f int) int { return 3*f + 1 })
		require.NotNil(t, answer)
		require.Nil(t, next, "the change has no approvals")
	})
}

// Administrators are replaced like members. Two administrators cannot share a key.
func TestAdministrators(t *testing.T) {
	c := newFixture(4, 1)
	a, b := protocols.Digest{1}, protocols.Digest{2}
	for _, tc := range []struct {
		keys    []protocols.Digest
		need    int
		refusal string
	}{
		{[]protocols.Digest{a, b}, 2, ""},
		{[]protocols.Digest{a, b}, 3, "3 of 2 administrators cannot approve"},
		{[]protocols.Digest{a, b}, 0, "0 of 2 administrators cannot approve"},
		{[]protocols.Digest{a, b, a}, 2, "would count twice"},
		{make([]protocols.Digest, MaxAdministrators+1), 1, "at most 64"},
	} {
		p := Plan{F: -1, Lead: protocols.Nobody, Administrators: tc.keys, Need: tc.need}
		r, err := p.Draft(c.founding, c.auth(0), func(f int) int { return 3*f + 1 })
		if tc.refusal != "" {
			require.ErrorContains(t, err, tc.refusal)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, tc.keys, r.Administrators)
		require.EqualValues(t, tc.need, r.Need)
	}
}
