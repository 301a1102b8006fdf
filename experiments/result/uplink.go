// SPDX-License-Identifier: Apache-2.0

package result

// Uplink describes the use of a site's shared uplink in the measured window.
type Uplink struct {
	Site string        `json:"site"`
	Up   UplinkTraffic `json:"up" doc:"traffic that left the site"`
	Down UplinkTraffic `json:"down" doc:"traffic that entered the site"`
}

// UplinkTraffic describes one direction of an Uplink.
type UplinkTraffic struct {
	Mbit         Fixed  `json:"mbit_per_s" doc:"mean traffic in IP packets, with acknowledgements and retransmissions"`
	CapacityMbit Fixed  `json:"capacity_mbit_per_s" doc:"mean rate of the link during the window"`
	Utilization  Fixed  `json:"utilization" doc:"traffic divided by capacity; from 0 to 1"`
	WaitMS       Millis `json:"wait_ms" doc:"mean time of a packet in the queue, including its transmission"`
	Dropped      int64  `json:"dropped_packets" doc:"packets that found the queue full"`
}
