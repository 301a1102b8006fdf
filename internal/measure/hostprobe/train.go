// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// Each datagram of a packet train holds the token, followed by the datagram's sequence number and send time.
const (
	sequenceOffset   = len(Token{})
	timeOffset       = sequenceOffset + 4
	minDatagramBytes = timeOffset + 8
)

// Train requests a packet train: UDP datagrams that are sent at a fixed rate. If To is empty, the probe instead
// receives datagrams of the given size, and sets Reply.Arrivals. Unlike TCP, a train has a constant packet size and
// fills a queue at once.
type Train struct {
	To               string
	Bytes, PerSecond int
	Duration         time.Duration
}

// Arrivals describes the packet trains that a probe has received. It is zero if too few datagrams arrived.
type Arrivals struct {
	// PerSecond is the median rate of datagrams.
	PerSecond float64
	// FullQueue is the median queueing delay of the datagrams that followed a loss, or 0 if losses were rare.
	FullQueue time.Duration
}

type arrival struct {
	sender             string
	sequence           uint32
	receivedAt, sentAt time.Duration // by the clocks of the receiver and of the sender
}

func (p *Probe) runPacketTrain(ctx context.Context, q *Train) (Reply, error) {
	if q.Bytes < minDatagramBytes || q.PerSecond < 1 {
		return Reply{}, fmt.Errorf("invalid train of %d datagrams/s with %d bytes", q.PerSecond, q.Bytes)
	}
	if q.To == "" {
		return Reply{Arrivals: summarise(p.receiveTrain(q))}, nil
	}
	c, err := net.Dial("udp", q.To)
	if err != nil {
		return Reply{}, err
	}
	defer c.Close()
	datagram := make([]byte, q.Bytes)
	copy(datagram, p.Token[:])
	time.Sleep(StartDelay)
	for i, start := uint32(0), time.Now(); time.Since(start) < q.Duration && ctx.Err() == nil; i++ {
		// Add jitter. With exact intervals, one sender would take every free slot in the bottleneck's queue and see no
		// loss.
		due := (time.Duration(i)*time.Second + rand.N(time.Second)) / time.Duration(q.PerSecond)
		time.Sleep(due - time.Since(start))
		binary.BigEndian.PutUint32(datagram[sequenceOffset:], i)
		binary.BigEndian.PutUint64(datagram[timeOffset:], uint64(time.Since(start)))
		_, _ = c.Write(datagram) // a firewall may reject UDP; the receiver then reports no arrivals
	}
	return Reply{}, nil
}

func (p *Probe) receiveTrain(q *Train) (list []arrival) {
	start, buffer := time.Now(), make([]byte, q.Bytes+1)
	if p.udpConn == nil || p.udpConn.SetReadDeadline(start.Add(StartDelay+q.Duration)) != nil {
		return nil
	}
	for {
		n, from, err := p.udpConn.ReadFrom(buffer)
		if err != nil {
			return list
		}
		if n == q.Bytes && p.isValidToken(buffer[:sequenceOffset]) {
			list = append(list, arrival{
				sender: from.String(), sequence: binary.BigEndian.Uint32(buffer[sequenceOffset:]),
				receivedAt: time.Since(start), sentAt: time.Duration(binary.BigEndian.Uint64(buffer[timeOffset:])),
			})
		}
	}
}

func summarise(list []arrival) (a Arrivals) {
	const minArrivals, windows, arrivalsPerRareLoss = 40, 10, 50
	if len(list) < minArrivals {
		return a
	}
	var spans, waits []time.Duration
	window := len(list) / windows
	for i := window; i < len(list); i++ {
		spans = append(spans, list[i].receivedAt-list[i-window].receivedAt)
	}
	a.PerSecond = float64(window) / max(median(spans), 1).Seconds()

	// The clocks of sender and receiver differ. Take the smallest receive time minus send time as the baseline of an
	// empty queue, and any excess as queueing delay.
	offset, next := map[string]time.Duration{}, map[string]uint32{}
	for _, x := range list {
		if least, ok := offset[x.sender]; !ok || x.receivedAt-x.sentAt < least {
			offset[x.sender] = x.receivedAt - x.sentAt
		}
		if x.sequence > next[x.sender] {
			waits = append(waits, x.receivedAt-x.sentAt-offset[x.sender])
		}
		next[x.sender] = x.sequence + 1
	}
	if len(waits) > len(list)/arrivalsPerRareLoss {
		a.FullQueue = median(waits)
	}
	return a
}

func median(list []time.Duration) time.Duration {
	slices.Sort(list)
	return list[len(list)/2]
}
