// SPDX-License-Identifier: Apache-2.0

package result

// LatencyBreakdown splits the mean latency along the critical paths of the requests. Its parts sum to Latency.Mean.
type LatencyBreakdown struct {
	Network  Millis `json:"network" doc:"propagation, transmission, and waiting for a link, a shared channel or TCP"`
	Batching Millis `json:"batching" doc:"a replica or gateway holds the request until a batch, a timer or its window lets it proceed"`
	Queueing Millis `json:"queueing" doc:"waiting for a core, an event loop or a free client; also the whole latency of unanswered requests"`
	CPU      Millis `json:"cpu" doc:"handlers, cryptography and system calls, including the work on the rest of the batch"`
	Disk     Millis `json:"disk" doc:"waiting until log records are durable"`
}

// Bottleneck is the outcome of repeating a run several times, each time with a different resource doubled.
type Bottleneck struct {
	Resource string  `json:"resource,omitempty" doc:"the resource of the first rerun, if that raised goodput by at least a quarter; otherwise absent"`
	Reruns   []Rerun `json:"reruns" doc:"one rerun for each resource that the scenario has, the highest goodput first; slow-radio precedes channel if it raised goodput by a quarter"`
}

// Rerun is a run with one resource doubled.
type Rerun struct {
	Resource      string `json:"resource" doc:"cpu, disk, link, channel, slow-radio, site-uplink, window, portal-window or clients"`
	Change        string `json:"change" doc:"what was doubled; for slow-radio, the places that got the best radio of their channel"`
	GoodputTPS    Fixed  `json:"goodput_tps"`
	GoodputRatio  Fixed  `json:"goodput_ratio" doc:"goodput divided by the goodput of the original run"`
	MeanLatencyMS Millis `json:"mean_latency_ms" null:"no request"`
	Error         string `json:"error,omitempty" doc:"why the rerun has no measurement"`
}
