// SPDX-License-Identifier: Apache-2.0

package result

// Recovery compares the latency of devices behind portals before and after a crash.
type Recovery struct {
	CrashS   Seconds `json:"crash_s" doc:"time of the crash"`
	BeforeMS Latency `json:"before_ms" doc:"transactions of the window that ended before the crash"`
	AfterS   Seconds `json:"after_s" doc:"start of the second period: workload.timeout after the crash"`
	AfterMS  Latency `json:"after_ms" doc:"transactions of the window that arrived from after_s on, without the failover of their radio"`
	// FailoverMS is the one-time delay during which each device radio waits for crashed portals before it fails over.
	// That wait can come hours after the crash, because a radio notices the crash only with its next transaction.
	FailoverMS Millis `json:"failover_ms" doc:"time that each radio waits for crashed portals, once"`
}
