// SPDX-License-Identifier: Apache-2.0

package usage

import "time"

// Report describes how much of its budget an application's state uses. All sizes are in the bytes that the application
// counts against the budget, which estimate the state's memory.
type Report struct {
	// Budget is 0 if the state has no budget.
	Budget uint64
	Used   uint64
	// History is the part of Used that the application prunes by itself when it needs room.
	History uint64
	// Reach is the age of the oldest retained history of the account that has the most. It is 0 without history.
	Reach time.Duration
}

// Reporter is an application that counts the size of its state. Call StateUsage only on the goroutine that executes
// operations.
type Reporter interface {
	StateUsage() Report
}

// Measurer is an application whose StateUsage reports nothing without a budget, because counting is then expensive.
// MeasureState always counts, and may scan the whole state. The marketplace is a Measurer.
type Measurer interface {
	MeasureState() Report
}

// IsNearlyFull reports whether operators should act. That is so if current objects take 80 % of the budget, or if the
// history is too young to be pruned and has pushed the state to 97 %. Pruning keeps a healthy marketplace at 90 %.
func (r Report) IsNearlyFull() bool {
	budget := float64(r.Budget)
	return r.Budget != 0 && (float64(r.Used-r.History) >= 0.8*budget || float64(r.Used) >= 0.97*budget)
}
