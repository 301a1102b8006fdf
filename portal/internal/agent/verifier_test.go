// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/broker"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// cameraFixture has a camera service of account 1 with epochs of 20 s. Accounts 3 and 4 have made offers, account 2 is
// the auditor, and accounts 5 to 7 are voters. Only the method tick advances time. Since rules version 6, the providers
// offer their own cameras.
type cameraFixture struct {
	*deviceFixture
	service market.ID
	access  *broker.Access
	dir     string
	cameras map[uint64]market.ID // by provider
}

func newCameraFixture(t *testing.T, rules int64, m market.Mechanism) *cameraFixture {
	scheme := auth.RealApp()
	f := &founding.File{
		Chain: 7, Rules: rules, F: 1, Params: founding.Params{"panel_size": 9, "t_unbond_ms": 30_000},
		Models: []founding.Model{{ID: founding.ID{1}, Maker: 4}},
	}
	if rules >= hiringRulesVersion {
		f.Params["max_tick_ms"] = 0
	}
	for n := uint64(11); n <= 14; n++ {
		f.Validators = append(f.Validators, founding.Validator{Account: int64(n), Key: scheme.Public(seedOf(n))})
	}
	for i, roles := range [][]founding.Role{
		{"voter"}, {"auditor", "tee_broker"}, {"provider"}, {"provider", "maker"}, {"voter"}, {"voter"}, {"voter"},
	} {
		n := int64(i + 1)
		f.Accounts = append(f.Accounts, founding.Account{
			Account: n, Key: scheme.Public(seedOf(uint64(n))), Balance: 1000, Stake: 100, Roles: roles, Organisation: n,
		})
	}
	s := &cameraFixture{dir: t.TempDir(), deviceFixture: &deviceFixture{
		T: t, Cluster: portaltest.New(t, f.Genesis(), scheme), device: market.DeviceID(scheme.Public(seedOf(99))),
	}}
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	s.access = &broker.Access{Ledger: s.Ledger, Key: key, Scheme: scheme, Clock: func() uint64 { return 0 }}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	b, err := broker.New(broker.Config{Access: s.access, Listener: ln, Logger: loggerOrDiscard(nil)})
	require.NoError(t, err)
	require.NoError(t, b.Start())
	t.Cleanup(func() { _ = b.Close() })
	s.broker = api.Broker{Address: "mqtt://" + b.Address(), Key: [32]byte(key.PublicKey().Bytes())}
	h, err := api.New(s.Ledger, s.Cluster, api.Options{
		Log: loggerOrDiscard(nil), Reads: 1e6, Writes: 1e6, Broker: &s.broker, Things: t.TempDir(),
		Live:    &api.Live{Frame: b.Frame, Now: s.access.Now, Scheme: scheme},
		Founded: s.GenesisFile(), Genesis: sha256.Sum256(s.GenesisFile()), Cluster: s.Keys.Cluster(),
	})
	require.NoError(t, err)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	s.url = server.URL
	require.NoError(t, s.syncDevice(1, Device{}))
	if rules >= hiringRulesVersion {
		s.device, s.cameras = market.ID{}, map[uint64]market.ID{3: s.register(3), 4: s.register(4)}
	}
	s.service = s.request(func(x *Service) { x.Mechanism = m })
	for n := uint64(3); n <= 4; n++ {
		a, err := client.New(s.url).Account(t.Context(), seedOf(n))
		require.NoError(t, err)
		_, err = a.Send(t.Context(), &market.ProviderOffer{
			Service: s.service, Price: 10 * n, Stake: 100, TTLEpochs: 4, Device: s.cameras[n],
		})
		require.NoError(t, err)
	}
	return s
}

// register gives an account a camera.
func (s *cameraFixture) register(owner uint64) market.ID {
	key, maker, ownerKey := seedOf(100+owner), seedOf(4), seedOf(owner)
	p := &deviceRunner{
		Device:       &Device{Key: key, Maker: &maker, Owner: &ownerKey, Lat: 5, Lon: 5, Logger: loggerOrDiscard(nil)},
		brokerClient: brokerClient{client: client.New(s.url), log: loggerOrDiscard(nil), device: market.DeviceID(auth.RealApp().Public(key))},
	}
	require.NoError(s, p.syncToLedger(s.Context()))
	return p.device
}

func (s *cameraFixture) request(edit func(*Service)) market.ID {
	x := Service{
		Portal: s.url, Key: seedOf(1), Device: s.device, Price: 40, Fee: 3, Stake: 100, Epoch: 20 * time.Second, Epochs: 4,
		Resolution: 240, Delay: time.Second, Uptime: 9000,
	}
	edit(&x)
	service, err := x.Post(s.Context())
	require.NoError(s, err)
	return service
}

// startScriptedVerifier starts a verifier without network connections. Its monotonic clock reads *now.
func (s *cameraFixture) startScriptedVerifier(n uint64, now *uint64) *verifier {
	w, err := s.verifier(n).start(s.Context())
	require.NoError(s, err)
	w.elapsedMS = func() uint64 { return *now }
	w.processHeartbeat = newHeartbeat(w.elapsedMS)
	w.spawn = func(context.Context, func(context.Context)) context.CancelFunc { return func() {} }
	return w
}

// deliver runs a step of a scripted verifier that has just received a frame, without any stall.
func (s *cameraFixture) deliver(w *verifier, f feed.Frame) {
	at := brokerInfo{address: s.broker.Address, key: s.broker.Key}
	w.processHeartbeat.lastBeatAt, w.brokerWatches[at] = w.elapsedMS(), &brokerWatch{w.processHeartbeat, func() {}}
	if a := w.assignments[id(s.service)]; a != nil && a.stream != nil {
		if a.stream.broker, a.stream.listening = at, true; f.Image != nil {
			a.stream.assembler.Latest, a.stream.lastFrameAt = f, w.elapsedMS()
		}
	}
	require.NoError(s, w.step(s.Context()))
	w.finishProbes()
}

// finishProbes decodes and records the probed frames of a scripted verifier, which runs no inspectors.
func (w *verifier) finishProbes() {
	for _, a := range w.assignments {
		for a.stream != nil && len(a.inspector.queue) > 0 {
			(<-a.inspector.queue).run(context.Background(), &w.decoder)
		}
	}
	w.recordDecodedProbes()
}

func (s *cameraFixture) tick(now uint64) {
	var tick uint64
	s.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(auth.RealApp(), seedOf(11+uint64(r)), 7, r, tick, now))
	}
	op, err := market.NewClockTick(7, tick, reports)
	require.NoError(s, err)
	_, err = s.Order(op)
	require.NoError(s, err)
}

func (s *cameraFixture) verifier(n uint64) *Verifier {
	return &Verifier{User: User{s.url, seedOf(n)}, Device: s.device, State: filepath.Join(s.dir, fmt.Sprint(n))}
}

// Provider 3 is good in epoch 0 and bad from then on. The verifiers restart late in epoch 0, and crash between the
// commitment and the reveal of a vote.
func TestVerifierSlashesAndReplacesADegradedProvider(t *testing.T) {
	testenv.Campaign(t)
	good, small := testFrame(t, 240), testFrame(t, 120)
	for name, c := range map[string]struct {
		rules     int64
		mechanism market.Mechanism
		accounts  []uint64
		bad       []byte
		delay     uint64
	}{
		"sampling, low resolution": {5, market.Sampling, []uint64{2}, small, 0},
		"voting, late":             {5, market.Voting, []uint64{5, 6, 7}, good, 1001},
		"attested, outage":         {5, market.TEE, []uint64{2}, nil, 0},
		"hired, sampling":          {6, market.Sampling, []uint64{2}, small, 0},
		"hired, attested":          {6, market.TEE, []uint64{2}, good, 1001},
		"uptime, rules 2":          {2, market.Uptime, []uint64{2}, small, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCameraFixture(t, c.rules, c.mechanism)
			running := make(map[uint64]*verifier)
			var now uint64
			for now = 20_000; now <= 96_000; now += 2000 {
				s.tick(now)
				frame := feed.Frame{Image: good, Captured: now, Arrived: now}
				s.Ledger.View(func(v *ledger.View) {
					if x, _ := v.Service(s.service); x.Active == 3 && x.Epoch > 0 {
						frame = feed.Frame{Image: c.bad, Captured: now - c.delay, Arrived: now}
					}
				})
				for _, n := range c.accounts {
					if running[n] == nil {
						running[n] = s.startScriptedVerifier(n, &now)
					}
					w := running[n]
					s.deliver(w, frame)
					if now == 36_000 {
						require.NoError(t, w.observations.write())
					}
					if now == 36_000 || now == 42_000 || now == 96_000 {
						require.NoError(t, w.observations.close())
						delete(running, n)
					}
				}
			}
			s.Ledger.View(func(v *ledger.View) {
				for epoch, want := range [][]any{{3, market.Pass, 0}, {3, market.Fail, 20}, {4, market.Pass, 0}} {
					j, _ := v.Judgement(s.service, uint32(epoch))
					require.Equal(t, want, []any{int(j.Provider), j.Verdict, int(j.Slashed)}, "epoch %d", epoch)
				}
				for _, n := range c.accounts {
					a, _ := v.Account(n)
					require.EqualValues(t, 100, a.FreeStake)
					require.EqualValues(t, 1000+9/len(c.accounts), a.Balance)
				}
			})
		})
	}
}

func TestFramesPassOnlyFromTheActiveProviderToVerifiers(t *testing.T) {
	s := newCameraFixture(t, 5, market.Voting)
	s.tick(20_000)
	topic := []string{feed.Topic(s.device, feed.Frames(s.service))}
	for n, want := range map[uint64]broker.Rights{1: {Read: topic}, 2: {}, 3: {Publish: topic}, 4: {}, 5: {Read: topic}} {
		session := broker.Session{Account: n, Device: s.device, Key: auth.RealApp().Public(seedOf(n))}
		require.Equal(t, want, s.access.Rights(session), n)
		require.Equal(t, n == 3, s.access.MayPublish(session, topic[0]), n)
		require.Equal(t, n == 1 || n == 5, s.access.MayRead(session, topic[0]), n)
	}
	require.ErrorContains(t, s.verifier(1).Run(t.Context()), "independent")
	require.ErrorContains(t, s.verifier(3).Run(t.Context()), "lacks the role")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w, err := s.verifier(5).start(ctx)
	require.NoError(t, err)
	require.NoError(t, w.step(ctx))
	var running errgroup.Group
	p := &Provider{Portal: s.url, Key: seedOf(3), Device: s.device, Price: 30, Resolution: 360}
	running.Go(func() error { return p.Run(ctx) })
	testenv.Eventually(t, "a frame arrives", func() bool {
		f := w.assignments[id(s.service)].stream.takeState().assembler.Latest
		return inspectFrame(&f, 360, 0).Good == 1
	})
	cancel()
	w.tasks.Wait()
	require.NoError(t, running.Wait())
	require.NoError(t, w.observations.close())
}

func TestStakeUnlocksAndReturnsToTheBalance(t *testing.T) {
	s, ctx := newCameraFixture(t, 5, market.Uptime), t.Context()
	staker := Staker{User{s.url, seedOf(3)}}
	status := func() StakeStatus {
		x, err := staker.Status(ctx)
		require.NoError(t, err)
		return x
	}
	require.Equal(t, []LockedStake{{Service: s.service, Amount: 100}}, status().Offered)
	s.tick(120_000)
	require.Equal(t, new(portalSession).wallTime(150_000), status().Offered[0].Until)
	require.ErrorContains(t, staker.Withdraw(ctx, 0), "0 tokens of stake are free")
	s.tick(150_000)
	require.NoError(t, staker.Deposit(ctx, 5))
	require.NoError(t, staker.Withdraw(ctx, 0))
	require.Equal(t, []LockedStake{{Amount: 105, Until: new(portalSession).wallTime(180_000)}}, status().Unbonding)
	s.tick(180_000)
	require.Equal(t, StakeStatus{Balance: 1100}, status())
}
