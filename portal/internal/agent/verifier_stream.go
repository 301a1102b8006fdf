// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Missing frames do not count while a provider may still be learning of its selection, or reconnecting to the broker.
const (
	handoverGraceMS  = 2000
	reconnectGraceMS = 10_000
)

// frameStream is a verifier's subscription to one service. Times are in ms of ledger time.
type frameStream struct {
	stop context.CancelFunc
	// provider has been active since selected, as far as this verifier observed.
	provider, selected uint64
	lastProbe          uint64

	mu          sync.Mutex
	frames      frameAssembler
	listening   bool
	subscribed  uint64
	interrupted bool
}

// current returns the active provider's latest frame, or nil if that is overdue. ok is false if the absence of a frame
// may not be the provider's fault.
func (x *frameStream) current(s *service, now uint64) (_ *receivedFrame, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.provider != s.Active {
		x.provider, x.selected = s.Active, now
		x.frames = frameAssembler{}
	}
	oldest := now - min(now, maxGap(s.frameInterval()))
	if f := x.frames.latest; f.image != nil && f.arrived >= oldest {
		return &f, true
	}
	return nil, x.listening && oldest >= max(x.selected+handoverGraceMS, x.subscribed+reconnectGraceMS)
}

// wasInterrupted reports whether the connection was lost since the last call.
func (x *frameStream) wasInterrupted() (lost bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	lost, x.interrupted = x.interrupted, false
	return lost
}

// listen receives the frames of a service until ctx ends.
func (x *frameStream) listen(ctx context.Context, p *party, service market.ID) {
	receive := func(_ paho.Client, m paho.Message) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.frames.add(m.Payload(), p.clock())
	}
	subscribe := func(c paho.Client) {
		for subscribed(c.Subscribe(feed.Topic(p.device, feed.Frames(service)), 0, receive)) != nil {
			if rest(ctx, time.Second) != nil || !c.IsConnectionOpen() {
				return
			}
		}
		x.mu.Lock()
		defer x.mu.Unlock()
		x.listening, x.subscribed = c.IsConnectionOpen(), p.clock()
	}
	lost := func(c paho.Client, err error) {
		p.log.Info("lost the connection to the broker; retrying", "error", err)
		x.mu.Lock()
		defer x.mu.Unlock()
		x.listening, x.interrupted = x.listening && c.IsConnectionOpen(), true // it may have reconnected already
	}
	c, err := p.connect(ctx, func(o *paho.ClientOptions) {
		o.SetKeepAlive(10 * time.Second).SetOnConnectHandler(subscribe).SetConnectionLostHandler(lost)
	})
	if err == nil {
		<-ctx.Done()
		c.Disconnect(0)
	} else if ctx.Err() == nil {
		p.log.Error("cannot connect to the broker", "error", err)
	}
}
