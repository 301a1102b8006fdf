// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/broker"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func (s *cameraFixture) contract(account uint64) *ServiceContract {
	return &ServiceContract{User: User{s.url, seedOf(account)}, Service: s.service}
}

func (s *cameraFixture) state() ServiceStatus {
	x, err := s.contract(0).Status(s.Context())
	require.NoError(s, err)
	return x
}

// getFrame requests the latest frame with an account's token, and returns the status code and the body.
func (s *cameraFixture) getFrame(account uint64) (int, []byte) {
	r, err := http.NewRequest(http.MethodGet, fmt.Sprintf("%s/v1/services/%x/frame", s.url, s.service), nil)
	require.NoError(s, err)
	if account != 0 {
		r.Header.Set("Authorization", "Bearer "+feed.NewSession(auth.RealApp(), seedOf(account), 7, s.url, account, msPerHour).Token())
	}
	response, err := http.DefaultClient.Do(r)
	require.NoError(s, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(s, err)
	return response.StatusCode, body
}

func TestClientWatchesHiredCamerasUntilItGivesNotice(t *testing.T) {
	testenv.Slow(t)
	s := newCameraFixture(t, 6, market.Uptime)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s.tick(20_000)
	require.ErrorContains(t, s.contract(5).Watch(ctx), "only the client")
	_, err := s.contract(3).End(ctx)
	require.ErrorContains(t, err, "only the client")
	_, err = s.contract(5).Leave(ctx)
	require.ErrorContains(t, err, "neither an offer nor a seat")
	var running errgroup.Group
	for owner, camera := range s.cameras {
		topic := feed.Topic(camera, feed.Frames(s.service))
		for n := uint64(1); n <= 5; n++ {
			session := broker.Session{Account: n, Device: camera, Key: auth.RealApp().Public(seedOf(n))}
			require.Equal(t, owner == 3 && n == 3, s.access.MayPublish(session, topic))
			require.Equal(t, owner == 3 && n <= 2, s.access.MayRead(session, topic))
		}
		p := &Provider{Portal: s.url, Key: seedOf(owner), Device: camera, Price: 10 * owner, Resolution: 240}
		running.Go(func() error { return p.Run(ctx) })
	}
	var cameras []market.ID
	var providers []uint64
	c := s.contract(1)
	c.OnVerdict = func(v ServiceVerdict) error {
		providers = append(providers, v.Provider)
		return nil
	}
	c.OnFrame = func(f ServiceFrame) (err error) {
		if len(cameras) > 0 && cameras[len(cameras)-1] == f.Camera {
			return nil
		}
		if status, img := s.getFrame(1); status == http.StatusOK { // the broker stores a frame after delivering it
			require.Equal(t, Findings{Good: 1}, inspectFrame(&feed.Frame{Image: img}, 240, 0))
		} else {
			return nil
		}
		for account, want := range map[uint64]int{0: http.StatusUnauthorized, 5: http.StatusForbidden} {
			status, _ := s.getFrame(account)
			require.Equal(t, want, status)
		}
		if cameras = append(cameras, f.Camera); len(cameras) == 1 {
			_, err = s.contract(3).Leave(ctx)
			s.tick(40_000)
		} else {
			_, err = c.End(ctx)
			s.tick(80_000)
		}
		return err
	}
	require.NoError(t, c.Watch(ctx))
	cancel()
	require.NoError(t, running.Wait())
	require.Equal(t, []market.ID{s.cameras[3], s.cameras[4]}, cameras)
	require.Equal(t, []uint64{3, 4}, providers)
}

func TestProviderKeepsItsLimits(t *testing.T) {
	s := newCameraFixture(t, 6, market.Uptime)
	party, err := newParty(t.Context(), s.url, seedOf(3), s.cameras[3], "provider", s.log.logger())
	require.NoError(t, err)
	party.servesCameras, party.offersOwnDevice = true, true
	p := &Provider{Price: 30, Stake: 100, Resolution: 360, MinInterval: time.Second}
	// offers posts a service, and reports whether a restarted provider offers for it.
	offers := func(edit func(*Service)) (ok bool) {
		s.service = s.request(edit)
		w := newProvider(p, party)
		_, err := w.refreshOffers(t.Context())
		require.NoError(t, err)
		ok = s.state().Offers == 1
		_, err = s.contract(1).End(t.Context())
		require.NoError(t, err)
		return ok
	}
	for reason, edit := range map[string]func(*Service){
		"--min-delay":       func(x *Service) { x.Delay = time.Millisecond },
		"--min-interval":    func(x *Service) { x.Interval = 500 * time.Millisecond },
		"--max-uptime":      func(x *Service) { x.Uptime = 10_000 },
		"higher resolution": func(x *Service) { x.Resolution = 720 },
	} {
		require.False(t, offers(edit), reason)
		require.True(t, s.log.has(reason), reason)
	}
	require.False(t, offers(func(x *Service) { x.District = market.BBox{MaxLat: 4, MaxLon: 9} }))
	for locked := 1; locked <= defaultStakeMultiple; locked++ {
		require.Equal(t, locked < defaultStakeMultiple, offers(func(x *Service) {
			x.District = market.BBox{MaxLat: 5, MaxLon: 9}
		}))
	}
	require.True(t, s.log.has("--max-stake 500"))
}

// The voters see good frames in epoch 0, are stalled in epoch 1, and see late frames in epoch 2.
func TestVotersEnrolAbstainAndGiveTheCause(t *testing.T) {
	s, good := newCameraFixture(t, 6, market.Voting), testFrame(t, 240)
	unpaid := s.request(func(x *Service) { x.Mechanism, x.Fee = market.Voting, 0 })
	var now uint64
	voters := []*verifier{s.startScriptedVerifier(5, &now), s.startScriptedVerifier(6, &now)}
	for _, w := range voters {
		defer w.observations.close()
		w.MaxStake = 100
		require.NoError(t, (&Staker{w.User}).Deposit(t.Context(), 400))
	}
	for now = 18_000; now <= 96_000; now += 2000 {
		s.tick(now)
		f := feed.Frame{Image: good, Captured: now, Arrived: now}
		if now >= 40_000 {
			f.Captured -= 1500
		}
		for _, w := range voters {
			w.processHeartbeat.stalls = []span{{38_000, 59_000}}
			s.deliver(w, f)
		}
	}
	x := s.state()
	require.Equal(t, 2, x.Voters)
	for epoch, want := range []market.Verdict{market.Pass, market.None, market.Fail} {
		require.Equal(t, want, x.Verdicts[epoch].Verdict, epoch)
	}
	require.Contains(t, x.Verdicts[2].Reason, market.CauseLate.String())
	s.Ledger.View(func(v *ledger.View) {
		a, _ := v.Account(5)
		require.EqualValues(t, 450, a.FreeStake, "only one bond is locked, and none was lost")
		other, _ := v.Service(unpaid)
		require.Empty(t, other.Voters())
	})
	voters[0].leaveAllServices(t.Context())
	require.Equal(t, 1, s.state().Voters)
}

func TestStoppingVotersRevealTheirVotes(t *testing.T) {
	s, good := newCameraFixture(t, 6, market.Voting), testFrame(t, 240)
	var now uint64
	voters := []*verifier{s.startScriptedVerifier(5, &now), s.startScriptedVerifier(6, &now)}
	for now = 18_000; now <= 40_000; now += 2000 {
		s.tick(now)
		for _, w := range voters {
			s.deliver(w, feed.Frame{Image: good, Captured: now, Arrived: now})
		}
	}
	opens, err := voters[0].commitWindowEnd(t.Context(), &service{Start: 20_000, EpochMS: 20_000}, 0)
	require.NoError(t, err)
	s.tick(opens)
	for _, w := range voters {
		w.leaveAllServices(t.Context())
		require.NoError(t, w.observations.close())
	}
	require.Equal(t, market.Pass, s.state().Verdicts[0].Verdict)
}
