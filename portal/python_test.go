// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// The Python client's example works as its header describes: it registers a device, wins an auction, and decrypts the
// access key.
func TestPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	skipIfShort(t)
	w := newTestMarket(t, func(f *founding.File) { f.Params = founding.Params{"w_min_ms": 1000, "minimum_fee": 1} })
	g := w.startPortal(0)
	keys := t.TempDir()
	for name, seed := range w.seeds {
		require.NoError(t, seed.Write(filepath.Join(keys, name+founders.KeySuffix)))
	}
	example, err := os.ReadFile("../python/marketplace_example.py")
	require.NoError(t, err)
	out := python.Run(t, []string{"cryptography"}, "import sys; sys.path.insert(0, '../python')\n"+string(example), g.url, keys, w.Path(node.ClusterFile))
	require.Contains(t, out, "\nkeyDelivered\nwon ")
	require.True(t, strings.HasSuffix(out, "\nproven\n"), out)
	w.requireBalancesByName(g, map[string]string{"alice": "50798", "bob": "49197"}) // with the fees
}
