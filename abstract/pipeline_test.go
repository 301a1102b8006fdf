// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/raliph"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// signedApp gives each operation five signatures, some of them invalid, and checks the verdicts that execution gets.
type signedApp struct {
	protocols.Application
	t      *testing.T
	scheme protocols.AppScheme
}

func validSignature(op []byte, i int) bool { return crc32.ChecksumIEEE(op)>>i&1 == 0 }

func (a signedApp) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	for i := range 5 {
		seed := [32]byte{byte(i)}
		signature := a.scheme.Sign(seed, op)
		if !validSignature(op, i) {
			signature[0] ^= 1
		}
		dst = append(dst, protocols.SigCheck{Key: a.scheme.Public(seed), Message: op, Signature: signature[:]})
	}
	return dst
}

func (a signedApp) Apply(op []byte, verify protocols.Verify) []byte {
	for i, c := range a.Checks(nil, op) {
		assert.Equal(a.t, validSignature(op, i), verify(c), "verdict on signature %d", i)
	}
	return a.Application.Apply(op, verify)
}

// slowVerifier is a replica whose verdicts arrive late and out of order. It counts the signatures that the replica
// verifies on its own lane.
type slowVerifier struct {
	protocols.Node
	env                 protocols.Env
	delay               func() time.Duration
	delayedDeliveries   []func()
	inlineVerifications *int
}

const timerVerdicts = 0xffff

type countingEnv struct {
	protocols.Env
	inlineVerifications *int
}

func (e countingEnv) Auth() protocols.Auth { return countingAuth{e.Env.Auth(), e.inlineVerifications} }

type countingAuth struct {
	protocols.Auth
	inlineVerifications *int
}

func (a countingAuth) VerifyApp(c protocols.SigCheck) bool {
	*a.inlineVerifications++
	return a.Auth.VerifyApp(c)
}

func (s *slowVerifier) Start(env protocols.Env, boot protocols.Boot) {
	s.env = env
	s.Node.Start(countingEnv{env, s.inlineVerifications}, boot)
}

func (s *slowVerifier) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*protocols.Checked); !ok {
		s.Node.Receive(e, m, v)
		return
	}
	envelope := *e
	s.env.SetTimer(s.delay(), timerVerdicts, uint64(len(s.delayedDeliveries)))
	s.delayedDeliveries = append(s.delayedDeliveries, func() { s.Node.Receive(&envelope, m, v) })
}

func (s *slowVerifier) Timeout(t protocols.Timer) {
	if t.Kind == timerVerdicts {
		s.delayedDeliveries[t.Arg]()
		return
	}
	s.Node.Timeout(t)
}

// newSignedCluster returns a cluster that runs signedApp with delayed verdicts, and a counter of the signatures
// verified inline.
func newSignedCluster(t *testing.T, s setup, delay func(replica protocols.NodeID) time.Duration) (*testCluster, *int) {
	inline, scheme := new(int), netsim.AppSchemeOf(&netsim.Config{Seed: s.Seed + 1, Cluster: cluster.ID})
	s.Replica = func(c *protocols.Config) []protocols.Node {
		own := *c
		own.NewApplication = func() protocols.Application { return signedApp{c.NewApplication(), t, scheme} }
		node := s.Entry.NewReplica(&own)[0]
		return []protocols.Node{&slowVerifier{Node: node, inlineVerifications: inline, delay: func() time.Duration { return delay(c.Self) }}}
	}
	return newTestCluster(t, s), inline
}

func TestEveryInstanceVerifiesSignaturesBeforeExecution(t *testing.T) {
	alone := func(e protocols.Entry, clients int) setup { return setup{Entry: e, Clients: clients, PerClient: 10} }
	for name, s := range map[string]setup{
		"quorum": alone(quorumBackup(), 1), "chain": alone(chainBackup(), 8), "zlight": alone(azyzzyva(), 8),
		"r-aliph": alone(raliph.Protocol(), 1),
		"backup": {
			Entry: quorumBackup(), Clients: 1, PerClient: 10, Config: crash(0, 0, 3),
			Options: map[string]int64{"delta": int64(10 * hop)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, inline := newSignedCluster(t, s, func(protocols.NodeID) time.Duration { return hop })
			w.Finish(t, time.Minute)
			require.Zero(t, *inline)
		})
	}
}

// Verification takes much longer than a message here. A request waits for f+1 verifications in Chain, and for one in
// ZLight.
func TestVerificationOverlapsOrdering(t *testing.T) {
	const verification = 20 * hop
	for _, c := range []struct {
		entry  protocols.Entry
		serial time.Duration
	}{{chainBackup(), 3}, {azyzzyva(), 1}} {
		w, _ := newSignedCluster(t, setup{Entry: c.entry, F: 2, Clients: 1, PerClient: 3}, func(protocols.NodeID) time.Duration { return verification })
		w.Finish(t, time.Minute)
		for _, s := range w.Samples {
			require.Equal(t, c.serial, s.Finished.Sub(s.Sent)/verification, c.entry.Name)
		}
	}
}

// Instances stop, logs are compacted and replicas restart while requests wait for their verdicts. The first replica is
// the slowest, so a chain commits requests that its head has only logged.
func TestUnexecutedRequestsSurviveStopsAndCrashes(t *testing.T) {
	for seed := range testenv.Size[uint64](8, 48) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 21))
			at := func() protocols.Time { return protocols.Time(r.Int64N(int64(200 * hop))) }
			entry := []protocols.Entry{chainBackup(), chainBackup(), aliph(), azyzzyva()}[seed%4]
			batch := entry.Instances[len(entry.Instances)-2] + "_batch" // set to 1, so that several batches are pending
			w, _ := newSignedCluster(t, setup{
				Entry: entry, Seed: seed, Clients: 4, PerClient: 15,
				Options: map[string]int64{batch: 1, "checkpoint": 2, "snapshot_every": 2, "delta": int64(20 * hop), "resend": int64(10 * hop)},
				Config: faults(
					netsim.Fault{Kind: netsim.FaultCrash, At: at(), For: hop, Nodes: nodes{0}},
					netsim.Fault{Kind: netsim.FaultCrash, At: at(), For: 300 * hop, Nodes: nodes{3}},
				),
			}, func(replica protocols.NodeID) time.Duration {
				return 1 + time.Duration(r.Int64N(int64([]time.Duration{40 * hop, 10 * hop, hop, hop}[replica])))
			})
			w.Finish(t, time.Hour)
		})
	}
}
