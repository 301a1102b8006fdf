// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// minCameraEpoch is the minimum epoch length of a camera service. It leaves time to check enough frames, and for
	// voters to reveal their votes.
	minCameraEpoch = 20 * time.Second
	sampleSize     = 10
	// trustMajorityVote is the value of ServicePost.Trust that selects majority voting, with votes weighted by the
	// voters' credibility.
	trustMajorityVote = 2
	maxQuorum         = 33
	// hiringRulesVersion is the rules version that introduced hired devices, the enrolment of voters, termination notices
	// and the causes of verdicts.
	hiringRulesVersion = 6
)

func requireHiringRules(ctx context.Context, c *client.Client, what string) error {
	return requireRulesVersion(ctx, c, hiringRulesVersion, what)
}

func requireRulesVersion(ctx context.Context, c *client.Client, version uint64, what string) error {
	rules, err := fetchParam(ctx, c, market.RulesVersion)
	if err == nil && rules < version {
		err = fmt.Errorf("%s needs rules version %d, but the ledger has version %d: ask its administrators to raise it",
			what, version, rules)
	}
	return err
}

// reportableCause returns cause, or NoCause if the ledger's rules version does not support causes.
func (p *party) reportableCause(ctx context.Context, cause market.Cause) market.Cause {
	if cause != market.NoCause && requireHiringRules(ctx, p.client, "a cause") != nil {
		return market.NoCause
	}
	return cause
}

func checkResolution(lines uint16) error {
	if !slices.Contains(feed.Resolutions[:], lines) {
		return fmt.Errorf("%d is not a valid resolution; choose one of %v", lines, feed.Resolutions)
	}
	return nil
}

// Check returns an error if no verifier could check the service's requirements.
func (s *Service) Check() error {
	switch {
	case s.District != market.BBox{} && !s.hiresAnyCamera():
		return errors.New("--district applies to hired cameras: omit the device")
	case s.Quorum != 0 && s.Mechanism != market.Voting:
		return errors.New("--quorum applies to voting: add --method voting")
	case s.Quorum == 1 || s.Quorum > maxQuorum:
		return fmt.Errorf("invalid quorum %d: must be 2 to %d", s.Quorum, maxQuorum)
	}
	if s.Resolution == 0 {
		if s.Delay != 0 || cmp.Or(s.Mechanism, market.Uptime) != market.Uptime {
			return errors.New("--delay and --method apply to camera services: add --resolution")
		}
		return nil
	}
	switch interval := cmp.Or(s.Interval, defaultFrameIntervalMS*time.Millisecond); {
	case s.Delay != 0 && (s.Delay < time.Millisecond || s.Delay.Milliseconds() > math.MaxUint16):
		return fmt.Errorf("invalid delay %v: must be 1ms to 65s", s.Delay)
	case interval < 500*time.Millisecond:
		return fmt.Errorf("invalid interval %v between frames: must be at least 500ms", interval)
	case s.Epoch < minCameraEpoch || s.Epoch/4 < interval:
		return fmt.Errorf("an epoch of %v is too short to verify: --epoch must be at least %v and 4 intervals of %v",
			s.Epoch, minCameraEpoch, interval)
	case s.Mechanism == market.Voting && s.Auditor != 0:
		return errors.New("voters verify this service: omit --auditor")
	}
	return checkResolution(s.Resolution)
}

// warnOfEmptyDistrict warns if no device is registered in a district. The district is then probably mistyped, for
// example with latitude and longitude swapped.
func warnOfEmptyDistrict(ctx context.Context, c *client.Client, b market.BBox) {
	if b == (market.BBox{}) {
		return
	}
	degrees := func(v int32) float64 { return float64(v) / 1000 }
	south, west, north, east := degrees(b.MinLat), degrees(b.MinLon), degrees(b.MaxLat), degrees(b.MaxLon)
	var page struct {
		Items []struct{}
		Next  string
	}
	err := c.Get(ctx, fmt.Sprintf("/v1/devices?limit=1&bbox=%g,%g,%g,%g", south, west, north, east), &page)
	if err == nil && len(page.Items) == 0 && page.Next == "" {
		warn.Printf(ctx, "no device is registered at latitude %g to %g and longitude %g to %g; if --district is wrong, "+
			`"portal service end" refunds the budget`, south, north, west, east)
	}
}

// addCameraTerms turns a request for readings into a request for frames.
func (s *Service) addCameraTerms(ctx context.Context, c *client.Client, p *market.ServicePost) error {
	p.SpecHash, p.DelayMS = feed.WantFrames(s.Device, s.Resolution), uint16(s.Delay.Milliseconds())
	rules, err := fetchParam(ctx, c, market.RulesVersion)
	if err != nil {
		return err
	}
	if rules >= hiringRulesVersion {
		p.Hire, p.Resolution, p.District, p.Quorum = s.hiresAnyCamera(), s.Resolution, s.District, s.Quorum
	} else if s.Quorum != 0 {
		return requireHiringRules(ctx, c, "--quorum")
	}
	if s.Delay != 0 && rules < 2 {
		return errors.New("reports have no delay under rules version 1: omit --delay")
	}
	switch p.Mechanism = cmp.Or(s.Mechanism, market.Uptime); p.Mechanism {
	case market.Sampling:
		p.SampleK = sampleSize
	case market.Voting:
		p.Trust = trustMajorityVote
	case market.TEE:
		if rules < ownerTermsRulesVersion {
			return fmt.Errorf("attested results need rules version %d, but the ledger has version %d: "+
				"choose another --method", ownerTermsRulesVersion, rules)
		}
	}
	return nil
}
