// SPDX-License-Identifier: Apache-2.0

package portal_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cli/software"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// The keys of accounts 1 to 3 of a softwareShop.
var shopMaker, shopOwner, shopDevice = [32]byte{1}, [32]byte{2}, [32]byte{3}

// softwareShop is an in-memory portal with one device of model 1.
type softwareShop struct {
	*testing.T
	cluster   *portaltest.Cluster
	handler   http.Handler
	portal    *client.Client
	device    *software.Device
	dir, file string
}

func runInSoftwareShop(t *testing.T, test func(*softwareShop)) {
	synctest.Test(t, func(t *testing.T) {
		scheme := auth.RealApp()
		g := &market.Genesis{
			Chain: 7, Rules: market.MaxRules(), Replicas: []uint64{4},
			Params:  []market.GenesisParam{{Key: market.Tier, Value: 2}, {Key: market.MinimumFee, Value: 1}},
			Devices: []market.GenesisDevice{{Key: scheme.Public(shopDevice), Model: market.ID{1}, Owner: 2}},
		}
		for i, roles := range []uint16{market.OEM, 0, 0, market.Replica} {
			n := byte(i + 1)
			g.Models = append(g.Models, market.GenesisModel{ID: market.ID{n}, Model: market.Model{OEM: 1}})
			g.Accounts = append(g.Accounts,
				market.GenesisAccount{ID: uint64(n), Key: scheme.Public([32]byte{n}), Balance: 1000, Roles: roles})
		}
		s := &softwareShop{T: t, cluster: portaltest.New(t, g, scheme), dir: t.TempDir()}
		s.file = filepath.Join(t.TempDir(), "update.bin")
		genesis := s.cluster.GenesisFile()
		var err error
		s.handler, err = api.New(s.cluster.Ledger, s.cluster, api.Options{
			Founded: genesis, Genesis: sha256.Sum256(genesis), Cluster: s.cluster.Keys.Cluster(),
		})
		require.NoError(t, err)
		s.connect(s.startDelayedPortal())
		test(s)
		<-time.After(time.Minute) // let the client's background requests finish; the time is virtual
	})
}

// startDelayedPortal returns the URL of a correct portal that delays its responses in virtual time. The delay keeps the
// client within the rate limits.
func (s *softwareShop) startDelayedPortal() string {
	return portaltest.InMemory(s, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(50 * time.Millisecond)
		s.handler.ServeHTTP(w, r)
	}))
}

func (s *softwareShop) connect(urls string) {
	var err error
	s.portal = client.New(urls)
	s.device, err = software.DeviceByKey(s.Context(), s.portal, auth.RealApp().Public(shopDevice))
	require.NoError(s, err)
}

func (s *softwareShop) publish(model byte, version uint32, image string) error {
	p := software.Publication{Model: market.ID{model}, Version: version, File: filepath.Join(s.dir, "new"), Dir: s.dir}
	require.NoError(s, os.WriteFile(p.File, []byte(image), 0o600))
	_, err := p.Publish(s.Context(), s.portal, shopMaker)
	return err
}

// fetch makes the device fetch its firmware, and returns the resulting content of the device's file.
func (s *softwareShop) fetch(source string, installed uint32) string {
	_, err := s.device.Fetch(s.Context(), source, s.file, installed)
	require.NoError(s, err)
	image, _ := os.ReadFile(s.file)
	return string(image)
}

func (s *softwareShop) offer(price uint64, period time.Duration) *software.Offer {
	o, err := s.device.Offer(s.Context(), shopMaker, software.Terms{Feature: 7, Price: price, Duration: period})
	require.NoError(s, err)
	return o
}

func (s *softwareShop) buy(o *software.Offer, limit uint64) error {
	_, err := o.Buy(s.Context(), s.portal, shopOwner, limit)
	return err
}

func (s *softwareShop) feature() software.Feature {
	f, err := s.device.Feature(s.Context(), 7)
	require.NoError(s, err)
	return f
}

func (s *softwareShop) unlockFeatureAsOwner(until uint64) {
	owner, err := s.portal.Account(s.Context(), shopOwner)
	require.NoError(s, err)
	_, err = owner.Send(s.Context(), &market.FeatureUnlock{Device: market.ID(s.device.ID), Feature: 7, Until: until})
	require.NoError(s, err)
}

func TestSoftwareReleasesOnlyAdvance(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		require.NoError(s, s.publish(2, 9, "other model"))
		require.Empty(s, s.fetch(s.dir, 0))
		for range 2 {
			require.NoError(s, s.publish(1, 2, "two"))
		}
		require.ErrorContains(s, s.publish(1, 2, "changed"), "above 2")
		require.ErrorContains(s, s.publish(1, 1, "two"), "above 2")
		require.ErrorContains(s, s.publish(1, 3, ""), "not a valid image")
		require.Empty(s, s.fetch(s.dir, 2)+s.fetch(s.dir, 3))
		require.Equal(s, "two", s.fetch(portaltest.InMemory(s, http.FileServer(http.Dir(s.dir))), 1))
		require.Equal(s, "two", s.fetch("missing", 1), "a complete file is not downloaded again")
		for range 2 {
			_, err := s.device.Confirm(s.Context(), shopDevice, s.file, nil)
			require.NoError(s, err)
		}
		require.NoError(s, s.publish(1, 3, "three"))
		_, err := s.device.Confirm(s.Context(), shopDevice, s.file, nil)
		require.ErrorContains(s, err, "not the latest release")
		require.Equal(s, 4, s.cluster.Sent(), "reruns and refusals cost no fee")
	})
}

func TestSoftwareFetchKeepsTheFileAfterABadDownload(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		require.NoError(s, s.publish(1, 1, "one"))
		s.fetch(s.dir, 0)
		require.NoError(s, s.publish(1, 2, "two"))
		// trickle returns a handler that sends a byte every 10 seconds.
		trickle := func(body string) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				for i := 0; i < len(body) && r.Context().Err() == nil; i++ {
					<-time.After(10 * time.Second)
					fmt.Fprint(w, body[i:i+1])
					w.(http.Flusher).Flush()
				}
			}
		}
		for want, source := range map[string]http.HandlerFunc{
			"has the hash":   trickle("one"),
			"only 2 of":      trickle("tw"),
			"status 404":     http.NotFound,
			"sent less than": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
			"larger than": func(w http.ResponseWriter, r *http.Request) {
				trickle("two!")(w, r)
				<-r.Context().Done()
			},
			"during the download": func(w http.ResponseWriter, _ *http.Request) {
				if s.publish(1, 3, "two") == nil {
					fmt.Fprint(w, "two")
				}
			},
		} {
			_, err := s.device.Fetch(s.Context(), portaltest.InMemory(s, source), s.file, 1)
			require.ErrorContains(s, err, want)
			require.Equal(s, "one", s.fetch(s.dir, 9))
			require.NoFileExists(s, s.file+".tmp")
		}
		lock, err := disk.Lock(s.file + ".lock")
		require.NoError(s, err)
		defer lock.Close()
		_, err = s.device.Fetch(s.Context(), s.dir, s.file, 1)
		require.ErrorIs(s, err, disk.ErrLocked)
	})
}

func TestSoftwareConfirmsOnlyTheRunningVersion(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		require.NoError(s, s.publish(1, 2, "two"))
		s.fetch(s.dir, 1)
		for _, running := range []uint32{0, 1, 3} {
			_, err := s.device.Confirm(s.Context(), shopDevice, s.file, &running)
			require.ErrorContains(s, err, fmt.Sprint("the device runs version ", running))
		}
		require.Equal(s, 1, s.cluster.Sent())
		_, err := s.device.Confirm(s.Context(), shopDevice, s.file, new(uint32(2)))
		require.NoError(s, err)
		installed, err := s.device.Installed(s.Context())
		require.NoError(s, err)
		require.EqualValues(s, 2, installed.Version)
	})
}

func TestSoftwareFetchAcceptsASlowLinkButNoTrickle(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		image := strings.Repeat("x", 100_000)
		require.NoError(s, s.publish(1, 1, image))
		source := func(bytesPerSecond int) string {
			return portaltest.InMemory(s, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				for rest := image; rest != "" && r.Context().Err() == nil; rest = rest[10*bytesPerSecond:] {
					<-time.After(10 * time.Second)
					fmt.Fprint(w, rest[:10*bytesPerSecond])
					w.(http.Flusher).Flush()
				}
			}))
		}
		_, err := s.device.Fetch(s.Context(), source(100), s.file, 0)
		require.ErrorContains(s, err, "sent less than 16384 bytes in 1m0s")
		require.Equal(s, image, s.fetch(source(400), 0))
	})
}

func TestSoftwareFetchWritesThroughALink(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		target := filepath.Join(s.TempDir(), "slot-b.bin")
		if err := os.Symlink(target, s.file); err != nil {
			s.Skip("this user cannot create symbolic links: ", err)
		}
		for version, image := range []string{"into a missing target", "into an existing target"} {
			require.NoError(s, s.publish(1, uint32(version+1), image))
			s.fetch(s.dir, 0)
			stored, err := os.ReadFile(target)
			require.NoError(s, err)
			require.Equal(s, image, string(stored))
		}
	})
}

func TestSoftwareFeatureIsPaidOnce(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		offer, overlapping := s.offer(300, time.Hour), s.offer(300, time.Hour+time.Second)
		s.unlockFeatureAsOwner(market.Forever) // this also consumes the first nonce that a purchase of the offer would use
		require.Equal(s, "locked: it has not been bought", s.feature().String())
		results := make(chan error)
		// Stagger the attempts, so that the first purchase executes at a different step of each other attempt.
		for i := range 12 {
			time.AfterFunc(time.Duration(i)*51*time.Millisecond, func() { results <- s.buy(offer, 300) })
		}
		for range 12 {
			require.NoError(s, <-results)
		}
		require.ErrorContains(s, s.buy(overlapping, 300), "was extended")
		require.NoError(s, s.buy(s.offer(100, time.Hour), 300))
		s.cluster.Ledger.View(func(v *ledger.View) {
			maker, _ := v.Account(1)
			owner, _ := v.Account(2)
			require.Equal(s, []uint64{1400, 597}, []uint64{maker.Balance, owner.Balance})
		})
		f := s.feature()
		require.Equal(s, "unlocked for the next 2h0m0s", f.String())
		f.Now = f.Granted
		require.Equal(s, "locked: it has expired", f.String())
		s.unlockFeatureAsOwner(0)
		require.Equal(s, "locked: the owner has switched it off", s.feature().String())
	})
}

func TestSoftwareBadOffersCostNothing(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		offer := s.offer(1000, 0)
		require.ErrorContains(s, s.buy(offer, 999), "permanently and costs 1000 tokens")
		for want, change := range map[string]func(*software.Offer){
			"needs 1000 and a fee of 1": func(*software.Offer) {},
			"is altered":                func(o *software.Offer) { o.Price = 1 },
			"not signed":                func(o *software.Offer) { o.Signatures = [][]byte{{1}} },
			"another marketplace":       func(o *software.Offer) { o.Chain++ },
			"another owner":             func(o *software.Offer) { o.Owner++ },
			"has expired":               func(o *software.Offer) { o.ValidUntil = 0 },
			"fee differs":               func(o *software.Offer) { o.Fee++ },
			"too many transactions":     func(o *software.Offer) { o.Signatures = nil },
			"not registered":            func(o *software.Offer) { o.Device[0]++ },
		} {
			changed := *offer
			change(&changed)
			require.ErrorContains(s, s.buy(&changed, 1000), want)
		}
		require.Zero(s, s.cluster.Sent())
	})
}

func TestSoftwareIgnoresAFalseOrStalePortal(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		// This portal repeats its first response about firmware and features, and changes the version in it.
		var first sync.Map
		faulty := portaltest.InMemory(s, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response := httptest.NewRecorder()
			s.handler.ServeHTTP(response, r)
			if strings.HasSuffix(r.URL.Path, "/firmware") || strings.Contains(r.URL.Path, "/features/") {
				stored, _ := first.LoadOrStore(r.URL.Path, response)
				response = stored.(*httptest.ResponseRecorder)
			}
			w.WriteHeader(response.Code)
			fmt.Fprint(w, strings.ReplaceAll(response.Body.String(), `"version":1`, `"version":99`))
		}))
		observe := func(urls string) string {
			s.connect(urls)
			installed, err := s.device.Installed(s.Context())
			require.NoError(s, err)
			return fmt.Sprintf("%d %q %v", installed.Version, s.fetch(s.dir, 1), s.feature().Unlocked())
		}
		require.NoError(s, s.publish(1, 1, "one"))
		_, err := s.device.Confirm(s.Context(), shopDevice, filepath.Join(s.dir, "new"), nil)
		require.NoError(s, err)
		require.NoError(s, s.buy(s.offer(1, 0), 1))
		both := faulty + "," + s.startDelayedPortal()
		require.Equal(s, `1 "" true`, observe(both))
		require.NoError(s, s.publish(1, 2, "two"))
		s.unlockFeatureAsOwner(0)
		require.Equal(s, `99 "one" true`, observe(faulty), "a single portal is trusted")
		require.Equal(s, `1 "two" false`, observe(both))

		var proved, plain map[string]any
		path := fmt.Sprintf("/v1/devices/%x/features/7", s.device.ID)
		require.NoError(s, s.portal.Get(s.Context(), path, &proved))
		require.NoError(s, client.New(s.startDelayedPortal()).Get(s.Context(), path, &plain))
		require.Equal(s, plain, proved)
	})
}

func TestSoftwareAfterAKeyReplacementAndARevocation(t *testing.T) {
	runInSoftwareShop(t, func(s *softwareShop) {
		ctx, id, newKey := s.Context(), market.ID(s.device.ID), [32]byte{99}
		public := auth.RealApp().Public
		change := func(sender [32]byte, p market.Payload, co ...market.Signer) {
			a, err := s.portal.Account(ctx, sender)
			require.NoError(s, err)
			_, err = a.Send(ctx, p, co...)
			require.NoError(s, err)
			s.device, err = software.DeviceByKey(ctx, s.portal, public(newKey))
			require.NoError(s, err)
			require.True(s, s.feature().Unlocked())
		}
		update := func(version uint32, image string) {
			require.NoError(s, s.publish(1, version, image))
			require.Equal(s, image, s.fetch(s.dir, version-1))
			_, err := s.device.Confirm(ctx, newKey, s.file, &version)
			require.NoError(s, err)
		}
		require.NoError(s, s.buy(s.offer(1, time.Hour), 1))
		change(shopOwner, &market.DeviceRekey{Device: id, Key: public(newKey)},
			market.Signer{Role: market.RoleDevice, Seed: newKey})
		_, err := software.DeviceByKey(ctx, s.portal, public(shopDevice))
		require.ErrorContains(s, err, "use the new key file")
		update(1, "one")

		offer := s.offer(1, time.Hour)
		change(shopMaker, &market.DeviceRevoke{Device: id})
		update(2, "two")
		sent := s.cluster.Sent()
		require.ErrorContains(s, s.buy(offer, 1), "is revoked")
		_, err = s.device.Offer(ctx, shopMaker, software.Terms{Feature: 7, Price: 1})
		require.ErrorContains(s, err, "is revoked")
		require.Equal(s, sent, s.cluster.Sent())
	})
}
