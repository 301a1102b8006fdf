// SPDX-License-Identifier: Apache-2.0

package software

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// An offer that passes the buyer's checks must have a signature for the buyer's nonce, and must encode as a transaction.
func FuzzOffer(f *testing.F) {
	seed, err := json.Marshal(&Offer{
		Format: offerFormat, Chain: 7, Owner: 2, Price: 300, Until: market.Forever, ValidUntil: 9, FirstNonce: 5,
		Signatures: [][]byte{make([]byte, len(market.Sig{})), {1}},
	})
	require.NoError(f, err)
	f.Add(seed, uint64(6))
	f.Add(seed, uint64(4))
	f.Fuzz(func(t *testing.T, text []byte, nonce uint64) {
		o, ok := decodeOffer(bytes.NewReader(text))
		next := &market.Tx{Envelope: market.Envelope{Chain: o.Chain, Sender: o.Owner, Nonce: nonce, Fee: o.Fee}}
		if !ok || o.invalidReason(next, Feature{Granted: o.Extends}) != "" {
			return
		}
		require.Less(t, nonce-o.FirstNonce, uint64(len(o.Signatures)))
		require.NotEmpty(t, formatRemainingTime(0, o.Until))
		op, err := o.encodeTransaction(nonce, market.Signer{Role: market.RoleSender, Account: o.Owner})
		if err == nil {
			require.Len(t, lastSignature(op), len(market.Sig{}))
		}
	})
}

// A portal supplies the release, and an untrusted source the data. Only the release's own image may pass.
func FuzzImage(f *testing.F) {
	seed, err := json.Marshal(Release{1, Image{sha256.Sum256([]byte("image")), 5}})
	require.NoError(f, err)
	for _, data := range []string{"image", "imag", "images", "other"} {
		f.Add(seed, []byte(data))
	}
	f.Fuzz(func(t *testing.T, record, data []byte) {
		var r Release
		if json.Unmarshal(record, &r) != nil {
			return
		}
		var written bytes.Buffer
		err := r.copyVerified(&written, bytes.NewReader(data))
		require.Equal(t, r.Image == Image{sha256.Sum256(data), uint32(len(data))}, err == nil)
		require.LessOrEqual(t, int64(written.Len()), int64(r.Size)+1)
	})
}

func TestEndlessInputIsCutOff(t *testing.T) {
	var written bytes.Buffer
	require.ErrorContains(t, Image{Size: 1000}.copyVerified(&written, rand.Reader), "larger than")
	require.Equal(t, 1001, written.Len())

	spaces := bytes.NewReader(bytes.Repeat([]byte(" "), maxOfferBytes+1))
	_, ok := decodeOffer(spaces)
	require.False(t, ok)
	require.Equal(t, 1, spaces.Len())
}

func TestLocalSourceMustHoldARegularFile(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, Image{}.Name()), 0o700))
	_, err := Image{}.open(t.Context(), dir)
	require.ErrorContains(t, err, "not a regular file")
}
