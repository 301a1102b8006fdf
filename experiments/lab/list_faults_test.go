// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListShowsFaultKeysAndProtocolAttacks(t *testing.T) {
	for _, test := range []struct{ what, name, output, err string }{
		{what: "faults", name: "partition", output: `groups +yes +sides of a partition`},
		{what: "faults", name: "pause", output: `for +yes`},
		{what: "attacks", name: "delay", output: `by +400ms`},
		{what: "attacks", name: "rbft", output: `(?s)worst-attack-2.*equivocate`},
		{what: "attacks", name: "rbft/worst-attack-2", output: `stall`},
		{what: "attacks", name: "worst-attack-2", err: "rbft/worst-attack-2"},
		{what: "attacks", name: "rbtf/delay", err: "rbft"},
		{what: "attacks", name: "rbft/worst-atack-2", err: "worst-attack-2"},
	} {
		var out bytes.Buffer
		if err := List(IO{Out: &out}, test.what, test.name); test.err != "" {
			require.ErrorContains(t, err, test.err)
		} else {
			require.NoError(t, err)
			require.Regexp(t, test.output, out.String())
		}
	}
}
