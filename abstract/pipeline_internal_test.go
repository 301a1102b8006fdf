// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// answerCheck delivers the verdicts of the oldest signature check.
func (r *stubbedReplica) answerCheck() {
	m := r.host.Posts[0].Message
	r.host.Posts = r.host.Posts[1:]
	r.deliver(r.env.Self(), m)
}

func TestFullPipelineDefersRequestsUntilItHasRoom(t *testing.T) {
	r := startStubbed(t, stubSetup{signatures: 1})
	for i := range protocols.NodeID(maxPendingRequests + 2) {
		r.request(firstClient+i, 1)
	}
	for executed := range 3 {
		require.EqualValues(t, maxPendingRequests+executed, r.Length())
		require.Equal(t, 2-executed, r.Backlog())
		r.answerCheck()
	}
}

func TestPipelineLimitsSignaturesInFlight(t *testing.T) {
	r := startStubbed(t, stubSetup{signatures: 2 * maxSignaturesInFlight})
	r.request(firstClient, 1)
	r.request(firstClient+1, 1)
	for range 2 {
		require.Len(t, r.host.Posts, maxSignaturesInFlight/maxChunkSignatures)
		require.Nil(t, r.pipeline.batches[1].verdicts, "signatures are determined as late as possible")
		r.answerCheck()
	}
}

func TestAppendReportsOnlyRequestsThatWait(t *testing.T) {
	for signatures, want := range []bool{false, true} {
		r := startStubbed(t, stubSetup{signatures: signatures})
		r.request(firstClient, 1)
		reported := slices.ContainsFunc(r.host.Events, func(e protocols.Event) bool { return e.Note == appendedNote })
		require.Equal(t, want, reported)
	}
}

func TestBatchAcceptsOnlyAscendingTimestamps(t *testing.T) {
	r := startStubbed(t, stubSetup{}).enter(2)
	for _, timestamp := range []uint64{2, 2, 1, 3} {
		r.request(firstClient, timestamp)
	}
	requests, _ := r.batch.Take()
	require.Len(t, requests, 2)
}
