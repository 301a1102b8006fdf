// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/follow"
)

const (
	defaultWait = 10 * time.Second
	maxWait     = 30 * time.Second
	// demandPollInterval is the interval at which a waiting read checks the state.
	demandPollInterval = 20 * time.Millisecond
)

// Demand is the freshness that a read requires of the state.
type Demand struct {
	// MaxAge, if set, requires a proof that the state was at most this stale when the request arrived.
	MaxAge    *time.Duration
	MinHeight uint64
	// Wait is how long the read waits for a state that satisfies MaxAge and MinHeight.
	Wait time.Duration
}

// ParseDemand parses a Demand from a URL query, and also returns the remaining parameters. maxAge and minHeight are the
// names of the URL parameters for those fields; Wait is read from "wait". A malformed query that mentions maxAge or
// minHeight is rejected, because ignoring the query would let stale data pass as fresh.
func ParseDemand(query, maxAge, minHeight string) (Demand, url.Values, error) {
	params, err := url.ParseQuery(query)
	if err != nil && (strings.Contains(query, maxAge) || strings.Contains(query, minHeight)) {
		return Demand{}, nil, err
	}
	d, err := takeDemand(params, maxAge, minHeight)
	return d, params, err
}

func takeDemand(params url.Values, maxAge, minHeight string) (Demand, error) {
	d := Demand{Wait: defaultWait}
	for _, name := range []string{maxAge, minHeight, "wait"} {
		values := params[name]
		if params.Del(name); len(values) == 0 {
			continue
		} else if len(values) > 1 {
			return d, fmt.Errorf("%s is given %d times; give it once", name, len(values))
		}
		text := values[0]
		switch duration, err := time.ParseDuration(text); {
		case name == minHeight:
			if d.MinHeight, err = strconv.ParseUint(text, 10, 64); err != nil {
				return d, fmt.Errorf("%s=%.40q is not a valid height; give a decimal number", name, text)
			}
		case err != nil || duration < 0:
			return d, fmt.Errorf("%s=%.40q is not a valid duration; write 0, 500ms or 5s", name, text)
		case name == maxAge:
			d.MaxAge = &duration
		case duration > maxWait:
			return d, fmt.Errorf("wait=%v exceeds the limit of %v", duration, maxWait)
		default:
			d.Wait = duration
		}
	}
	return d, nil
}

// CheckHeight returns an error if a state is below the demanded height.
func (d Demand) CheckHeight(applied uint64) error {
	if applied < d.MinHeight {
		return fmt.Errorf("the state has height %d, but the read demands %d", applied, d.MinHeight)
	}
	return nil
}

// Prover is the part of follow.Follower that checks a Demand.
type Prover interface {
	Status() follow.Status
	Confirmed() error
	Demand(maxAge time.Duration) (met func() bool)
}

// Checker returns a function that returns an error as long as the follower's state is not as fresh as d requires. That
// function must run on the follower's event loop. MaxAge is measured from the first call of that function.
func (d Demand) Checker(f Prover) func() error {
	var fresh func() bool
	return func() error {
		if d.MaxAge != nil && fresh == nil {
			fresh = f.Demand(*d.MaxAge)
		}
		if err := f.Confirmed(); err != nil {
			return err
		}
		switch s := f.Status(); {
		case fresh == nil || fresh():
			return d.CheckHeight(s.Applied)
		case s.ProvedAgeMS != nil:
			return fmt.Errorf("a quorum of validators last vouched for the state %v ago, but the read demands %v",
				time.Duration(*s.ProvedAgeMS)*time.Millisecond, *d.MaxAge)
		}
		return errors.New("the age of the state is not proved: no quorum of validators is reachable, " +
			"or they or the relays run an older release")
	}
}

// Waiters limits the number of reads that are waiting for a fresher state, so that they cannot crowd out other reads.
type Waiters struct{ count atomic.Int32 }

// Await calls the function check repeatedly, until that function succeeds or the given duration has passed. If the
// number of waiting reads has already reached the limit, Await calls check only once.
func (w *Waiters) Await(ctx context.Context, limit int32, wait time.Duration, check func() error) error {
	err := check()
	if err == nil {
		return nil
	}
	defer w.count.Add(-1)
	if w.count.Add(1) > limit {
		return fmt.Errorf("%w; the limit of %d waiting reads is reached, so retry", err, limit)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for ; err != nil; err = check() {
		if ctxtime.Sleep(ctx, demandPollInterval) != nil {
			return fmt.Errorf("%w; waited for %v, so retry or read elsewhere", err, wait)
		}
	}
	return nil
}
