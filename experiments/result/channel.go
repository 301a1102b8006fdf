// SPDX-License-Identifier: Apache-2.0

package result

// Channel describes the use of a shared Wi-Fi channel in the measured window. Shares are from 0 to 1.
type Channel struct {
	Name                string `json:"name"`
	Stations            int    `json:"stations" doc:"hosts on the channel"`
	DeviceRadios        int    `json:"device_radios" doc:"client hosts among the stations"`
	Utilization         Fixed  `json:"utilization" doc:"share of the window in which radios transmitted or contended, neighbours included; from 0 to 1"`
	Neighbours          Fixed  `json:"neighbours" doc:"share of the window that other networks took"`
	Collisions          Fixed  `json:"collisions" doc:"share of the window that collisions wasted"`
	AirtimeMSPerReq     *Fixed `json:"airtime_ms_per_req" doc:"busy time without neighbours, per committed request of all clients; null if none was committed"`
	PacketsPerAggregate Fixed  `json:"packets_per_aggregate" doc:"mean number of packets in a transmission; a busy channel can carry more if this number grows"`
	Dropped             int64  `json:"dropped_packets" doc:"packets that found the queue of the access point full"`
}
