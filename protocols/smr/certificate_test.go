// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

// executorEnv implements only the Env methods that an Executor calls.
type executorEnv struct {
	protocols.Env
	auth *auth.Auth
}

func (e *executorEnv) Auth() protocols.Auth { return e.auth }
func (*executorEnv) Emit(protocols.Event)   {}

func newExecutor(block uint64) *Executor {
	env := &executorEnv{auth: auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)}
	return NewExecutor(env, func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }, 2, true, block)
}

// blockDigest is a reference implementation that computes the block digest from the whole history.
func blockDigest(h protocols.Hasher, history []*protocols.Request, block uint64) (d protocols.Digest, end bool) {
	n := uint64(len(history))
	if block == 0 || n == 0 {
		return d, false
	}
	var leaves []protocols.Digest
	for _, r := range history[(n-1)/block*block:] {
		leaves = append(leaves, r.Clone().Digest(h))
	}
	return merkleRoot(h, leaves), n%block == 0
}

func merkleRoot(h protocols.Hasher, leaves []protocols.Digest) protocols.Digest {
	if len(leaves) == 1 {
		return leaves[0]
	}
	left := 1
	for 2*left < len(leaves) {
		left *= 2
	}
	a, b := merkleRoot(h, leaves[:left]), merkleRoot(h, leaves[left:])
	return h.Digest(slices.Concat([]byte("edgebft/block/v2"), a[:], b[:]))
}

// After any sequence of rollbacks, snapshots and restores, the block digest and the checkpoint digest depend only on
// the resulting history.
func TestBlockDigestFollowsTheHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		block := rapid.Uint64Range(0, 5).Draw(t, "block")
		x := newExecutor(block)
		var history []*protocols.Request
		released, next := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			default:
				next++
				r := request(next%3, next)
				r.Op = []byte(fmt.Sprint("operation ", next))
				require.False(t, x.Apply(r, nil).Duplicate)
				history = append(history, r)
			case 5:
				if len(history) > 0 {
					require.True(t, x.Apply(history[len(history)-1], nil).Duplicate)
				}
			case 6:
				to := rapid.IntRange(released, len(history)).Draw(t, "back to")
				require.NoError(t, x.Rollback(uint64(to)))
				history = history[:to]
			case 7:
				released = rapid.IntRange(released, len(history)).Draw(t, "release")
				x.Release(uint64(released))
			case 8:
				at := rapid.IntRange(released, len(history)).Draw(t, "snapshot at")
				got, err := x.SnapshotAt(uint64(at))
				require.NoError(t, err)
				direct := newExecutor(block)
				for _, r := range history[:at] {
					direct.Apply(r, nil)
				}
				want, err := direct.Snapshot()
				require.NoError(t, err)
				require.Equal(t, want, got)
			case 9:
				snapshot, err := x.Snapshot()
				require.NoError(t, err)
				d, _ := x.Digest()
				other := newExecutor(block)
				require.NoError(t, other.Restore(snapshot, d))
				require.Error(t, newExecutor(block).Restore(snapshot, protocols.Digest{1}))
				if rapid.Bool().Draw(t, "continue there") {
					x, released = other, len(history)
				}
			}
			want, end := blockDigest(x.env.Auth(), history, block)
			require.Equal(t, want, x.blockTree.root(x.env.Auth()))
			got, ended := x.Block()
			require.Equal(t, end, ended)
			if end {
				require.Equal(t, want, got)
			}
		}
		direct := newExecutor(block)
		for _, r := range history {
			direct.Apply(r, nil)
		}
		want, _ := direct.Digest()
		got, _ := x.Digest()
		require.Equal(t, want, got)
	})
}

// The checkpoint digest covers the block digest in a snapshot.
func TestSnapshotWithAnotherBlockIsRefused(t *testing.T) {
	x := newExecutor(4)
	x.Apply(request(0, 1), nil)
	snapshot, err := x.Snapshot()
	require.NoError(t, err)
	d, _ := x.Digest()
	snapshot[len(snapshotMagic)+8+4] ^= 1
	require.ErrorContains(t, newExecutor(4).Restore(snapshot, d), "digest")
	require.ErrorContains(t, newExecutor(4).Restore(snapshot[:len(snapshotMagic)+7], d), "unknown format")
	require.ErrorContains(t, newExecutor(4).Restore(snapshot[:len(snapshotMagic)+8], d), "truncated in the epoch record")
	require.ErrorContains(t, newExecutor(4).Restore(snapshot[:len(snapshotMagic)+8+4], d), "truncated in the block")
}

// A version 4 snapshot restores to the same state and digest as the current format.
func TestRestoreAcceptsVersion4Snapshots(t *testing.T) {
	x := newExecutor(4)
	x.Apply(request(0, 1), nil)
	snapshot, err := x.Snapshot()
	require.NoError(t, err)
	d, _ := x.Digest()
	epoch := len(snapshotMagic) + 8
	former := slices.Concat([]byte(snapshotMagicV4), snapshot[len(snapshotMagic):epoch], snapshot[epoch+4:])
	other := newExecutor(4)
	require.NoError(t, other.Restore(former, d))
	again, err := other.Snapshot()
	require.NoError(t, err)
	require.Equal(t, snapshot, again)
	snapshot[epoch] = 9
	require.ErrorContains(t, other.Restore(snapshot, d), "exceeds the size limit")
}

// A snapshot includes its membership epoch. A reconfiguration request ends the epoch, and a rollback reopens it.
func TestEpochIsPartOfTheState(t *testing.T) {
	executor := func(own string) *Executor {
		x := newExecutor(4)
		x.Follow(&Changes{Own: []byte(own), Judge: func(op []byte) (answer, next []byte) {
			if len(op) == 9 {
				return []byte("yes"), []byte("next")
			}
			return nil, nil
		}})
		return x
	}
	change := request(1, 1)
	change.Op = make([]byte, 9)
	x := executor("")
	x.Apply(request(0, 1), nil)
	before, _ := x.Digest()
	require.Equal(t, "yes", string(x.Apply(change, nil).Reply))
	require.True(t, x.Ended())
	end, _ := x.Digest()
	snapshot, err := x.Snapshot()
	require.NoError(t, err)
	require.NoError(t, x.Rollback(1))
	require.False(t, x.Ended())
	again, _ := x.Digest()
	require.Equal(t, before, again)

	for own, ended := range map[string]bool{"": true, "next": false} {
		x := executor(own)
		require.NoError(t, x.Restore(snapshot, end))
		require.Equal(t, ended, x.Ended())
	}
}

// signedCertify returns a CERTIFY signed with a replica's key from ring.
func signedCertify(ring *auth.Ring, path string, signer protocols.NodeID, applied uint64, block, root byte) *Certify {
	a := auth.New(ring.Keys(signer), path, nil)
	m := &Certify{Applied: applied, Block: digest(block), Root: digest(root), State: digest(3)}
	m.Signature = a.Sign(TagCertify, m.Digest(a))
	return m
}

func TestVerifyCertificate(t *testing.T) {
	ring := auth.NewReal(7, []byte("secret"))
	verifier := auth.New(ring.Keys(protocols.FirstClient), "", nil)
	good := func(signers ...protocols.NodeID) *Certificate {
		c := &Certificate{Applied: 20, Block: digest(1), Root: digest(2), State: digest(3)}
		for _, s := range signers {
			c.Signers = append(c.Signers, s)
			c.Signatures = append(c.Signatures, signedCertify(ring, "p", s, 20, 1, 2).Signature)
		}
		return c
	}
	verify := func(c *Certificate, n, f int) error {
		return VerifyCertificate(c, verifier, SignedAt(verifier, "p"), n, f)
	}
	for _, c := range []*Certificate{good(0, 3), good(1, 2, 3), good(0, 1, 2, 3)} {
		require.NoError(t, verify(c, 4, 1))
	}
	require.NoError(t, verify(good(0), 1, 0))
	for name, c := range map[string]struct {
		n, f   int
		change func(c *Certificate)
		want   string
	}{
		"too few":             {7, 2, nil, "f+1 = 3"},
		"no cluster":          {2, 2, nil, "invalid cluster"},
		"negative f":          {4, -1, nil, "invalid cluster"},
		"signer out of range": {3, 1, nil, "signer 3 is not a replica"},
		"negative signer":     {4, 1, func(c *Certificate) { c.Signers[0] = -1 }, "not a replica"},
		"repeated signer": {4, 1, func(c *Certificate) {
			c.Signers[1], c.Signatures[1] = c.Signers[0], c.Signatures[0]
		}, "distinct"},
		"descending": {4, 1, func(c *Certificate) {
			c.Signers[0], c.Signers[1] = c.Signers[1], c.Signers[0]
			c.Signatures[0], c.Signatures[1] = c.Signatures[1], c.Signatures[0]
		}, "ascend"},
		"signature of another signer": {4, 1, func(c *Certificate) { c.Signatures[0] = c.Signatures[1] }, "does not verify"},
		"swapped signatures": {4, 1, func(c *Certificate) {
			c.Signatures[0], c.Signatures[1] = c.Signatures[1], c.Signatures[0]
		}, "does not verify"},
		"short signature":        {4, 1, func(c *Certificate) { c.Signatures[1] = c.Signatures[1][:63] }, "63 bytes"},
		"no signature":           {4, 1, func(c *Certificate) { c.Signatures[1] = nil }, "0 bytes"},
		"missing signature":      {4, 1, func(c *Certificate) { c.Signatures = c.Signatures[:1] }, "one per signer"},
		"extra signature":        {4, 1, func(c *Certificate) { c.Signatures = append(c.Signatures, c.Signatures[0]) }, "one per signer"},
		"no signers":             {4, 1, func(c *Certificate) { c.Signers, c.Signatures = nil, nil }, "0 signers"},
		"other applied":          {4, 1, func(c *Certificate) { c.Applied++ }, "does not verify"},
		"applied 0":              {4, 1, func(c *Certificate) { c.Applied = 0 }, "0 applied"},
		"other block":            {4, 1, func(c *Certificate) { c.Block[31] ^= 1 }, "does not verify"},
		"other root":             {4, 1, func(c *Certificate) { c.Root[0] ^= 1 }, "does not verify"},
		"other state":            {4, 1, func(c *Certificate) { c.State[0] ^= 1 }, "does not verify"},
		"no state":               {4, 1, func(c *Certificate) { c.State = protocols.Digest{} }, "does not verify"},
		"other epoch":            {4, 1, func(c *Certificate) { c.Epoch++ }, "does not verify"},
		"block and root swapped": {4, 1, func(c *Certificate) { c.Block, c.Root = c.Root, c.Block }, "does not verify"},
		"invalid third signature": {4, 1, func(c *Certificate) {
			c.Signers, c.Signatures = append(c.Signers[:1:1], 1, 3), append(c.Signatures[:1:1], make([]byte, 64), c.Signatures[1])
		}, "signature of 1 does not verify"},
	} {
		cert := good(0, 3)
		if c.change != nil {
			c.change(cert)
		}
		require.ErrorContains(t, verify(cert, c.n, c.f), c.want, name)
	}
	require.ErrorContains(t, VerifyCertificate(good(0, 3), verifier, SignedAt(verifier, ""), 4, 1), "does not verify", "another path")
	other := auth.New(auth.NewReal(8, []byte("secret")).Keys(protocols.FirstClient), "", nil)
	require.ErrorContains(t, VerifyCertificate(good(0, 3), other, SignedAt(other, "p"), 4, 1), "does not verify", "another cluster")
}

// A certificate without an epoch and State is signed and encoded in the version 1 format.
func TestVersion1CertificateFormat(t *testing.T) {
	ring := auth.NewReal(7, []byte("secret"))
	verifier := auth.New(ring.Keys(protocols.FirstClient), "", nil)
	c := Certificate{Applied: 20, Block: digest(1), Root: digest(2)}
	signed := verifier.Digest(slices.Concat([]byte("edgebft/certificate/v1"), []byte{7: 20}, c.Block[:], c.Root[:]))
	for _, s := range []protocols.NodeID{0, 3} {
		c.Signers = append(c.Signers, s)
		c.Signatures = append(c.Signatures, auth.New(ring.Keys(s), "p", nil).Sign(TagCertify, signed))
	}
	require.NoError(t, VerifyCertificate(&c, verifier, SignedAt(verifier, "p"), 4, 1))
	b, err := c.MarshalMsg(nil)
	require.NoError(t, err)
	require.Equal(t, byte(0x95), b[0], "an array of five")
	back, err := DecodeCertificate(b)
	require.NoError(t, err)
	require.Equal(t, c, back)
}

func FuzzDecodeCertificate(f *testing.F) {
	c := Certificate{Applied: 7, Block: digest(1), Root: digest(2), Signers: []protocols.NodeID{0, 2}, Signatures: [][]byte{make([]byte, 64), {1}}}
	present := c
	present.Epoch, present.State = 3, digest(9)
	for _, c := range []Certificate{c, present, {}} {
		b, err := c.MarshalMsg(nil)
		require.NoError(f, err)
		f.Add(b)
		f.Add(append(b, 0))
		f.Add(b[:len(b)/2])
	}
	verifier := auth.New(auth.NewModelled(1, 1).Keys(0), "", nil)
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCertificate(b)
		if err != nil {
			return
		}
		again, err := c.MarshalMsg(nil)
		require.NoError(t, err)
		require.True(t, bytes.Equal(b, again))
		require.Error(t, VerifyCertificate(&c, verifier, SignedAt(verifier, ""), 4, 1), "fuzzed input cannot have valid signatures")
	})
}

// Byzantine replicas send arbitrary votes. Only content signed by correct replicas may be certified, memory must stay
// bounded, and f+1 correct votes within the window must yield a certificate.
func TestCertifierToleratesByzantineVotes(t *testing.T) {
	const n, f, block = 7, 2, 10
	ring := auth.NewModelled(7, 1)
	verifier := auth.New(ring.Keys(0), "", nil)
	rapid.Check(t, func(t *rapid.T) {
		c := certifier{blockSize: block, quorum: f + 1, self: 0, maxCertificates: rapid.SampledFrom([]int{0, 20}).Draw(t, "certificates")}
		span := c.voteWindow()
		truth := map[uint64]map[protocols.NodeID]bool{} // correct signers of each block, while in the window
		reached := [n]uint64{}                          // number of blocks that each correct replica has signed
		for range rapid.IntRange(1, 120).Draw(t, "votes") {
			signer := protocols.NodeID(rapid.IntRange(0, n-1).Draw(t, "signer"))
			executed := reached[0]*block + rapid.Uint64Range(0, block-1).Draw(t, "more")
			var m *Certify
			if signer >= n-f {
				at := rapid.SampledFrom([]uint64{
					0, 1, executed, executed + block, executed / block * block, (executed/block + 2) * block,
					(executed/block + span) * block, (executed/block + span + 1) * block, 1 << 40 * block, ^uint64(0),
				}).Draw(t, "applied")
				m = signedCertify(ring, "", signer, at, 1, 66)
			} else {
				reached[signer]++
				at := reached[signer] * block
				m = signedCertify(ring, "", signer, at, 1, 2)
				if signer == 0 {
					executed = at
				}
				if now := reached[0]; reached[signer] <= now+span && reached[signer]+span > now {
					if truth[at] == nil {
						truth[at] = map[protocols.NodeID]bool{}
					}
					truth[at][signer] = true
				}
			}
			before := c.lastCertified()
			cert := c.add(signer, m, executed)
			require.LessOrEqual(t, len(c.pendingVotes), 2*int(span))
			require.LessOrEqual(t, len(c.retainedCerts), c.capacity())
			for i := range c.pendingVotes {
				require.Greater(t, c.pendingVotes[i].blockEnd, c.lastCertified())
				require.True(t, i == 0 || c.pendingVotes[i-1].blockEnd < c.pendingVotes[i].blockEnd)
			}
			if cert != nil {
				require.Equal(t, Certificate{Applied: m.Applied, Block: digest(1), Root: digest(2), State: digest(3), Signers: cert.Signers, Signatures: cert.Signatures}, *cert)
				require.Greater(t, cert.Applied, before)
				require.Len(t, cert.Signers, f+1)
				require.NoError(t, VerifyCertificate(cert, verifier, SignedAt(verifier, ""), n, f))
				require.Equal(t, cert, c.certificateAt(cert.Applied))
			}
			if s := truth[m.Applied]; len(s) == f+1 && s[signer] {
				require.GreaterOrEqual(t, c.lastCertified(), m.Applied, "enough correct replicas have signed")
			}
		}
	})
}

func TestCertifierReplacesOnlyItsOwnVote(t *testing.T) {
	ring := auth.NewModelled(7, 1)
	vote := func(s protocols.NodeID, root byte) *Certify { return signedCertify(ring, "", s, 10, 1, root) }
	c := certifier{blockSize: 10, quorum: 2, self: 0}
	require.Nil(t, c.add(0, vote(0, 9), 10), "a state that turns out to be wrong")
	require.Nil(t, c.add(3, vote(3, 8), 10))
	require.Nil(t, c.add(3, vote(3, 9), 10), "a peer's second vote is ignored")
	require.Nil(t, c.add(0, vote(0, 2), 10))
	require.Nil(t, c.add(1, vote(1, 9), 10), "replica 0 has replaced its vote for this root")
	cert := c.add(2, vote(2, 2), 10)
	require.NotNil(t, cert)
	require.Equal(t, []protocols.NodeID{0, 2}, cert.Signers)
	require.Equal(t, digest(2), cert.Root)
	require.Empty(t, c.pendingVotes)

	off := certifier{quorum: 1}
	require.Nil(t, off.add(0, vote(0, 2), 10), "block size 0 disables certificates")
}

func TestVerifyCertificateAcceptsTheLargestCluster(t *testing.T) {
	c, a := streamingReplica(1).Certificates()[0], authOf(readerID)
	require.NoError(t, VerifyCertificate(&c, a, SignedAt(a, ""), protocols.MaxReplicas, 1))
	require.Error(t, VerifyCertificate(&c, a, SignedAt(a, ""), protocols.MaxReplicas+1, 1))
}
