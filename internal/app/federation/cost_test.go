// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

func acceptAnySignature(protocols.SigCheck) bool { return true }

// timeExecution applies an operation as a block of its own, without verifying signatures, and returns the elapsed time.
func (l *ledger) timeExecution(op []byte) time.Duration {
	start := time.Now()
	code := market.CodeOf(l.Apply(op, acceptAnySignature))
	l.Root()
	l.Release(l.Version())
	elapsed := time.Since(start)
	require.Equal(l.t, market.OK, code)
	return elapsed
}

// BenchmarkHub measures the hub's execution time per byte of deliveries, and compares it with the simulator's estimate
// for transactions. Each packet is forwarded and later acknowledged. The state also holds 8,000 rows for a disconnected
// site.
func BenchmarkHub(b *testing.B) {
	for _, packets := range []int{1, 16, 64, 512} {
		b.Run(fmt.Sprint("packets=", packets), func(b *testing.B) {
			hub, from, to := newFederation(b, federation.MaxWindow)
			cut := newLedger(b, 4, 0, newModelledRing(4))
			openSite(hub, cut, federation.MaxWindow)
			hub.pay(cut, 8000)
			hub.Root()
			var executing, proving, transferring, estimate []float64
			for b.Loop() {
				from.pay(to, packets)
				up, source := from.nextOperation(hub, packets), hub.source()
				start := time.Now()
				_, err := federation.Verify(source, up, acceptAnySignature)
				checking := time.Since(start)
				require.NoError(b, err)
				executing = append(executing, float64(hub.timeExecution(up))/float64(len(up)))

				status, _ := to.source().Status(hub.Chain())
				source, start = hub.source(), time.Now()
				down := source.Next(to.Chain(), status.Received, packets, true)
				proving = append(proving, float64(checking+time.Since(start))/float64(len(up)+len(down)))
				to.timeExecution(down)
				from, to = to, from

				tx := hub.sign(user, &market.Transfer{To: admin, Amount: 1})
				transferring = append(transferring, float64(hub.timeExecution(tx))/float64(len(tx)))
				estimate = append(estimate, estimateNanosPerByte())
			}
			for unit, values := range map[string][]float64{
				"execute": executing, "prove": proving, "transfer": transferring, "estimate": estimate,
			} {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], unit+"-ns/B")
			}
		})
	}
}

// estimateNanosPerByte returns the simulator's estimate of the execution time per byte on this machine, in nanoseconds.
// It uses the formula of profile.Profile.Derived.
func estimateNanosPerByte() float64 {
	key, kB := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), make([]byte, 1000)
	signature, start := ed25519.Sign(key, nil), time.Now()
	ed25519.Verify(key.Public().(ed25519.PublicKey), nil, signature)
	verifying := time.Since(start)
	for range 30 {
		sha256.Sum256(kB)
	}
	return float64(time.Since(start)+verifying/2) / 1000
}
