// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

func TestCostOfApplicationSignatures(t *testing.T) {
	const micro = 1_000_000
	batching := profile.Ed25519{Batch: 60 * micro, Batched: 30 * micro}
	for _, c := range []struct {
		name          string
		price         profile.Ed25519
		cofactored    bool
		calls         []int
		forged        int
		cpu, answered time.Duration
	}{
		{"batch", batching, true, []int{10}, 0, 360 * us, 360 * us},
		{"too few", batching, true, []int{3}, 0, 300 * us, 300 * us},
		{"older ledger", batching, false, []int{10}, 0, ms, ms},
		{"no batch costs", profile.Ed25519{}, true, []int{100}, 0, 10 * ms, 10 * ms},
		{"shared by the cores", batching, true, []int{100}, 0, 3120 * us, 1560 * us},
		{"gathered while the cores are busy", batching, true, []int{10, 10, 10, 10}, 0, 1380 * us, 720 * us},
		{"bisected", batching, true, []int{16}, 1, 1260 * us, 1260 * us},
	} {
		t.Run(c.name, func(t *testing.T) {
			prof := &profile.Profile{Ed25519: c.price}
			prof.Ops[protocols.OpAppVerify].A = 100 * micro
			s := newTestSim(t, Config{Profile: prof})
			signature := s.AppScheme().Sign([32]byte{}, nil)
			valid := protocols.SigCheck{
				Key: s.AppScheme().Public([32]byte{}), Signature: signature[:], Cofactored: c.cofactored,
			}
			var answered protocols.Time
			s.addStubNodeOnHost(s.addHost(HostSpec{Cores: 2}), 0, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) {
					for _, n := range c.calls {
						checks := slices.Repeat([]protocols.SigCheck{valid}, n)
						for i := range c.forged {
							checks[i].Signature = nil
						}
						p.env.Check(0, checks)
					}
				},
				receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
					require.Len(t, m.(*protocols.Checked).Bad, c.forged)
					answered = p.env.Now()
				},
			})
			require.EqualValues(t, c.cpu, s.run(20 * ms).Nodes[0].AdmissionCPU)
			require.EqualValues(t, c.answered, answered)
		})
	}
}

func TestProtocolSignatureCostIsDiscounted(t *testing.T) {
	prof := &profile.Profile{Ed25519: profile.Ed25519{Single: 40, Batch: 65, Batched: 30}}
	refund := func(p *proc, n int, digest byte) int64 {
		s := Sim{current: stepState{host: &host{profile: prof}}}
		s.scratch.parts = slices.Repeat([]protocols.Part{{Digest: protocols.Digest{digest}}}, n)
		s.discountSignatureCost(p, int64(n))
		return -s.current.workPicos
	}
	replica, clients := new(proc), &proc{pool: new(clientPool)}
	require.Zero(t, refund(replica, 6, 1), "a batch would cost more")
	require.EqualValues(t, 64*40-(65+64*30), refund(replica, 64, 1))
	require.Zero(t, refund(clients, 1, 1))
	require.EqualValues(t, 40, refund(clients, 1, 1), "the same signature for the next client")
	require.Zero(t, refund(clients, 1, 2))
}
