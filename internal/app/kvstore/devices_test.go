// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
)

const testCluster = 7

// fakeSignature returns a cheap substitute for a signature, derived from the key and the message.
func fakeSignature(key device.Key, message []byte) (s [ed25519.SignatureSize]byte) {
	sum := sha256.Sum256(append(key[:], message...))
	copy(s[:], sum[:])
	return s
}

func fakeVerify(c protocols.SigCheck) bool {
	return fakeSignature(c.Key, c.Message) == [ed25519.SignatureSize]byte(c.Signature)
}

// newAppendingStore returns a store that appends each operation to its caller's value. An operation that is a number n
// returns n bytes, and "!" panics.
func newAppendingStore() *application {
	a := newApplication(func(tx *Tx, op []byte) []byte {
		if tx.Put(tx.Caller(), append(tx.Get(tx.Caller()), op...)); string(op) == "!" {
			panic("requested")
		}
		if size, err := strconv.Atoi(string(op)); err == nil {
			return make([]byte, min(size, 2<<20))
		}
		return tx.Get(tx.Caller())
	}, nil, func(error) {})
	a.SetAuthority(&device.Authority{Cluster: testCluster, Administrators: []protocols.Digest{{'A'}, {'B'}, {'C'}}, Approvals: 2})
	return a
}

func signedRequest(cluster uint64, key byte, sequence uint64, op string) []byte {
	r := device.Request{Cluster: cluster, Sequence: sequence, Key: device.Key{key}, Op: []byte(op)}
	r.Signature = fakeSignature(r.Key, r.Message())
	return r.Encode()
}

func withoutSignature(request []byte) []byte {
	r := device.DecodeRequest(request)
	clear(r.Signature[:])
	return r.Encode()
}

func signedChange(cluster uint64, administrators string, entries ...device.Entry) []byte {
	c := device.Change{Entries: entries}
	for _, name := range []byte(administrators) {
		key := device.Key{name}
		signature := fakeSignature(key, device.ChangeMessage(cluster, entries))
		c.Approvals = append(c.Approvals, device.Approval{Administrator: key, Signature: signature})
	}
	return c.Encode()
}

func enrolmentOp(key byte, name string) []byte {
	return signedChange(testCluster, "CA", device.Entry{Key: device.Key{key}, Name: name})
}

func restoredCopy(t testing.TB, a *application) *application {
	var snapshot bytes.Buffer
	require.NoError(t, a.Snapshot(&snapshot))
	b := newAppendingStore()
	require.NoError(t, b.Restore(&snapshot))
	require.Equal(t, a.Root(), b.Root())
	return b
}

func TestReplicasRefuseWithoutTheGatewaysChecks(t *testing.T) {
	a, entry := newAppendingStore(), device.Entry{Key: device.Key{1}, Name: "a"}
	for _, c := range []struct {
		name    string
		op      []byte
		want    device.Status
		changes bool
	}{
		{"too few approvals", signedChange(testCluster, "A", entry), device.BadSignature, false},
		{"one administrator twice", signedChange(testCluster, "AA", entry), device.BadSignature, false},
		{"a stranger's approval", signedChange(testCluster, "AX", entry), device.BadSignature, false},
		{"approved for another cluster", signedChange(8, "AB", entry), device.BadSignature, false},
		{"an added entry", device.AppendEntries(enrolmentOp(2, "b"), entry), device.BadSignature, false},
		{"invalid name", enrolmentOp(1, "a/b"), device.Malformed, false},
		{"unknown key", signedRequest(testCluster, 1, 1, "x"), device.UnknownKey, false},
		{"enrolment", enrolmentOp(1, "a"), device.Executed, true},
		{"altered operation", append(signedRequest(testCluster, 1, 1, "x"), 'y'), device.BadSignature, false},
		{"another cluster", signedRequest(8, 1, 1, "x"), device.WrongCluster, false},
		{"gap", signedRequest(testCluster, 1, 2, "x"), device.SequenceGap, false},
		{"zero", signedRequest(testCluster, 1, 0, ""), device.SequenceUsed, false},
		{"nested", signedRequest(testCluster, 1, 1, string(enrolmentOp(2, "b"))), device.Malformed, false},
		{"first", signedRequest(testCluster, 1, 1, "x"), device.Executed, true},
		{"retry without the signature", withoutSignature(signedRequest(testCluster, 1, 1, "x")), device.BadSignature, false},
		{"gap without the signature", withoutSignature(signedRequest(testCluster, 1, 3, "x")), device.BadSignature, false},
		{"second enrolment", enrolmentOp(1, "b"), device.Executed, false},
		{"retry", signedRequest(testCluster, 1, 1, "x"), device.Replayed, false},
		{"reused number", signedRequest(testCluster, 1, 1, "y"), device.SequenceUsed, false},
		{"panic", signedRequest(testCluster, 1, 2, "!"), device.Executed, true},
		{"longest stored result", signedRequest(testCluster, 1, 3, "1024"), device.Executed, true},
		{"its retry", signedRequest(testCluster, 1, 3, "1024"), device.Replayed, false},
		{"longer result", signedRequest(testCluster, 1, 4, "1025"), device.Executed, true},
		{"its retry", signedRequest(testCluster, 1, 4, "1025"), device.ResultDropped, false},
		{"no room for the header", signedRequest(testCluster, 1, 5, "1048576"), device.ResultDropped, true},
		{"revocation", enrolmentOp(1, ""), device.Executed, true},
		{"replayed enrolment", enrolmentOp(1, "a"), device.Executed, false},
		{"revoked", signedRequest(testCluster, 1, 6, "x"), device.Revoked, false},
		{"revocation that overtakes the enrolment", enrolmentOp(3, ""), device.Executed, true},
		{"overtaken enrolment", enrolmentOp(3, "c"), device.Executed, false},
		{"revoked before the enrolment", signedRequest(testCluster, 3, 1, "x"), device.Revoked, false},
	} {
		before := a.tree.Root()
		require.Equal(t, c.want, device.DecodeReply(a.Apply(c.op, fakeVerify)).Status, c.name)
		require.Equal(t, c.changes, a.tree.Root() != before, c.name)
		a = restoredCopy(t, a)
	}
	key := device.Key{1}
	require.Nil(t, a.Query(key[:]), "sessions are outside the application's keys")
	value, proof := a.ProveSession(string(key[:]))
	require.NoError(t, proof.VerifyIn(keyproof.DeviceTable, a.Root(), a.Version(), string(key[:]), value))
	require.Error(t, proof.Verify(a.Root(), a.Version(), string(key[:]), value))
}

func TestEarlierClusterVersionsIgnoreDevicesAndBatches(t *testing.T) {
	a := newAppendingStore()
	a.SetAuthority(nil)
	for _, op := range [][]byte{enrolmentOp(1, "a"), signedRequest(testCluster, 1, 1, "x"), opbatch.Encode([][]byte{{'x'}, {'y'}})} {
		require.Empty(t, a.Apply(op, fakeVerify))
	}
	_, err := device.ReadRoster(0, func(op []byte) ([]byte, error) { return a.Apply(op, nil), nil }, nil)
	require.ErrorIs(t, err, device.ErrUnsupported)
	require.Zero(t, a.tree.Len())
}

func TestBatchEqualsItsOperationsSentSingly(t *testing.T) {
	for seed := range uint64(20) {
		r, batched, single := rand.New(rand.NewPCG(seed, 0)), newAppendingStore(), newAppendingStore()
		for round := range 8 {
			op := enrolmentOp(byte(r.IntN(4)), []string{"a", "b", "c", ""}[r.IntN(4)])
			require.Equal(t, single.Apply(op, fakeVerify), batched.Apply(op, fakeVerify))
			ops := make([][]byte, 1+r.IntN(12))
			for i := range ops {
				text, key := []string{"", "x", "y", "!", "2000"}[r.IntN(5)], byte(r.IntN(4))
				if seed%5 == 0 && r.IntN(3) == 0 {
					text = []string{"600000", "1048577"}[r.IntN(2)]
				}
				s, _ := single.session(device.Key{key})
				request := signedRequest(testCluster, key, s.Sequence+r.Uint64N(3), text)
				ops[i] = [][]byte{[]byte(text), request, request, append(request, 'z')}[r.IntN(4)]
			}
			batch, before := opbatch.Encode(ops), batched.Root()
			checks, reply := batched.Checks(nil, batch), batched.Apply(batch, fakeVerify)
			require.LessOrEqual(t, len(reply), protocols.MaxOperation)
			require.NoError(t, batched.Rollback(batched.Version()-1))
			require.Equal(t, before, batched.Root())
			again, panicked := divergence.ApplySkipping(batched, batch, func(c protocols.SigCheck) bool {
				require.Contains(t, checks, c)
				return fakeVerify(c)
			}, batched.PanickedParts())
			require.True(t, bytes.Equal(reply, again) && panicked == nil)

			results, ok := opbatch.Results(reply, len(ops))
			require.True(t, ok)
			for i, result := range results {
				if result == nil {
					require.Contains(t, string(ops[i]), "600000", "only a large result is deferred")
				} else {
					require.True(t, bytes.Equal(single.Apply(ops[i], fakeVerify), result), "seed %d, round %d", seed, round)
				}
			}
			require.Equal(t, single.tree.Root(), batched.tree.Root())
			require.NoError(t, batched.selfTest())
			batched = restoredCopy(t, batched)
		}
	}
}

func TestBatchRetainsOneCopyOfALargeValue(t *testing.T) {
	a := newAppendingStore()
	a.Apply(make([]byte, 2*pageSize), nil)
	before := a.Root()
	e := execution{application: a}
	e.executeBatch(bytes.Fields(bytes.Repeat([]byte("1 "), 100)))
	require.Equal(t, 1, len(e.previousCells.applicationCells))
	a.undo.Apply(e.previousCells)
	require.NoError(t, a.selfTest())
	require.NoError(t, a.Rollback(1))
	require.Equal(t, before, a.Root())
}

func TestLargeResultsCannotDeferSmallOnes(t *testing.T) {
	var ops [][]byte
	for size := 1 << 19; size > 0; size /= 2 { // results of these sizes together would fill any reply
		ops = append(ops, fmt.Append(nil, size))
	}
	large := len(ops)
	ops = append(ops, slices.Repeat([][]byte{[]byte("500")}, 1024-large)...)
	reply := newAppendingStore().Apply(opbatch.Encode(ops), nil)
	require.LessOrEqual(t, len(reply), protocols.MaxOperation)
	results, ok := opbatch.Results(reply, len(ops))
	require.True(t, ok)
	for _, result := range results[large:] {
		require.Len(t, result, 500)
	}
}

func TestRosterIsReadInPages(t *testing.T) {
	a := newAppendingStore()
	var want, got []device.Entry
	var changes, reads uint64
	for batch := range 4 {
		for i := range device.MaxEntries {
			want = append(want, device.Entry{Key: device.Key{byte(batch), byte(i), byte(i >> 8)}, Name: fmt.Sprintf("%064d", i)})
		}
		if a.Apply(signedChange(testCluster, "AB", want[batch*device.MaxEntries:]...), fakeVerify); batch%3 == 0 {
			var err error
			changes, err = device.ReadRoster(changes, func(op []byte) ([]byte, error) {
				reads++
				return a.Apply(op, nil), nil
			}, func(entries []device.Entry) { got = append(got, entries...) })
			require.NoError(t, err)
		}
	}
	require.Equal(t, want, got)
	require.EqualValues(t, 3, reads)
}

// The encodings of device operations, results and states must not change, because logs and snapshots store them.
func TestDeviceFormatsAreStable(t *testing.T) {
	a, h := newAppendingStore(), sha256.New()
	for _, op := range deviceOperations() {
		h.Write(op)
		h.Write(a.Apply(op, fakeVerify))
	}
	require.NoError(t, a.Snapshot(h))
	require.Equal(t, "fb40b41027c88919 dad9b994", fmt.Sprintf("%.8x %v", h.Sum(nil), a.Root()))
}

func deviceOperations() [][]byte {
	return [][]byte{
		enrolmentOp(1, "a"), enrolmentOp(2, "b"), signedRequest(testCluster, 1, 1, "x"),
		opbatch.Encode([][]byte{signedRequest(testCluster, 2, 1, "2000"), signedRequest(testCluster, 1, 3, ""), nil, []byte("!")}),
		enrolmentOp(2, ""), []byte(device.RosterPrefix + "\x00\x00\x00\x00\x00\x00\x00\x01"),
	}
}

func FuzzDeviceOperations(f *testing.F) {
	for _, op := range deviceOperations() {
		f.Add(op)
	}
	f.Fuzz(func(t *testing.T, op []byte) {
		a := newAppendingStore()
		a.Apply(enrolmentOp(1, "a"), fakeVerify)
		before := a.Root()
		a.Checks(nil, op)
		require.LessOrEqual(t, len(a.Apply(op, func(protocols.SigCheck) bool { return true })), protocols.MaxOperation)
		restoredCopy(t, a)
		require.NoError(t, a.Rollback(1))
		require.Equal(t, before, a.Root())
		opbatch.Results(op, 3)
		device.DecodeSession(op)
	})
}
