// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// station is the connection of who has to do with the readings of a device to its broker: the device itself, or a party of a service.
type station struct {
	client *client.Client
	log    *slog.Logger
	device market.ID
	user   string   // name at the broker
	key    [32]byte // signs the passes
	chain  uint32
	where  place

	ownBrokers brokerDirectory

	mu sync.Mutex
	// Ledger time is time, or a little later, when the clock said at.
	time uint64
	at   time.Time
	// paused is the last status.Paused, and disturbed the last time that the portal showed an outage.
	paused    uint64
	disturbed time.Time
}

// current estimates ledger time without running ahead during an outage.
func (s *status) current() uint64 { return s.Time + s.Behind - s.Stalled }

// resyncTime is how long all programs take to set their clocks back after an outage.
const resyncTime = 5 * time.Second

// steady reports whether clock is comparable with the clocks of other programs. They all run ahead during an outage,
// and step back at different moments after it.
func (s *station) steady() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.disturbed) > resyncTime
}

func (s *station) noteOutage(x *status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := x.Paused != s.paused && !s.at.IsZero()
	if ended || x.Stalled > 0 {
		s.disturbed = time.Now()
	}
	s.paused = x.Paused
}

// status asks for it until the portal answers: after a power cut others may be up first.
func (s *station) status(ctx context.Context) (status, error) {
	for {
		x, err := s.look(ctx)
		if problem := (*client.Problem)(nil); err == nil || errors.As(err, &problem) {
			s.chain = x.Chain
			return x, err
		}
		s.log.Warn("the portal does not answer yet", "error", err)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return x, context.Cause(ctx)
		}
	}
}

func (s *station) look(ctx context.Context) (x status, err error) {
	at := time.Now()
	if err = s.client.Get(ctx, "/v1/status", &x); err == nil {
		s.noteOutage(&x)
		s.ownBrokers.add(&x, true)
		s.adjustClock(x.Time+x.Behind, at, time.Now())
	}
	return x, err
}

// adjustClock takes a time that the portal read between sent and received. The clock moves only as far as that proves
// it wrong: a slow response would otherwise shift it by the whole delay, and make punctual frames look late.
func (s *station) adjustClock(reported uint64, sent, received time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch at := s.at.Add(time.Duration(reported-s.time) * time.Millisecond); {
	case s.at.IsZero() || at.Before(sent):
		s.time, s.at = reported, sent
	case at.After(received):
		s.time, s.at = reported, received
	}
}

// clock estimates ledger time in ms.
func (s *station) clock() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.time + uint64(time.Since(s.at).Milliseconds())
}

// now is the ledger's time as the broker sees it. A portal that does not answer is asked again the next time.
func (s *station) now(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := s.look(ctx); err != nil {
		s.log.Debug("cannot read ledger time", "error", err)
	}
	return s.clock()
}

// passFor is how long it may take to log in, in ms.
const passFor = feed.PassMS / 2

// connect logs in at the broker, now and whenever the connection breaks.
func (s *station) connect(ctx context.Context, edit ...func(*paho.ClientOptions)) (paho.Client, error) {
	address, bound, err := s.addresses(ctx)
	if err != nil {
		return nil, err
	}
	broker, err := brokerURL(address)
	if err != nil {
		return nil, err
	}
	log := s.log.With("broker", address)
	o := mqttOptions(broker).SetConnectRetry(true).SetConnectRetryInterval(time.Second).
		SetCredentialsProvider(func() (user, password string) {
			end := s.now(ctx) + passFor
			return s.user, feed.NewBoundPass(auth.RealApp(), s.key, s.chain, s.device, s.where.key, bound, end).Password()
		}).
		SetConnectionNotificationHandler(logConnectFailures(ctx, log, "no connection to the broker; retrying")).
		SetOnConnectHandler(func(paho.Client) {
			s.log.Info("connected to the broker", "device", fmt.Sprintf("%x", s.device), "broker", address)
		})
	for _, f := range edit {
		f(o)
	}
	c := paho.NewClient(o)
	t := c.Connect()
	select {
	case <-t.Done():
	case <-ctx.Done():
		c.Disconnect(0)
		return nil, context.Cause(ctx)
	}
	if err := t.Error(); err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return c, nil
}

// minute is the number of simulated readings per mean.
const minute = 120

// During its first minute, a simulated device also publishes its mean so far: at reading firstPreview, and then every
// previewStep readings.
const firstPreview, previewStep = 2, 20

// publish sends readings as they come, and the mean of each minute, until ctx ends. Those that are not paced come when they like. If turn is
// not nil, it decides about each reading.
func (s *station) publish(ctx context.Context, c paho.Client, readings <-chan float64, paced bool, turn func(float64) bool) {
	live, free := feed.Topic(s.device, feed.Live), feed.Topic(s.device, feed.Minute)
	var last []float64 // paced readings are equally spaced, so they need no weights
	var weighted timeAverage
	var tick <-chan time.Time
	starting := true
	if !paced {
		t := time.NewTicker(time.Minute)
		defer t.Stop()
		tick = t.C
	}
	for {
		select {
		case v := <-readings:
			if turn != nil && !turn(v) {
				last, weighted = last[:0], timeAverage{}
				continue
			}
			c.Publish(live, 0, false, number(v))
			if !paced {
				weighted.add(v, time.Now())
			} else if last = append(last, v); len(last) == minute {
				c.Publish(free, 0, true, number(mean(last)))
				last, starting = last[:0], false
			} else if starting && len(last)%previewStep == firstPreview {
				c.Publish(free, 0, true, number(mean(last)))
			}
		case <-tick:
			if v, ok := weighted.flush(time.Now()); ok {
				c.Publish(free, 0, true, number(v))
			}
		case <-ctx.Done():
			return
		}
	}
}

// mean of readings.
func mean(list []float64) float64 {
	sum := 0.0
	for _, v := range list {
		sum += v
	}
	return sum / float64(len(list))
}
