// SPDX-License-Identifier: Apache-2.0

package invite

import (
	"encoding/base64"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestInvitation(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	registrar, key := [32]byte{1}, market.Key{2}
	code, err := New(registrar, 4, 7, now.Add(time.Hour), 1200)
	require.NoError(t, err)
	other, err := New(registrar, 4, 7, now.Add(time.Hour), 1200)
	require.NoError(t, err)
	require.NotEqual(t, code, other)
	shown, err := Show(code, 7, key)
	require.NoError(t, err)
	v, err := Check(shown, registrar, 7, key, now)
	require.NoError(t, err)
	require.EqualValues(t, 1200, v.Tokens)
	require.EqualValues(t, 4, v.Registrar)
	_, err = New(registrar, 4, 7, now.Add(100*365*24*time.Hour), 1200)
	require.ErrorContains(t, err, "2106")

	_, err = Check(shown, registrar, 7, key, now.Add(time.Hour))
	require.ErrorContains(t, err, "expired on 15 Jan 2027, 09:00 UTC")
	for name, c := range map[string]struct {
		registrar [32]byte
		chain     uint32
		key       market.Key
	}{
		"another registrar": {[32]byte{9}, 7, key}, "another marketplace": {registrar, 8, key}, "the key of a thief": {registrar, 7, market.Key{3}},
	} {
		_, err = Check(shown, c.registrar, c.chain, c.key, now)
		require.ErrorContains(t, err, "not from the registrar", name)
	}
	b, err := base64.RawURLEncoding.DecodeString(shown)
	require.NoError(t, err)
	for i := range b { // tamper with each byte, including the balance and the expiry
		b[i] ^= 1
		_, err = Check(base64.RawURLEncoding.EncodeToString(b), registrar, 7, key, now)
		require.Error(t, err, "byte %d", i)
		b[i] ^= 1
	}
	for _, text := range []string{"", "hello", code + "A", "*"} {
		_, err = Show(text, 7, key)
		require.Error(t, err)
		_, err = Check(text, registrar, 7, key, now)
		require.Error(t, err)
	}
}
