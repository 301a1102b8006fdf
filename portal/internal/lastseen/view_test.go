// SPDX-License-Identifier: Apache-2.0

package lastseen

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/bootclock"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen/ledgertest"
)

const tooOldMessage = "half the settlement period"

type fixture struct {
	*testing.T
	*ledgertest.Ledger
	view *View
}

func runWithFixture(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{T: t, Ledger: ledgertest.New()}
			f.view = New(f.Ledger, ledgertest.Key(ledgertest.Device), t.TempDir(), slog.New(slog.DiscardHandler))
			require.NoError(t, f.view.Start(t.Context(), ledgertest.DeviceID))
			require.NoError(t, f.pay())
			test(f)
		})
	})
}

func (f *fixture) pay() error {
	key := ledgertest.Key(ledgertest.Payer)
	_, self := f.view.Self(f.Context())
	_, caller := f.view.Caller(f.Context(), key, netip.Addr{})
	_, channel := f.view.Channel(f.Context(), ledgertest.ChannelID, key, 1)
	return cmp.Or(self, caller, channel)
}

func (f *fixture) restart(edit func(*storedView)) bool {
	name, stored := filepath.Join(f.view.dir, fileName), new(storedView)
	data, err := os.ReadFile(name)
	require.NoError(f, errors.Join(err, json.Unmarshal(data, stored)))
	edit(stored)
	data, err = json.Marshal(stored)
	require.NoError(f, errors.Join(err, os.WriteFile(name, data, 0o600)))
	f.view = New(f.Ledger, f.view.key, f.view.dir, f.view.log)
	return f.view.Load()
}

func TestViewAcceptsPromisesForHalfThePeriod(t *testing.T) {
	for name, outage := range map[string]func(f *fixture, ms string){
		"portal down": func(f *fixture, _ string) { f.Down.Store(true) },
		"no ticks":    func(f *fixture, ms string) { f.Set("/v1/status", "behind", ms) },
		"no blocks":   func(f *fixture, ms string) { f.Set("/v1/status", "certificateAge", ms) },
		"no proof":    func(f *fixture, ms string) { f.Set("/v1/status", "provedAge", ms) },
		"follower restarted": func(f *fixture, _ string) {
			f.Set("/v1/status", "follower", map[string]string{"uplink": "down"})
		},
		"portal restarted with an old state and clock": func(f *fixture, _ string) {
			f.Set("/v1/status", "validators", map[string]int{"up": 1, "all": 4})
			require.NoError(f, f.view.Start(f.Context(), ledgertest.DeviceID))
		},
	} {
		runWithFixture(t, name, func(f *fixture) {
			start := time.Now()
			at := func(d time.Duration) (direct, relayed error) {
				time.Sleep(time.Until(start.Add(d)))
				outage(f, fmt.Sprint(d.Milliseconds()))
				return f.pay(), f.view.CheckPeriod(f.Context(), 3_600_000)
			}
			require.NoError(f, errors.Join(at(30*time.Minute-10*time.Second)))
			paid, relayed := at(30 * time.Minute)
			require.ErrorContains(f, paid, tooOldMessage)
			require.ErrorContains(f, relayed, tooOldMessage)
			f.view.client = ledgertest.New()
			require.NoError(f, f.pay())
		})
	}
}

func TestViewAfterARestartWithoutAPortal(t *testing.T) {
	if bootclock.Now().ID == "" {
		t.Skip("needs the boot clock of Linux")
	}
	for name, c := range map[string]struct {
		edit    func(*storedView)
		accepts bool
	}{
		"soon":           {func(s *storedView) { s.Boot.Seconds -= 600 }, true},
		"late":           {func(s *storedView) { s.Boot.Seconds -= 1200 }, false},
		"reboot":         {func(s *storedView) { s.Boot.ID = "other" }, false},
		"clock ran back": {func(s *storedView) { s.Boot.Seconds += 1e6 }, false},
	} {
		runWithFixture(t, name, func(f *fixture) {
			f.Down.Store(true)
			time.Sleep(10 * time.Minute)
			for _, edit := range []func(*storedView){c.edit, func(*storedView) {}} {
				f.view.save()
				require.True(f, f.restart(edit))
				if err := f.pay(); c.accepts {
					require.NoError(f, err)
				} else {
					require.ErrorContains(f, err, tooOldMessage)
				}
			}
			require.False(f, f.restart(func(s *storedView) { s.Self.Key[0]++ }))
		})
	}
}

func TestViewKeepsRefusals(t *testing.T) {
	runWithFixture(t, "claim", func(f *fixture) {
		require.NoError(f, MarkClosed(f.view.dir, ledgertest.ChannelID))
		require.NoError(f, f.view.Refresh(f.Context()))
		require.True(f, f.restart(func(*storedView) {}))
		require.ErrorContains(f, f.pay(), "settling or closed")
	})
	runWithFixture(t, "eviction", func(f *fixture) {
		f.Down.Store(true)
		f.view.Evict(ledgertest.ChannelID)
		require.ErrorContains(f, f.pay(), "no channel")
	})
	runWithFixture(t, "revocation of an idle caller", func(f *fixture) {
		f.Set(ledgertest.DeviceKeyPath(ledgertest.Payer), "revoked", true)
		require.NoError(f, f.view.Refresh(f.Context()))
		f.Down.Store(true)
		require.True(f, f.restart(func(*storedView) {}))
		require.ErrorContains(f, f.pay(), "revoked")
	})
	runWithFixture(t, "concurrent calls", func(f *fixture) {
		f.Set(ledgertest.DevicePath, "revoked", true)
		time.Sleep(5*time.Second + 1)
		results := make(chan error, 3)
		for range 3 {
			go func() { results <- f.pay() }()
		}
		for _, err := range []error{<-results, <-results, <-results} {
			require.ErrorContains(f, err, "revoked")
		}
	})
}

func TestViewLimitsReads(t *testing.T) {
	runWithFixture(t, "strangers", func(f *fixture) {
		f.Reads.Store(0)
		var calls sync.WaitGroup
		for i := range byte(200) {
			calls.Go(func() { _, _ = f.view.Caller(f.Context(), direct.Key{i, 1}, netip.Addr{}) })
		}
		synctest.Wait()
		require.NoError(f, f.pay())
		calls.Wait()
		require.LessOrEqual(f, f.Reads.Load(), int64(4*readsPerSecond))
		require.Len(f, f.view.callers.records, 1)
	})
	runWithFixture(t, "one stranger blocks no other requester", func(f *fixture) {
		var calls sync.WaitGroup
		defer calls.Wait()
		for i := range byte(200) {
			calls.Go(func() { _, _ = f.view.Caller(f.Context(), direct.Key{i, 1}, netip.IPv6Loopback()) })
			calls.Go(func() { _, _ = f.view.Channel(f.Context(), direct.ID{i, 1}, ledgertest.Key(ledgertest.Stranger), 0) })
		}
		synctest.Wait()
		f.Set(ledgertest.ChannelPath, "deposit", "20000")
		var caller error
		var lookup sync.WaitGroup
		lookup.Go(func() { _, caller = f.view.Caller(f.Context(), ledgertest.Key(ledgertest.Stranger), netip.Addr{}) })
		_, channel := f.view.Channel(f.Context(), ledgertest.ChannelID, ledgertest.Key(ledgertest.Payer), 20000)
		lookup.Wait()
		require.NoError(f, cmp.Or(caller, channel))
	})
	runWithFixture(t, "outage", func(f *fixture) {
		f.Down.Store(true)
		f.Reads.Store(0)
		for range 10 {
			time.Sleep(10 * time.Second)
			require.NoError(f, f.pay())
		}
		require.EqualValues(f, 1, f.Reads.Load())
	})
}

func TestViewIgnoresALaggingPortal(t *testing.T) {
	for want, change := range map[string]func(*fixture){
		"device was revoked": func(f *fixture) { f.Set(ledgertest.DevicePath, "revoked", true) },
		"which was revoked":  func(f *fixture) { f.Set(ledgertest.DeviceKeyPath(ledgertest.Payer), "revoked", true) },
		"no account":         func(f *fixture) { f.Set(ledgertest.AccountPath(ledgertest.Payer), "key", direct.Key{1}) },
		"settling or closed": func(f *fixture) { f.Set(ledgertest.ChannelPath, "state", "settling") },
	} {
		runWithFixture(t, want, func(f *fixture) {
			change(f)
			f.Set("/v1/status", "applied", "9")
			require.NoError(f, f.view.Refresh(f.Context()))
			f.Ledger = ledgertest.New()
			f.Set("/v1/status", "behind", "60000")
			require.True(f, f.restart(func(*storedView) {}))
			require.NoError(f, f.view.Start(f.Context(), ledgertest.DeviceID))
			_ = f.view.callers.readAndStore(f.Context(), ledgertest.Key(ledgertest.Payer), readTimeout)
			_ = f.view.channels.refresh(f.Context())
			require.ErrorContains(f, f.pay(), want)

			f.Set("/v1/status", "behind", "0") // a restored ledger
			require.NoError(f, f.view.Refresh(f.Context()))
			require.NoError(f, f.pay())
		})
	}
}
