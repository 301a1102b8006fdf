// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// cameraPoll is the time between two checks whether a camera has moved to another broker or was revoked.
const cameraPoll = 2 * time.Second

// frameStream is a subscription to the frames that one camera publishes for one service.
type frameStream struct {
	camera, service market.ID
	elapsed         func() uint64
	onFrame         func(feed.Frame) // may be nil
	stop            context.CancelFunc

	mu sync.Mutex
	streamState
}

// streamState has its times in ms of frameStream.elapsed.
type streamState struct {
	frames             feed.Assembler
	heard, subscribed  uint64 // the arrival of the latest frame, and the start of the subscription
	broker             place
	listening, revoked bool
	moved              bool // the provider has changed the broker during its turn
	// These cover the time since the last call of take.
	messages    uint64
	interrupted bool
}

func (x *frameStream) update(change func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change()
}

func (x *frameStream) take() (s streamState) {
	x.update(func() { s, x.messages, x.interrupted = x.streamState, 0, false })
	return s
}

// background runs a task in a group until ctx ends or the result is called.
func background(ctx context.Context, tasks *sync.WaitGroup, run func(context.Context)) context.CancelFunc {
	ctx, stop := context.WithCancel(ctx)
	tasks.Go(func() { run(ctx) })
	return stop
}

// follow listens at the broker that the camera's description names, until ctx ends. It follows a move only for a hired
// camera: the client's own camera could be moved away from its provider.
func (x *frameStream) follow(ctx context.Context, p *party, hired bool) {
	var connection sync.WaitGroup
	defer connection.Wait()
	var described hash
	var current place
	disconnect, warned := func() {}, false
	_ = again(ctx, cameraPoll, func() error {
		d, err := deviceOf(ctx, p.client, x.camera)
		at := current
		if err == nil && (current == place{} || hired && d.TDHash != described) {
			d, at, err = find(ctx, p.client, x.camera)
		}
		if err != nil && !warned && ctx.Err() == nil {
			p.log.Warn("cannot find the camera's broker; retrying", "device", fmt.Sprintf("%x", x.camera), "error", err)
		}
		if warned = err != nil; warned {
			return nil
		}
		x.update(func() { x.revoked = d.Revoked })
		if described = d.TDHash; at != current {
			disconnect()
			connection.Wait()
			x.update(func() { x.broker, x.listening, x.moved = at, false, current != place{} })
			current, disconnect = at, background(ctx, &connection, func(ctx context.Context) { x.listen(ctx, p, at) })
		}
		return nil
	})
}

func (x *frameStream) receive(part []byte, now uint64) {
	var complete feed.Frame
	x.update(func() {
		if x.messages++; x.frames.Add(part, now) {
			x.heard, complete = x.elapsed(), x.frames.Latest
		}
	})
	if complete.Image != nil && x.onFrame != nil {
		x.onFrame(complete)
	}
}

func (x *frameStream) listen(ctx context.Context, p *party, at place) {
	receive := func(_ paho.Client, m paho.Message) { x.receive(m.Payload(), p.clock()) }
	subscribe := func(c paho.Client) {
		for subscribed(c.Subscribe(feed.Topic(x.camera, feed.Frames(x.service)), 0, receive)) != nil {
			if rest(ctx, time.Second) != nil || !c.IsConnectionOpen() {
				return
			}
		}
		x.update(func() { x.listening, x.subscribed = c.IsConnectionOpen(), x.elapsed() })
	}
	lost := func(c paho.Client, err error) {
		p.log.Info("lost the connection to the broker; retrying", "error", err)
		x.update(func() { x.listening, x.interrupted = x.listening && c.IsConnectionOpen(), true }) // it may be back already
	}
	login := &station{
		client: p.client, log: p.log, key: p.key, chain: p.chain,
		device: x.camera, user: feed.Party(p.account.Number, x.camera), where: at,
	}
	c, err := login.connect(ctx, reconnectQuickly, func(o *paho.ClientOptions) {
		o.SetOnConnectHandler(subscribe).SetConnectionLostHandler(lost)
	})
	if err == nil {
		<-ctx.Done()
		c.Disconnect(0)
	} else if ctx.Err() == nil {
		p.log.Error("cannot connect to the broker", "error", err)
	}
}

// reconnectQuickly keeps a reconnection well within reconnectGraceMS.
func reconnectQuickly(o *paho.ClientOptions) {
	o.SetKeepAlive(10 * time.Second).SetMaxReconnectInterval(time.Second)
}
