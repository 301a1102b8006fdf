// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

func TestBriefListsShowEveryMainName(t *testing.T) {
	firstColumn := regexp.MustCompile(`(?m)^ \S+`)
	for category, names := range briefListNames {
		var out strings.Builder
		require.NoError(t, List(IO{Out: &out, Brief: true}, category, ""))
		shown := strings.Join(firstColumn.FindAllString(out.String(), -1), "")
		require.Equal(t, " name "+strings.Join(names, " "), shown)
	}
}

func TestBriefListsBeginWithOwnEntries(t *testing.T) {
	own := &catalog.Own{
		Protocols:    []protocols.Entry{{Name: "mine"}, {Name: "chain"}},
		Applications: []workloads.App{{Name: "store"}},
	}
	all := []listEntry{{Name: "chain"}, {Name: "kv"}, {Name: "mine"}, {Name: "prime"}, {Name: "quorum"}, {Name: "store"}}
	require.Equal(t, []listEntry{{Name: "mine"}, {Name: "chain"}, {Name: "quorum"}}, mainEntries("protocols", all, own))
	require.Equal(t, []listEntry{{Name: "store"}, {Name: "kv"}}, mainEntries("workloads", all, own))
	require.Equal(t, all, mainEntries("faults", all, own))
}
