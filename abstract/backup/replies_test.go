// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

func TestOutboxMergesOnlyIntoSuitableReply(t *testing.T) {
	const client = protocols.FirstClient
	flagged := &protocols.Reply{Timestamp: mergedRepliesFlag + 1}
	for name, c := range map[string]struct {
		to      protocols.NodeID
		message protocols.WireMessage
		size    int
		merged  bool
	}{
		"largest result":     {client, flagged, maxMergedResult, true},
		"result too large":   {client, flagged, maxMergedResult + 1, false},
		"other client":       {client + 1, flagged, 1, false},
		"older client":       {client, &protocols.Reply{Timestamp: 1}, 1, false},
		"other message type": {client, &protocols.Request{}, 1, false},
	} {
		resp := &abstract.Resp{Instance: 2, Timestamp: 300, Position: 4, Result: make([]byte, c.size)}
		o := outbox{client: client, resp: resp}
		inner, received := splitMergedReply(o.merge(c.to, c.message))
		require.Equal(t, c.message, inner, name)
		require.Equal(t, c.merged, received != nil, name)
		require.Equal(t, c.merged, o.resp == nil, name)
		if c.merged {
			require.Equal(t, resp, received, name)
		}
	}
}

func TestSplitMergedReplyRejectsTruncatedHeader(t *testing.T) {
	for length, valid := range []bool{false, false, false, true} {
		_, resp := splitMergedReply(&protocols.Reply{Result: make([]byte, length)})
		require.Equal(t, valid, resp != nil, "%d bytes", length)
	}
}
