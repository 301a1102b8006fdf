// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestRespondShortensOnlyResultsLongerThanDigest(t *testing.T) {
	for size, short := range map[int]bool{protocols.DigestSize: false, protocols.DigestSize + 1: true} {
		r := startStubbed(t, stubSetup{})
		request := &protocols.Request{Client: firstClient, Timestamp: 2}
		r.Respond(&Done{Request: request, Reply: make([]byte, size)}, false)
		require.Equal(t, short, scripted.Sent[*Resp](r.host)[0].Short, "%d bytes", size)
	}
}

func TestAnswersCommitOnlyWithEqualHistories(t *testing.T) {
	a := NewAnswers(4, 2)
	require.Zero(t, a.Add(sha256Hasher{}, 0, &Resp{History: protocols.Digest{1}}, &Req{}))
	require.Zero(t, a.Add(sha256Hasher{}, 1, &Resp{History: protocols.Digest{2}}, &Req{}))
	require.True(t, a.Add(sha256Hasher{}, 2, &Resp{History: protocols.Digest{1}}, &Req{}).Committed)
}
