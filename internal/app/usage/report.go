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
