// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"errors"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// pollLeadTime is how long before the end of each [Step] the relays are polled. Their requests are forwarded only when
// the step ends, so a short lead time adds little delay.
const pollLeadTime = 5 * time.Millisecond

var errTimeout = errors.New("the exchange timed out")

// relayLink is a site portal's relay to one portal of the hub.
type relayLink struct {
	*relayer.Relay
	exchangeNumber uint64 // identifies the request in progress; 0 if there is none
	answered       bool
	deadline       protocols.Time
}

// startLinks creates a link to each portal of the hub, and schedules the first poll. The time of that poll varies
// randomly by up to a second, because real sites do not start at the same instant.
func (r *relayService) startLinks() {
	hubs := len(r.Uplink.hub)
	for hub := range hubs {
		r.links = append(r.links, &relayLink{Relay: relayer.New(relayer.Rank(r.ownPortalIndex, len(r.Portals), hub, hubs))})
	}
	steps := time.Duration(5 + r.timerEnv.Rand().IntN(10))
	r.timerEnv.SetTimer(timeToNextStep(r.timerEnv.Now())+steps*Step-pollLeadTime, timerPoll, 0)
}

func (r *relayService) poll() {
	now, source := r.timerEnv.Now(), r.source()
	r.timerEnv.SetTimer(timeToNextStep(now.Add(pollLeadTime)), timerPoll, 0)
	for hub, l := range r.links {
		if now >= l.deadline {
			r.finishExchange(l, l.exchangeNumber, errTimeout)
		}
		if q := l.Poll(now, source); q != nil {
			r.chargeCPU(q.Op)
			l.exchangeNumber, l.answered, l.deadline = r.Uplink.post(r.ownPortalIndex, hub, q.Encode()), false, now.Add(relayer.Timeout)
		}
	}
}

func (r *relayService) readResponses() {
	for _, m := range r.Uplink.takeResponses(r.ownPortalIndex) {
		l := r.links[m.HubPortal]
		if l.exchangeNumber != m.number || l.answered {
			continue
		}
		l.answered, l.deadline = true, r.timerEnv.Now().Add(relayer.Timeout)
		var op []byte
		response, err := relayer.DecodeResponse(m.Body)
		if err == nil {
			r.chargeCPU(response.Op)
			op, err = l.OnResponse(r.source(), response, r.timerEnv.Auth().VerifyApp)
		}
		r.submit(op, func() { r.finishExchange(l, m.number, err) })
	}
}

// finishExchange ends the link's exchange with the given number. It does nothing if that exchange is no longer in
// progress.
func (r *relayService) finishExchange(l *relayLink, number uint64, err error) {
	if number != 0 && number == l.exchangeNumber {
		l.exchangeNumber = 0
		l.Finish(r.timerEnv.Now(), r.source(), err)
	}
}

// serve answers a relay's request at the hub. An empty body stands for an HTTP error.
func (r *relayService) serve(from protocols.NodeID, number uint64, body []byte) {
	respond := func(body []byte, size int) {
		r.portal.env.Send(from, &gateway.Answer{Number: number, Result: encodeBody([][]byte{body}, relayResponseHeaderBytes+size)})
	}
	var admitted *relayer.Admitted
	request, err := relayer.DecodeRequest(body)
	if err == nil {
		r.chargeCPU(request.Op)
		admitted, err = r.source().Admit(request, r.timerEnv.Auth().VerifyApp)
	}
	if err != nil {
		respond(nil, errorDetailsBytes)
		return
	}
	r.submit(admitted.Op, func() {
		response := r.source().Answer(admitted)
		r.chargeCPU(response.Op)
		body := response.Encode()
		respond(body, len(body))
	})
}
