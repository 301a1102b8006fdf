// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/warn"
)

// A mute portal has a healthy status, but its transactions do not reach the validators.
var errPortalMute = errors.New("it confirms no transactions")

const (
	// muteTimeout is how long a client without certificates waits for an outcome before it leaves its portal. It is
	// below the 10 seconds after which a portal reports a transaction as pending.
	muteTimeout = 8 * time.Second
	// slowBeforeTrial is the number of consecutive slow transactions after which another portal gets a trial.
	slowBeforeTrial = 3
	// trialsBeforeSwitch is the number of consecutive trials that another portal must pass to replace the one in use.
	trialsBeforeSwitch = 2
)

// leaveMutePortal switches from the portal at url to the next up-to-date portal of the list, if there is one.
func (c *Client) leaveMutePortal(ctx context.Context, url string) {
	p := c.selector
	select {
	case p.healthCheckLock <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-p.healthCheckLock }()
	if c.URL() == url {
		at := slices.Index(p.urls, url)
		c.failOver(ctx, slices.Concat(p.urls[at:], p.urls[:at]), 0, errPortalMute)
	}
}

// muteDetector detects a mute portal for a client that also sends each slow transaction to the other portals. A mute
// portal then reports the outcome like a working one, because it still receives blocks, so it looks like a slow ledger.
// The detector tells the two apart by a trial, in which another portal gets a transaction first.
type muteDetector struct {
	mu        sync.Mutex
	slow      int // consecutive transactions that the portal in use did not confirm alone
	passed    int // consecutive trials that the candidate has passed
	candidate int // selects one of the other portals
}

// order returns the portals in the order in which they get the next transaction. peers begins with the portal in use.
func (d *muteDetector) order(peers []*Client) (ordered []*Client, trial bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.slow < slowBeforeTrial {
		return peers, false
	}
	i := 1 + d.candidate%(len(peers)-1)
	return slices.Concat(peers[i:i+1], peers[:i], peers[i+1:]), true
}

// record notes whether the first portal confirmed a transaction before the others got it. It reports whether that
// portal should replace the portal in use.
func (d *muteDetector) record(trial, alone bool) (replace bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !trial && !alone:
		d.slow++
		return false
	case trial && !alone:
		d.candidate++
	case trial && d.passed+1 < trialsBeforeSwitch:
		d.passed++
		d.slow = slowBeforeTrial - 1 // the portal in use gets another transaction before the next trial
		return false
	}
	d.slow, d.passed = 0, 0
	return trial && alone
}

// replaceMutePortal switches from one portal to another, unless the client has left the former already.
func (c *Client) replaceMutePortal(ctx context.Context, mute, url string) {
	p := c.selector
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.currentURL == mute {
		warn.Printf(ctx, "switching from portal %s to %s: %v", mute, url, errPortalMute)
		p.currentURL = url
	}
}
