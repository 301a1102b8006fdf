// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

type sha256Hasher struct{}

func (sha256Hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }

func newGeneratorExecution(t *testing.T, rules uint8, window int) *sharedExecution {
	first, err := New(generatorGenesis(rules))
	require.NoError(t, err)
	return newSharedExecution(first, sha256Hasher{}, window)
}

// randomHistory returns random transactions and the function that verifies their signatures.
func randomHistory(t *testing.T, rules uint8, seed uint64, n int) (ops [][]byte, verify protocols.Verify) {
	c := newTxGenerator(testWithRules{t, rules}, seed)
	for i := range n {
		transactions := make([][]byte, 1)
		if rules >= bundleRulesVersion && i%5 == 0 {
			transactions = make([][]byte, 2+i%3)
		}
		for j := range transactions {
			transactions[j] = c.next()
			c.lastResult = c.s.Apply(transactions[j], c.verify)
		}
		ops = append(ops, operationOf(transactions))
	}
	return ops, c.verify
}

// snapshotReference holds a snapshot that is not encoded yet, and the expected encoding.
type snapshotReference struct {
	io.Writer
	size  int
	write func(io.Writer) error
	want  bytes.Buffer
}

func (r *snapshotReference) WriteDeferred(size int, write func(io.Writer) error, _ func(int) []byte) error {
	r.size, r.write = size, write
	return nil
}

// replicaPair holds a shared replica and an independent State to compare it with.
type replicaPair struct {
	shared         protocols.Application
	referenceState *State
	commonVersion  uint64 // last version at which the pair matches the common history
}

func (p *replicaPair) apply(t *testing.T, op []byte, verify protocols.Verify) {
	require.Equal(t, p.referenceState.Checks(nil, op), p.shared.Checks(nil, op))
	trace := func(app protocols.Application) (calls []byte) {
		result := app.Apply(op, func(c protocols.SigCheck) bool {
			calls = append(append(append(calls, c.Key[:]...), c.Message...), c.Signature...)
			return verify(c)
		})
		return append(calls, result...)
	}
	require.Equal(t, trace(p.referenceState), trace(p.shared))
}

// TestSharedReplicasMatchStates lets replicas lag, diverge, disagree on signatures, roll back and restore old
// snapshots.
func TestSharedReplicasMatchStates(t *testing.T) {
	for seed := range uint64(testenv.Size(2, 6)) {
		rules, rng := uint8(maxRulesVersion-seed%maxRulesVersion), rand.New(rand.NewPCG(seed, 1))
		ops, verify := randomHistory(t, rules, seed+1, testenv.Size(300, 1500))
		x := newGeneratorExecution(t, rules, []int{256, 16}[seed%2])
		pairs := make([]replicaPair, 4)
		for i := range pairs {
			pairs[i] = replicaPair{shared: x.newReplica(), referenceState: newTxGenerator(testWithRules{t, rules}, 1).s}
		}
		var snapshots []*snapshotReference
		modelledRoots, realRoots := map[protocols.Digest]protocols.Digest{}, map[protocols.Digest]protocols.Digest{}
		for p := &pairs[0]; int(p.commonVersion)+20 < len(ops); p = &pairs[rng.IntN(len(pairs))] {
			switch action := rng.IntN(40); {
			case action < 8:
				p.apply(t, ops[p.commonVersion+rng.Uint64N(4)], verify)
			case action < 12:
				bit := byte(1) << rng.IntN(8)
				p.apply(t, ops[p.commonVersion], func(c protocols.SigCheck) bool { return c.Signature[0]&bit == 0 })
			case action < 14:
				p.referenceState.Release(p.commonVersion)
				p.shared.Release(p.commonVersion)
				require.Equal(t, p.referenceState.Rollback(p.commonVersion-1), p.shared.Rollback(p.commonVersion-1))
			case action < 16 && p.commonVersion == p.referenceState.version:
				s := new(snapshotReference)
				require.NoError(t, p.shared.Snapshot(s))
				require.NoError(t, p.referenceState.Snapshot(&s.want))
				snapshots = append(snapshots, s)
			case action == 16 && len(snapshots) > 0:
				b := snapshots[len(snapshots)-1].want.Bytes()
				p.shared = x.newReplica()
				require.Error(t, p.shared.Restore(bytes.NewReader(b[:len(b)-1])))
				require.NoError(t, p.shared.Restore(bytes.NewReader(b)))
				require.NoError(t, p.referenceState.Restore(bytes.NewReader(b)))
				p.commonVersion = p.referenceState.version
			case action == 17:
				require.Equal(t, p.referenceState.Query(NewQuery(QueryRoot)), p.shared.Query(NewQuery(QueryRoot)))
			default:
				require.NoError(t, p.referenceState.Rollback(p.commonVersion))
				require.NoError(t, p.shared.Rollback(p.commonVersion))
				for range rng.IntN(16) {
					ahead := ops[p.commonVersion+3]
					require.Equal(t, p.referenceState.Checks(nil, ahead), p.shared.Checks(nil, ahead))
					p.apply(t, ops[p.commonVersion], verify)
					p.commonVersion++
				}
			}
			require.Equal(t, p.referenceState.Version(), p.shared.Version())
			full, shared := p.referenceState.Root(), p.shared.Root()
			if known, ok := modelledRoots[full]; ok {
				require.Equal(t, known, shared, "equal states have equal roots")
			}
			if known, ok := realRoots[shared]; ok {
				require.Equal(t, known, full, "different states have different roots")
			}
			modelledRoots[full], realRoots[shared] = shared, full
		}
		require.NotEmpty(t, snapshots)
		for _, s := range snapshots {
			var b bytes.Buffer
			require.NoError(t, s.write(&b))
			require.Equal(t, s.want.Bytes(), b.Bytes())
			require.Equal(t, b.Len(), s.size)
		}
	}
}

func TestSharedReplicasExecuteOnceInBoundedMemory(t *testing.T) {
	const window = 32
	ops, verify := randomHistory(t, maxRulesVersion, 1, 1000)
	x := newGeneratorExecution(t, maxRulesVersion, window)
	replicas := []protocols.Application{x.newReplica(), x.newReplica(), x.newReplica()}
	for _, op := range ops {
		for _, r := range replicas {
			r.Apply(op, verify)
			r.Release(r.Version())
		}
	}
	require.EqualValues(t, len(ops), x.executedOps)
	require.Len(t, x.copies, 1)
	require.LessOrEqual(t, len(x.copies[0].path), window)
	last, retained := replicas[0].(*sharedReplica).current(), 0
	for n := last; n.parent != nil; n = n.parent {
		retained++
	}
	require.LessOrEqual(t, retained, max(2*window, last.rowCount/2))
}

// Checks must not roll the working copy back for a lagging replica, because the recent operations would then have to be
// executed again.
func TestChecksOfADeviceClaimKeepTheWorkingCopy(t *testing.T) {
	x := newGeneratorExecution(t, maxRulesVersion, 256)
	ahead, lagging := x.newReplica(), x.newReplica()
	for range 3 {
		ahead.Apply([]byte("malformed"), nil)
	}
	claim, err := (&Wallet{Scheme: auth.ModelledApp(1), Account: 1}).Tx(&DeviceClaim{}, Signer{Role: RoleDevice})
	require.NoError(t, err)
	lagging.Checks(nil, claim)
	require.Len(t, x.copies, 1)
	require.Equal(t, ahead.Version(), x.copies[0].Version())
}
