// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestExtractRejectsInconsistentHistories(t *testing.T) {
	marked := func(entries string, positions ...uint64) *History {
		h := &History{Entries: historyOf(entries).Entries}
		for _, p := range positions {
			h.Stable = append(h.Stable, Mark{Position: p})
		}
		return h
	}
	valid, other := marked("ab", 0), &History{Stable: []Mark{{State: protocols.Digest{1}}}}
	_, err := extract(sha256Hasher{}, []*History{valid, valid, other}, 1)
	require.NoError(t, err)
	for want, histories := range map[string][]*History{
		"marks must ascend":             {valid, valid, marked("ab", 2, 2)},
		"a mark at 3 in a history of 2": {valid, valid, marked("ab", 0, 3)},
		"a mark at 9223372036854775808": {valid, valid, marked("", 1<<63)},
		"no mark that f+1":              {valid, other, marked("", 2)},
		"two marks at position 0":       {valid, valid, other, other},
		"no history leads":              {marked("a", 0), marked("ab", 0, 2), marked("", 2)},
	} {
		_, err := extract(sha256Hasher{}, histories, 1)
		require.ErrorContains(t, err, want)
	}
}

func TestExtractEndsBeforeRepeatedRequest(t *testing.T) {
	got, err := extract(sha256Hasher{}, []*History{historyOf("ab"), historyOf("ba"), historyOf("aa")}, 1)
	require.NoError(t, err)
	require.Equal(t, *historyOf("a"), got)
}

func TestHistoryStartLeavesRoomForMorePositions(t *testing.T) {
	require.NoError(t, (&History{Stable: []Mark{{Position: 1 << 62}}}).check())
	require.Error(t, (&History{Stable: []Mark{{Position: 1<<62 + 1}}}).check())
}

func TestEntryKeyIgnoresBatchBoundary(t *testing.T) {
	for _, stored := range (protocols.Group{firstClient, ^firstClient}) {
		require.Equal(t, firstClient, Entry{Client: stored}.Key().Client)
	}
}
