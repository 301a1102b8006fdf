// SPDX-License-Identifier: Apache-2.0

package result

// Machine describes the remote machine of one replica during a run. Values that the machine's operating system does not
// report are omitted.
type Machine struct {
	// Host is the host name or address that ssh connects to.
	Host string `json:"host"`
	// Model is the model of the board, or else of the CPU.
	Model string `json:"model,omitempty"`
	// MaxMillicelsius is the highest sampled temperature of any thermal zone.
	MaxMillicelsius *int64 `json:"max_millicelsius,omitempty"`
	// Throttled reports whether heat or undervoltage slowed the CPU.
	Throttled *bool `json:"throttled,omitempty"`
}
