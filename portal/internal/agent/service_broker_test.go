// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/broker"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func (s *cameraFixture) submit(account uint64, p market.Payload, others ...market.Signer) {
	a, err := client.New(s.url).Account(s.Context(), seedOf(account))
	require.NoError(s, err)
	_, err = a.Send(s.Context(), p, others...)
	require.NoError(s, err)
}

// useOwnDevice switches to a new service for the client's device, with an offer of account 3.
func (s *cameraFixture) useOwnDevice(edit func(*Service)) {
	s.device = market.DeviceID(auth.RealApp().Public(seedOf(99)))
	s.service = s.request(edit)
	s.submit(3, &market.StakeDeposit{Amount: 100})
	s.submit(3, &market.ProviderOffer{Service: s.service, Price: 30, Stake: 100, Q: 9000, TTLEpochs: 4})
}

// startSecondBroker starts a broker that the portal does not advertise.
func (s *cameraFixture) startSecondBroker() (broker.Broker, brokerInfo) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(s, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(s, err)
	at := brokerInfo{"mqtt://" + ln.Addr().String(), [32]byte(key.PublicKey().Bytes())}
	access := &broker.Access{Ledger: s.Ledger, Key: key, Scheme: auth.RealApp(), Clock: s.access.Clock}
	access.Address = at.address
	b, err := broker.New(broker.Config{Access: access, Listener: ln, Logger: loggerOrDiscard(nil)})
	require.NoError(s, err)
	require.NoError(s, b.Start())
	s.Cleanup(func() { _ = b.Close() })
	return b, at
}

func (s *cameraFixture) moveToBroker(owner uint64, device market.ID, to brokerInfo) {
	td, err := describe(7, device, label{}, to)
	require.NoError(s, err)
	h, err := client.New(s.url).PutThing(s.Context(), td, market.ID{})
	require.NoError(s, err)
	s.submit(owner, &market.DeviceDescribe{Device: device, TDHash: h})
}

// launch runs a program until the test ends.
func (s *cameraFixture) launch(run func(context.Context) error) {
	var task sync.WaitGroup
	task.Go(func() { assert.NoError(s, run(s.Context())) })
	s.Cleanup(task.Wait)
}

// startConnectedVerifier starts a verifier with real connections, whose steps the test runs.
func (s *cameraFixture) startConnectedVerifier(v *Verifier) *verifier {
	w, err := v.start(s.Context())
	require.NoError(s, err)
	s.Cleanup(func() {
		w.tasks.Wait()
		assert.NoError(s, w.observations.close())
	})
	return w
}

func (s *cameraFixture) awaitStream(w *verifier, what string, ok func(streamState) bool) {
	require.NoError(s, w.step(s.Context()))
	testenv.Eventually(s.T, what, func() bool { return ok(w.assignments[id(s.service)].stream.takeState()) })
}

// The camera is sold between the commitment and the reveal for epoch 0.
func TestVotersKeepTheirStakeWhenTheCameraIsSold(t *testing.T) {
	testenv.Slow(t)
	for _, bound := range []bool{true, false} {
		t.Run(fmt.Sprint("with device: ", bound), func(t *testing.T) {
			s, good := newCameraFixture(t, 6, market.Uptime), testFrame(t, 240)
			s.useOwnDevice(func(x *Service) { x.Mechanism = market.Voting })
			d, _ := s.records()
			sale := &market.OwnershipTransfer{Device: s.device, To: 7, PrevLink: d.Head}
			if !bound {
				s.device = market.ID{}
			}
			var now uint64
			voters := []*verifier{s.startScriptedVerifier(5, &now), s.startScriptedVerifier(6, &now)}
			for now = 18_000; now <= 122_000; now += 2000 {
				if s.tick(now); now == 42_000 {
					s.submit(1, sale, market.Signer{Role: market.RoleCounterparty, Account: 7, Seed: seedOf(7)})
					require.NoError(t, voters[0].observations.close())
					voters[0] = s.startScriptedVerifier(5, &now)
				}
				for _, w := range voters {
					s.deliver(w, feed.Frame{Image: good, Captured: now, Arrived: now})
				}
			}
			for _, w := range voters {
				require.NoError(t, w.observations.close())
				self, err := w.readAccount(t.Context(), w.account.Number)
				require.NoError(t, err)
				require.EqualValues(t, 100, self.FreeStake)
			}
		})
	}
}

func TestProviderAndVerifierFollowACamera(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newCameraFixture(t, 5, market.Uptime)
	b, second := s.startSecondBroker()
	s.tick(20_000)
	s.launch((&Provider{Portal: s.url, Key: seedOf(3), Device: s.device, Price: 30, Resolution: 240}).Run)
	w := s.startConnectedVerifier(s.verifier(2))
	s.awaitStream(w, "a frame arrives", func(x streamState) bool { return x.messageCount > 0 })
	s.moveToBroker(1, s.device, second)
	testenv.Eventually(t, "the provider follows", func() bool {
		_, ok := b.Frame(s.device, s.service)
		return ok
	})
	s.awaitStream(w, "the verifier follows", func(x streamState) bool { return x.broker == second && x.messageCount > 0 })
}

func TestProviderAndAuditorFollowASensor(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newCameraFixture(t, 6, market.Uptime)
	b, second := s.startSecondBroker()
	s.useOwnDevice(func(x *Service) { x.Resolution, x.Delay = 0, 0 })
	s.tick(20_000)
	var connections atomic.Int32
	ready := func() { connections.Add(1) }
	s.launch((&Provider{Portal: s.url, Key: seedOf(3), Device: s.device, Price: 30, Ready: ready}).Run)
	s.launch((&Auditor{Portal: s.url, Key: seedOf(2), Device: s.device, Ready: ready}).Run)
	testenv.Eventually(t, "both connect", func() bool { return connections.Load() == 2 })
	readings, stop := b.(broker.Live).Follow(feed.ID(7, s.device, feed.Live))
	defer stop()
	s.moveToBroker(1, s.device, second)
	testenv.Eventually(t, "both follow", func() bool { return len(readings) > 0 && connections.Load() == 3 })
}

func TestHeartbeatsIgnoreAStaleAddress(t *testing.T) {
	s := newCameraFixture(t, 6, market.Uptime)
	_, stale := s.startSecondBroker()
	stale.key = s.broker.Key
	s.moveToBroker(3, s.cameras[3], stale)
	s.useOwnDevice(func(x *Service) { x.Resolution, x.Delay = 0, 0 })
	s.moveToBroker(1, s.device, stale)
	s.tick(20_000)

	var log logBuffer
	s.launch((&Auditor{Portal: s.url, Key: seedOf(2), Device: s.device, Logger: log.logger()}).Run)
	testenv.Eventually(t, "the auditor listens", func() bool { return log.has("listening") })
	assert.True(t, log.has(s.broker.Address))

	s.device = market.ID{}
	w := s.startConnectedVerifier(s.verifier(2))
	testenv.Eventually(t, "a heartbeat starts", func() bool { return w.step(t.Context()) == nil && len(w.brokerWatches) > 0 })
	for at := range w.brokerWatches {
		require.Equal(t, s.broker.Address, at.address)
		require.True(t, w.trustsBroker(&service{Hire: true}, &streamState{broker: at}))
	}
}

func TestVerifierFailsNoCameraThatItCannotLocate(t *testing.T) {
	for warning, hide := range map[string]func(*cameraFixture){
		"no description": func(s *cameraFixture) {
			s.submit(3, &market.DeviceDescribe{Device: s.cameras[3], TDHash: market.Hash{1}})
		},
		"local or private address": func(s *cameraFixture) {
			_, at := s.startSecondBroker()
			s.moveToBroker(3, s.cameras[3], at)
		},
	} {
		t.Run(warning, func(t *testing.T) {
			t.Parallel()
			s := newCameraFixture(t, 6, market.Uptime)
			hide(s)
			v := s.verifier(2)
			v.Logger = s.log.logger()
			w := s.startConnectedVerifier(v)
			var now atomic.Uint64
			w.elapsedMS, w.processHeartbeat = now.Load, newHeartbeat(now.Load)
			for now.Store(20_000); now.Load() <= 100_000; now.Add(2000) {
				s.tick(now.Load())
				w.processHeartbeat.lastBeatAt = now.Load()
				require.NoError(t, w.step(t.Context()))
				testenv.Eventually(t, "a warning", func() bool { return s.log.has(warning) })
			}
			s.Ledger.View(func(v *ledger.View) {
				j, _ := v.Judgement(s.service, 2)
				require.Equal(t, market.None, j.Verdict)
			})
		})
	}
}

func TestVerifierUsesTheBrokerOfItsStandbyPortal(t *testing.T) {
	t.Parallel()
	s := newCameraFixture(t, 6, market.Uptime)
	_, at := s.startSecondBroker()
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"chain":7,"broker":{"address":%q,"key":"%x"}}`, at.address, at.key)
	}))
	t.Cleanup(standby.Close)
	s.moveToBroker(3, s.cameras[3], at)
	s.tick(20_000)
	v := s.verifier(2)
	v.Portal += "," + standby.URL
	s.awaitStream(s.startConnectedVerifier(v), "it subscribes", func(x streamState) bool { return x.listening })
}

func TestVerifierExcusesAMoveBeforeItsStreamNoticesIt(t *testing.T) {
	s, now := newCameraFixture(t, 5, market.Uptime), uint64(20_000)
	w := s.startScriptedVerifier(2, &now)
	defer w.observations.close()
	s.tick(now)
	s.deliver(w, feed.Frame{})
	d, _ := s.records()
	x := w.assignments[id(s.service)].stream
	x.noteDevice(&device{TDHash: hash(d.TDHash), Owner: d.Owner})
	s.submit(1, &market.DeviceDescribe{Device: s.device, TDHash: market.Hash{1}})
	for now = 26_000; now < 26_000+reconnectGraceMS; now += 2000 {
		s.deliver(w, feed.Frame{})
	}
	require.Empty(t, w.observations.list)
	s.deliver(w, feed.Frame{})
	require.Equal(t, Findings{Missing: 1}, w.observations.list[0].findings(), "the grace time has ended")
}
