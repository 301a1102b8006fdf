// SPDX-License-Identifier: Apache-2.0

package scenario

// Position locates a cell in a suite. A cell that several runs or variants have in common has several positions.
type Position struct {
	Run  string `json:"run,omitempty" key:"run" doc:"name of the run; the main matrix if left out"`
	Axes []Axis `json:"axes,omitempty" key:"axes"`
}
