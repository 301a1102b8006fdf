// SPDX-License-Identifier: Apache-2.0

package native

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// Replicas work with the minimum and the maximum of each option, and with all minima together.
func TestExtremeOptions(t *testing.T) {
	try := func(name string, set map[string]int64, wait bool) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, 8, "", set)
			require.NoError(t, raft.ValidateConfig(libraryConfig(c.options, serverID(0, 0), hclog.NewNullLogger())))
			if !wait || !testenv.All() { // the quick tests only validate the options
				return
			}
			for i := range c.n {
				c.start(i)
			}
			c.awaitOps(c.startClients(8), 100)
		})
	}
	least := fastOptions()
	for _, o := range Options() {
		if o.Kind == protocols.OptionBool {
			o.Min, o.Max = 0, 1
		}
		for _, v := range []int64{o.Min, o.Max} {
			set := fastOptions()
			set[o.Name] = v
			// With the maximum election timeout the first election would take too long, so that case is only validated.
			try(o.Name+"="+o.Format(v), set, o.Name != "election_timeout" || v == o.Min)
		}
		least[o.Name] = o.Min
	}
	try("least", least, true)
}

// Values that the library would reject are already rejected when the options are resolved.
func TestOptionsOfTheLibrary(t *testing.T) {
	_, err := protocols.ResolveOptions(Options(), map[string]int64{"max_append_entries": 1025})
	require.EqualError(t, err, "option max_append_entries is 1025; the valid range is 1 to 1024")
	_, err = protocols.ResolveOptions(Options(), map[string]int64{"election_timeout": 9_999_999})
	require.EqualError(t, err, "option election_timeout is 9.999999ms; the valid range is 10ms to 1m0s")
}
