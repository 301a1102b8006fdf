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
	LimitTPS            Fixed  `json:"limit_tps,omitempty" doc:"marketplace transactions per second that the channel would carry if each reached every replica once, in full aggregates at each radio's rate, with one reply"`
}

// Radio describes the hosts of one place on a Wi-Fi channel.
type Radio struct {
	Place    string `json:"place"`
	Channel  string `json:"channel"`
	Stations int    `json:"stations" doc:"hosts at the place"`
	Replicas []int  `json:"replicas,omitempty" doc:"ids of the replicas among them"`
	RateMbit Fixed  `json:"rate_mbit" doc:"physical bit rate between each host and the access point"`
	Errors   Fixed  `json:"errors" doc:"share of the frames that are lost and repeated; from 0 to 1"`
	Airtime  Fixed  `json:"airtime" doc:"share of the window spent on packets from and to these hosts, with contention; a collision counts for its longest transmission"`
}

// ChannelLimit returns the lowest LimitTPS of the channels, or 0 if no channel has a limit.
func (r *Result) ChannelLimit() (limit Fixed) {
	for _, c := range r.Channels {
		if c.LimitTPS > 0 && (limit == 0 || c.LimitTPS < limit) {
			limit = c.LimitTPS
		}
	}
	return limit
}

// Traffic is the cost of one message type per committed request.
type Traffic struct {
	Type            string `json:"type"`
	MsgsPerReq      Fixed  `json:"msgs_per_req"`
	BytesPerReq     Fixed  `json:"bytes_per_req" doc:"without TLS and packet headers"`
	AirtimeMSPerReq Fixed  `json:"airtime_ms_per_req" doc:"time on shared channels, with headers, contention and collisions"`
}

// Layer is one layer's share of the traffic in the measured window. Shares are from 0 to 1.
type Layer struct {
	Name         string `json:"name" doc:"protocol, certificates, devices, other or transport"`
	BytesShare   Fixed  `json:"bytes_share" doc:"of the bytes sent; transport has the packet headers, acknowledgements and retransmissions"`
	AirtimeShare *Fixed `json:"airtime_share" doc:"of the time on shared channels; transport has the acknowledgements and losses; null without a channel"`
}
