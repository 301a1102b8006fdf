// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

const decoyCount = 100

// postDecoys posts services with acceptable terms, and returns their IDs.
func (g *serviceOpponents) postDecoys(edit func(i uint64, p *market.ServicePost)) []market.ID {
	posted := len(g.services)
	for i := range uint64(decoyCount) {
		p := &market.ServicePost{
			PriceMax: searchPrice, Budget: 9 * searchPrice, MinStake: 100, EpochMS: msPerHour, Epochs: 9,
			Mechanism: market.Uptime, UptimeBps: 9900, Hire: true, Resolution: 9,
		}
		edit(i, p)
		g.send(firstOpponentAccount, p)
		g.flush()
	}
	require.Len(g, g.services, posted+decoyCount)
	return g.services[posted:]
}

// requestsOf returns the paths that the programs request during a step.
func (g *serviceOpponents) requestsOf(step func()) (paths []string) {
	g.onRequest = func(path string) { paths = append(paths, path) }
	defer func() { g.onRequest = nil }()
	step()
	return paths
}

func TestProviderMakesNoRequestPerWaitingService(t *testing.T) {
	for name, edit := range map[string]func(uint64, *market.ServicePost){
		"beyond the stake limit": func(uint64, *market.ServicePost) {},
		"many false auditors": func(i uint64, p *market.ServicePost) {
			p.Mechanism, p.Auditor = market.TEE, firstOpponentAccount+2+i%10*4+i/10%2
		},
	} {
		g := scriptedOpponentsUnder(t, 7)
		g.postDecoys(edit)
		g.stepProvider()
		require.Less(t, len(g.requestsOf(g.stepProvider)), 12, name)
	}
}

func TestVoterMakesNoRequestPerWaitingService(t *testing.T) {
	g := scriptedOpponents(t)
	step := func() { g.stepVerifier(g.verifiers[1]) }
	decoys := g.postDecoys(func(_ uint64, p *market.ServicePost) { p.Mechanism, p.Quorum = market.Voting, 2 })
	require.Less(t, len(g.requestsOf(step)), decoyCount/2, "new services")

	g.tick(msPerHour)
	requested := make(map[string]bool)
	for range decoyCount/maxOfferLookups + 1 {
		g.tick(10_000)
		paths := g.requestsOf(step)
		require.Less(t, len(paths), decoyCount/2, "services that have found no provider")
		for _, path := range paths {
			path, _, _ = strings.Cut(path, "?")
			requested[path] = true
		}
	}
	for _, id := range decoys {
		require.True(t, requested[fmt.Sprintf("/v1/services/%x/offers", id)], "each service gets its turn")
	}
}
