// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// budgetFindings describes the use of the ledger's state budget, and the history that it leaves room for.
func budgetFindings(r usage.Report) []healthFinding {
	const name, remedy = "State budget", ` Administrators can change it with "edgebft portal param state_budget".`
	if r.Budget == 0 {
		return []healthFinding{{name, "none", "The state may grow until the memory is full." + remedy, true}}
	}
	percent := func(bytes uint64) string { return fmt.Sprintf("%.0f %%", 100*float64(bytes)/float64(r.Budget)) }
	current := r.Used - r.History
	meaning := fmt.Sprintf("The budget is %.6g MiB. Current objects take %s. ", float64(r.Budget)/(1<<20), percent(current))
	switch {
	case r.Used >= r.Budget && r.History == 0:
		meaning += "It is full: the ledger rejects new objects." + remedy
	case r.Used >= r.Budget:
		meaning += "It is full: the ledger rejects new objects unless it can prune history for them." + remedy
	case r.IsNearlyFull():
		meaning += "When it is full, the ledger rejects new objects." + remedy
	default:
		meaning += "The rest is history, which is pruned from 90 % on."
	}
	budget := healthFinding{name, percent(r.Used) + " used", meaning, !r.IsNearlyFull()}
	history := healthFinding{"History", "none yet", "Nothing has ended.", true}
	if r.History > 0 {
		history.Value, history.Meaning = formatDuration(r.Reach), "The account with the most history can look back this far."
	}
	return []healthFinding{budget, history}
}
