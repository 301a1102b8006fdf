// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

// findUnboundFields returns the names in the findings for a cluster.
func findUnboundFields(t *testing.T, coverage *Coverage, setup func() cluster.Setup) []string {
	t.Helper()
	c := NewChecker(coverage)
	require.NoError(t, c.Record(func(configure func(*netsim.Config)) error {
		defer func() {
			if p := recover(); p != nil {
				require.Equal(t, endOfRun{}, p)
			}
		}()
		s := setup()
		s.Config = configure
		return cluster.New(t, s).Sim.Run(protocols.Time(50 * time.Millisecond))
	}))
	findings, err := c.Check(t.Context())
	require.NoError(t, err)
	for i := range findings {
		findings[i], _, _ = strings.Cut(findings[i], ":")
	}
	return findings
}

func TestCheckerFindsTheLegacyBatchDigestOfRBFT(t *testing.T) {
	got := findUnboundFields(t, NewCoverage(nil), func() cluster.Setup {
		inner := rbft.Protocol()
		founding := epoch.Founding(inner.FaultModel, make([]epoch.Member, 4), 1, 0, nil)
		founding.Version = epoch.Cofactored - 1
		e, err := epoch.Of(&inner, founding, epoch.Options{LegacyBatchDigest: true, MaxFaults: 1})
		require.NoError(t, err)
		return cluster.Setup{Entry: *e, Clients: 2, PerClient: 2}
	})
	const batch = "pbft.PrePrepare.(unsealed).Requests"
	require.Equal(t, []string{batch + ".Client", batch + ".Timestamp"}, got)
}

// vote reuses an existing message type for its codec.
type vote = xpaxos.Checkpoint

// voter signs one vote in each of two instances. Its handler verifies the votes of view 7.
type voter struct {
	env               protocols.Env
	omitFromDigest    func(*vote)
	omitsInstancePath bool // the signatures do not name the instance
}

func (v *voter) instance(path string) protocols.Env {
	if v.omitsInstancePath {
		return v.env
	}
	return v.env.Sub(path)
}

func (v *voter) digest(m vote) protocols.Digest {
	if v.omitFromDigest != nil {
		v.omitFromDigest(&m)
	}
	return v.env.Auth().Digest(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(m.Digest[:], m.View), m.Seq))
}

func (v *voter) Start(env protocols.Env, _ protocols.Boot) {
	v.env = env
	for _, path := range []string{"a", "b"} {
		m := &vote{View: 7, Seq: 9, Digest: protocols.Digest{path[0]}, Replica: env.Self()}
		m.Signature = v.instance(path).Auth().Sign(m.Tag(), v.digest(*m))
		env.Sub(path).Multicast(protocols.Replicas(2), m)
	}
}

func (v *voter) Receive(e *protocols.Envelope, message protocols.Message, _ protocols.Verdicts) {
	if m := message.(*vote); m.View == 7 {
		v.env.Auth().VerifyPart(&protocols.Part{
			Kind: protocols.PartSignature, Signer: m.Replica, Path: v.instance(e.Path).Path(), Type: m.Tag(),
			Digest: v.digest(*m), Proof: m.Signature,
		}, 0, 0)
	}
}

func (*voter) Timeout(protocols.Timer) {}

func (v voter) setup() cluster.Setup {
	newVote := func() protocols.WireMessage { return new(vote) }
	table := protocols.NewMessageTable([]protocols.MessageType{
		{Tag: xpaxos.TagCheckpoint, Name: "VOTE", Seal: protocols.SealMAC, New: newVote},
		{Tag: xpaxos.TagSuspect, Name: "UNUSED", New: func() protocols.WireMessage { return new(xpaxos.Suspect) }},
	})
	return cluster.Setup{N: 2, Entry: protocols.Entry{
		Messages:   func() *protocols.MessageTable { return table },
		NewReplica: func(*protocols.Config) []protocols.Node { node := v; return []protocols.Node{&node} },
	}}
}

func TestCheckerFindsOmissionsBehindASeal(t *testing.T) {
	require.Empty(t, findUnboundFields(t, NewCoverage(nil), voter{}.setup))
	for field, v := range map[string]voter{
		// The handler ignores votes for other views, so it never verifies a vote whose view was changed.
		"View":   {omitFromDigest: func(m *vote) { m.View = 0 }},
		"Seq":    {omitFromDigest: func(m *vote) { m.Seq &= 1<<32 - 1 }},
		"Digest": {omitFromDigest: func(m *vote) { clear(m.Digest[16:]) }},
		"(path)": {omitsInstancePath: true},
	} {
		name := "xpaxos.Checkpoint." + field
		require.Equal(t, []string{name}, findUnboundFields(t, NewCoverage(map[string]string{name: " "}), v.setup))
		require.Empty(t, findUnboundFields(t, NewCoverage(map[string]string{name: "A reason."}), v.setup))
	}
}

func TestCoverageReportsTypesThatWereNeverSent(t *testing.T) {
	coverage := NewCoverage(nil)
	findUnboundFields(t, coverage, voter{}.setup)
	require.Equal(t, []string{"unseen xpaxos.Suspect: no run delivered it, so it was not tested"},
		coverage.Unseen(func(string) bool { return true }))
}
