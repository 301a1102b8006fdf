// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// addProviderRole gives a genesis account the provider role.
func addProviderRole(f *founding.File, name string) {
	for i := range f.Accounts {
		if a := &f.Accounts[i]; a.Name == name {
			a.Roles = append(a.Roles, founding.Provider)
		}
	}
}

// permitClockJumps raises the genesis parameter idle_tick_ms, so that setLedgerTime can advance ledger time by any
// amount without the ledger treating the jump as an outage. Gaps between a portal's own clock ticks still count as
// outages.
func permitClockJumps(f *founding.File) {
	if uint64(f.Rules) >= market.IdleTickMS.Since() {
		params := founding.Params{market.IdleTickMS.String(): 1 << 40}
		maps.Copy(params, f.Params)
		f.Params = params
	}
}

// setLedgerTime sets the ledger time to the given value, by signing clock readings with the validators' keys. The
// portal must not advance the time itself.
func (w *testMarket) setLedgerTime(g *testPortal, now uint64) {
	w.t.Helper()
	var clock struct {
		Tick, Paused uint64 `json:",string"`
	}
	c := client.New(g.url)
	require.NoError(w.t, c.Get(context.Background(), "/v1/clock", &clock))
	chain := uint32(w.genesisFile.Chain)
	var reports []market.ClockReport
	for r := range uint16(3) {
		seed := founding.ClockSeed(w.seeds[fmt.Sprintf("validator-%d", r)])
		reports = append(reports, market.SignClock(auth.RealApp(), seed, chain, r, clock.Tick+1, now+clock.Paused))
	}
	tick := &market.ClockTick{Reports: reports, IdleMS: uint64(w.genesisFile.Params[market.IdleTickMS.String()])}
	op, err := market.Sign(nil, market.Envelope{Chain: chain, Nonce: clock.Tick + 1, ValidUntil: market.Forever}, tick)
	require.NoError(w.t, err)
	_, err = c.Post(context.Background(), op)
	require.NoError(w.t, err)
}

// readingLogHandler is a log handler for an auditor. It extracts the readings that the auditor logs as received.
type readingLogHandler struct {
	slog.Handler
	values chan string
}

func (*readingLogHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h *readingLogHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Message != "reading" {
		return h.Handler.Handle(ctx, r)
	}
	r.Attrs(func(a slog.Attr) bool {
		h.values <- a.Value.String()
		return true
	})
	return nil
}

// rawSensor is a plug without marketplace support. It publishes to a topic from which providers take the readings.
type rawSensor struct {
	paho.Client
	*testMarket
	topic    string
	topicURL string // the topic's URL, for Provider.From
}

func (w *testMarket) newRawSensor(g *testPortal, p *plug) *rawSensor {
	broker := g.get("/v1/status")["broker"].(map[string]any)
	key, err := hex.DecodeString(broker["key"].(string))
	require.NoError(w.t, err)
	end := uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds()) + feed.PassMS/2
	user, address := fmt.Sprintf("%x", p.id), broker["address"].(string)
	password := feed.NewPass(auth.RealApp(), w.seeds["alice"], uint32(w.genesisFile.Chain), p.id, [32]byte(key), end).Password()
	r := &rawSensor{testMarket: w, topic: feed.Topic(p.id, "sensor/raw")}
	r.topicURL = fmt.Sprintf("mqtt://%s:%s@%s/%s", user, password, address[len("mqtt://"):], r.topic)
	r.Client = paho.NewClient(paho.NewClientOptions().AddBroker(address).SetProtocolVersion(4).SetUsername(user).SetPassword(password))
	t := r.Connect()
	t.Wait()
	require.NoError(w.t, t.Error())
	w.t.Cleanup(func() { r.Disconnect(0) })
	return r
}

// publishUntilAudited republishes a value until the auditor receives it. The first attempts can be lost, because a
// newly selected provider may not be forwarding readings yet.
func (r *rawSensor) publishUntilAudited(value int, audited <-chan string) {
	r.t.Helper()
	want := fmt.Sprint(value)
	retry := time.NewTicker(100 * time.Millisecond)
	defer retry.Stop()
	timeout := time.After(waitTimeout)
	for {
		r.Publish(r.topic, 0, false, want)
		for waiting := true; waiting; {
			select {
			case got := <-audited:
				if got == want {
					return
				}
			case <-retry.C:
				waiting = false
			case <-timeout:
				require.Fail(r.t, "the reading does not arrive", value)
			}
		}
	}
}

// A provider is paid if at most 72 of an hour's 7,200 readings are missing. If 73 are missing, it loses a fifth of its
// stake and the next provider takes over. The hour is simulated, and passes as fast as the readings arrive.
func TestUptimeOfAnHour(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	for missing, want := range map[int]struct {
		verdict           string
		provider, alice   string
		stake, reputation string
		next, words       string
	}{
		72: {"pass", "41000", "47695", "10000", "5156", "provider", "earned 1000, because uptime was 99.00 %"},
		73: {"fail", "40000", "48695", "9800", "3333", "bob", "lost 200 of the stake, because uptime was only 98.98 %"},
	} {
		t.Run(fmt.Sprint(missing), func(t *testing.T) {
			t.Parallel()
			w := newTestMarket(t, func(f *founding.File) { addProviderRole(f, "bob") })
			g := w.startPortal(0, envPortalNoClock+"=1")
			p := w.newPlug(g, 1)
			p.start()
			p.stop()
			plug := w.newRawSensor(g, p)
			const hour = 3_600_000
			begin := uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds()) + 1000
			w.setLedgerTime(g, begin)
			service, err := (&Service{
				Portal: g.url, Key: w.seeds["alice"], Device: p.id, Price: 1200, Fee: 50, Stake: 1000, Uptime: 9900, Epoch: time.Hour, Epochs: 2,
			}).Post(t.Context())
			require.NoError(t, err)
			path := fmt.Sprintf("/v1/services/%x", service)

			log := slog.New(slog.DiscardHandler)
			verdicts := make(chan Epoch, 10)
			ready := make(chan struct{}, 10)
			ends := make(map[string]func() error)
			for name, price := range map[string]uint64{"provider": 1000, "bob": 1200} {
				x := &Provider{
					Portal: g.url, Key: w.seeds[name], Device: p.id, Price: price, Stake: 1000, From: plug.topicURL, Logger: log,
				}
				x.Ready = func() { ready <- struct{}{} }
				if name == "provider" {
					x.Judged = func(e Epoch) { verdicts <- e }
				}
				ends[name] = w.run(x.Run)
			}
			var at atomic.Uint64
			at.Store(begin)
			audited := make(chan string, 100)
			a := &Auditor{
				Portal: g.url, Key: w.seeds["auditor"], Device: p.id, Clock: at.Load, Logger: slog.New(&readingLogHandler{log.Handler(), audited}),
				Ready: func() { ready <- struct{}{} },
			}
			ends["auditor"] = w.run(a.Run)
			for range ends {
				select {
				case <-ready:
				case <-time.After(waitTimeout):
					require.Fail(t, "timed out waiting for an agent to start")
				}
			}

			begin += hour // the start of the first epoch
			at.Store(begin)
			w.setLedgerTime(g, begin)
			require.EqualValues(t, fmt.Sprint(w.wallet("provider").Account), g.get(path)["active"])
			for i := range 7200 {
				if i%90 == 89 && i/90 < missing {
					continue
				}
				at.Store(begin + uint64(500*i))
				plug.publishUntilAudited(i, audited)
			}
			at.Store(begin + hour)
			w.setLedgerTime(g, begin+hour)
			var e Epoch
			select {
			case e = <-verdicts:
			case <-time.After(waitTimeout):
				require.Fail(t, "timed out waiting for the verdict")
			}
			require.Equal(t, want.verdict, e.Verdict.String(), "%v", e)
			require.Contains(t, e.String(), want.words)
			t.Log(e)
			provider := g.get(fmt.Sprintf("/v1/accounts/%d", w.wallet("provider").Account))
			require.Equal(t, want.reputation, fmt.Sprint(provider["rep"]))
			offer := g.get(fmt.Sprintf("%s/offers/%d", path, w.wallet("provider").Account))
			var free, locked uint64
			_, err = scanUint(provider["freeStake"], &free)
			require.NoError(t, err)
			_, err = scanUint(offer["stake"], &locked)
			require.NoError(t, err)
			require.Equal(t, want.stake, fmt.Sprint(free+locked))

			// Readings continue from the provider that is now active.
			require.Equal(t, fmt.Sprint(w.wallet(want.next).Account), g.get(path)["active"])
			for _, name := range []string{"provider", "bob"} {
				if name != want.next {
					require.NoError(t, ends[name]())
					delete(ends, name)
				}
			}
			plug.publishUntilAudited(10_000, audited)
			for _, end := range ends {
				require.NoError(t, end())
			}
			w.requireBalancesByName(g, map[string]string{"provider": want.provider, "bob": "49000", "alice": want.alice, "auditor": "50"})
		})
	}
}

// A service with short epochs continues while its provider and auditor restart. Separate Clock processes advance ledger
// time, and the standby takes over from the active one.
func TestServiceSurvivesAgentRestarts(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	w := newTestMarket(t, func(f *founding.File) { f.Params = founding.Params{"tick_period_ms": 100} })
	g := w.startPortal(0, envPortalNoClock+"=1")
	activations := make(chan int, 100)
	ends := make([]func() error, 3)
	startClock := func(i int) {
		ends[i] = w.run(func(ctx context.Context) error {
			return Clock(ctx, ClockOptions{Dir: w.Path(fmt.Sprintf("portal-%d", i)), Catalog: node.Catalog(), Patience: time.Second, Works: func(now bool) {
				if now {
					activations <- i
				}
			}})
		})
	}
	nextActive := func() int {
		select {
		case i := <-activations:
			return i
		case <-time.After(waitTimeout):
			require.Fail(t, "no clock process became active")
			return 0
		}
	}
	startClock(1)
	first := nextActive()
	require.Equal(t, 1, first)
	startClock(2)

	p := w.newPlug(g, 1)
	p.start()
	p.stop()
	service, err := (&Service{
		Portal: g.url, Key: w.seeds["alice"], Device: p.id, Price: 10, Fee: 1, Stake: 100, Uptime: 1, Epoch: time.Second, Epochs: 1000,
	}).Post(t.Context())
	require.NoError(t, err)
	path, account := fmt.Sprintf("/v1/services/%x", service), w.wallet("provider").Account
	counts, log := filepath.Join(t.TempDir(), "counts"), slog.New(slog.NewTextHandler(os.Stderr, nil))
	earned, passed := uint64(0), uint32(0)
	events := client.New(g.url)
	for round := range 2 {
		verdicts := make(chan Epoch, 1000)
		provider := w.run((&Provider{
			Portal: g.url, Key: w.seeds["provider"], Device: p.id, Price: 10, Pause: 5 * time.Millisecond, Judged: func(e Epoch) { verdicts <- e },
			Save: filepath.Join(t.TempDir(), "published.csv"), Logger: log,
		}).Run)
		auditor := w.run((&Auditor{Portal: g.url, Key: w.seeds["auditor"], Device: p.id, Counts: counts, Logger: log}).Run)
		timeout := time.After(waitTimeout)
		for good := 0; good < 2; {
			select {
			case e := <-verdicts:
				t.Log(e)
				if e.Verdict == market.Pass {
					good++
					require.True(t, passed == 0 || e.Epoch > passed)
					passed = e.Epoch
				}
			case <-timeout:
				require.Fail(t, "timed out waiting for a passed epoch")
			}
		}
		require.NoError(t, provider())
		require.NoError(t, auditor())
		if round == 0 {
			require.Empty(t, activations, "the second clock process is a standby")
			require.NoError(t, ends[1]())
			require.Equal(t, 2, nextActive())
		}
	}
	// Each epoch must have one verdict, and the ledger must hold hashes of the data that the provider published.
	var s struct{ Judged uint32 }
	require.NoError(t, events.Get(t.Context(), path, &s))
	reports, anchors := uint64(0), 0
	for epoch := range s.Judged {
		var j struct{ Verdict string }
		require.NoError(t, events.Get(t.Context(), fmt.Sprintf("%s/verdicts/%d", path, epoch), &j))
		if j.Verdict != "none" {
			reports++
		}
		if j.Verdict == "pass" {
			earned += 10
		}
		status, x, err := g.do(http.MethodGet, fmt.Sprintf("/v1/anchors/%d/%d", market.ServiceSite(service), epoch), nil)
		require.NoError(t, err)
		if status == http.StatusOK {
			require.Equal(t, fmt.Sprint(account), x["gateway"])
			anchors++
		}
	}
	require.Positive(t, anchors)
	auditor := g.get(fmt.Sprintf("/v1/accounts/%d", w.wallet("auditor").Account))
	require.Equal(t, fmt.Sprint(reports), auditor["nonce"])
	require.NoError(t, ends[2]())
	w.requireBalancesByName(g, map[string]string{"provider": fmt.Sprint(40_000 + earned), "auditor": fmt.Sprint(reports)})
}

// An agent whose account is not eligible to audit fails immediately, with the reason.
func TestAuditorsAreThirdParties(t *testing.T) {
	w := newTestMarket(t, func(f *founding.File) {
		var auditor, alice *founding.Account
		for i := range f.Accounts {
			switch a := &f.Accounts[i]; a.Name {
			case "auditor":
				auditor = a
			case "alice":
				alice = a
			}
		}
		f.Accounts = append(f.Accounts, *auditor) // a marketplace needs an auditor from an independent organisation
		x := &f.Accounts[len(f.Accounts)-1]
		x.Account, x.Name, x.Key[0] = 1000, "another", x.Key[0]+1
		auditor.Organisation = alice.Organisation
	})
	g := w.startPortal(0)
	p := w.newPlug(g, 1)
	p.start()
	p.stop()
	for name, want := range map[string]string{"bob": "lacks the role auditor", "auditor": "must be from an independent organisation"} {
		err := (&Auditor{Portal: g.url, Key: w.seeds[name], Device: p.id}).Run(t.Context())
		require.ErrorContains(t, err, want)
	}
	err := (&Provider{Portal: g.url, Key: w.seeds["bob"], Device: p.id}).Run(t.Context())
	require.ErrorContains(t, err, "lacks the role provider")
	_, err = (&Service{Portal: g.url, Key: w.seeds["bob"], Device: p.id, Epoch: time.Hour, Epochs: 1}).Post(t.Context())
	require.ErrorContains(t, err, "another owner's sensor needs an --interval")
}
