// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// buildLinkChain returns the links of a cluster in which each change replaces the oldest member.
func (c *fixture) buildLinkChain(t testing.TB, changes int) []Link {
	var list []Link
	public := func(m *Member) {
		keys, ok := c.ring.Public(m.ID)
		require.True(t, ok)
		m.Address, m.Verify = fmt.Sprintf("192.168.1.%d:7000", 10+m.ID%200), keys.Verify
	}
	for i := range c.founding.Members {
		public(&c.founding.Members[i])
	}
	r := c.founding
	for range changes {
		p := replacementPlan(r.Members[0].ID, r.Next)
		public(&p.Add[0])
		next, err := p.Apply(r, r.Digest(c.auth(0)))
		require.NoError(t, err)
		l := Link{Record: *next, Applied: 1000 * next.Epoch}
		m := Handover{Epoch: r.Epoch, Applied: l.Applied, Next: next.Digest(c.auth(0))}
		for _, who := range r.Members[:r.quorum()] {
			a := c.auth(who.ID)
			l.Signers = append(l.Signers, who.ID)
			l.Signatures = append(l.Signatures, a.Sign(TagHandover, m.digest(a)))
		}
		list = append(list, l)
		r = &list[len(list)-1].Record
	}
	return list
}

// outsiderAuth returns an Auth that uses the given signature verification rule and has none of the members' keys.
func outsiderAuth(t testing.TB, rule auth.Signatures) protocols.Auth {
	keys, err := auth.Algorithms{MAC: auth.CMAC, Signatures: rule}.Process(1, [32]byte{1}, auth.NewReal(1, []byte("others")))
	require.NoError(t, err)
	return auth.New(keys(protocols.FirstClient), Path, nil).Remember(new(auth.Known))
}

// A chain is accepted up to its first invalid link, wherever that link falls within a verification batch.
func TestLongChains(t *testing.T) {
	c := newFixture(4, 1)
	links := c.buildLinkChain(t, maxLinksPerMessage+6)
	for _, rule := range []auth.Signatures{auth.Single, auth.Batch} {
		a := outsiderAuth(t, rule)
		last, err := Prove(c.founding, links, a)
		require.NoError(t, err)
		require.EqualValues(t, len(links), last.Epoch)
		for _, at := range testenv.Sample([]int{0, 1, 30, maxLinksPerMessage, maxLinksPerMessage + 1, len(links) - 1}, 2) {
			for name, spoil := range map[string]func(l *Link){
				"state":   func(l *Link) { l.State[0]++ },
				"signers": func(l *Link) { l.Signers = l.Signers[1:] },
				"last":    func(l *Link) { l.Signatures = [][]byte{l.Signatures[0], l.Signatures[1], l.Signatures[1]} },
			} {
				spoilt := slices.Clone(links)
				spoil(&spoilt[at])
				good, err := c.founding.verifyLinks(spoilt, a)
				require.Error(t, err, "%s, %s of link %d", rule, name, at)
				require.Equal(t, at, good, "%s, %s", rule, name)
			}
		}
		// A signature that was verified with one key must not be accepted for another key.
		other := *c.founding
		other.Members = slices.Clone(other.Members)
		other.Members[0].Verify = other.Members[3].Verify
		_, err = Prove(&other, links[:1], a)
		require.Error(t, err)
	}
}

// A client that missed a thousand reconfigurations of a four-member cluster needs less than 1 MB of links to catch up.
func BenchmarkThousandChanges(b *testing.B) {
	c := newFixture(4, 1)
	links := c.buildLinkChain(b, 1000)
	data, err := Save(links)
	require.NoError(b, err)
	for _, rule := range []auth.Signatures{auth.Single, auth.Batch} {
		b.Run(fmt.Sprint(rule), func(b *testing.B) {
			a := outsiderAuth(b, rule)
			for b.Loop() {
				_, err := Prove(c.founding, links, a)
				require.NoError(b, err)
			}
			b.ReportMetric(float64(len(data)), "B/chain")
		})
	}
}

func TestTrailSkipsKnownLinks(t *testing.T) {
	c := newFixture(4, 1)
	links, trail := c.buildLinkChain(t, 2), NewTrail(c.founding)
	for _, n := range []int{1, 1, 2} {
		_, err := trail.Learn(&Links{Links: links[:n]}, c.auth(0))
		require.NoError(t, err)
		require.EqualValues(t, n, trail.Record().Epoch)
	}
}

// batchCounter accepts all signatures and records the sizes of their batches.
type batchCounter struct {
	protocols.Auth
	sizes []int
}

func (a *batchCounter) VerifySignatures(parts []protocols.Part) []int {
	a.sizes = append(a.sizes, len(parts))
	return nil
}

func TestProveVerifiesTheFirstLinkAloneAndTheOthersTogether(t *testing.T) {
	c := newFixture(4, 1)
	a := &batchCounter{Auth: c.auth(0)}
	_, err := Prove(c.founding, c.buildLinkChain(t, 4), a)
	require.NoError(t, err)
	require.Equal(t, []int{3, 9}, a.sizes)
}

func TestCertificateOfAnEarlierEpochNeedsAWeakQuorumOfCurrentKeys(t *testing.T) {
	c := newFixture(4, 1)
	trail := &Trail{founding: c.founding, links: []Link{c.firstLink(t)}}
	require.NoError(t, trail.Current(&smr.Certificate{Signers: protocols.Group{1, 2}}))
	require.Error(t, trail.Current(&smr.Certificate{Signers: protocols.Group{0, 1}}), "member 0 has left")
	trail.Record().Member(2).Verify[0]++
	require.Error(t, trail.Current(&smr.Certificate{Signers: protocols.Group{1, 2}}), "member 2 has a new key")
	require.NoError(t, trail.Current(&smr.Certificate{Epoch: 1}), "Certified counts the signers of the last epoch")
}
