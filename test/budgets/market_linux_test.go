// SPDX-License-Identifier: Apache-2.0

package budgets

import (
	"context"
	"fmt"
	"testing"

	"github.com/edgebft/edgebft/internal/contract/usageview"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// marketBudget leaves room for a few minutes of history beside the initial state.
const marketBudget = 16 << 20

// fullMarketplace runs the mix of the workload "market" through a portal. It omits the registrations, because a site
// has a fixed number of devices. Its grants are short, because unexpired grants are never pruned.
var fullMarketplace = application{
	protocol: "chain",
	flags: "--workload market --rate 100/s --set devices=64 --set radios=1 --set portals=1 " +
		"--set workload.mix.auction=30 --set workload.mix.service=25 --set workload.mix.channel=25 " +
		"--set workload.mix.transfer=10 --set workload.options.param.min_retain_ms=10000 " +
		"--set workload.options.param.grant_term_ms=60000 " +
		fmt.Sprint("--set workload.options.param.state_budget=", marketBudget),
	budgetBytes:  marketBudget,
	maxUsedBytes: marketBudget * 97 / 100, // pruning keeps enough room that no transaction is refused
	memoryLimit:  256 << 20,               // the portal also keeps receipts, which take longer than the budget to fill
	load:         runLoadCommand,
	isFull:       func(s *usageview.Status) bool { return s.UsedBytes > marketBudget*89/100 },
}

// runLoadCommand runs the scenario's load for longer than the test can take.
func runLoadCommand(ctx context.Context, s *site) error {
	line := fmt.Sprintf("load %s --quiet --duration %v", s.dir, *duration+2*fillTimeout)
	out, err := s.command(ctx, line).CombinedOutput()
	return fmt.Errorf("the load has ended (%w): %s", err, out)
}

func TestFullMarketplaceStaysWithinTheMemoryLimit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	runFullSite(t, fullMarketplace)
}
