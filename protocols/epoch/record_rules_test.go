// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// requireRefusal requires an error that contains a text, or no error if the text is empty.
func requireRefusal(t *testing.T, err error, text, name string) {
	t.Helper()
	if text == "" {
		require.NoError(t, err, name)
	} else {
		require.ErrorContains(t, err, text, name)
	}
}

// keyedFixture returns four members whose record has their signing keys and addresses.
func keyedFixture(t *testing.T) *fixture {
	c := newFixture(4, 1)
	c.buildLinkChain(t, 0)
	return c
}

func TestRecordMustFollowItsPredecessor(t *testing.T) {
	c := newFixture(4, 1)
	old := c.firstLink(t).Record
	for _, tc := range []struct {
		name    string
		spoil   func(*Record)
		refusal string
	}{
		{"valid", func(*Record) {}, ""},
		{"skipped epoch", func(r *Record) { r.Epoch++ }, "epoch 3 after epoch 1"},
		{"too many members", func(r *Record) { r.Members = make([]Member, protocols.MaxReplicas+1) }, "at most 16384"},
		{"3f+1 overflows", func(r *Record) { r.F = 1 << 30 }, "too few for f"},
		{"other fault model", func(r *Record) { r.Model++ }, "what a fault is"},
		{"lower version", func(r *Record) { r.Version-- }, "older than"},
		{"negative ID", func(r *Record) { r.Members[3].ID = -2 }, "no replica"},
		{"ID too high", func(r *Record) { r.Members[3].ID = protocols.MaxReplicas }, "no replica"},
		{"duplicate ID", func(r *Record) { r.Members[3].ID = 1 }, "twice"},
		{"reused ID", func(r *Record) { r.Members[3].ID = 0 }, "has left"},
		{"skipped ID", func(r *Record) { r.Members[3].ID, r.Next = 6, 7 }, "without gaps"},
		{"duplicate setting", func(r *Record) { r.Settings = []Setting{{"a", 1}, {"a", 2}} }, "not in order"},
	} {
		r := c.approvedChange(t, &old, planWithMembers()).Record
		tc.spoil(&r)
		on32Bits := func(f int) int { return int(3*int32(f) + 1) }
		requireRefusal(t, r.checkSuccessorOf(&old, r.Former, on32Bits), tc.refusal, tc.name)
	}
}

// Member 2 gets a new key, but signs READY with its current key.
func TestChangeRequiresValidSignatures(t *testing.T) {
	c := keyedFixture(t)
	for _, tc := range []struct {
		name    string
		spoil   func(*Change)
		refusal string
	}{
		{"valid", func(*Change) {}, ""},
		{"unknown administrator", func(x *Change) { x.Approvals[0].Administrator = 1 }, "administrator 1"},
		{"repeated approval", func(x *Change) { x.Approvals = append(x.Approvals, x.Approvals[0]) }, "administrator 0"},
		{"READY of a non-member", func(x *Change) { x.Ready[0] = c.signReady(&x.Record, 4) }, "member 4"},
		{"READY for another record", func(x *Change) { x.Ready[0] = c.signReady(c.founding, 0) }, "member 0"},
		{"forged READY", func(x *Change) { x.Ready[0].Member = 3 }, "member 3"},
	} {
		x := c.approvedChange(t, c.founding, planWithMembers(Member{ID: 2, Verify: protocols.Digest{1}}), 0, 1, 2)
		tc.spoil(x)
		_, _, err := c.founding.validateChange(x.Record.Former, x.Op(), c.auth(0), minMembers)
		requireRefusal(t, err, tc.refusal, tc.name)
	}
}

func TestDraftRejectsInvalidPlans(t *testing.T) {
	c := keyedFixture(t)
	taken, key := c.founding.Members[3].Verify, protocols.Digest{1}
	for _, tc := range []struct {
		name    string
		plan    Plan
		refusal string
	}{
		{"valid", planWithMembers(Member{ID: 4, Verify: key}), ""},
		{"unknown member", replacementPlan(7, 4), "no member 7"},
		{"no members left", Plan{Remove: c.founding.Group()}, "cannot remove all"},
		{"new member with a used key", planWithMembers(Member{ID: 4, Verify: taken}), "members 4 and 3 have the same key"},
		{"rotation to a used key", planWithMembers(Member{ID: 0, Verify: taken}), "members 0 and 3 have the same key"},
		{"shared TLS key", planWithMembers(Member{ID: 4, TLS: key}, Member{ID: 5, TLS: key}), "same key"},
		{"shared agreement key", planWithMembers(Member{ID: 4, Agree: key}, Member{ID: 5, Agree: key}), "same key"},
	} {
		_, err := tc.plan.Draft(c.founding, c.auth(0), minMembers)
		requireRefusal(t, err, tc.refusal, tc.name)
	}
}

// Earlier releases accepted a change in which two members share a key. Such a change must therefore still execute and
// verify, and must not block later changes.
func TestOrderedChangeWithASharedKeyStaysValid(t *testing.T) {
	c := keyedFixture(t)
	x := c.approvedChange(t, c.founding, planWithMembers(Member{ID: 4, Verify: c.founding.Members[3].Verify}), 0, 1, 2, 3)
	_, next, err := c.founding.validateChange(x.Record.Former, x.Op(), c.auth(0), minMembers)
	require.NoError(t, err)
	_, err = Prove(c.founding, []Link{c.signLink(c.founding, next, 0, 1, 2)}, c.auth(0))
	require.NoError(t, err)
	later := planWithMembers()
	_, err = later.Draft(next, c.auth(0), minMembers)
	require.NoError(t, err)
}

func TestNoEpochIsProposedThatCannotBeStored(t *testing.T) {
	c, plan := newFixture(4, 1), planWithMembers()
	for extra, refusal := range []string{"", "epoch 16385 exceeds the limit of 16384"} {
		links := make([]Link, 16384+extra)
		encoded, _ := (&Chain{Links: links}).MarshalMsg(nil)
		_, err := (&Chain{Links: links}).UnmarshalMsg(encoded)
		require.Equal(t, refusal == "", err == nil, "decoding %d links", len(links))

		old := *c.founding
		old.Epoch = uint64(len(links) - 1)
		_, err = plan.Draft(&old, c.auth(0), minMembers)
		requireRefusal(t, err, refusal, "operator")

		x, change := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), c.approvedChange(t, &old, plan)
		x.enterEpoch(&old, change.Record.Former)
		x.deliver(operatorID, &Draft{Record: change.Record, Approvals: change.Approvals})
		require.Len(t, scripted.Sent[*Hail](x.host), 1-extra)
	}
}

func TestRecordSizeLimitsAreInclusive(t *testing.T) {
	c := newFixture(4, 1)
	for extra, refusal := range []string{"", "65 administrators"} {
		r := c.approvedChange(t, c.founding, planWithMembers()).Record
		r.Administrators = nil
		for i := range MaxAdministrators + extra {
			r.Administrators = append(r.Administrators, protocols.Digest{byte(i)})
		}
		requireRefusal(t, r.checkSuccessorOf(c.founding, r.Former, minMembers), refusal, "administrators")
	}
	// Use duplicate members, because validating this many distinct members is slow. The record that is within the size
	// limit then fails too, but at its first duplicate.
	for extra, refusal := range []string{"twice", "16385 members"} {
		r := c.approvedChange(t, c.founding, planWithMembers()).Record
		r.Members = make([]Member, protocols.MaxReplicas+extra)
		requireRefusal(t, r.checkSuccessorOf(c.founding, r.Former, minMembers), refusal, "members")
	}
}

func TestKeyRotationUnderCrossFaultsNeedsVersion4(t *testing.T) {
	c := newFixture(3, 1)
	c.founding.Model = uint8(protocols.CrossFault)
	for i, refusal := range []string{"2 members stay", ""} {
		c.founding.Version = Extended + uint32(i)
		r := c.approvedChange(t, c.founding, planWithMembers(Member{ID: 2, Verify: protocols.Digest{1}})).Record
		requireRefusal(t, r.checkSuccessorOf(c.founding, r.Former, func(f int) int { return 2*f + 1 }), refusal, "rotation")
	}
}

func TestChangeNeedsTheConfiguredApprovalsAndAtLeastOne(t *testing.T) {
	c := newFixture(4, 1)
	for _, tc := range []struct {
		need, approvals uint32
		valid           bool
	}{{0, 0, false}, {0, 1, true}, {1, 1, true}, {2, 1, false}} {
		c.founding.Need = tc.need
		x, a := c.approvedChange(t, c.founding, planWithMembers()), c.auth(0)
		err := x.Record.checkApprovals(x.Record.Digest(a), c.founding, x.Approvals[:tc.approvals], a)
		require.Equal(t, tc.valid, err == nil, "%+v", tc)
	}
}

func TestChangeMayRaiseTheVersionToTheHighestSupported(t *testing.T) {
	c, plan := newFixture(4, 1), planWithMembers()
	for extra, refusal := range []string{"", "0 of 4 members are ready"} {
		plan.Version = maxVersion + uint32(extra)
		x := c.approvedChange(t, c.founding, plan, 0, 1, 2)
		_, _, err := c.founding.validateChange(x.Record.Former, x.Op(), c.auth(0), minMembers)
		requireRefusal(t, err, refusal, "upgrade")
	}
}
