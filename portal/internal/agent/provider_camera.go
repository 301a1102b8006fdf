// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// frameInterval is the agreed time between two frames in ms.
func (s *service) frameInterval() uint64 { return cmp.Or(s.IntervalMS, defaultFrameMS) }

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
	now := w.clock()
	return img, now - min(now, uint64(max(0, time.Since(at).Milliseconds()))), err
}

// CheckCamera takes a frame from Camera, and returns an error if that would not meet Resolution.
func (p *Provider) CheckCamera(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("no new frame in a minute; start the camera"))
	defer cancel()
	img, _, err := (&provider{Provider: p, party: new(party)}).capture(ctx)
	if err != nil {
		return err
	}
	lines, err := frameResolution(img)
	if err == nil && lines < p.Resolution {
		err = fmt.Errorf("the camera delivers %dp, not %dp; lower --resolution", lines, p.Resolution)
	}
	return err
}

// provideFrames publishes frames for the services whose active provider is this account.
func (w *provider) provideFrames(ctx context.Context) error {
	select {
	case <-w.engaged:
	case <-ctx.Done():
		return nil
	}
	w.atBroker(ctx, w.publishFrames)
	return nil
}

func (w *provider) publishFrames(ctx context.Context, c paho.Client) {
	sent, failing := make(map[market.ID]time.Time), false
	_ = again(ctx, 100*time.Millisecond, func() error {
		due := w.framesDue(sent, time.Now())
		if len(due) == 0 {
			return nil
		}
		img, captured, err := w.capture(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.log.Warn("cannot capture a frame, which counts as downtime; retrying", "error", err)
		}
		if failing = err != nil; failing {
			return nil
		}
		for _, id := range due {
			sent[id] = time.Now()
			for _, part := range feed.FrameParts(img, captured) {
				if ctx.Err() != nil {
					return nil
				}
				c.Publish(feed.Topic(w.device, feed.Frames(id)), 0, false, part)
			}
		}
		return nil
	})
}

// framesDue returns the services whose last frame is half an interval old, which leaves time for the capture. It
// prunes the services from sent that this account no longer provides.
func (w *provider) framesDue(sent map[market.ID]time.Time, now time.Time) (due []market.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range sent {
		if w.turns[id] == nil {
			delete(sent, id)
		}
	}
	for id, t := range w.turns {
		if uint64(now.Sub(sent[id]).Milliseconds()) >= t.frameInterval()/2 {
			due = append(due, id)
		}
	}
	return due
}
