// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

var (
	serviceSearchTransactions = flag.Int("hire", testenv.Size(500, 6000),
		"accepted transactions in the search on services")
	serviceSearchFirstSeed = flag.Uint64("hire.seed", 0, "first seed of the search on services")
)

// serviceTrial is one randomised run of the honest programs against colluding opponents.
type serviceTrial struct {
	*serviceChecker
	opponents      *serviceOpponents
	agreedHoldCost uint64
}

// step advances time and runs each program once. The opponents act before a randomly chosen program.
func (x *serviceTrial) step(moves, maxLive int) {
	x.tick(x.stepMS)
	x.observe()
	turn := x.IntN(2) * x.IntN(1+len(x.verifiers))
	for i := range 1 + len(x.verifiers) {
		if i == turn {
			x.opponents.act(moves, maxLive)
			x.observe()
		}
		if i == 0 {
			x.stepProvider()
		} else {
			x.stepVerifier(x.verifiers[i-1])
		}
	}
	x.observe()
}

func (x *serviceTrial) post(epochs uint32) market.ID {
	s, err := (&Service{
		Portal: x.url, Key: seedOf(honestClientAccount), Price: 12, Fee: 3,
		Stake: drawOneOf[uint64](x.Rand, 0, 100), Uptime: 9900,
		Epoch: time.Duration(x.epochMS) * time.Millisecond, Epochs: epochs, Resolution: 240, Interval: 2 * time.Second,
		Mechanism: drawOneOf(x.Rand, market.Uptime, market.Sampling, market.TEE, market.Voting),
	}).Open(x.Context())
	require.NoError(x, err)
	x.agreedHoldCost += s.Deposit
	return s.ID
}

// endServices ends the services and waits for their last verdicts. It keeps the services that begin after the time
// keepAfter.
func (x *serviceTrial) endServices(keepAfter uint64) {
	ends := func(id market.ID) bool {
		s, _ := x.state.Service(id)
		return s.State == market.ServiceActive || s.NextEdge <= keepAfter
	}
	ending := slices.DeleteFunc(x.liveServices(), func(id market.ID) bool { return !ends(id) })
	for _, id := range ending {
		s, _ := x.state.Service(id)
		if s.Client != honestClientAccount {
			x.opponents.send(s.Client, &market.ServiceNotice{Service: id})
		} else {
			_, err := (&ServiceContract{User: User{x.url, seedOf(honestClientAccount)}, Service: id}).End(x.Context())
			require.NoError(x, err)
		}
	}
	x.opponents.flush()
	for slices.ContainsFunc(x.liveServices(), func(id market.ID) bool { return slices.Contains(ending, id) }) {
		x.step(0, 0)
	}
}

// serveLatecomer checks that the programs serve a new client. Services that have ended or not yet started must not
// prevent that.
func (x *serviceTrial) serveLatecomer() {
	for range 2 { // repeat, because the first call may take so long that further services are about to start
		x.endServices(x.now + 12*x.epochMS)
	}
	id := x.post(2)
	for range 3 * x.epochMS / x.stepMS {
		x.step(0, 0)
	}
	s, _ := x.state.Service(id)
	busy := slices.ContainsFunc(x.liveServices(), func(other market.ID) bool {
		o, _ := x.state.Service(other)
		return other != id && o.State == market.ServiceActive
	})
	if !busy && int(s.Quorum) < len(x.verifiers) && x.recentLoss(market.Forever)+10*searchPrice <= 50*searchPrice {
		x.expect(s.State != market.ServiceOpen && s.Start != 0, "decoys kept a client from being served", s)
	}
}

func runServiceTrial(t *testing.T, rules uint8, seed uint64, reached map[string]int) *serviceTrial {
	r := rand.New(rand.NewPCG(seed, 0))
	accounts := drawOneOf[uint64](r, 4, 4, 8, 16, 100)
	w, stop := newServiceWorld(t, r, serviceSearchGenesis(r, rules, accounts))
	defer stop()
	x := &serviceTrial{opponents: newServiceOpponents(w, accounts), serviceChecker: &serviceChecker{
		serviceWorld: w, findings: make(map[string]string), checkCounts: reached,
		history:      make(map[market.ID]*serviceHistory),
		paidByClient: make(map[uint64]uint64),
	}}
	moves, maxLive, start := drawOneOf(r, 2, 20, 100), drawOneOf(r, 0, 2, 4, 8), r.IntN(10)
	for i := range drawOneOf(r, 20, 60, 120) {
		if i == start {
			x.post(30)
		}
		x.step(moves, maxLive)
	}
	x.serveLatecomer()
	x.endServices(market.Forever)
	for range 3 {
		x.tick(13 * msPerHour)
		x.observe()
	}
	x.checkAccounts(x.agreedHoldCost)
	require.NoError(t, market.Check(x.state), "seed %d", seed)
	return x
}

// compareWithModel replays a trial and compares the ledger with the reference model.
func (x *serviceTrial) compareWithModel() error {
	judge, err := marketmodel.NewJudge(x.genesis)
	require.NoError(x, err)
	for _, op := range x.ops {
		judge.Apply(op, func(protocols.SigCheck) bool { return true })
		judge.Release(judge.Version())
	}
	return judge.Err()
}

func TestServiceProgramsHoldAgainstOpponents(t *testing.T) {
	if testing.Short() {
		t.Skip("sequential, so the race detector can find nothing; run without -short")
	}
	accepted, reached, total, seed := make(map[market.Type]int), make(map[string]int), 0, *serviceSearchFirstSeed
	for ; total < *serviceSearchTransactions; seed++ {
		x := runServiceTrial(t, market.MaxRules(), seed, reached)
		assert.Empty(t, x.findings, "-hire.seed %d", seed)
		if len(x.ops) < 1000 { // the comparison reads the whole state after each operation
			assert.NoError(t, x.compareWithModel(), "-hire.seed %d", seed)
		}
		delete(x.acceptedByType, market.TypeClockTick)
		for typ, n := range x.acceptedByType {
			accepted[typ] += n
			total += n
		}
	}
	t.Logf("%d trials, %d accepted transactions without ticks: %v", seed-*serviceSearchFirstSeed, total, accepted)
	for _, finding := range slices.Sorted(maps.Keys(reached)) {
		t.Logf("checked %d times whether %s", reached[finding], finding)
	}
}

// The same programs and opponents must find the attacks that rules version 6 allows. Epochs of over a day
// are not among them, because the provider declines those under all rules.
func TestSearchFindsServiceFaultsOfVersion6(t *testing.T) {
	testenv.Long(t)
	missing := []string{
		"a client locked honest stake for free", "decoys kept a client from being served",
		"a minority withheld the provider's pay",
		"a minority slashed the provider", "the provider kept working unpaid",
		"an honest offer waited too long", "a provider held a service for free", "a verifier lost stake",
	}
	for seed := uint64(0); seed < 1000 && len(missing) > 0; seed++ {
		for finding := range runServiceTrial(t, 6, seed, make(map[string]int)).findings {
			if i := slices.Index(missing, finding); i >= 0 {
				t.Logf("seed %d: %s", seed, finding)
				missing = slices.Delete(missing, i, i+1)
			}
		}
	}
	require.Empty(t, missing)
}
