// SPDX-License-Identifier: Apache-2.0

// Package budgets tests real processes whose state has filled its budget, under a memory limit. The tests belong to the
// long tier and take an hour. For a shorter run:
//
//	EDGEBFT_TEST_LONG=1 go test -v ./test/budgets -duration 3m -protocol xpaxos
package budgets
