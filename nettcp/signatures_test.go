// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// The signatures of many messages are verified together. An invalid signature invalidates only the message part to
// which it belongs. A failed precheck (a signature verified ahead of the handler) invalidates no part, but pauses
// prechecks for the sender. A stopping host returns no results.
func TestVerdictsOfManyMessages(t *testing.T) {
	for _, rule := range []auth.Signatures{auth.Single, auth.Batch} {
		cl := newCluster(t, 4, nil)
		cl.dir.Signatures = rule
		h := cl.start(0)
		keys, err := cl.dir.algorithms().Process(cl.dir.Cluster, seedOf(1), cl.dir)
		require.NoError(t, err)
		signer := auth.New(keys(1), "", nil)
		c := &conn{h: h, auth: auth.New(h.keys, "", nil)}
		want := make([][]bool, 2)
		for b := range want {
			c.laneBatches = append(c.laneBatches, laneBatch{lane: h.replica.lanes[0]})
			for i := range 40 {
				c.laneBatches[b].items = append(c.laneBatches[b].items, item{})
				for part := range int32(2) {
					p := protocols.Part{Kind: protocols.PartSignature, Signer: 1, Type: 9, Digest: protocols.Digest{byte(b), byte(i), byte(part)}}
					p.Proof = signer.Sign(9, p.Digest)
					bad := i%7 == 3 && part == 1
					if bad {
						p.Digest[4] = 1
					}
					want[b] = append(want[b], !bad)
					c.signatures, c.signatureRefs = append(c.signatures, p), append(c.signatureRefs, signatureRef{int32(b), int32(i), part})
				}
			}
		}
		p := protocols.Part{Kind: protocols.PartSignature, Signer: 1, Type: 9, Proof: make([]byte, protocols.SignatureSize)}
		c.signatures, c.signatureRefs = append(c.signatures, p), append(c.signatureRefs, signatureRef{0, 0, -1})
		require.True(t, c.verifySignatures())
		require.False(t, c.precheckFailedAt.IsZero())
		for b := range want {
			var got []bool
			for _, it := range c.laneBatches[b].items {
				got = append(got, it.verdicts.OK(0), it.verdicts.OK(1))
			}
			require.Equal(t, want[b], got)
		}
		cl.stop(h)
		for range 100 {
			c.signatures, c.signatureRefs = append(c.signatures, p), append(c.signatureRefs, signatureRef{0, 0, 0})
		}
		require.False(t, c.verifySignatures())
	}
}

func TestUnknownPartsDoNotPass(t *testing.T) {
	h := newCluster(t, 4, nil).start(0)
	v := h.verifyMACs([]protocols.Part{{Kind: protocols.PartUnknown}}, auth.New(h.keys, "", nil), true)
	require.Equal(t, protocols.Unchecked(), v)
}
