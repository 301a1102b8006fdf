// SPDX-License-Identifier: Apache-2.0

// Package hostprobe takes measurements on one machine for `edgebft calibrate --machines`.
//
// The controlling machine starts `edgebftd --probe` over SSH and exchanges one line of JSON per [Request] and [Reply].
// The probe exits when its input ends. It listens only after a Listen request, and serves only peers that present the
// token from that request. The controlling machine runs a [Probe] in its own process, and never listens.
//
// Package survey chooses the measurements and interprets them.
package hostprobe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// Version identifies the format of requests, replies and probe traffic.
const Version = 1

// idleTimeout is the time without a request after which a probe exits. It is needed if the controlling machine vanishes
// without closing the probe's input.
const idleTimeout = 10 * time.Minute

// Token is a random value that authenticates the traffic between the probes of one calibration.
type Token [16]byte

// Request asks for one action: exactly one of its pointers is set.
type Request struct {
	Version  int
	Listen   *Listen   `json:",omitempty"`
	Costs    *Costs    `json:",omitempty"`
	Ping     *Ping     `json:",omitempty"`
	Transfer *Transfer `json:",omitempty"`
	Train    *Train    `json:",omitempty"`
}

// Reply holds the result of a request. Each request type documents the fields that it sets.
type Reply struct {
	Error    string
	Address  string
	Wireless bool
	BitRate  float64
	RAMDisk  bool
	Profile  []byte
	Noisy    bool
	RTTs     []time.Duration
	Samples  []int64
	Arrivals Arrivals
}

// Do executes a request. Calls must not overlap.
func (p *Probe) Do(ctx context.Context, q Request) (Reply, error) {
	switch {
	case q.Listen != nil:
		return p.listen(ctx, q.Listen)
	case q.Costs != nil:
		return q.Costs.measure()
	case q.Ping != nil:
		return p.ping(ctx, q.Ping)
	case q.Transfer != nil:
		return p.transfer(ctx, q.Transfer)
	case q.Train != nil:
		return p.runPacketTrain(ctx, q.Train)
	}
	return Reply{}, errors.New("empty probe request")
}

// Serve answers requests until its input ends or stays idle for idleTimeout. It does not wait for a measurement that is
// still running.
func Serve(in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	idle := time.AfterFunc(idleTimeout, func() { cancel(fmt.Errorf("no probe request for %v", idleTimeout)) })
	defer idle.Stop()
	requests := make(chan Request)
	go func() {
		var p Probe
		for q := range requests {
			idle.Reset(idleTimeout)
			_ = json.NewEncoder(out).Encode(p.answer(ctx, q)) // if the output is closed, the input ends too
		}
	}()
	go func() {
		defer close(requests)
		for decoder := json.NewDecoder(in); ; {
			var q Request
			if err := decoder.Decode(&q); err != nil {
				cancel(fmt.Errorf("invalid probe request: %w", err))
				return
			}
			requests <- q
		}
	}()
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func (p *Probe) answer(ctx context.Context, q Request) Reply {
	if q.Version != Version {
		return Reply{Error: fmt.Sprintf("the probe has version %d, not %d; use edgebft and edgebftd of one release",
			Version, q.Version)}
	}
	r, err := p.Do(ctx, q)
	if err != nil {
		r.Error = err.Error()
	}
	return r
}

// Client sends requests to Serve.
type Client struct {
	encoder *json.Encoder
	decoder *json.Decoder
}

// NewClient returns a client for the probe whose input and output are connected to conn.
func NewClient(conn io.ReadWriter) *Client {
	return &Client{json.NewEncoder(conn), json.NewDecoder(conn)}
}

// Do executes a request. Calls must not overlap. If ctx ends first, the caller must close the connection.
func (c *Client) Do(ctx context.Context, q Request) (Reply, error) {
	q.Version = Version
	var r Reply
	done := make(chan error, 1)
	go func() {
		_ = c.encoder.Encode(q) // if this fails, reading the reply reports why the probe has ended
		done <- c.decoder.Decode(&r)
	}()
	select {
	case <-ctx.Done():
		return Reply{}, context.Cause(ctx)
	case err := <-done:
		if err == nil && r.Error != "" {
			err = errors.New(r.Error)
		}
		return r, err
	}
}
