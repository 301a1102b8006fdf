// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/workloads/market"
)

// defaultFrameIntervalMS is the time between frames if a service names no interval.
const defaultFrameIntervalMS = 2000

const newImageRemedy = "start the camera, and make each image differ from the previous one"

// frameIntervalMS is the agreed time between two frames in ms.
func (s *service) frameIntervalMS() uint64 { return cmp.Or(s.IntervalMS, defaultFrameIntervalMS) }

// capture returns the next frame and its capture time in ledger time.
func (w *provider) capture(ctx context.Context) ([]byte, uint64, error) {
	camera := w.Camera
	if camera == nil {
		camera = SimulatedCamera(w.Resolution)
	}
	img, at, err := camera(ctx)
	if err == nil && len(img) > feed.MaxFrameSize {
		err = fmt.Errorf("a frame of %d bytes exceeds the limit of %d; compress it more", len(img), feed.MaxFrameSize)
	}
	now := w.ledgerTimeNow()
	return img, now - min(now, uint64(max(0, time.Since(at).Milliseconds()))), err
}

// CheckCamera captures one frame from Camera, and returns an error if that frame does not meet Resolution.
func (p *Provider) CheckCamera(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("no new frame in a minute; "+newImageRemedy))
	defer cancel()
	defer time.AfterFunc(3*time.Second, func() { warn.Printf(ctx, "waiting for a new frame; "+newImageRemedy) }).Stop()
	img, _, err := (&provider{Provider: p, party: new(party)}).capture(ctx)
	if err != nil {
		return err
	}
	lines, err := new(frameimage.Decoder).Resolution(ctx, img)
	if err == nil && lines < p.Resolution {
		err = fmt.Errorf("the camera delivers %dp, not %dp; lower --resolution", lines, p.Resolution)
	}
	return err
}

// provideFrames measures the camera, and publishes frames for the services whose active provider is this account.
func (w *provider) provideFrames(ctx context.Context) error {
	var connection atomic.Pointer[paho.Client]
	var connecting sync.WaitGroup
	defer connecting.Wait()
	connecting.Go(func() {
		select {
		case <-w.firstOfferMade:
		case <-ctx.Done():
			return
		}
		w.withBroker(ctx, func(ctx context.Context, c paho.Client) {
			connection.Store(&c)
			<-ctx.Done()
			connection.Store(nil)
		})
	})
	return w.sendFrames(ctx, func(topic string, part []byte) {
		if c := connection.Load(); c != nil {
			(*c).Publish(topic, 0, false, part)
		}
	})
}

// capturesPerSample is the number of consecutive captures that measure a camera. The first capture may begin just
// before a frame, so only the second capture shows the camera's period.
const capturesPerSample = 2

// captureSchedule decides when a camera is measured although no service needs a frame. Capturing may be expensive, so a
// camera that is not free-running is only sampled once per offerRefreshInterval.
type captureSchedule struct {
	freeRunning  bool
	capturesLeft int
	sampledAt    time.Time
}

func (c *captureSchedule) needsCapture() bool {
	if time.Since(c.sampledAt) >= offerRefreshInterval {
		c.capturesLeft, c.sampledAt = max(c.capturesLeft, capturesPerSample), time.Now()
	}
	return c.freeRunning || c.capturesLeft > 0
}

// recordFrame adds a captured frame to the camera's measurements.
func (w *provider) recordFrame(img []byte, captured uint64, freeRunning bool) {
	h, _ := frameimage.ReadHeader(img) // an invalid image has 0 lines
	ageMS := span{captured, w.ledgerTimeNow()}.length()
	w.sourceArrivals.add(arrival{lines: h.Lines, ageMS: ageMS, freeRunning: freeRunning})
}

// sendFrames measures the camera, and publishes each new frame for all services that are due for a frame, until ctx
// ends.
func (w *provider) sendFrames(ctx context.Context, publish func(topic string, part []byte)) error {
	sent, failing := make(map[market.ID]time.Time), false
	schedule := captureSchedule{capturesLeft: minArrivals}
	ctx = context.WithValue(ctx, freeRunningKey{}, &schedule.freeRunning)
	return repeatEvery(ctx, 100*time.Millisecond, func() error {
		measuring := w.Camera != nil && schedule.needsCapture()
		idle := !measuring && len(w.servicesNeedingFrame(sent, time.Now())) == 0
		w.sourceArrivals.setPaused(idle)
		if idle {
			return nil
		}
		// Verifiers allow a gap of 1.5 intervals. Unless the camera is measured, half an interval has already passed since
		// the last frame.
		limit := w.shortestInterval()
		if measuring {
			limit += limit / 2
		}
		overdue := time.AfterFunc(limit, func() {
			w.log.Warn("no new frame within the service's interval, which counts as downtime; " + newImageRemedy)
		})
		img, captured, err := w.capture(ctx)
		overdue.Stop()
		if err != nil && !failing && ctx.Err() == nil {
			w.log.Warn("cannot capture a frame, which counts as downtime; retrying", "error", err)
		}
		failing = err != nil
		if failing {
			return nil
		}
		w.recordFrame(img, captured, schedule.freeRunning)
		schedule.capturesLeft--
		for _, id := range w.servicesNeedingFrame(sent, time.Now()) { // more services may have become due during the capture
			sent[id] = time.Now()
			for _, part := range feed.FrameParts(img, captured) {
				if ctx.Err() != nil {
					return nil
				}
				publish(feed.Topic(w.device, feed.Frames(id)), part)
			}
		}
		return nil
	})
}

func (w *provider) shortestInterval() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	ms := uint64(math.MaxUint32)
	for _, t := range w.providedServices {
		ms = min(ms, t.frameIntervalMS())
	}
	return time.Duration(ms) * time.Millisecond
}

// servicesNeedingFrame returns the services whose last frame was sent at least half an interval ago. The other half of
// the interval is left for the capture. The parameter "sent" maps each service to the time of its last frame;
// servicesNeedingFrame deletes the entries of services that this account no longer provides.
func (w *provider) servicesNeedingFrame(sent map[market.ID]time.Time, now time.Time) (due []market.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range sent {
		if w.providedServices[id] == nil {
			delete(sent, id)
		}
	}
	for id, t := range w.providedServices {
		if uint64(now.Sub(sent[id]).Milliseconds()) >= t.frameIntervalMS()/2 {
			due = append(due, id)
		}
	}
	return due
}
