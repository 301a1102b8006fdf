// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// CheckChannels rejects a simulated scenario that does not fit the shared channels or uplinks of its topology. The
// callback fail builds the error, given the scenario key at fault.
func CheckChannels(s *scenario.Scenario, fail func(key, format string, args ...any) error) error {
	t, err := topofile.LoadShared(s.Topology, s.EffectiveTopology())
	if err != nil || s.Mode != scenario.Sim {
		return err
	}
	if t.HasUplinks() && s.Transport != "tcp" {
		return fail("transport", "a shared uplink needs transport tcp, not %s; leave transport out", s.Transport)
	}
	for i, c := range t.Channels {
		if s.Transport != "tcp" {
			return fail("transport", "topology %s has a shared channel, which needs transport tcp, not %s; leave transport out", t.Name, s.Transport)
		}
		total, largest, key := 0, 0, ""
		for _, g := range hostGroups(s, t) {
			n := countStations(t, i, g.places, g.hostCount)
			if total += n; n > largest {
				largest, key = n, g.scenarioKey
			}
		}
		if total > topology.MaxStations {
			return fail(key, "channel %s of topology %s would have %d stations, and the limit is %d; lower %s by %d, or spread the places over several channels",
				c.Name, t.Name, total, topology.MaxStations, key, total-topology.MaxStations)
		}
	}
	return nil
}

// hostGroup describes a group of hosts that are assigned to places round-robin.
type hostGroup struct {
	scenarioKey string
	hostCount   int
	places      []int
}

// hostGroups lists the hosts that Build adds.
func hostGroups(s *scenario.Scenario, t *topology.Topology) []hostGroup {
	groups := []hostGroup{{"n", 1, t.Replicas}}
	if s.Placement != "shared" {
		if groups[0].hostCount = s.Machines(); len(s.Hosts) > 0 {
			groups[0].hostCount = slices.Max(s.Hosts) + 1
		}
		groups = append(groups, hostGroup{"client_hosts", len(s.ClientProcesses()), clientPlaces(s, t)})
		if s.Membership != nil { // the operator
			groups = append(groups, hostGroup{"membership", 1, clientPlaces(s, t)})
		}
		if s.Gateways != nil && !s.Gateways.Beside() {
			groups = append(groups, hostGroup{"gateways.count", s.Gateways.Count, t.Gateways})
		}
	}
	if s.Gossip != nil {
		groups = append(groups, hostGroup{"gossip.nodes", s.Gossip.Nodes, t.Gateways}, hostGroup{"gossip.leaves", s.Gossip.Leaves, t.Gateways})
	}
	return groups
}

// clientPlaces returns the places of the client hosts.
func clientPlaces(s *scenario.Scenario, t *topology.Topology) []int {
	if s.Gateways != nil {
		return t.Devices
	}
	return t.Clients
}

// countStations assigns the given number of hosts to the listed places round-robin, and returns how many of these hosts
// are on the given channel.
func countStations(t *topology.Topology, channel int, places []int, hosts int) (n int) {
	for i, place := range places {
		if t.ChannelOf(place) == channel {
			n += (hosts + len(places) - 1 - i) / len(places)
		}
	}
	return n
}

const (
	// channelAccessTime is the mean cost of a transmission apart from preamble and data: idle time, backoff and acknowledgement.
	channelAccessTime = 160 * time.Microsecond
	// packetOverheadBytes is the size of the TLS, TCP, IP and Wi-Fi headers of a small message.
	packetOverheadBytes = 116
	// signedTransactionBytes is the size of a small signed transaction.
	signedTransactionBytes = 160
)

// airtime returns the time that a channel needs for a number of transmissions with a total size.
func airtime(c *topology.Channel, transmissions, bytes int64) time.Duration {
	micros := transmissions*(channelAccessTime+time.Duration(c.Preamble)).Microseconds() + bytes*8000/(c.Rate/1000)
	// On a channel marked Plain, count only the time for the data, and halve it. Callers count one transmission for the
	// sender and one for the receiver, but a packet crosses such a channel only once.
	if c.Plain {
		micros = bytes * 4000 / (c.Rate / 1000)
	}
	return time.Duration(min(micros, time.Hour.Microseconds())*1_000_000/(1_000_000-c.NeighboursPPM)) * time.Microsecond
}

// channelDelays returns how long a message between replicas, and one between a client and a replica, may wait for
// shared channels. Unlike on a private link, a message waits for the traffic of all hosts. The estimate is the airtime
// of the following traffic: every active client sends a request of the given size to every replica, and all replicas
// exchange a batch.
func channelDelays(s *scenario.Scenario, t *topology.Topology, size int64) (replica, client time.Duration) {
	n, hosts, active := int64(s.N), int64(s.ClientHosts), s.ActiveClients()
	for i := range t.Channels {
		c := equivalentChannel(s, t, i)
		replicas := int64(countStations(t, i, t.Replicas, s.N))
		radios := int64(countStations(t, i, clientPlaces(s, t), s.ClientHosts))
		// A message crosses the channel once if its sender is on the channel, and once if its receiver is.
		requestHops, batchHops := radios*n+hosts*replicas, 2*replicas*(n-1)
		requests := requestHops * active / hosts
		transmissions, batches := min(requests, requestHops)+batchHops, batchHops*max(size, batchBytes)
		backlog := min(requests, math.MaxInt64>>16/(size+packetOverheadBytes)) * (size + packetOverheadBytes)
		client = max(client, airtime(c, transmissions, backlog+batches))
		// A replica's message waits only behind the requests that fit into the access point's queue. Those requests cross
		// the channel twice.
		if replicas > 0 {
			replica = max(replica, airtime(c, transmissions, min(backlog, 2*c.Queue)+batches))
		}
	}
	return replica, client
}

// radioDelays holds the longest radio delay of a replica and of a client host.
type radioDelays struct{ replica, client time.Duration }

// radioDelay returns the longest profile.Profile.WiFiDelay among the places that are on a Wi-Fi channel.
func radioDelay(t *topology.Topology, places []int, profileAt func(place int) *profile.Profile) (delay time.Duration) {
	for _, place := range places {
		if i, p := t.ChannelOf(place), profileAt(place); i >= 0 && !t.Channels[i].Plain && p != nil {
			delay = max(delay, time.Duration(p.WiFiDelay/1000)) // from picoseconds
		}
	}
	return delay
}

// estimateChannelDelays estimates the effect of shared channels. The first result, latency, is the time that the
// channels add to a request while each wireless client host has one request outstanding. The second result, interval,
// is a lower bound on the airtime of one transaction, given that every replica must receive the transaction.
func estimateChannelDelays(s *scenario.Scenario, t *topology.Topology) (latency, interval time.Duration) {
	if s.Mode == scenario.Local { // local processes have private links
		return 0, 0
	}
	for i := range t.Channels {
		replicas := int64(countStations(t, i, t.Replicas, s.N))
		radios := int64(countStations(t, i, clientPlaces(s, t), s.ClientHosts))
		// Count the channel crossings for one all-to-all round of votes and for the replies to the clients.
		hops := int64(s.N) * (2*replicas + radios)
		latency = max(latency, airtime(equivalentChannel(s, t, i), hops, hops*packetOverheadBytes))
		interval = max(interval, airtime(fastestChannel(t, i), 0, 2*replicas*signedTransactionBytes+radios*signedTransactionBytes/int64(s.ClientHosts)))
	}
	return latency, interval
}
