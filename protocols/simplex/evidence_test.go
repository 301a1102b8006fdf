// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Each test case is a script of words. A word consists of an action letter, a view, and the replicas that act. The
// actions are: propose on genesis (g), propose on the previous view (p), NOTARIZE (v), NULLIFY (n), FINALIZE (f),
// commit (c) and restart (r).
func TestEvidenceChecksVotesAndCommits(t *testing.T) {
	for _, c := range []struct {
		entry        protocols.Entry
		script, want string
	}{
		{Simplex(), "g1:0 v1:12 f1:01 c1:2 p2:1 v2:3", ""},
		{Simplex(), "g1:0 v1:1 f1:0", "without a notarization"},
		{Simplex(), "g1:0 v1:1 r1:2 f1:0", ""},
		{Simplex(), "g1:0 v1:12 f1:01 c1:1", "without enough votes"},
		{Simplex(), "g1:1 v1:2", "the leader proposed no block"},
		{Simplex(), "g1:0 v1:1 p2:1", "notarized parent"},
		{Simplex(), "n1:01 g2:1", "nullifications"},
		{Simplex(), "n1:012 g2:1 v2:0 n2:0", ""},
		{Minimmit(), "g1:0 v1:1 n1:231", "NULLIFY after NOTARIZE"},
		{Minimmit(), "g1:0 v1:1 n1:2341", ""},
		{Minimmit(), "g1:0 v1:123 c1:0", "without enough votes"},
		{Minimmit(), "g1:0 v1:12 p2:1 v2:5", "without having voted"},
		{Minimmit(), "g1:0 v1:1234 p2:1 v2:5 c1:0", ""},
	} {
		n, table := c.entry.Replicas(1), c.entry.Messages()
		config := &protocols.Config{N: n, F: 1, Replicas: protocols.Replicas(n)}
		e := c.entry.Observers(config, func(protocols.NodeID) bool { return true })[0].(*ruleChecker)
		for word := range strings.FieldsSeq(c.script) {
			view := uint64(word[1] - '0')
			for _, digit := range word[3:] {
				switch id := protocols.NodeID(digit - '0'); word[0] {
				case 'g':
					e.Sent(0, id, "", nil, &blockchain.Proposal{Block: blockchain.Block{View: view}})
				case 'p':
					e.Sent(0, id, "", nil, &blockchain.Proposal{Block: blockchain.Block{View: view, Parent: blockchain.Ref{View: view - 1}}})
				case 'c':
					e.Observe(0, id, &protocols.Event{Kind: protocols.EventCommitted, View: view})
				case 'r':
					e.Restarted(id)
				default:
					vote := table.Lookup(blockchain.Kind(strings.IndexByte("vnf", word[0])).Tag()).New().(*blockchain.Vote)
					vote.Ref.View = view
					e.Sent(0, id, "", nil, vote)
				}
			}
		}
		if found := e.Finish(0); c.want == "" {
			require.Empty(t, found, c.script)
		} else {
			require.Len(t, found, 1, c.script)
			require.Contains(t, found[0].Detail, c.want)
		}
	}
}
