// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// certifiedBlock returns a block with a certificate from the given signers.
func certifiedBlock(
	ring *auth.Ring, applied uint64, root protocols.Digest, requests []protocols.Request, signers ...protocols.NodeID,
) *block {
	h := auth.New(ring.Keys(0), "", nil)
	b := &block{requests: requests}
	b.Certificate = smr.Certificate{
		Applied: applied, Root: root, Block: smr.NewBlockTree(h, smr.RequestDigests(h, requests)).Root(),
		Signers: signers,
	}
	for _, s := range signers {
		b.Signatures = append(b.Signatures, auth.New(ring.Keys(s), "", nil).Sign(smr.TagCertify, b.Digest(h)))
	}
	return b
}

func operations(n, size int) []protocols.Request {
	list := make([]protocols.Request, n)
	for i := range list {
		list[i] = protocols.Request{
			Client: protocols.FirstClient, Timestamp: uint64(i) + 1, Op: []byte(fmt.Sprintf("%0*d", size, i)),
		}
	}
	return list
}

// All validators split a block identically, the pieces cover it, and each piece verifies on its own.
func TestBlockSplitsIntoVerifiablePieces(t *testing.T) {
	ring := auth.NewModelled(7, 1)
	a := auth.New(ring.Keys(protocols.FirstAgent), "", nil)
	rapid.Check(t, func(t *rapid.T) {
		n, size := rapid.IntRange(1, 40).Draw(t, "operations"), rapid.SampledFrom([]int{1, 100, 3000}).Draw(t, "size")
		cfg := &Config{N: 4, F: 1, Block: uint64(n)}
		requests := operations(n, size)
		one := certifiedBlock(ring, uint64(3*n), protocols.Digest{1}, requests, 0, 2).split(a, MinPiece)
		other := certifiedBlock(ring, uint64(3*n), protocols.Digest{1}, requests, 1, 3).split(a, MinPiece)
		require.Len(t, other, len(one))
		j, at := &pieceVerifier{cfg: cfg}, 0
		for i, p := range one {
			require.Equal(t, p.Payload, other[i].Payload, "certificates of other replicas change the proof only")
			c, cert, err := j.verifyPiece(a, p.Payload, p.Proof)
			require.NoError(t, err)
			require.Equal(t, uint64(3*n), cert.Applied)
			require.Equal(t, at, int(c.From))
			for k := range c.Operations {
				require.Equal(t, requests[at].Op, c.Operations[k].Op)
				at++
			}
			require.True(t, len(c.Operations) == 1 || len(p.Payload) < MinPiece+100)
			_, _, err = j.verifyPiece(a, p.Payload, one[(i+1)%len(one)].Proof)
			require.True(t, err != nil || len(one) == 1, "the proof of another piece")
		}
		require.Equal(t, n, at)
	})
}

func TestLargeBlocksHaveLargePieces(t *testing.T) {
	ring := auth.NewModelled(7, 1)
	b := certifiedBlock(ring, 10_000, protocols.Digest{1}, operations(10_000, 1000), 0, 1)
	require.LessOrEqual(t, len(b.split(auth.New(ring.Keys(0), "", nil), MinPiece)), MaxPieces)
}

// A modified piece is rejected, whether or not its certificate is cached.
func TestModifiedPiecesAreRejected(t *testing.T) {
	ring := auth.NewModelled(7, 1)
	a := auth.New(ring.Keys(protocols.FirstAgent), "", nil)
	cfg := &Config{N: 4, F: 1, Block: 20}
	good := certifiedBlock(ring, 40, protocols.Digest{1}, operations(20, 200), 0, 2)
	for name, c := range map[string]struct {
		change func(c *Content, p *Proof)
		want   string
	}{
		"nothing": {func(*Content, *Proof) {}, ""},
		"an operation": {func(c *Content, _ *Proof) {
			c.Operations[1].Op[0]++
		}, "does not match its certificate"},
		"a timestamp": {func(c *Content, _ *Proof) {
			c.Operations[0].Timestamp++
		}, "does not match its certificate"},
		"a client": {func(c *Content, _ *Proof) {
			c.Operations[0].Client++
		}, "does not match its certificate"},
		"the order": {func(c *Content, _ *Proof) {
			slices.Reverse(c.Operations)
		}, "does not match its certificate"},
		"one operation less": {func(c *Content, _ *Proof) { c.Operations = c.Operations[1:] }, "path"},
		"no operation":       {func(c *Content, _ *Proof) { c.Operations = nil }, "requests 4 to 3"},
		"another offset":     {func(c *Content, _ *Proof) { c.From += 4 }, "path"},
		"beyond the block":   {func(c *Content, _ *Proof) { c.From = 1 << 31 }, "of 20"},
		"the path":           {func(_ *Content, p *Proof) { p.Path[0][0] ^= 1 }, "does not match its certificate"},
		"a shorter path":     {func(_ *Content, p *Proof) { p.Path = p.Path[1:] }, "path"},
		"a signature": {func(_ *Content, p *Proof) {
			p.Certificate.Signatures[1] = make([]byte, 64)
		}, "does not verify"},
		"one signer": {func(_ *Content, p *Proof) {
			p.Certificate.Signers, p.Certificate.Signatures = p.Certificate.Signers[1:], p.Certificate.Signatures[1:]
		}, "f+1"},
		"the root":             {func(_ *Content, p *Proof) { p.Certificate.Root[0]++ }, "does not verify"},
		"another block":        {func(c *Content, _ *Proof) { c.Applied += 20 }, "certificate at 40"},
		"not a block boundary": {func(c *Content, p *Proof) { c.Applied++; p.Certificate.Applied++ }, "blocks have 20"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, seen := range []bool{false, true} {
				j := &pieceVerifier{cfg: cfg}
				payload, proof, _ := good.encodePiece(a, 4, MinPiece)
				if seen {
					_, _, err := j.verifyPiece(a, payload, proof)
					require.NoError(t, err)
				}
				var x Content
				var p Proof
				_, err := x.UnmarshalMsg(slices.Clone(payload))
				require.NoError(t, err)
				_, err = p.UnmarshalMsg(slices.Clone(proof))
				require.NoError(t, err)
				c.change(&x, &p)
				payload, _ = x.MarshalMsg(nil)
				proof, _ = p.MarshalMsg(nil)
				_, _, err = j.verifyPiece(a, payload, proof)
				if c.want == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.want)
				}
			}
		})
	}
}

// Each piece has F+1 distinct injectors, and first attempts are spread evenly over the validators.
func TestInjectionTurnsAreDistinctAndBalanced(t *testing.T) {
	cfg := &Config{N: 7, F: 2, Block: 10}
	first := make([]int, cfg.N)
	for k := range 70 {
		seen := map[int]bool{}
		for a := range cfg.F + 1 {
			seen[cfg.Turn(30, k, a)] = true
		}
		require.Len(t, seen, cfg.F+1)
		first[cfg.Turn(30, k, 0)]++
	}
	require.Equal(t, slices.Repeat([]int{10}, cfg.N), first)
}

func TestInvalidConfigIsRejected(t *testing.T) {
	good := func() *Config {
		return &Config{
			N: 4, F: 1, Block: 10, Validators: protocols.Replicas(4), Gossip: &pag.Config{Genesis: &pag.Epoch{}},
			NewApplication: func() protocols.Application { return nil },
		}
	}
	for want, change := range map[string]func(c *Config){
		"needs Gossip":                      func(c *Config) { c.Gossip = nil },
		"3 validators for 4 replicas":       func(c *Config) { c.Validators = c.Validators[1:] },
		"0 operations per block":            func(c *Config) { c.Block = 0 },
		"pieces of 5 bytes; must be":        func(c *Config) { c.Piece = 5 },
		"Patience is -1 rounds; must be":    func(c *Config) { c.Patience = -1 },
		"Config needs Genesis, Scheme and ": func(*Config) {}, // valid here, but rejected by pag.Config.Check
	} {
		c := good()
		change(c)
		require.ErrorContains(t, c.Check(), want)
	}
}

func FuzzPiece(f *testing.F) {
	ring := auth.NewModelled(7, 1)
	a := auth.New(ring.Keys(protocols.FirstAgent), "", nil)
	good := certifiedBlock(ring, 40, protocols.Digest{1}, operations(20, 5), 0, 2)
	payload, proof, _ := good.encodePiece(a, 0, MinPiece)
	f.Add(payload, proof)
	f.Add(payload[:len(payload)/2], proof)
	f.Add([]byte{}, []byte{0xdd, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, payload, proof []byte) {
		c, cert, err := (&pieceVerifier{cfg: &Config{N: 4, F: 1, Block: 20}}).verifyPiece(a, payload, proof)
		if err != nil {
			return
		}
		require.Equal(t, good.Root, cert.Root, "only this root was signed")
		for i := range c.Operations {
			require.Equal(t, good.requests[int(c.From)+i].Op, c.Operations[i].Op)
		}
	})
}

// Decoders never panic, and re-encoding a decoded message gives the same bytes.
func FuzzMessages(f *testing.F) {
	types := MessageTypes()
	for i := range types {
		b, err := types[i].New().MarshalMsg(nil)
		require.NoError(f, err)
		f.Add(i, b)
	}
	f.Fuzz(func(t *testing.T, i int, b []byte) {
		m, err := protocols.DecodeMessage(&types[uint(i)%uint(len(types))], b)
		if err != nil {
			return
		}
		again, err := m.MarshalMsg(nil)
		require.NoError(t, err)
		require.Equal(t, b, again)
	})
}

// If executing a block's operations does not produce the certified state root, the state stays unchanged.
func TestWrongRootLeavesStateUnchanged(t *testing.T) {
	ring := auth.NewModelled(7, 1)
	a := auth.New(ring.Keys(protocols.FirstAgent), "", nil)
	requests := operations(5, 10)
	fresh := func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }
	right := fresh()
	for i := range requests {
		right.Apply(requests[i].Op, nil)
	}
	for _, root := range []protocols.Digest{right.Root(), {9}} {
		m := (&Config{NewApplication: fresh}).newMachine()
		err := m.Apply(a, &certifiedBlock(ring, 5, root, requests, 0, 1).Certificate, requests, nil)
		if root == right.Root() {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, "but the certified root is")
		require.Equal(t, fresh().Root(), m.Application().Root())
		require.Zero(t, m.Certificate().Applied)
	}
}
