// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"context"
	"net"
	"time"
)

const (
	// PongBytes is the size of the answer to a ping.
	PongBytes = 64
	// MinPings is the minimum number of round trips in a measurement, even on a slow path.
	MinPings = 7
	// SampleInterval is the time between two samples of a transfer.
	SampleInterval = 20 * time.Millisecond
	// StartDelay is how long a probe waits before it starts a transfer or packet train. The requests to the other probes
	// use the same network, so they must arrive before this traffic congests it.
	StartDelay = 100 * time.Millisecond
)

// Ping is the request to measure round trips over TCP: Bytes in one direction and PongBytes back, with a pause before
// each ping. It sets Reply.RTTs, and Reply.Wireless and Reply.BitRate for the interface that it used.
type Ping struct {
	To              string
	Bytes           uint16
	Pause, Duration time.Duration
}

func (p *Probe) ping(ctx context.Context, q *Ping) (r Reply, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := p.dial(ctx, q.To, header{Role: roleEcho, Bytes: q.Bytes})
	if err != nil {
		return r, err
	}
	if local, ok := c.LocalAddr().(*net.TCPAddr); ok {
		device := interfaceOf(local.IP.String())
		if r.Wireless = isWireless(device); r.Wireless {
			r.BitRate = bitRate(ctx, device)
		}
	}
	ping, pong := make([]byte, q.Bytes), make([]byte, PongBytes)
	for start := time.Now(); len(r.RTTs) < MinPings || time.Since(start) < q.Duration; {
		time.Sleep(q.Pause)
		rtt, err := roundTrip(c, q.To, ping, pong)
		if err != nil {
			return r, err
		}
		r.RTTs = append(r.RTTs, rtt)
	}
	return r, nil
}

// Transfer is the request to send to the addresses in To and to receive from the addresses in From, as fast as TCP
// allows. It sets Reply.Samples: the bytes received so far at each SampleInterval, including the bytes on connections
// that peers opened.
type Transfer struct {
	To, From []string
	Duration time.Duration
}

func (p *Probe) transfer(ctx context.Context, q *Transfer) (r Reply, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	time.Sleep(StartDelay)
	start, before := time.Now(), p.receivedBytes.Load()
	open := func(address string, own, peer uint8) {
		c, err := p.dial(ctx, address, header{Role: peer})
		if err == nil {
			err = p.runRole(c, header{Role: own})
		}
		cancel(err)
	}
	for _, address := range q.To {
		go open(address, roleSource, roleSink)
	}
	for _, address := range q.From {
		go open(address, roleSink, roleSource)
	}
	var lastAt time.Duration
	var last int64
	for due := SampleInterval; due <= q.Duration && ctx.Err() == nil; {
		time.Sleep(due - time.Since(start))
		// If the sleep overshoots, interpolate the samples. The extra bytes would otherwise look like a burst.
		bytes, at := p.receivedBytes.Load()-before, time.Since(start)
		for ; due <= min(at, q.Duration); due += SampleInterval {
			r.Samples = append(r.Samples, last+int64(float64(bytes-last)*float64(due-lastAt)/float64(at-lastAt)))
		}
		last, lastAt = bytes, at
	}
	return r, context.Cause(ctx)
}
