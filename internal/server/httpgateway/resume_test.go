// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/internal/server/keystore"
	"github.com/edgebft/edgebft/protocols"
)

func TestPendingKeyIsLostOnlyIfAWorkingClusterIgnoresIt(t *testing.T) {
	digest := sha256.Sum256(nil)
	r := keystore.Request{
		ID: protocols.RequestKey{Client: 1, Timestamp: 2}, Op: opbatch.Encode(make([][]byte, 3)), Count: 3,
		Keys: []keystore.Key{{Name: "key", Digest: digest, Position: 1}, {Name: "deferred", Digest: digest, Position: 2}},
	}
	// Each letter is the outcome of one resend: 'o' is an outage, 'q' no quorum, 'i' ignored, and 'a' answered.
	for attempts, lost := range map[string]bool{"a": false, "ooqooa": false, "ioiqia": false, "oii": true} {
		s, err := keystore.Open(keystore.Config{Path: filepath.Join(t.TempDir(), "keys"), MaxBytes: 1 << 20})
		require.NoError(t, err)
		require.NoError(t, s.Begin(r))
		left := attempts
		resend := func([]clusterclient.Request) (resent clusterclient.Resent, err error) {
			switch left[0] {
			case 'q':
				err = context.DeadlineExceeded
			case 'i':
				resent.Ordering = true
			case 'a':
				resent.Results = map[protocols.RequestKey][]byte{r.ID: opbatch.Reply{}.Add([]byte("0")).Add([]byte("1")).Add(nil)}
			}
			left = left[1:]
			return resent, err
		}
		require.NoError(t, resumePending(t.Context(), s, slog.New(slog.DiscardHandler), resend, func() {}))
		require.Empty(t, left, attempts)
		got, err := s.Get("key")
		require.NoError(t, err)
		require.False(t, got.Pending, attempts)
		require.Equal(t, lost, got.Lost, attempts)
		require.Equal(t, !lost, string(got.Result) == "1", attempts)
		got, err = s.Get("deferred")
		require.NoError(t, err)
		require.Equal(t, !lost, got == nil, attempts)
		require.NoError(t, s.Close())
	}
}
