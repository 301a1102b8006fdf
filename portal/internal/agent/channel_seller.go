// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anacrolix/chansync"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/portal/internal/paywall"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	promiseSyncInterval = 10 * time.Second
	tunnelsPerSecond    = 20
)

// seller sells a device's readings and HTTP calls through payment channels. It collects the payers' signed promises,
// and later claims the promised amounts from the ledger.
type seller struct {
	*Device
	client *client.Client
	claimants
	id            market.ID
	ownerKey      direct.Key // the public key of Device.Owner; zero without it
	scheme        protocols.AppScheme
	chainID       uint32
	log           *slog.Logger
	ledgerView    *lastseen.View
	tunnels       *paywall.Tunnels
	tunnelLimiter *rate.Limiter
	feeWarning    rate.Sometimes
	// connected is set once claimants, id and chainID are valid.
	connected       atomic.Bool
	loggedInAtRelay chansync.SetOnce // set by the first login at the relay
	// closeSemaphore serialises the claims that payers trigger by closing their channels. The device's own periodic
	// claims then queue behind at most one such request.
	closeSemaphore chan struct{}
	// claimSemaphore makes reading a channel and claiming it one step, so that no two claims pay a fee for one promise.
	claimSemaphore chan struct{}

	mu             sync.Mutex
	file           *promiseFile
	channels       map[market.ID]*sellerChannel
	latestReading  float64 // the latest reading
	measuredAt     time.Time
	readingSeq     uint64
	readingArrived chan struct{} // closed when the next reading arrives
}

type sellerChannel struct {
	soldReading
	lastSoldSeq         uint64 // sequence number of the last reading sold by this process
	waitingPromiseCount int
	closing             bool
	activeCall          *activePaidCall
	lastCallAt          time.Time // time of the last paid call served by this process
	claimed             bool      // the ledger has the last promise, and the view of the ledger shows the claim's fee
	missingSince        time.Time // since when the portal has had no record of the channel; zero if it has one
}

// needsSeller reports whether the device uses payment channels. It also returns true for a device that sells nothing
// now, but may still have to claim promises from earlier runs.
func (d *Device) needsSeller() bool {
	_, err := os.Stat(d.Promises)
	return d.ReadingPrice > 0 || d.tradesDirectly() || !errors.Is(err, fs.ErrNotExist)
}

// openSeller opens the device's files. The caller closes s.file.
func openSeller(d *Device) (s *seller, err error) {
	if d.Promises == "" {
		return nil, errors.New("selling single readings or calls needs a file for the promises")
	}
	s = &seller{
		Device: d, client: client.New(d.Portal), scheme: auth.RealApp(), log: loggerOrDiscard(d.Logger),
		channels: make(map[market.ID]*sellerChannel), readingArrived: make(chan struct{}),
		closeSemaphore: make(chan struct{}, 1), claimSemaphore: make(chan struct{}, 1),
		tunnels: paywall.NewTunnels(), tunnelLimiter: rate.NewLimiter(tunnelsPerSecond, tunnelsPerSecond),
		feeWarning: rate.Sometimes{Interval: time.Minute},
	}
	if d.Owner != nil {
		s.ownerKey = s.scheme.Public(*d.Owner)
	}
	s.ledgerView = lastseen.New(s.client, s.scheme.Public(d.Key), callsDir(d.Promises), s.log)
	// If the device does not trade directly or has no promise file yet, leave it to seller.connect to open the file.
	if _, err := os.Stat(d.Promises); !d.tradesDirectly() || errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	return s, s.openFile()
}

func (s *seller) openFile() (err error) {
	var stored []soldReading
	s.file, stored, err = openPromises(s.Promises, s.log)
	for _, x := range stored {
		s.channels[x.Channel] = &sellerChannel{soldReading: x}
	}
	return err
}

// connect loads the chain ID, the device's ID and its accounts from the portal. The device must be registered.
func (s *seller) connect(ctx context.Context) error {
	now, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	s.chainID = now.Chain
	if s.id, err = deviceIDForKey(ctx, s.client, s.Key); err != nil {
		return err
	}
	if s.claimants, err = claimantsOf(ctx, s.client, s.Key, s.Owner); err != nil {
		return err
	}
	if s.file == nil {
		err = s.openFile()
	}
	if err == nil && s.tradesDirectly() {
		err = os.MkdirAll(callsDir(s.Promises), 0o700)
	}
	if err == nil {
		err = s.ledgerView.Start(ctx, direct.ID(s.id))
	}
	if err == nil && (s.ReadingPrice > 0 || s.Upstream != "") {
		s.warnIfNoClaimIsAffordable(ctx)
	}
	s.connected.Store(err == nil)
	return err
}

// repeat runs a step until ctx ends. It continues after every error, because the stored promises must still be claimed.
func (s *seller) repeat(ctx context.Context, pause time.Duration, failure string, step func() error) {
	for last := ""; ctx.Err() == nil; _ = ctxtime.Sleep(ctx, pause) {
		err := step()
		if err != nil && ctx.Err() == nil && err.Error() != last {
			s.log.Warn(failure+"; retrying", "error", err)
		}
		last = fmt.Sprint(err)
	}
}

// start starts the tasks that need no portal.
func (s *seller) start(ctx context.Context, group *errgroup.Group, e endpoint) {
	group.Go(func() error {
		s.repeat(ctx, promiseSyncInterval, "cannot sync the promise file", s.file.file.Sync)
		return nil
	})
	if s.tradesDirectly() {
		group.Go(func() error { return s.serveDirect(ctx, e) })
		group.Go(func() error {
			s.repeat(ctx, lastseen.RefreshInterval, "cannot read the ledger", func() error { return s.ledgerView.Refresh(ctx) })
			return nil
		})
	}
}

// run periodically claims the channel payments that are due, and serves the requests that the portal relays.
// seller.connect must have succeeded first.
func (s *seller) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	if s.ReadingPrice > 0 || s.Upstream != "" {
		tasks.Go(func() {
			s.repeat(ctx, time.Second, "cannot sell through the portal", func() error { return s.serveRelay(ctx) })
		})
	}
	s.repeat(ctx, claimInterval, "cannot claim a channel", func() error { return s.claimDueChannels(ctx, time.Now()) })
}

func (s *seller) serveRelay(ctx context.Context) error {
	if _, err := s.client.Status(ctx); err != nil { // switches to another portal if the current portal is down
		return err
	}
	url := s.client.URL()
	ctx, stop := s.client.Watch(ctx, url)
	defer stop()
	o := devicerelay.Offer{Device: s.id, Price: s.ReadingPrice, Calls: s.Upstream != ""}
	onLogin := func() { s.loggedInAtRelay.Set() }
	return devicerelay.Sell(ctx, url, s.Key, o, onLogin, func(ctx context.Context, q *devicerelay.Request) devicerelay.Reply {
		if q.Tunnel == "" {
			return s.handleRelayRequest(ctx, q)
		}
		s.acceptTunnel(ctx, url, q.Tunnel)
		return devicerelay.Reply{}
	})
}

// evictUnused drops the state of a channel through which nothing was bought. Unused channels cost their payers nothing,
// and tracking them would delay the claims of the other channels.
func (s *seller) evictUnused(id market.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.channels[id]; c != nil && c.Cum == 0 && c.waitingPromiseCount == 0 && c.activeCall == nil && !c.closing {
		delete(s.channels, id)
	}
}

// channelForPromise returns the state of the channel to which a verified promise belongs. The caller holds mu.
func (s *seller) channelForPromise(p market.Promise) *sellerChannel {
	c := s.channelWithID(p.Channel)
	if c.Cum == 0 && p.Cum == 0 { // claiming a promise of 0 refunds an unused channel
		c.Promise = p
	}
	return c
}

func (s *seller) channelWithID(id market.ID) *sellerChannel {
	if s.channels[id] == nil {
		s.channels[id] = new(sellerChannel)
	}
	return s.channels[id]
}
