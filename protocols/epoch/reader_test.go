// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Members can certify requests only up to the end of their epoch.
func TestCertificatesOfEpochs(t *testing.T) {
	c := newFixture(4, 1)
	one := c.approvedChange(t, c.founding, replacementPlan(0, 4)).Record
	link := c.signLink(c.founding, &one, 0, 1, 2)
	x := &Client{system: &system{foundingRecord: c.founding}, ownEnv: stubEnv{fixture: c}, links: []Link{link}, record: &one}
	for _, tc := range []struct {
		name               string
		claimed, signedFor uint64 // the epoch that the certificate names, and the epoch of its signatures
		applied            uint64
		signers            []protocols.NodeID // member IDs
		refuse             string
	}{
		{name: "an earlier epoch", applied: link.Applied, signers: []protocols.NodeID{0, 1}},
		{name: "after its end", applied: link.Applied + 1, signers: []protocols.NodeID{0, 1}, refuse: "epoch 0 ended after 9"},
		{name: "the current epoch", claimed: 1, signedFor: 1, applied: link.Applied + 1, signers: []protocols.NodeID{1, 4}},
		{name: "a block of the previous epoch", claimed: 1, signedFor: 1, applied: link.Applied, signers: []protocols.NodeID{1, 4}},
		{name: "signed for another epoch", claimed: 1, applied: link.Applied + 1, signers: []protocols.NodeID{1, 2}, refuse: "does not verify"},
		{name: "too few", claimed: 1, signedFor: 1, applied: link.Applied + 1, signers: []protocols.NodeID{4}, refuse: "at least f+1"},
		{name: "a later epoch", claimed: 2, signedFor: 2, applied: link.Applied + 1, signers: []protocols.NodeID{1, 4}, refuse: "has not ended"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cert, r := &smr.Certificate{Epoch: tc.claimed, Applied: tc.applied}, &one
			if tc.claimed == 0 {
				r = c.founding
			}
			for _, id := range tc.signers {
				a := auth.New(c.ring.Keys(id), epochLabel(tc.signedFor), nil)
				cert.Signers, cert.Signatures = append(cert.Signers, protocols.NodeID(r.rank(id))), append(cert.Signatures, a.Sign(smr.TagCertify, cert.Digest(a)))
			}
			if err := x.verifyCertificate(cert); tc.refuse == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.refuse)
			}
		})
	}
}

// A Trail accepts the valid prefix of a chain of untrusted links, and maps a request to the epoch that executed it.
func TestTrail(t *testing.T) {
	c := newFixture(4, 1)
	one := c.approvedChange(t, c.founding, replacementPlan(0, 4)).Record
	links := []Link{c.signLink(c.founding, &one, 0, 1, 2)}
	two := c.approvedChange(t, &one, replacementPlan(1, 5)).Record
	forged := c.signLink(&one, &two, 1, 2, 3)
	forged.Signatures[0] = links[0].Signatures[1]
	trail, a := NewTrail(c.founding), c.auth(9)
	require.ErrorIs(t, trail.Certified(&smr.Certificate{Epoch: 1}, a), ErrLater)
	require.Nil(t, trail.Answer(&Ask{}))

	more, err := trail.Learn(&Links{Links: append(links, forged)}, a)
	require.ErrorContains(t, err, "member 1 on the end of epoch 1")
	require.False(t, more)
	require.EqualValues(t, 1, trail.Record().Epoch)
	require.Equal(t, links, trail.Answer(&Ask{}).Links)
	require.Nil(t, trail.Answer(trail.Ask()))
	require.Zero(t, trail.At(trail.Begun()).Epoch, "the change itself")
	require.EqualValues(t, 1, trail.At(trail.Begun()+1).Epoch)
}

// Application settings are not protocol options, and a member's settings are removed with the member.
func TestSettingsOfTheApplication(t *testing.T) {
	c := newFixture(4, 1)
	p := replacementPlan(0, 4)
	p.Version, p.Settings = Seated, []Setting{{MemberSetting(4, "account"), 12}, {AppSetting("rules"), 3}, {"batch", 8}}
	one := c.approvedChange(t, c.founding, p).Record
	require.Equal(t, map[string]int64{"batch": 8}, one.protocolOptions())
	account, _ := one.Setting("member.4.account")
	require.EqualValues(t, 12, account)
	two := c.approvedChange(t, &one, replacementPlan(4, 5)).Record
	require.Equal(t, []Setting{{"app.rules", 3}, {"batch", 8}}, two.Settings)
	one.Version = 1
	require.Len(t, one.protocolOptions(), 3, "version 1 treats all settings as protocol options, and so rejects these")
}

// ruleSwitchRecorder records how many signatures were verified before SwitchToBatch.
type ruleSwitchRecorder struct {
	protocols.Auth
	verifiedCount, verifiedCountAtSwitch int
}

func (s *ruleSwitchRecorder) VerifyPart(p *protocols.Part, index, size int) bool {
	s.verifiedCount++
	return s.Auth.VerifyPart(p, index, size)
}

func (s *ruleSwitchRecorder) SwitchToBatch() {
	if s.verifiedCountAtSwitch == 0 {
		s.verifiedCountAtSwitch = s.verifiedCount
	}
}

// The end of an epoch is verified by that epoch's signature rule, however many links arrive together.
func TestSignatureRuleSwitchesAfterItsLink(t *testing.T) {
	c := newFixture(4, 1)
	var links []Link
	for r := c.founding; len(links) < 5; r = &links[len(links)-1].Record {
		p := Plan{F: -1, Lead: protocols.Nobody}
		if len(links) == 2 {
			p.Version = Seated
		}
		links = append(links, c.signLink(r, &c.approvedChange(t, r, p).Record, 0, 1, 2))
	}
	a := &ruleSwitchRecorder{Auth: c.auth(9)}
	_, err := Prove(c.founding, links, a)
	require.NoError(t, err)
	require.Equal(t, 3*3, a.verifiedCountAtSwitch)

	links[2].Signatures[0] = links[1].Signatures[0]
	a = &ruleSwitchRecorder{Auth: c.auth(9)}
	_, err = Prove(c.founding, links, a)
	require.Error(t, err)
	require.Zero(t, a.verifiedCountAtSwitch, "a forged link switches nothing")
}

func TestReadersFollowTheRecord(t *testing.T) {
	x := &system{opt: Options{Readers: func(r *Record) protocols.Group { return protocols.Group{21, 22}[:r.Epoch] }}}
	fixed := &protocols.Config{Readers: protocols.Group{20}}
	require.Equal(t, protocols.Group{20, 21, 22}, x.innerConfig(fixed, &Record{Epoch: 2}, 0).Readers)
	require.Equal(t, protocols.Group{20}, x.innerConfig(fixed, new(Record), 0).Readers)
	require.EqualValues(t, 5, x.innerConfig(fixed, &Record{Version: 5}, 0).ClusterVersion)
}
