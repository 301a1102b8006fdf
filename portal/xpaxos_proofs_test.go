// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestProofsVerifyOnXPaxos(t *testing.T) {
	testenv.Needs(t, "Chromium")
	skipIfShort(t)
	w := newTestMarketOfSize(t, 3, nil, "protocol=xpaxos")
	g := w.startPortal(0)
	plug := w.newPlug(g, 1)
	plug.start()
	plug.stop()
	tab := browser.NewTab(t, g.url)
	tab.Go(fmt.Sprintf("/devices/%x", plug.id))
	require.Contains(t, tab.Wait("#badge.fine, #badge.problem", ""), "Verified by this browser")

	out := python.Run(t, []string{"cryptography"}, `
import shutil, sys
sys.path.insert(0, "../python")
from marketplace import Portal, u64, validators
url, cluster, empty = sys.argv[1:]
class OneSignature(Portal):
    def ask(self, path):
        answer = super().ask(path)
        del answer["proof"]["certificate"]["signatures"][1:]
        return answer
def balance(portal, *source):
    try:
        return int.from_bytes(portal.proven("/v1/accounts/13", 1, u64(13), validators(*source))[32:40], "big")
    except ValueError:
        return "refused"
for file in cluster, shutil.copy(cluster, empty):
    print(balance(Portal(url), file), balance(OneSignature(url), file), balance(Portal(url), file, -1))
`, g.url, w.Path(node.ClusterFile), t.TempDir())
	require.Equal(t, "50000 refused refused\n50000 refused refused\n", out)
}
