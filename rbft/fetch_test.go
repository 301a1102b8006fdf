// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestMissingRequestIsQueriedFromAWeakQuorumBeforeItIsFetched(t *testing.T) {
	l := startLane(t, newPropagation)
	for attempt := range maxQueriesBeforeFetch + 1 {
		require.Empty(t, scripted.Sent[*Fetch](l.Host), "after %d queries", attempt)
		l.Now, l.Sends = l.Now.Add(time.Minute), nil
		l.post(&missingRequestsPost{idents: distinctIdents(1)})
		require.Equal(t, &query{Idents: distinctIdents(1)}, l.Sends[0].Message)
		require.Len(t, l.Sends[0].To, 2)
	}
	require.Len(t, scripted.Sent[*Fetch](l.Host), 1)
}

func TestTableOfOpenQueriesIsClearedWhenFull(t *testing.T) {
	l := startLane(t, newPropagation)
	l.post(&missingRequestsPost{idents: distinctIdents(maxOpenQueries)})
	require.Equal(t, maxOpenQueries, len(l.node.fetch.queries))
	l.post(&missingRequestsPost{idents: []Ident{identOf(1)}})
	require.Equal(t, 1, len(l.node.fetch.queries))
}

func TestAnswerToFetchIsLimitedToOneMiB(t *testing.T) {
	for excess, bodies := range []int{2, 1} {
		l, m := startLane(t, newPropagation), new(Fetch)
		large := requestOfSize(1, 1<<20-2*protocols.SignatureSize)
		for _, r := range []*protocols.Request{large, requestOfSize(2, excess)} {
			l.post(&requestPost{r})
			m.Idents = append(m.Idents, ident(r, authOf(0)))
		}
		l.Sends = nil
		l.receive(1, m)
		require.Equal(t, bodies, len(scripted.Sent[*Propagate](l.Host)[0].Requests))
	}
}

func TestHaveIsSentAfterTwiceTheRecentPropagationDelay(t *testing.T) {
	for delay, wait := range map[time.Duration]time.Duration{0: 100 * ms, time.Second: 2 * time.Second} {
		l := startLane(t, newPropagation)
		l.post(requestPostOf(1))
		l.Advance(l.node, delay)
		l.receive(1, propagateOf(1))
		l.Sends = nil
		l.post(requestPostOf(2))
		l.Advance(l.node, wait-1)
		require.Empty(t, scripted.Sent[*Have](l.Host), "delay %v", delay)
		l.Advance(l.node, 1)
		require.Len(t, scripted.Sent[*Have](l.Host), 1, "delay %v", delay)
	}
}
