// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// frameStream is a subscription to the frames that one camera publishes for one service.
type frameStream struct {
	camera, service market.ID
	elapsedMS       func() uint64
	onFrame         func(feed.Frame) // may be nil
	stop            context.CancelFunc

	mu sync.Mutex
	streamState
}

// streamState is the mutable state of a frameStream. Its times are values of the clock frameStream.elapsedMS.
type streamState struct {
	assembler                 feed.Assembler
	lastFrameAt, subscribedAt uint64 // the arrival of the latest frame, and the start of the subscription
	broker                    brokerInfo
	listening, revoked        bool
	cameraRecordChanged       bool   // the camera's description or owner has changed while this provider was active
	graceUntil                uint64 // the provider has until this time to adapt to a new description or owner
	descriptionHash           hash
	owner                     uint64 // 0 until the camera's record is read
	lookupErr                 error  // why the current description yields no broker
	dialForbidden             bool   // the broker has an address that must not be dialled
	// messageCount is the number of messages received, and interrupted is set if the connection was lost. takeState
	// resets both.
	messageCount uint64
	interrupted  bool
}

func (x *frameStream) update(change func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change()
}

func (x *frameStream) takeState() (s streamState) {
	x.update(func() { s, x.messageCount, x.interrupted = x.streamState, 0, false })
	return s
}

// runInBackground runs a task in a wait group until ctx ends or the returned function is called.
func runInBackground(ctx context.Context, tasks *sync.WaitGroup, run func(context.Context)) context.CancelFunc {
	ctx, stop := context.WithCancel(ctx)
	tasks.Go(func() { run(ctx) })
	return stop
}

// follow listens at the camera's current broker until ctx ends.
func (x *frameStream) follow(ctx context.Context, p *party) {
	onPoll := func(d device, err error) {
		x.noteDevice(&d)
		x.update(func() { x.lookupErr = err })
	}
	p.followBroker(ctx, x.camera, onPoll, func(ctx context.Context, at brokerInfo) {
		x.update(func() {
			if x.broker != (brokerInfo{}) {
				x.graceUntil = x.elapsedMS() + reconnectGraceMS
			}
			x.broker, x.listening, x.dialForbidden = at, false, false
		})
		x.listen(ctx, p, at)
	})
}

// noteDevice starts the provider's grace period (graceUntil) if the camera has a new description or owner.
func (x *frameStream) noteDevice(d *device) {
	x.update(func() {
		if x.owner != 0 && (d.TDHash != x.descriptionHash || d.Owner != x.owner) {
			x.cameraRecordChanged, x.graceUntil = true, x.elapsedMS()+reconnectGraceMS
		}
		x.descriptionHash, x.owner, x.revoked = d.TDHash, d.Owner, d.Revoked
	})
}

// isBlockedLocally reports whether the camera's broker is unreachable for a reason on the subscriber's side: the
// subscriber's portal lacks the description, or the broker's address must not be dialled.
func (s *streamState) isBlockedLocally() bool {
	return s.dialForbidden || errors.Is(s.lookupErr, errNoDescription)
}

func (x *frameStream) receive(part []byte, now uint64) {
	var complete feed.Frame
	x.update(func() {
		if x.messageCount++; x.assembler.Add(part, now) {
			x.lastFrameAt, complete = x.elapsedMS(), x.assembler.Latest
		}
	})
	if complete.Image != nil && x.onFrame != nil {
		x.onFrame(complete)
	}
}

func (x *frameStream) listen(ctx context.Context, p *party, at brokerInfo) {
	receive := func(_ paho.Client, m paho.Message) { x.receive(m.Payload(), p.ledgerTimeNow()) }
	subscribe := func(c paho.Client) {
		if awaitSubscription(ctx, c, feed.Topic(x.camera, feed.Frames(x.service)), receive) {
			x.update(func() { x.listening, x.subscribedAt = c.IsConnectionOpen(), x.elapsedMS() })
		}
	}
	lost := func(c paho.Client, err error) {
		p.log.Info("lost the connection to the broker; retrying", "error", err)
		// the client may already have reconnected
		x.update(func() { x.listening, x.interrupted = x.listening && c.IsConnectionOpen(), true })
	}
	onDial := func(err error) { x.update(func() { x.dialForbidden = errors.Is(err, errPrivateBrokerAddress) }) }
	c := p.login(ctx, x.camera, at, reconnectQuickly, p.restrictDial(ctx, at, onDial), func(o *paho.ClientOptions) {
		o.SetOnConnectHandler(subscribe).SetConnectionLostHandler(lost)
	})
	if c != nil {
		<-ctx.Done()
		c.Disconnect(0)
	}
}

// reconnectQuickly shortens the MQTT keep-alive and retry intervals, so that reconnecting takes much less than
// reconnectGraceMS.
func reconnectQuickly(o *paho.ClientOptions) {
	o.SetKeepAlive(10 * time.Second).SetMaxReconnectInterval(time.Second)
}
