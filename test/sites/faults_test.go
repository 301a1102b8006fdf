// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// paymentLoad sends random amounts from Alice on each ledger to Bob on the other ledgers, and sometimes to unknown
// keys. It keeps totals, so a lost or repeated payment shows as a wrong final balance.
type paymentLoad struct {
	senders        errgroup.Group
	stopped        atomic.Bool
	count          atomic.Uint64
	paid, received [3]atomic.Uint64
}

func startLoad(t *testing.T, all []*ledger) *paymentLoad {
	x, chains, keys := new(paymentLoad), []uint32{}, []market.Key{}
	for _, l := range all {
		chains, keys = append(chains, l.chain), append(keys, l.key("bob"))
	}
	for from, l := range all {
		sender := l.account("alice")
		x.senders.Go(func() error { return x.send(t.Context(), sender, from, chains, keys) })
	}
	return x
}

func (x *paymentLoad) send(ctx context.Context, sender *client.Account, from int, chains []uint32, keys []market.Key) error {
	for tick := time.Tick(500 * time.Millisecond); !x.stopped.Load(); <-tick {
		to := (from + 1 + rand.N(2)) % len(chains)
		p := &market.RemoteTransfer{Chain: chains[to], Amount: 1 + rand.Uint64N(50)}
		if rand.N(4) > 0 {
			p.Key = keys[to]
		}
		_, err := sender.Send(ctx, p)
		if refusal := new(client.Problem); errors.As(err, &refusal) && market.Code(refusal.Code) == market.ErrLimit {
			continue // the ledger has too many pending payments, so try again
		} else if err != nil {
			return err
		}
		if x.count.Add(1); p.Key == keys[to] {
			x.paid[from].Add(p.Amount)
			x.received[to].Add(p.Amount)
		}
	}
	return nil
}

// awaitTraffic waits until each stream between two ledgers has carried at least one more packet.
func awaitTraffic(t *testing.T, all []*ledger) {
	for _, l := range all {
		for _, before := range l.status().Peers {
			testenv.Eventually(t, "payments arrive", func() bool {
				return l.status().Peer(before.Chain).Received > before.Received
			})
		}
	}
}

func TestPaymentsEndOnceThroughOutagesCrashesAndReplacements(t *testing.T) {
	if testenv.Long(t); !rerunInNamespaces(t) {
		return
	}
	hub, a, b := newFederation(t)
	all := []*ledger{hub, a, b}
	x := startLoad(t, all)
	awaitTraffic(t, all)

	t.Log("cutting the uplinks; one loses only the hub's responses")
	cuts := []func(){dropPackets(a, hub), dropPackets(hub, a), dropPackets(hub, b)}
	for _, site := range all[1:] {
		site.awaitUplink(fedapi.UplinkDown)
		site.run(exit.OK, "portal account transfer 5 --to 9 --key keys/registrar.key --portal %s", site.portal.URL())
		require.Contains(t, site.runAs("alice", exit.OK, "payments"), "pending")
	}
	t.Log("replacing a validator of each ledger")
	for _, l := range all {
		l.reconfigure("member replace c 0")
		l.validators[0] = len(l.validators)
	}
	for _, restore := range cuts {
		restore()
	}
	awaitTraffic(t, all)

	for _, victims := range [][]*ledger{{hub}, {a}, {b}, all} {
		t.Logf("killing all processes of %d ledgers", len(victims))
		for _, l := range victims {
			l.kill()
		}
		for _, l := range victims {
			l.restart()
		}
		awaitTraffic(t, all)
	}
	x.stopped.Store(true)
	require.NoError(t, x.senders.Wait())
	awaitSettled(t, all)
	for i, l := range all {
		require.Equal(t, startBalance-x.paid[i].Load(), l.readAccount(alice).Balance)
		require.Equal(t, startBalance+x.received[i].Load(), l.readAccount(bob).Balance)
		require.NotContains(t, l.runAs("alice", exit.OK, "payments"), "pending")
		require.Positive(t, l.status().Peers[0].Epoch)
	}
	requireMoneyConserved(hub, a, b)
	t.Logf("%d payments ended", x.count.Load())
}

// awaitSettled waits until no payment is in flight. The ledgers cannot be read at one instant, so it requires two equal
// readings without a backlog.
func awaitSettled(t *testing.T, all []*ledger) {
	var last []fedapi.Peer
	testenv.Eventually(t, "all packets are acknowledged", func() bool {
		before := last
		last = nil
		for _, l := range all {
			last = append(last, l.status().Peers...)
		}
		return slices.Equal(before, last) && !slices.ContainsFunc(last, func(p fedapi.Peer) bool { return p.Backlog > 0 })
	})
}
