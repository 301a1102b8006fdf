// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// ServiceContract reads, watches and ends a posted service. Status needs no key.
type ServiceContract struct {
	User
	Service market.ID
	Logger  *slog.Logger
	// Watch calls the following callbacks, if they are set, one at a time. If a callback returns an error, Watch ends.
	OnFrame   func(ServiceFrame) error
	OnVerdict func(ServiceVerdict) error
	OnReading func(ServiceReading) error
	// OnAccess receives the MQTT login for a hired sensor; the fields Until and Unit are not set. The login is valid
	// while the sensor's owner provides the service.
	OnAccess func(Bought) error
	// ReadingsFile, if set, is the CSV file to which Watch appends a hired sensor's readings.
	ReadingsFile string
}

// ServiceReading is a message from a hired sensor.
type ServiceReading struct {
	Device  market.ID
	Value   string
	Arrived time.Time
}

// ServiceFrame is an image from the active provider.
type ServiceFrame struct {
	Image   []byte
	Format  string // "jpeg" or "png"
	Camera  market.ID
	Arrived time.Time
	// Resolution is the height of the largest 16:9 picture in the image, and Delay the time since its capture.
	Resolution uint16
	Delay      time.Duration
}

// ServiceVerdict is the outcome of an epoch. Provider is 0 if the epoch had no provider.
type ServiceVerdict struct {
	Epoch                   uint32
	Verdict                 market.Verdict
	Provider, Paid, Slashed uint64
	Reason                  string
}

// ServiceStatus is the current state of a service.
type ServiceStatus struct {
	State                    string // open, active or ended
	Client, Provider, Budget uint64
	Camera                   market.ID
	Epoch, Epochs            uint32
	// Offers is the number of current offers, and Voters is the number of enrolled voters. Quorum is the number of voters
	// that must enrol before a provider is selected.
	Offers, Voters, Quorum int
	Notice                 bool
	// Verdicts holds the verdicts that the ledger still stores, oldest first.
	Verdicts []ServiceVerdict
	// Device is set if the service names another owner's device.
	Device market.ID
}

const maxVerdictsShown = 64

func (c *ServiceContract) apiPath() string { return fmt.Sprintf("/v1/services/%x", c.Service) }

// Status returns the state and the latest verdicts.
func (c *ServiceContract) Status(ctx context.Context) (x ServiceStatus, err error) {
	portal := client.New(c.Portal)
	var s service
	if err := portal.Get(ctx, c.apiPath(), &s); err != nil {
		return x, err
	}
	x = ServiceStatus{
		State: s.State, Client: s.Client, Provider: s.Active, Budget: s.Budget, Epoch: s.Epoch, Epochs: s.Epochs,
		Quorum: int(s.Quorum), Notice: s.Notice, Device: market.ID(s.Device),
	}
	x.Voters = s.enrolledVoterCount()
	if x.Camera, err = c.fetchCurrentCamera(ctx, portal, &s); err != nil {
		return x, err
	}
	_, err = forEachItem(ctx, portal, c.apiPath()+"/offers?limit=500", func(o offer) {
		if o.State != "leaving" {
			x.Offers++
		}
	})
	if err == nil {
		x.Verdicts, err = c.fetchVerdicts(ctx, portal, &s, 0)
	}
	return x, err
}

// fetchCurrentCamera returns the service's current camera, if any. It also fills in s.Resolution.
func (c *ServiceContract) fetchCurrentCamera(ctx context.Context, portal *client.Client, s *service) (market.ID, error) {
	x := serviceCamera{Resolution: s.Resolution}
	if err := getWithRetry(ctx, portal, c.apiPath()+"/camera", &x); err != nil && !isNotFound(err) {
		return market.ID{}, err
	}
	s.Resolution = x.Resolution
	return market.ID(x.Device), nil
}

func (c *ServiceContract) fetchVerdicts(
	ctx context.Context, portal *client.Client, s *service, from uint32,
) (list []ServiceVerdict, err error) {
	err = forEachVerdict(ctx, portal, s, from, func(epoch uint32, j *verdictRecord) {
		e := s.outcome(epoch, j, s.Resolution != 0)
		v := ServiceVerdict{epoch, e.Verdict, j.Provider, e.Earned, e.Lost, e.reason()}
		if j.Provider == 0 {
			v.Reason = "the service had no provider"
		}
		list = append(list, v)
	})
	return list, err
}

// forEachVerdict calls visit for each verdict that the ledger still stores, starting at the given epoch.
func forEachVerdict(ctx context.Context, c *client.Client, s *service, from uint32, visit func(uint32, *verdictRecord)) error {
	for epoch := max(from, s.Judged-min(s.Judged, maxVerdictsShown)); epoch < s.Judged; epoch++ {
		var j verdictRecord
		if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/services/%x/verdicts/%d", s.Service, epoch), &j); err == nil {
			visit(epoch, &j)
		} else if !isNotFound(err) {
			return err
		}
	}
	return nil
}

// open reads the service and the user's account. Unlike newParty, it does not wait for the portal.
func (c *ServiceContract) open(ctx context.Context) (p *party, s service, err error) {
	if err = client.New(c.Portal).Get(ctx, c.apiPath(), &s); err == nil {
		p, err = newParty(ctx, c.Portal, c.Key, market.ID{}, "", loggerOrDiscard(c.Logger))
	}
	return p, s, err
}

// End terminates the service as its client. It returns the remaining time of the running epoch, which is still served
// and paid.
func (c *ServiceContract) End(ctx context.Context) (time.Duration, error) {
	p, s, err := c.open(ctx)
	if err != nil {
		return 0, err
	}
	if s.Client != p.account.Number {
		return 0, fmt.Errorf(`only the client, account %d, can end this service; providers and voters use `+
			`"portal service leave"`, s.Client)
	}
	if !s.Notice && s.State != "ended" && s.Epoch < s.Epochs {
		err = c.giveNotice(ctx, p, &s)
	}
	return p.remainingEpochTime(&s), err
}

// Leave withdraws the account from the service, as a provider or as a voter. It returns how long the account must still
// serve as the active provider.
func (c *ServiceContract) Leave(ctx context.Context) (time.Duration, error) {
	p, s, err := c.open(ctx)
	if err != nil {
		return 0, err
	}
	o, err := p.fetchOffer(ctx, &s, p.account.Number)
	switch {
	case err != nil:
	case s.Client == p.account.Number:
		err = errors.New(`this account is the service's client: use "portal service end"`)
	case o.State != "" && o.State != "leaving" && !o.Notice:
		err = c.giveNotice(ctx, p, &s)
	case s.isEnrolled(p.account.Number):
		_, err = p.account.Send(ctx, &market.VoterLeave{Service: c.Service})
	case !s.isOnRoster(p.account.Number) && o.State == "":
		err = fmt.Errorf("account %d has neither an offer nor a seat in this service", p.account.Number)
	}
	if s.Active != p.account.Number {
		return 0, err
	}
	return p.remainingEpochTime(&s), err
}

// giveNotice sends a termination notice for the service, and then rereads the service.
func (c *ServiceContract) giveNotice(ctx context.Context, p *party, s *service) error {
	if err := requireHiringRules(ctx, p.client, "a notice"); err != nil {
		return err
	}
	if _, err := p.account.Send(ctx, &market.ServiceNotice{Service: c.Service}); err != nil {
		return err
	}
	return getWithRetry(ctx, p.client, c.apiPath(), s)
}

func (p *party) remainingEpochTime(s *service) time.Duration {
	if s.State != "active" {
		return 0
	}
	return time.Duration(span{p.ledgerTimeNow(), s.NextEdge}.length()) * time.Millisecond
}
