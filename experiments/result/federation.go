// SPDX-License-Identifier: Apache-2.0

package result

// Federation describes a run with many sites. In the rest of its Result, Protocol, N, F and Clients describe one site,
// the load covers all sites, and costs and checks also include the hub.
type Federation struct {
	Sites      int    `json:"sites"`
	Validators int    `json:"validators" doc:"validators of all ledgers"`
	Hub        string `json:"hub" doc:"protocol of the hub, or of the one cluster"`

	UplinkBytesPerReq Fixed `json:"uplink_bytes_per_req" null:"no request was answered" doc:"bytes of IP packets on all uplinks in both directions, per transaction of any kind"`

	Payments *Payments `json:"payments,omitempty" doc:"remote payments; absent with one_cluster"`
}

// Payments describes the remote payments that devices submitted in the measured window.
type Payments struct {
	Sent       int64 `json:"sent" doc:"payments of the window that their site did not reject; the sum of the next four keys"`
	Credited   int64 `json:"credited"`
	Returned   int64 `json:"returned" doc:"refunded, or left unclaimed"`
	Pending    int64 `json:"pending" doc:"not ended when the run ended"`
	Unobserved int64 `json:"unobserved" doc:"ended in blocks that the portals skipped by a state transfer"`

	ArrivedShare *Fixed `json:"arrived_share,omitempty" doc:"share of the submitted payments, including rejected ones, that were credited within workload.timeout; absent if there were none, or some are unobserved"`

	SettlementMS Latency `json:"settlement_ms" doc:"from submission until a portal of the destination has the credit; pending payments are censored at the end of the run"`
	CreditedPerS Fixed   `json:"credited_per_s" doc:"credits per second of the window, whenever their payments were submitted"`
	UplinkBytes  Fixed   `json:"uplink_bytes" null:"no payment was sent" doc:"bytes on all uplinks per payment"`
	HubBusy      Fixed   `json:"hub_busy" doc:"utilisation of the busiest thread of the hub's validators and portals, from 0 to 1"`

	MaxPending int64    `json:"max_pending" doc:"most payments in transit at any time of the run"`
	RecoveryS  *Seconds `json:"recovery_s,omitempty" doc:"from the end of the last outage until at most as many payments were in transit as in the 2 s before the first"`
}
