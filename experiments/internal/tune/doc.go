// SPDX-License-Identifier: Apache-2.0

// Package tune searches for the best values of the protocols' tunable options. Build a [Plan] from a suite, then
// repeatedly call [Plan.Step] and run the cells that Step returns, until Step returns no cells. The last [Report] holds
// the settings.
//
// The search is successive halving with the same budget for every protocol. It is a pure function of the recorded
// results and keeps no state of its own, so an interrupted search resumes and ends with the same report.
//
//	space.go      the settings of a protocol, and the options that must never be tuned
//	objective.go  the score of a run
//	search.go     the stages, and the comparison with the default on fresh seeds
//	plan.go       the scenarios that a suite is tuned on
//	report.go     the results, as JSON and as text
package tune
