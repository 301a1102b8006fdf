// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

// FuzzDecodeTx checks that a decoded transaction re-encodes to the same bytes, and that no input causes a panic, even
// if all signatures are accepted.
func FuzzDecodeTx(f *testing.F) {
	c := newTxGenerator(testWithRules{f, maxRulesVersion}, 1)
	seen := make(map[[2]byte]bool)
	for range 10_000 { // seed one valid transaction per type and payload length, to cover the optional fields
		op := c.next()
		if len(op) > EnvelopeSize && CodeOf(c.s.Apply(op, c.verify)) == OK && !seen[[2]byte{op[5], op[35]}] {
			seen[[2]byte{op[5], op[35]}] = true
			f.Add(op)
		}
	}
	f.Fuzz(func(t *testing.T, op []byte) {
		x, p, err := DecodeTx(op)
		s, nerr := New(generatorGenesis(maxRulesVersion))
		require.NoError(t, nerr)
		if _, isBundle := DecodeBundle(op); isBundle || bytes.HasPrefix(op, []byte(domainRead)) {
			require.Error(t, err)
			return
		}
		code := CodeOf(s.Apply(op, func(protocols.SigCheck) bool { return true }))
		_, relayErr := federation.Decode(op)
		require.Equal(t, err != nil && relayErr != nil, code == ErrEncoding)
		s.Checks(nil, op)
		require.NoError(t, Check(s))
		require.NoError(t, s.Rollback(0))
		if err != nil {
			return
		}
		again := codec{isEncoding: true}
		n := uint16(len(x.Payload))
		x.Envelope.encodeOrDecode(&again, &n)
		body, err := AppendPayload(nil, p)
		require.NoError(t, err)
		require.Equal(t, x.Payload, append([]byte{}, body...))
		again.raw(body)
		k := uint8(len(x.Signatures))
		again.u8(&k)
		for _, g := range x.Signatures {
			r := uint8(g.Role)
			again.u8(&r)
			again.u64(&g.Signer)
			again.sig(&g.Sig)
		}
		require.Equal(t, op, again.b)
	})
}

// FuzzRestore checks that no snapshot causes a panic, and that an accepted snapshot satisfies the invariants.
func FuzzRestore(f *testing.F) {
	c := newTxGenerator(testWithRules{f, maxRulesVersion}, 2)
	for range 300 {
		c.s.Apply(c.next(), c.verify)
	}
	var snap bytes.Buffer
	require.NoError(f, c.s.Snapshot(&snap))
	f.Add(snap.Bytes())
	f.Add(snap.Bytes()[:100])
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := New(generatorGenesis(maxRulesVersion))
		require.NoError(t, err)
		if s.Restore(bytes.NewReader(b)) == nil {
			require.NoError(t, Check(s))
		}
	})
}

// FuzzQuery checks that no query panics or changes the state.
func FuzzQuery(f *testing.F) {
	c := newTxGenerator(f, 3)
	for range 500 {
		c.s.Apply(c.next(), c.verify)
	}
	for kind := range QueryRoot + 1 {
		f.Add(append([]byte{byte(kind)}, make([]byte, 28)...))
	}
	f.Add(NewQuery(QueryDevices, &DeviceFilter{Class: 7, Box: &BBox{}, Attrs: []AttrRange{{1, 2, 3}}}))
	root := c.s.Root()
	f.Fuzz(func(t *testing.T, q []byte) {
		answer := c.s.Query(q)
		require.GreaterOrEqual(t, len(answer), 9)
		require.GreaterOrEqual(t, len(c.s.Apply(NewRead(q), c.verify)), 9)
		require.Equal(t, root, c.s.Root())
	})
}
