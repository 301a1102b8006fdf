// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
)

const (
	pingDuration  = 600 * time.Millisecond
	trainDuration = 1500 * time.Millisecond
	// A transfer lasts transferDuration, plus slowStartRTTs round trips on the path with the longest delay.
	transferDuration, slowStartRTTs = 1800 * time.Millisecond, 20
	// replyTimeout is the time that a probe may take to reply, in addition to the duration of its measurement.
	replyTimeout = 15 * time.Second
)

// Machine is a board with a running probe.
type Machine struct {
	Name    string
	Address string // listen address for the machine's probe
	Dir     string // a directory on the disk that the machine's replica will use
	Kernel  string // identifies the running kernel; machines with the same value share their CPUs
	Local   bool   // the controller runs on this machine
	Do      func(context.Context, hostprobe.Request) (hostprobe.Reply, error)
	// Quietly calls f, and sends nothing to the machine during the first MaxIdle of that call.
	Quietly func(f func() error) error
}

// ask sends a request to the machine's probe. It times out after the request's expected duration plus replyTimeout.
func (m *Machine) ask(ctx context.Context, q hostprobe.Request, takes time.Duration) (hostprobe.Reply, error) {
	limit := takes + replyTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, limit,
		fmt.Errorf("no result within %v; check that all machines are on and connected", limit.Round(time.Second)))
	defer cancel()
	r, err := m.Do(ctx, q)
	if err != nil {
		return r, fmt.Errorf("measuring on %s: %w", m.Name, err)
	}
	return r, nil
}

// realNetwork measures the physical network, by sending requests to the probe on each machine.
type realNetwork struct {
	hosts           []Machine
	controllerProbe *hostprobe.Probe
	wireless        []bool
	bitRates        []float64
	maxRTT          time.Duration
}

// MeasureNetwork measures the network between the boards, and between them and this machine. It calls the function
// "progress" with a description of each step.
func MeasureNetwork(ctx context.Context, boards []Machine, progress func(string)) (*Measurements, error) {
	n, err := connect(ctx, boards)
	if err != nil {
		return nil, err
	}
	m := &Measurements{wireless: n.wireless, bitRates: n.bitRates}
	for i, b := range boards {
		m.boardNames = append(m.boardNames, b.Name)
		host, _, _ := net.SplitHostPort(n.hosts[i].Address) // the probe has formatted this address
		m.boardHosts = append(m.boardHosts, host)
		if b.Local {
			m.localBoards = append(m.localBoards, i)
		}
	}
	progress("delays")
	if err := m.measureDelays(ctx, n); err != nil {
		return nil, err
	}
	// A board reports whether it uses Wi-Fi only when it sends a ping. With two boards, the second board has not sent any
	// yet, so make it send now.
	if len(boards) == 2 {
		if _, err := n.ping(ctx, []flow{{1, 0}}, shortPingBytes, pingPause); err != nil {
			return nil, err
		}
	}
	progress("delays after silence")
	if m.idleRTTs, err = n.measureIdleRTTs(ctx); err != nil {
		return nil, err
	}
	if err := m.measureRates(ctx, n, progress); err != nil {
		return nil, err
	}
	if m.wirelessBoardCount() > 0 {
		// Read the bit rates again, because a radio finds its rate only under load.
		_, err := n.ping(ctx, m.ringFlows(), shortPingBytes, pingPause)
		return m, err
	}
	if m.downRates[0] > maxGoodputForPacketTiming {
		return m, nil
	}
	progress("queue size and cost of small packets")
	if err := m.measureRTTsBySize(ctx, n); err != nil {
		return nil, err
	}
	_, senders := m.peerFlows(0)
	if m.largeDatagramArrivals, err = n.runPacketTrain(ctx, senders, largeDatagramBytes, m.downRates[0]); err != nil {
		return nil, err
	}
	if m.smallDatagramBytes = max(minSmallDatagramBytes, int(m.downRates[0]/8/maxPacketRate)); m.smallDatagramBytes <= largeDatagramBytes/2 {
		m.smallDatagramArrivals, err = n.runPacketTrain(ctx, senders, m.smallDatagramBytes, m.downRates[0])
	}
	return m, err
}

// connect makes the boards' probes listen, and returns a network of the boards and this machine.
func connect(ctx context.Context, boards []Machine) (*realNetwork, error) {
	own := new(hostprobe.Probe)
	_, _ = rand.Read(own.Token[:]) // it never fails
	n := &realNetwork{
		hosts:           append(slices.Clone(boards), Machine{Name: controllerName, Do: own.Do}),
		controllerProbe: own,
		wireless:        make([]bool, len(boards)+1),
		bitRates:        make([]float64, len(boards)+1),
	}
	requests := make(map[int]hostprobe.Request)
	for i, b := range boards {
		requests[i] = hostprobe.Request{Listen: &hostprobe.Listen{Address: b.Address, Token: own.Token}}
	}
	replies, err := n.askAll(ctx, requests, 0)
	for i := range boards {
		n.hosts[i].Address = replies[i].Address
	}
	return n, err
}

// askAll executes requests at the same time. Requests and replies are indexed by host.
func (n *realNetwork) askAll(
	ctx context.Context, requests map[int]hostprobe.Request, takes time.Duration,
) ([]hostprobe.Reply, error) {
	group, ctx := errgroup.WithContext(ctx)
	replies := make([]hostprobe.Reply, len(n.hosts))
	for i, q := range requests {
		group.Go(func() (err error) {
			replies[i], err = n.hosts[i].ask(ctx, q, takes)
			return err
		})
	}
	return replies, group.Wait()
}

func (n *realNetwork) ping(ctx context.Context, flows []flow, bytes int, pause time.Duration) ([]rttQuantiles, error) {
	requests := make(map[int]hostprobe.Request)
	for _, f := range flows {
		requests[f.from] = hostprobe.Request{Ping: &hostprobe.Ping{
			To: n.hosts[f.to].Address, Bytes: uint16(bytes), Pause: pause, Duration: pingDuration,
		}}
	}
	replies, err := n.askAll(ctx, requests, pingDuration+2*hostprobe.MinPings*pause)
	if err != nil {
		return nil, err
	}
	times := make([]rttQuantiles, len(flows))
	for i, f := range flows {
		times[i] = quantiles(replies[f.from].RTTs)
		n.wireless[f.from], n.bitRates[f.from] = replies[f.from].Wireless, replies[f.from].BitRate
		n.maxRTT = max(n.maxRTT, times[i].median)
	}
	return times, nil
}

func (n *realNetwork) transfer(ctx context.Context, flows []flow) (float64, error) {
	duration := transferDuration + slowStartRTTs*n.maxRTT
	requests := make(map[int]hostprobe.Request)
	on := func(host int) *hostprobe.Transfer {
		if requests[host].Transfer == nil {
			requests[host] = hostprobe.Request{Transfer: &hostprobe.Transfer{Duration: duration}}
		}
		return requests[host].Transfer
	}
	for _, f := range flows {
		if sender, receiver := on(f.from), on(f.to); n.hosts[f.to].Address == "" {
			receiver.From = append(receiver.From, n.hosts[f.from].Address)
		} else {
			sender.To = append(sender.To, n.hosts[f.to].Address)
		}
	}
	replies, err := n.askAll(ctx, requests, duration)
	if err != nil {
		return 0, err
	}
	total := make([]int64, duration/hostprobe.SampleInterval)
	for _, r := range replies {
		for i := range min(len(total), len(r.Samples)) {
			total[i] += r.Samples[i]
		}
	}
	rate := 8 * steadyBytesPerSample(total) / hostprobe.SampleInterval.Seconds()
	if rate <= 0 {
		return 0, fmt.Errorf("no data arrived from %s at %s within %v; check the link and its MTU",
			n.hosts[flows[0].from].Name, n.hosts[flows[0].to].Name, duration.Round(time.Second))
	}
	return rate, nil
}

// steadyBytesPerSample estimates the rate of a transfer after TCP slow start, from cumulative counts of received bytes.
// While TCP recovers from a loss, the counts are too low, but they are never too high. The estimate therefore follows
// the highest samples: it is the slope of their upper convex hull at the midpoint.
func steadyBytesPerSample(samples []int64) float64 {
	samples = samples[len(samples)/8:]
	middle, height, result := len(samples)/2, math.Inf(-1), 0.0
	for i := range middle {
		for j := middle + 1; j < len(samples); j++ {
			slope := float64(samples[j]-samples[i]) / float64(j-i)
			if h := float64(samples[i]) + slope*float64(middle-i); h > height {
				height, result = h, slope
			}
		}
	}
	return result
}

// runPacketTrain sends UDP datagrams along the flows, which must all have the same receiver. Their total rate is twice
// the given goodput. It returns the receiver's statistics.
func (n *realNetwork) runPacketTrain(
	ctx context.Context, flows []flow, bytes int, goodput float64,
) (hostprobe.Arrivals, error) {
	perSecond := 2 * goodput / 8 / float64(bytes+udpHeaderBytes) / float64(len(flows))
	receive := hostprobe.Train{Bytes: bytes, PerSecond: int(perSecond) + 1, Duration: trainDuration}
	send, receiver := receive, flows[0].to
	send.To = n.hosts[receiver].Address
	requests := map[int]hostprobe.Request{receiver: {Train: &receive}}
	for _, f := range flows {
		requests[f.from] = hostprobe.Request{Train: &send}
	}
	replies, err := n.askAll(ctx, requests, trainDuration)
	return replies[receiver].Arrivals, err
}
