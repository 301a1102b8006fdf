// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestSoldDeviceGetsAChannelThatPaysItsNewOwner(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t)
	f.buy(1)
	var record struct{ Head direct.Key }
	require.NoError(t, f.api.Get(t.Context(), fmt.Sprintf("/v1/devices/%x", f.id), &record))
	f.send(owner, &market.OwnershipTransfer{Device: f.id, PrevLink: market.Hash(record.Head), To: nextOwner},
		market.Signer{Role: market.RoleCounterparty, Account: nextOwner, Seed: [32]byte{nextOwner}})
	f.device.Owner = &[32]byte{nextOwner}
	f.start()
	f.call("/ten", "200 for 10, maker 1, owner 5")
	paid := map[uint64]uint64{}
	for _, c := range f.channels() {
		require.NoError(t, c.Close(t.Context()))
		paid[c.Owner] += c.Paid + c.Claimed
	}
	require.Equal(t, map[uint64]uint64{owner: 2, nextOwner: 10}, paid)
}

func TestRunningPayerFollowsAReplacedDeviceKey(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t)
	f.buy(1)
	f.device.Key = [32]byte{99}
	f.send(owner, &market.DeviceRekey{Device: f.id, Key: keyOf(99)},
		market.Signer{Role: market.RoleDevice, Seed: f.device.Key})
	require.Contains(t, outcome(f.newPayer(f.dir), f.request("/forecast")), direct.ErrWrongKey.Error())
	f.startDevice()
	f.buy(1)
	f.requireSpent(4)
}

func TestReplacedPayerKeyContinuesInItsDirectory(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t)
	f.buy(1)
	f.send(buyer, &market.AccountRekey{Account: buyer, Key: keyOf(99), Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleNewKey, Seed: [32]byte{99}})
	f.start()
	f.call("/forecast", "403 for 0")
	f.seed = [32]byte{99}
	f.restartPayer()
	f.buy(1)
	f.start()
	testenv.Eventually(t, "the device claims the old key's channel", func() bool { return f.earnings(owner) == 2 })
	f.requireSpent(4)
}

func TestRevokedDeviceStaysRefusedDuringAnOutage(t *testing.T) {
	f := newFixture(t)
	f.buy(1)
	f.send(maker, &market.DeviceRevoke{Device: f.id})
	for range 2 {
		f.restartPayer()
		f.call("/forecast", "was revoked")
		f.onRequest.Store(new(portalDown))
	}
	require.Contains(t, outcome(f.newPayer(t.TempDir()), f.request("/forecast")), "needs a portal")
	require.EqualValues(t, 1, f.executedCalls.Load())
}

func TestWrongKeyAtTheAddressFallsBackToTheTunnel(t *testing.T) {
	f := newFixture(t)
	f.buy(1)
	first := f.channel().ID
	f.replaceDevice(99, func(http.ResponseWriter, *http.Request) { t.Error("the wrong peer got a request") })
	f.call("/forecast", direct.ErrWrongKey.Error())
	// the device stops listening, but its published description still has the old address
	f.device.Listen, f.device.Owner = "", nil
	f.startDevice()
	f.call("/forecast", paidCallOutcome+" maker 1, owner 3, via "+f.portal)
	require.Equal(t, first, f.channel().ID)
	f.device.Listen, f.device.Owner = f.freeAddress(), &[32]byte{owner}
	f.start()
	f.call("/forecast", "via "+f.device.Listen)
	f.requireSpent(6)
}

func TestReadingsReturnToTheDeviceIfThePortalHangs(t *testing.T) {
	testenv.Long(t)
	f := newFixture(t)
	f.buy(1)
	f.replaceDevice(station, func(w http.ResponseWriter, _ *http.Request) {
		if f.executedCalls.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, `{"price":"3"}`)
	})
	f.onRequest.Store(new(func(r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
	}))
	f.api = f.payer.client
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Hang)
	defer cancel()
	channel := f.channel()
	_, err := channel.Last(ctx)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = channel.Last(ctx)
	require.NoError(t, err)
}

func TestLaggingPortalDoesNotChangeTheStoredDevice(t *testing.T) {
	f := newFixture(t)
	f.buy(1)
	link := f.payer.deviceFor(direct.ID(f.id)).link.Load()
	again, err := f.payer.deviceFor(direct.ID(f.id)).connect(t.Context(), true)
	require.NoError(t, err)
	require.Same(t, link, again, "a new height alone keeps the connections")

	path := fmt.Sprintf("/v1/devices/%x", f.id)
	old := map[string]any{"applied": "1", "revoked": false, "key": direct.Key(keyOf(99))}
	f.overrideResponse(path, old)
	f.buy(1)
	f.send(maker, &market.DeviceRevoke{Device: f.id})
	for _, fields := range []map[string]any{nil, old} {
		f.overrideResponse(path, fields)
		f.call("/forecast", "was revoked")
	}
}
