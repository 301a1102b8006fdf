// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// epochsOnCard is the number of verdicts on a service's card.
const epochsOnCard = 16

var mechanismNames = map[market.Mechanism]string{
	market.Uptime: "continuous audit", market.Sampling: "sampling", market.Voting: "voting",
	market.TEE: "attestation (simulated)",
}

// statusBadge is a badge's text and CSS class.
type statusBadge struct{ Text, Tone string }

// serviceCard summarises a service.
type serviceCard struct {
	market.Service
	serviceSubject
	ID            market.ID
	Title, Method string
	Status        statusBadge
	Requirements  []string
	Length        period
	// Running is set while the service has epochs to come.
	Running bool
	History []epochRow
	// Source is the device that is named in the service's record. If the record names none, Source is the device in the
	// active provider's offer.
	Source *titledDevice
	// Owner is the owner of the device that is named in the service's record, or 0 if the record names none. Sensor is
	// true if the service requests that device's live readings.
	Owner  uint64
	Sensor bool
	// Enrolments counts the voters that have not left.
	Enrolments int
}

// formatBasisPoints formats a value in units of 1/10,000 as a percentage.
func formatBasisPoints(bps uint64) string {
	return strconv.FormatFloat(float64(bps)/100, 'f', -1, 64) + "\u00a0%"
}

func (s *server) serviceCard(v *ledger.View, id market.ID, epochs int) serviceCard {
	x, _ := v.Service(id)
	c := serviceCard{
		Service: x, serviceSubject: s.serviceSubjects.find(v, &x), ID: id, Title: "Service " + shortID(id),
		Method: mechanismNames[x.Mechanism], Length: periodOf(uint64(x.EpochMS)), History: epochRows(v, id, &x, epochs),
		Running: x.State != market.ServiceEnded && x.Epoch < x.Epochs,
	}
	if c.Known {
		c.Title = s.titledDevice(v, c.Subject).Title
	}
	if x.Hire {
		c.Title = "Sensor for " + s.namedAccount(x.Client).Name
		if c.Lines != 0 {
			c.Title = fmt.Sprintf("%dp camera for %s", c.Lines, s.namedAccount(x.Client).Name)
		}
		active, _ := v.Offer(id, x.Active)
		c.Source = s.offeredDevice(v, active.Device)
	}
	if d, ok := v.Device(x.Device); ok {
		c.Owner, c.Source, c.Sensor = d.Owner, s.offeredDevice(v, x.Device), feed.HiresSensor(&x)
		c.Title = c.Source.Title + " for " + s.namedAccount(x.Client).Name
	}
	for _, e := range x.Voters() {
		if e.Until == 0 {
			c.Enrolments++
		}
	}
	switch {
	case x.State == market.ServiceEnded:
		c.Status = statusBadge{"Ended", ""}
	case !c.Running:
		c.Status = statusBadge{"Awaiting the last verdict", "warn"}
	case x.Notice:
		c.Status = statusBadge{"Notice given", "warn"}
	case x.Active == 0 && c.Enrolments < int(x.Quorum):
		c.Status = statusBadge{"Waiting for voters", "warn"}
	case x.Active == 0 && c.Owner != 0:
		c.Status = statusBadge{"Waiting for the owner", "warn"}
		if offer, _ := v.Offer(id, c.Owner); offer.State == market.OfferCandidate {
			c.Status.Text = "Accepted by the owner"
		}
	case x.Active == 0:
		c.Status = statusBadge{"Open for offers", "warn"}
	default:
		c.Status = statusBadge{"Running", "ok"}
	}
	if c.Lines != 0 {
		c.Requirements = append(c.Requirements, fmt.Sprintf("%dp or better", c.Lines))
	}
	if x.DelayMS != 0 {
		c.Requirements = append(c.Requirements, "delay up to "+groupDigits(uint64(x.DelayMS))+"\u00a0ms")
	}
	if x.Mechanism == market.Sampling { // sampling ignores UptimeBps
		c.Requirements = append(c.Requirements, pluralize(int(x.SampleK), "sample", "samples")+" per epoch")
	} else {
		c.Requirements = append(c.Requirements, "uptime "+formatBasisPoints(uint64(x.UptimeBps)))
	}
	if x.IntervalMS != 0 {
		c.Requirements = append(c.Requirements, "interval "+periodOf(x.IntervalMS).String())
	}
	return c
}

// offeredDevice returns an offer's device with its title, or nil if the offer names no device.
func (s *server) offeredDevice(v *ledger.View, device market.ID) *titledDevice {
	if device == (market.ID{}) {
		return nil
	}
	n := s.titledDevice(v, device)
	return &n
}

// Area formats the geographic bounds of the service's District, or returns "anywhere" if it has none.
func (c serviceCard) Area() string {
	b := c.District
	if b == (market.BBox{}) {
		return "anywhere"
	}
	return fmt.Sprintf("%s to %s, %s to %s", formatCoordinate(b.MinLat, "N", "S"), formatCoordinate(b.MaxLat, "N", "S"),
		formatCoordinate(b.MinLon, "E", "W"), formatCoordinate(b.MaxLon, "E", "W"))
}

// serveServices lists all services, or those of one client.
func (s *server) serveServices(w http.ResponseWriter, r *http.Request) {
	body := struct {
		sectorPageContext
		Services       tablePage[serviceCard]
		Resolutions    []uint16
		BadSamples     uint64
		Hiring, Queues bool
		// Demand is the device for which the user wants to post a service, having followed a link on that device's page.
		Demand *serviceOption
	}{sectorPageContext: sectorPageContext{Path: r.URL.Path, query: r.URL.Query()}, Resolutions: feed.Resolutions[:]}
	var missing string
	s.ledger.View(func(v *ledger.View) {
		if missing = s.parseScope(v, &body.sectorPageContext); missing != "" {
			return
		}
		body.BadSamples, body.Hiring = v.Param(market.SampleC), v.Param(market.RulesVersion) >= 6
		body.Queues = v.Param(market.RulesVersion) >= holdCostRulesVersion
		demanded, _ := parseID(r.FormValue("demand"))
		if d, ok := v.Device(demanded); ok && body.Queues && !d.Revoked {
			body.Demand = &serviceOption{Value: fmt.Sprintf("%x", demanded), Label: s.title(&d)}
		}
		body.Services = paginate(&body.sectorPageContext, "page", body.selectIDs(v.Services, v.Posted, nil),
			func(id market.ID) uint64 {
				x, _ := v.Service(id)
				return activeFirstRank(x.State != market.ServiceEnded, x.Opened)
			}, func(id market.ID) serviceCard { return s.serviceCard(v, id, epochsOnCard) })
	})
	if missing != "" {
		s.notFound(w, r, missing)
		return
	}
	body.News = s.recentActivity(func(e *ledger.Event) bool { return isServiceEvent(e) && body.includes(e) })
	s.render(w, r, http.StatusOK, "services", "Verified services", "2s", &body)
}
