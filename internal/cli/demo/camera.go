// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	resolution    = 1080
	maxFrameDelay = time.Second
)

var district = market.BBox{MinLat: 52510, MaxLat: 52530, MinLon: 13390, MaxLon: 13420}

// cameraScenario simulates a city that buys a series of camera service contracts from providers. Each contract
// lasts 20 minutes and uses the next verification mechanism in turn. The first provider of each contract delivers poor
// video after one good epoch, so that provider is slashed and replaced. All persistent state is in the ledger.
type cameraScenario struct {
	client     *party
	auditorKey [32]byte
	// device is the city's own camera. It is set only if the ledger's rules do not let a client rent a provider's camera.
	device        market.ID
	log           *slog.Logger
	latestService atomic.Pointer[serviceState]
}

type serviceState struct {
	State, Mechanism  string
	Active, Opened    uint64 `json:",string"`
	Epoch, LastSwitch uint32
}

// camera returns a provider's simulated camera. When its quality is degraded, the camera delivers late frames if the
// service is verified by voting, and low-resolution frames otherwise.
func (s *cameraScenario) camera(provider uint64) portal.Camera {
	return func(ctx context.Context) ([]byte, time.Time, error) {
		x := s.latestService.Load()
		degraded := x != nil && x.Active == provider && x.LastSwitch == 0 && x.Epoch > 0
		if degraded && x.Mechanism != "voting" {
			return portal.SimulatedCamera(360)(ctx)
		}
		frame, captured, err := portal.SimulatedCamera(resolution)(ctx)
		if degraded {
			captured = captured.Add(-5 * maxFrameDelay)
		}
		return frame, captured, err
	}
}

func (s *cameraScenario) run(ctx context.Context) error {
	c := client.New(s.client.Portal)
	for {
		pause := 3 * time.Second
		if err := s.postServiceIfEnded(ctx, c); err != nil && ctx.Err() == nil {
			s.log.Warn("a camera service was skipped", "reason", err)
			pause = activityInterval
		}
		if ctxtime.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// postServiceIfEnded reads the city's latest service. If that service has ended, it posts the next service.
func (s *cameraScenario) postServiceIfEnded(ctx context.Context, c *client.Client) error {
	var posted struct{ Items []serviceState }
	if err := c.Get(ctx, fmt.Sprintf("/v1/services?limit=500&client=%d", s.client.account.Number), &posted); err != nil {
		return err
	}
	latest := serviceState{State: "ended"}
	for _, x := range posted.Items {
		if x.Opened > latest.Opened {
			latest = x
		}
	}
	if s.latestService.Store(&latest); latest.State != "ended" {
		return nil
	}
	next := portal.Service{
		Portal: s.client.Portal, Key: s.client.Key, Device: s.device, Price: 12, Fee: 3, Stake: 100,
		Resolution: 720, Delay: maxFrameDelay, Uptime: 9000, Mechanism: market.Sampling,
		Epoch: 20 * time.Second, Epochs: 60, Interval: 2 * time.Second, IntervalOptional: true,
	}
	if s.device == (market.ID{}) {
		next.District = district
	}
	// Services that are not verified by sampling get longer epochs, so that an idle demo writes little to disk. For
	// example, voting takes seven transactions per epoch.
	switch latest.Mechanism {
	case "sampling":
		next.Mechanism, next.Epoch, next.Epochs = market.Voting, 2*time.Minute, 10
	case "voting":
		var auditor struct{ Roles []string }
		key := [32]byte(founders.Seed(s.auditorKey).Public())
		if err := c.Get(ctx, fmt.Sprintf("/v1/accounts?key=%x", key), &auditor); err != nil {
			return err
		}
		if slices.Contains(auditor.Roles, "teeBroker") { // demos of earlier releases have no TEE broker
			next.Mechanism, next.Epoch, next.Epochs = market.TEE, time.Minute, 20
		}
	}
	_, err := next.Post(ctx)
	return err
}
