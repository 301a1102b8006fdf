// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// FirstDialer is the base of the Dialers' node ids in the hub's simulation: site i has the id FirstDialer + i.
const FirstDialer = protocols.FirstClient + 3<<20

// The sizes of the HTTP headers of a real relay's exchange, in bytes.
const relayRequestHeaderBytes, relayResponseHeaderBytes = 86, 117

// Message is an encoded relay.Request or relay.Response.
type Message struct {
	IsResponse            bool
	SitePortal, HubPortal int
	Body                  []byte

	// number matches a response to its request. Modulo the number of portals at the site, it equals SitePortal.
	number uint64
}

// Uplink passes messages between the portals in a site's simulation and the site's Dialer in the hub's simulation. The
// hub's simulation models the network between site and hub.
type Uplink struct {
	hub protocols.Group

	// Used by the site's simulation.
	exchangeCount  uint64
	postedRequests []Message
	responses      [][]Message // by portal

	// Used by the hub's simulation.
	requests, receivedResponses []Message
}

// NewUplink connects a site's portals to those of the hub.
func NewUplink(sitePortals int, hub protocols.Group) *Uplink {
	return &Uplink{hub: hub, responses: make([][]Message, sitePortals)}
}

func (u *Uplink) post(sitePortal, hubPortal int, body []byte) (number uint64) {
	u.exchangeCount++
	number = u.exchangeCount*uint64(len(u.responses)) + uint64(sitePortal)
	u.postedRequests = append(u.postedRequests,
		Message{SitePortal: sitePortal, HubPortal: hubPortal, Body: body, number: number})
	return number
}

func (u *Uplink) takeResponses(sitePortal int) (responses []Message) {
	responses, u.responses[sitePortal] = u.responses[sitePortal], nil
	return responses
}

// Swap moves the last step's messages between the two simulations, which must both be paused. The callback is called
// for each message. It returns false to drop the message, and may replace the message's body.
func (u *Uplink) Swap(keep func(*Message) bool) {
	for _, m := range slices.Concat(u.postedRequests, u.receivedResponses) {
		switch {
		case !keep(&m):
		case m.IsResponse:
			u.responses[m.SitePortal] = append(u.responses[m.SitePortal], m)
		default:
			u.requests = append(u.requests, m)
		}
	}
	u.postedRequests, u.receivedResponses = nil, nil
}

// Dialer returns the node that acts as the HTTP client of the site's portals in the hub's simulation.
func (u *Uplink) Dialer(protocols.NodeID) protocols.Client { return &dialer{Uplink: u} }

type dialer struct {
	*Uplink
	env protocols.Env
}

func (*dialer) Invoke(uint64, []byte) {}

func (d *dialer) Start(env protocols.Env, _ protocols.Boot) {
	d.env = env.Sub(gateway.Path)
	d.Timeout(protocols.Timer{})
}

func (d *dialer) Timeout(protocols.Timer) {
	d.env.SetTimer(timeToNextStep(d.env.Now()), timerStep, 0)
	for _, m := range d.requests {
		body := [][]byte{m.Body}
		d.env.Send(d.hub[m.HubPortal], &gateway.Submit{Number: m.number, Op: encodeBody(body, relayRequestHeaderBytes+len(m.Body))})
	}
	d.requests = nil
}

func (d *dialer) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	answer, ok := m.(*gateway.Answer)
	if hub := slices.Index(d.hub, e.From); ok && hub >= 0 {
		d.receivedResponses = append(d.receivedResponses, Message{
			IsResponse: true, SitePortal: int(answer.Number % uint64(len(d.responses))), HubPortal: hub,
			Body: slices.Concat(decodeBody(answer.Result)...), number: answer.Number,
		})
	}
}
