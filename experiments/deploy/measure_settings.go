// SPDX-License-Identifier: Apache-2.0

package deploy

import "github.com/edgebft/edgebft/protocols"

// describeBaselineSettings describes the settings of a crash-fault baseline as a note in the result, because readers
// have to know whether a baseline was tuned. It returns "" for other protocols.
func describeBaselineSettings(e *protocols.Entry, o protocols.Options) string {
	if e.FaultModel != protocols.Crash {
		return ""
	}
	return "crash faults only, no authenticators; " + o.String()
}
