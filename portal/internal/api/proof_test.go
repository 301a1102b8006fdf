// SPDX-License-Identifier: Apache-2.0

package api

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
)

// checkProof verifies a proof independently, using only docs/reference/http-api.md and the validators' keys.
func checkProof(t *testing.T, c *portaltest.Cluster, p map[string]any) {
	t.Helper()
	raw := func(v any) []byte {
		b, err := hex.DecodeString(v.(string))
		require.NoError(t, err)
		return b
	}
	u64 := func(v any) []byte {
		n, err := strconv.ParseUint(v.(string), 10, 64)
		require.NoError(t, err)
		return binary.BigEndian.AppendUint64(nil, n)
	}
	sum := func(parts ...[]byte) []byte {
		h := sha256.New()
		for _, part := range parts {
			h.Write(part)
		}
		return h.Sum(nil)
	}
	path := sum([]byte{byte(p["table"].(float64))}, raw(p["key"]))
	node := make([]byte, 32)
	if p["value"] != nil {
		node = sum([]byte{0}, path, sum(raw(p["value"])))
	} else if other, ok := p["other"].(map[string]any); ok {
		node = sum([]byte{0}, raw(other["path"]), raw(other["value"]))
	}
	siblings := p["siblings"].([]any)
	for d := len(siblings) - 1; d >= 0; d-- {
		if path[d/8]>>(7-d%8)&1 == 0 {
			node = sum([]byte{1}, node, raw(siblings[d]))
		} else {
			node = sum([]byte{1}, raw(siblings[d]), node)
		}
	}
	cert := p["certificate"].(map[string]any)
	require.Equal(t, raw(cert["root"]), sum([]byte{2}, u64(p["leaves"]), node))
	digest := sum([]byte("edgebft/certificate/v1"), u64(cert["applied"]), raw(cert["block"]), raw(cert["root"]))
	signers := cert["signatures"].([]any)
	require.Greater(t, len(signers), portaltest.Faults)
	for _, x := range signers {
		s := x.(map[string]any)
		validator := uint32(s["validator"].(float64))
		message := append([]byte("edgebft/1s\x02"), binary.BigEndian.AppendUint64(nil, c.Keys.Cluster())...)
		message = append(message, 1, 4)
		message = binary.BigEndian.AppendUint32(message, validator)
		message = append(append(append(message, 0xff, 0xff, 0xff, 0xff), digest...), 0, 0, 0, 0)
		public, ok := c.Keys.Public(protocols.NodeID(validator))
		require.True(t, ok)
		require.True(t, ed25519.Verify(public.Verify[:], message, raw(s["signature"])))
	}
}
