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

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// brokerClient connects to a device's broker, either as the device itself or as a party of a service.
type brokerClient struct {
	client     *client.Client
	log        *slog.Logger
	device     market.ID
	user       string   // the MQTT user name
	key        [32]byte // signs the short-lived passes for logging in at the broker
	chainID    uint32
	brokerInfo brokerInfo

	ownBrokers brokerDirectory

	mu sync.Mutex
	// When the local clock showed ledgerTimeAt, ledger time was ledgerTime or slightly later. The method ledgerTimeNow
	// extrapolates from this pair.
	ledgerTime   uint64
	ledgerTimeAt time.Time
	// pausedMS is the latest status.Paused, and lastOutageAt is when the portal last reported an outage.
	pausedMS     uint64
	lastOutageAt time.Time
}

// currentTime estimates the current ledger time. It excludes an ongoing outage, during which ledger time stands still.
func (s *status) currentTime() uint64 { return s.Time + s.Behind - s.Stalled }

// clockResyncDuration is how long it takes, after an outage, until all agents have corrected their estimates of ledger
// time.
const clockResyncDuration = 5 * time.Second

// isClockSteady reports whether this program's estimate of ledger time is comparable with the estimates of other
// programs. That is not the case around an outage: all estimates run ahead while ledger time stands still, and are
// corrected at different moments afterwards.
func (s *brokerClient) isClockSteady() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.lastOutageAt) > clockResyncDuration
}

func (s *brokerClient) noteOutage(x *status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := x.Paused != s.pausedMS && !s.ledgerTimeAt.IsZero()
	if ended || x.Stalled > 0 {
		s.lastOutageAt = time.Now()
	}
	s.pausedMS = x.Paused
}

// awaitStatus fetches the portal's status. It retries until the portal responds, because this program may start first
// after a power cut.
func (s *brokerClient) awaitStatus(ctx context.Context) (status, error) {
	for {
		x, err := s.fetchStatus(ctx)
		if problem := (*client.Problem)(nil); err == nil || errors.As(err, &problem) {
			s.chainID = x.Chain
			return x, err
		}
		s.log.Warn("the portal does not respond yet; retrying", "error", err)
		if err := ctxtime.Sleep(ctx, time.Second); err != nil {
			return x, err
		}
	}
}

func (s *brokerClient) fetchStatus(ctx context.Context) (x status, err error) {
	at := time.Now()
	if err = s.client.Get(ctx, "/v1/status", &x); err == nil {
		s.noteOutage(&x)
		s.ownBrokers.add(&x, true)
		s.adjustClock(x.Time+x.Behind, at, time.Now())
	}
	return x, err
}

// adjustClock updates the estimate of ledger time from a portal's response. The last two parameters are the local times
// at which the request was sent and the response was received. adjustClock makes the smallest correction that is
// consistent with the reported time. A slow response would otherwise shift the estimate by its whole delay, and make
// punctual frames look late.
func (s *brokerClient) adjustClock(reported uint64, sent, received time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch at := s.ledgerTimeAt.Add(time.Duration(reported-s.ledgerTime) * time.Millisecond); {
	case s.ledgerTimeAt.IsZero() || at.Before(sent):
		s.ledgerTime, s.ledgerTimeAt = reported, sent
	case at.After(received):
		s.ledgerTime, s.ledgerTimeAt = reported, received
	}
}

// ledgerTimeNow estimates ledger time in ms.
func (s *brokerClient) ledgerTimeNow() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledgerTime + uint64(time.Since(s.ledgerTimeAt).Milliseconds())
}

// refreshClock refreshes and returns the estimate of ledger time, as the broker sees it. If the portal does not
// respond, the previous estimate is extrapolated.
func (s *brokerClient) refreshClock(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := s.fetchStatus(ctx); err != nil {
		s.log.Debug("cannot read ledger time", "error", err)
	}
	return s.ledgerTimeNow()
}

// passValidityMS is how long a login pass is valid.
const passValidityMS = feed.PassMS / 2

// connect logs in at the broker, now and whenever the connection breaks.
func (s *brokerClient) connect(ctx context.Context, edit ...func(*paho.ClientOptions)) (paho.Client, error) {
	address, bound, err := s.dialAndBoundAddresses(ctx)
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
			end := s.refreshClock(ctx) + passValidityMS
			return s.user, feed.NewBoundPass(auth.RealApp(), s.key, s.chainID, s.device, s.brokerInfo.key, bound, end).Password()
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

// readingsPerMinute is the number of simulated readings that are averaged into each published one-minute mean.
const readingsPerMinute = 120

// During its first minute, a simulated device also publishes its mean so far: at reading firstPreviewReading, and then
// every readingsPerPreview readings.
const firstPreviewReading, readingsPerPreview = 2, 20

// publish publishes each reading and the mean of each minute, until ctx ends. The parameter paced is true if the
// readings are equally spaced. If accept is set, only the readings for which it returns true are published.
func (s *brokerClient) publish(ctx context.Context, c paho.Client, readings <-chan float64, paced bool, accept func(float64) bool) {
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
			if accept != nil && !accept(v) {
				last, weighted = last[:0], timeAverage{}
				continue
			}
			c.Publish(live, 0, false, formatReading(v))
			if !paced {
				weighted.add(v, time.Now())
			} else if last = append(last, v); len(last) == readingsPerMinute {
				c.Publish(free, 0, true, formatReading(mean(last)))
				last, starting = last[:0], false
			} else if starting && len(last)%readingsPerPreview == firstPreviewReading {
				c.Publish(free, 0, true, formatReading(mean(last)))
			}
		case <-tick:
			if v, ok := weighted.flush(time.Now()); ok {
				c.Publish(free, 0, true, formatReading(v))
			}
		case <-ctx.Done():
			return
		}
	}
}

// mean returns the arithmetic mean.
func mean(list []float64) float64 {
	sum := 0.0
	for _, v := range list {
		sum += v
	}
	return sum / float64(len(list))
}
