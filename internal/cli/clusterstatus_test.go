// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestStatusNamesTheServingInstance(t *testing.T) {
	o := newOperator(t)
	o.run(0, "up edge --protocol quorum --workload kv --clients 1", "")
	o.await("status edge", "serving instance: quorum (replicas: 0, 1, 2, 3)\n")
	o.run(0, "status edge", " view primary     height\n")
	o.run(0, "fault kill 3 edge", "")
	newCounter(t, o.open("edge"), "clients-0").increment()
	o.await("status edge", "serving instance: backup (replicas: 0, 1, 2)\n")
	o.await("status edge --json", `"instance": "backup"`)
	testenv.Eventually(t, "the replica logs the switch", func() bool {
		log, _ := os.ReadFile(filepath.Join(o.dir, "edge", "replica-0", "log"))
		return strings.Contains(string(log), `"kind":"backup"`)
	})
}
