// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// These are the account numbers in a serviceWorld. All accounts with a number of at least firstOpponentAccount collude.
const (
	honestClientAccount = 1 + iota
	honestAuditorAccount
	honestProviderAccount
	firstVoterAccount // the first of three consecutive voter accounts

	validatorAccount     = 11
	firstOpponentAccount = 20

	searchPrice = 10
	searchFunds = 1 << 40
)

// serviceWorld runs the programs of an honest client, provider, auditor and three voters, step by step, on the real API
// and ledger. Only the transport of frames is simulated.
type serviceWorld struct {
	*testing.T
	*rand.Rand
	*portaltest.Cluster
	genesis *market.Genesis
	state   *market.State
	handler http.Handler
	url     string
	// responses caches reads until the next block.
	responses map[string]*httptest.ResponseRecorder
	onRequest func(path string) // may be nil

	// epochMS is the epoch of the honest client, and stepMS the time between two steps of the programs.
	now, epochMS, stepMS uint64
	provider             *provider
	verifiers            []*verifier
	cameras              map[uint64]market.ID
	// delivery is the current behaviour of each provider's camera.
	delivery map[uint64]cameraBehaviour

	ops            [][]byte
	acceptedByType map[market.Type]int
	services       []market.ID
}

type cameraBehaviour int

const (
	cameraDelivers cameraBehaviour = iota
	cameraStarvesOneVoter
	cameraServesOneVoter
	// With any of the following behaviours, no honest verifier gets a good frame.
	cameraSendsNothing
	cameraSendsGarbage
	cameraHidesDescription // the camera's portal withholds its description
	cameraStallsBroker
	cameraBehaviourCount
)

// noSignatureScheme skips signing and verification to save time. Opponents send only from their own accounts.
type noSignatureScheme struct{ protocols.AppScheme }

func (noSignatureScheme) Sign([32]byte, []byte) (sig [64]byte) { return sig }
func (noSignatureScheme) Verify([32]byte, []byte, []byte) bool { return true }

// serviceWorldTransport routes each HTTP request of a program to the serviceWorld that is registered for the request's
// host name.
type serviceWorldTransport struct{ sync.Map }

var serviceWorlds = new(serviceWorldTransport)

func init() { http.DefaultTransport.(*http.Transport).RegisterProtocol("hire", serviceWorlds) }

func (h *serviceWorldTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	found, _ := h.Load(r.URL.Host)
	w, path := found.(*serviceWorld), r.URL.RequestURI()
	if w.onRequest != nil {
		w.onRequest(path)
	}
	answer := w.responses[path]
	if answer == nil || r.Method != http.MethodGet {
		answer = httptest.NewRecorder()
		if r = r.Clone(r.Context()); r.Body == nil {
			r.Body = http.NoBody
		}
		w.handler.ServeHTTP(answer, r)
		require.Less(w, answer.Code, http.StatusTooManyRequests, path)
		w.responses[path] = answer
	}
	body := io.NopCloser(bytes.NewReader(answer.Body.Bytes()))
	return &http.Response{StatusCode: answer.Code, Header: answer.Header(), Body: body}, nil
}

// serviceSearchGenesis returns a genesis in which the opponents control any number of providers and auditors, but only
// two voting organisations, which is a minority.
func serviceSearchGenesis(r *rand.Rand, rules uint8, opponents uint64) *market.Genesis {
	g := &market.Genesis{
		Chain: 7, Rules: rules, Replicas: []uint64{validatorAccount},
		// One step replaces many clock ticks, so it needs a large expiry batch.
		Params:  []market.GenesisParam{{Key: market.PanelSize, Value: 9}, {Key: market.ExpiryBatch, Value: 1 << 20}},
		Models:  []market.GenesisModel{{ID: market.ID{1}, Model: market.Model{OEM: validatorAccount}}},
		Brokers: []market.GenesisBroker{{Account: honestAuditorAccount, Until: market.Forever}},
	}
	g.Models = append(g.Models, market.GenesisModel{ID: market.ID{2}, Model: market.Model{OEM: firstOpponentAccount}})
	add := func(n, org, stake uint64, roles uint16) {
		g.Accounts = append(g.Accounts, market.GenesisAccount{
			ID: n, Key: auth.RealApp().Public(seedOf(n)), Balance: searchFunds, FreeStake: stake, Roles: roles,
			Org: uint32(org),
		})
		if roles&market.Provider != 0 {
			key, model := auth.RealApp().Public(seedOf(128+n)), g.Models[min(n/firstOpponentAccount, 1)].ID
			g.Devices = append(g.Devices, market.GenesisDevice{Key: key, Model: model, Owner: n})
		}
	}
	add(honestClientAccount, honestClientAccount, 0, 0)
	add(honestAuditorAccount, honestAuditorAccount, 0, market.Auditor|market.TEEBroker)
	add(honestProviderAccount, honestProviderAccount, 0, market.Provider)
	for n, stake := uint64(firstVoterAccount), drawOneOf[uint64](r, 200, 1000); n < firstVoterAccount+3; n++ {
		add(n, n, stake, market.Voter)
	}
	add(validatorAccount, validatorAccount, 0, market.Replica|market.OEM)
	auditors := drawOneOf[uint16](r, 0, market.Auditor, market.Auditor, market.Auditor)
	for n := uint64(firstOpponentAccount); n < firstOpponentAccount+opponents; n++ {
		switch n % 4 {
		case 0:
			add(n, n, 0, market.OEM) // a client
		case 1:
			add(n, n, searchFunds, market.Provider|auditors)
		default:
			add(n, 1000+n%4, searchFunds, market.Provider|market.Voter)
		}
	}
	return g
}

func drawOneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func newServiceWorld(t *testing.T, r *rand.Rand, g *market.Genesis) (w *serviceWorld, stop func()) {
	w = &serviceWorld{
		T: t, Rand: r, genesis: g, Cluster: portaltest.New(t, g, noSignatureScheme{}),
		responses: make(map[string]*httptest.ResponseRecorder), cameras: make(map[uint64]market.ID),
		delivery: make(map[uint64]cameraBehaviour), acceptedByType: make(map[market.Type]int),
		epochMS: drawOneOf[uint64](r, 20_000, 60_000, msPerHour),
	}
	w.stepMS = w.epochMS / 5 // the length of the reveal window
	w.Ledger.View(func(v *ledger.View) { w.state = v.State })
	for _, d := range g.Devices {
		w.cameras[d.Owner] = market.DeviceID(d.Key)
	}
	dir, err := os.MkdirTemp("", "hire")
	require.NoError(t, err)
	w.url = "hire://" + filepath.Base(dir)
	serviceWorlds.Store(filepath.Base(dir), w)
	w.handler, err = api.New(w.Ledger, w, api.Options{
		Log: loggerOrDiscard(nil), Reads: 1e9, Writes: 1e9, Broker: &api.Broker{Address: searchBroker.address},
	})
	require.NoError(t, err)
	w.tick(20_000)

	party, err := newParty(t.Context(), w.url, seedOf(honestProviderAccount), w.cameras[honestProviderAccount],
		"", loggerOrDiscard(nil))
	require.NoError(t, err)
	party.servesCameras, party.offersOwnDevice = true, true
	w.provider = newProvider(&Provider{Price: searchPrice, Resolution: 240, Pause: defaultMinInterval}, party)
	online := drawOneOf(r, 0, 1, 3, 3, 3, 3) // the number of honest voters that run
	for _, n := range []uint64{honestAuditorAccount, firstVoterAccount, firstVoterAccount + 1, firstVoterAccount + 2}[:1+online] {
		v, err := (&Verifier{User: User{w.url, seedOf(n)}, State: filepath.Join(dir, fmt.Sprint(n))}).start(t.Context())
		require.NoError(t, err)
		v.elapsedMS = func() uint64 { return w.now }
		v.processHeartbeat = newHeartbeat(v.elapsedMS)
		v.spawn = func(context.Context, func(context.Context)) context.CancelFunc { return func() {} }
		w.verifiers = append(w.verifiers, v)
	}
	return w, func() {
		for _, v := range w.verifiers {
			require.NoError(t, v.observations.close())
		}
		serviceWorlds.Delete(filepath.Base(dir))
		require.NoError(t, os.RemoveAll(dir))
	}
}

// Send orders a transaction of an honest program.
func (w *serviceWorld) Send(ctx context.Context, op []byte) (ledger.Receipt, error) {
	r, err := w.Cluster.Send(ctx, op)
	w.recordOrdered(op, r.Code)
	return r, err
}

func (w *serviceWorld) order(ops ...[]byte) {
	results, err := w.Order(ops...)
	require.NoError(w, err)
	for i, op := range ops {
		w.recordOrdered(op, market.CodeOf(results[i]))
	}
}

func (w *serviceWorld) recordOrdered(op []byte, code market.Code) {
	clear(w.responses)
	if w.ops = append(w.ops, op); code != market.OK {
		return
	}
	x, p, err := market.DecodeTx(op)
	require.NoError(w, err)
	if w.acceptedByType[p.Type()]++; p.Type() == market.TypeServicePost {
		w.services = append(w.services, market.ServiceID(x.Chain, x.Sender, x.Nonce))
	}
}

func (w *serviceWorld) tick(ms uint64) {
	w.now += ms
	op, err := market.NewClockTick(w.genesis.Chain, w.state.Clock().Tick+1, []market.ClockReport{{Time: w.now}})
	require.NoError(w, err)
	w.order(op)
}

func (w *serviceWorld) stepProvider() {
	w.provider.refreshClock(w.Context())
	_, err := w.provider.refreshOffers(w.Context())
	require.NoError(w, err)
}

var searchBroker = brokerInfo{address: "mqtt://portal.example"}

// searchFrameImage returns a test frame. The frame is 9 pixels high if that meets the given resolution, and otherwise
// 240.
var searchFrameImage = func() func(uint16) []byte {
	var images [2]bytes.Buffer
	for i, size := range []image.Point{{16, 9}, {427, 240}} {
		_ = png.Encode(&images[i], image.NewPaletted(image.Rectangle{Max: size}, color.Palette{color.Black}))
	}
	return func(lines uint16) []byte { return images[min(lines/10, 1)].Bytes() }
}()

// stepVerifier delivers the providers' frames to a verifier, and runs its step. One probe counts as observing the whole
// step.
func (w *serviceWorld) stepVerifier(v *verifier) {
	v.processHeartbeat.lastBeatAt, v.brokerWatches[searchBroker] = w.now, &brokerWatch{v.processHeartbeat, func() {}}
	for key, a := range v.assignments {
		x, singledOut := a.stream, v.account.Number == firstVoterAccount
		if x == nil {
			continue
		}
		s, _ := w.state.Service(market.ID(key))
		camera, _ := w.state.Device(x.camera)
		x.broker, x.listening, x.lookupErr, x.revoked = searchBroker, true, nil, camera.Revoked
		frame := feed.Frame{Image: searchFrameImage(s.Resolution), Captured: w.now, Arrived: w.now}
		switch d := w.delivery[a.provider]; {
		case d == cameraHidesDescription:
			x.broker, x.listening, x.lookupErr = brokerInfo{}, false, errNoDescription
		case d == cameraStallsBroker:
			x.broker, x.listening = brokerInfo{address: "mqtt://provider.example"}, false
		case d == cameraSendsNothing, d == cameraStarvesOneVoter && singledOut, d == cameraServesOneVoter && !singledOut:
		case d == cameraSendsGarbage:
			frame.Image = []byte("garbage")
			fallthrough
		default:
			x.assembler.Latest, x.lastFrameAt = frame, w.now
		}
	}
	for i := range v.observations.list {
		o := &v.observations.list[i]
		o.ObservedMS = o.Probes * w.stepMS
	}
	require.NoError(w, v.step(w.Context()))
	v.finishProbes()
}

// liveServices returns the services that have not ended.
func (w *serviceWorld) liveServices() []market.ID {
	return slices.DeleteFunc(slices.Clone(w.services), func(id market.ID) bool {
		s, ok := w.state.Service(id)
		return !ok || s.State == market.ServiceEnded
	})
}
