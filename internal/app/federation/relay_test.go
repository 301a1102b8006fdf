// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// uplink runs relays between a site and its hub in virtual time.
type uplink struct {
	hub, site *ledger
	now       protocols.Time
	relays    []*route
}

// route is a relay, together with the size limit and the counters of its simulated connection.
type route struct {
	*relayer.Relay
	maxBytes              int // larger exchanges time out
	exchanges, operations int
}

var errTimeout = errors.New("timeout")

func newUplink(t *testing.T, relays int) *uplink {
	u := new(uplink)
	u.hub, u.site, _ = newFederation(t, federation.MaxWindow)
	for rank := range relays {
		u.relays = append(u.relays, &route{Relay: relayer.New(rank), maxBytes: relayer.MaxMessage})
	}
	return u
}

// run advances virtual time and polls all relays. It calls eachSecond, unless that is nil, at the start of every
// second.
func (u *uplink) run(seconds int, eachSecond func()) {
	for range seconds {
		if eachSecond != nil {
			eachSecond()
		}
		for range time.Second / relayer.PollInterval {
			for _, r := range u.relays {
				if q := r.Poll(u.now, u.site.source()); q != nil {
					err := u.exchange(r, q.Encode())
					r.Finish(u.now, u.site.source(), err)
				}
			}
			u.now = u.now.Add(relayer.PollInterval)
		}
	}
}

func (u *uplink) exchange(r *route, body []byte) error {
	t := u.hub.t
	submit := func(l *ledger, op []byte) {
		if op != nil {
			require.Equal(t, market.OK, market.CodeOf(l.Apply(op, l.verify)))
			r.operations++
		}
	}
	if r.exchanges++; len(body) > r.maxBytes {
		return errTimeout
	}
	q, err := relayer.DecodeRequest(body)
	require.NoError(t, err)
	admitted, err := u.hub.source().Admit(q, u.hub.verify)
	require.NoError(t, err)
	submit(u.hub, admitted.Op)
	if body = u.hub.source().Answer(admitted).Encode(); len(body) > r.maxBytes {
		return errTimeout
	}
	response, err := relayer.DecodeResponse(body)
	require.NoError(t, err)
	op, err := r.OnResponse(u.site.source(), response, u.site.verify)
	submit(u.site, op)
	return err
}

// undeliveredPackets counts the packets, in both directions, that have been sent but not yet accepted.
func (u *uplink) undeliveredPackets() int {
	h, s := u.hub.peerRow(u.site), u.site.peerRow(u.hub)
	return int(h.Out.Count - s.In.Count + s.Out.Count - h.In.Count)
}

func TestRelayGathersPacketsAndDelaysAcknowledgements(t *testing.T) {
	u := newUplink(t, 1)
	r := u.relays[0]
	u.run(40, nil)
	require.Equal(t, 10, r.exchanges)
	require.Zero(t, r.operations)

	u.run(30, func() { u.site.pay(u.hub, 5) })
	require.Zero(t, u.undeliveredPackets())
	require.Equal(t, 30+3, r.operations)
	u.run(15, nil)
	require.Zero(t, u.site.account(user).Open)
}

func TestRelayClearsABacklog(t *testing.T) {
	for name, c := range map[string]struct{ maxBytes, seconds int }{
		"without pauses":   {relayer.MaxMessage, 6},
		"on a thin uplink": {5000, 300},
	} {
		u := newUplink(t, 1)
		u.relays[0].maxBytes = 0
		u.run(100, func() {
			u.site.pay(u.hub, 20)
			u.hub.pay(u.site, 20)
		})
		u.site.cluster.Reconfigure()
		u.hub.cluster.Reconfigure()
		u.relays[0].maxBytes = c.maxBytes
		u.run(c.seconds, nil)
		require.Zero(t, u.undeliveredPackets(), name)
	}
}

func TestStandbyRelaysOnlyWhileNeeded(t *testing.T) {
	for name, pay := range map[string]func(u *uplink){
		"outgoing": func(u *uplink) { u.site.pay(u.hub, 1) },
		"incoming": func(u *uplink) { u.hub.pay(u.site, 1) },
	} {
		u := newUplink(t, 3)
		first, second, load := u.relays[0], u.relays[1], func() { pay(u) }
		u.run(100, load)
		require.Zero(t, second.operations, name)

		first.maxBytes = 0
		u.run(22, load)
		require.LessOrEqual(t, u.undeliveredPackets(), 1, name)

		first.maxBytes = relayer.MaxMessage
		u.run(20, load)
		require.False(t, second.Active(), name)
		require.Zero(t, u.relays[2].operations, name)
	}
}

func TestSlowRelayerCannotKeepAStandbyPassive(t *testing.T) {
	u := newUplink(t, 2)
	u.relays[0].maxBytes = 0
	u.run(200, func() {
		u.site.pay(u.hub, 10)
		u.hub.applyRelayed(u.site.nextOperation(u.hub, 1))
		require.LessOrEqual(t, u.undeliveredPackets(), 10*21)
	})
}

func TestRanksAreDistinct(t *testing.T) {
	require.Equal(t, 1, relayer.Rank(1, 2, 1, 2))
	ranks := make(map[int]bool)
	for i := range 6 {
		ranks[relayer.Rank(i/2, 3, i%2, 2)] = true
	}
	require.Equal(t, map[int]bool{0: true, 1: true, 2: true, 3: true, 4: true, 5: true}, ranks)
}

func TestFalseProgressDoesNotSpeedUpUploads(t *testing.T) {
	const seconds = 20
	_, site, other := newFederation(t, federation.MaxWindow)
	site.pay(other, 2*federation.MaxPackets)
	r, source := relayer.New(0), site.source()
	var response relayer.Response
	for now := protocols.Time(0); now < protocols.Time(seconds*time.Second); now = now.Add(relayer.PollInterval) {
		if r.Poll(now, source) != nil {
			response.Received.Packets++
			_, err := r.OnResponse(source, &response, site.verify)
			r.Finish(now, source, err)
		}
	}
	require.LessOrEqual(t, int(response.Received.Packets), seconds+2)
}

func TestPortalDropsThePacketsThatWereTaken(t *testing.T) {
	hub, site, _ := newFederation(t, 8)
	site.pay(hub, 5)
	for limit := 1; limit <= 5; limit++ {
		op := site.source().Next(hub.Chain(), relayer.Cursor{}, limit, false)
		query := relayer.Query{Peer: site.Chain(), Chain: hub.Chain()}
		admitted, err := hub.source().Admit(&relayer.Request{Query: query, Op: op}, hub.verify)
		require.NoError(t, err)
		require.Len(t, decodeDelivery(t, admitted.Op).Packets, 1)
		require.Equal(t, market.OK, hub.applyRelayed(admitted.Op))
	}
}

// No payment is waiting, so only the epoch shows that the first relay has failed. Until the UPDATE arrives, retired
// keys can sign for the ledger.
func TestStandbyCarriesAWithheldUpdate(t *testing.T) {
	for _, atHub := range []bool{false, true} {
		u := newUplink(t, 2)
		u.run(15, nil)
		from, to := u.site, u.hub
		if atHub {
			from, to = to, from
		}
		u.relays[0].maxBytes = 0
		from.cluster.Reconfigure()
		u.run(25, nil)
		require.EqualValues(t, 1, to.peerRow(from).Epoch, "reconfiguration at the hub: %t", atHub)
	}
}

func TestRelayPollsOnlyWhileItHasWork(t *testing.T) {
	const later = protocols.Time(time.Hour)
	u := newUplink(t, 1)
	require.Nil(t, relayer.New(0).Poll(0, u.hub.source()), "a hub has no uplink")

	r := relayer.New(0)
	require.NotNil(t, r.Poll(0, u.site.source()))
	require.Nil(t, r.Poll(later, u.site.source()), "an exchange is in progress")
	_, err := r.OnResponse(u.site.source(), &relayer.Response{Op: []byte("junk")}, u.site.verify)
	require.ErrorIs(t, err, federation.ErrMalformed)

	u.site.mustSubmit(admin, &market.PeerFreeze{Peer: u.hub.Chain()})
	u.run(10, nil)
	before := u.relays[0].exchanges
	u.run(600, nil)
	require.Equal(t, 10, u.relays[0].exchanges-before, "both sides are frozen")
}

func TestRelayDeliversTheLastPacketsAfterAFalseReportOfAFreeze(t *testing.T) {
	u := newUplink(t, 1)
	r := u.relays[0]
	u.site.pay(u.hub, 5)
	u.site.mustSubmit(admin, &market.PeerFreeze{Peer: u.hub.Chain()})

	require.NotNil(t, r.Poll(0, u.site.source()))
	falseReport := new(relayer.Response)
	falseReport.Received.Frozen = true
	_, err := r.OnResponse(u.site.source(), falseReport, u.site.verify)
	require.NoError(t, err)
	r.Finish(0, u.site.source(), nil)

	u.run(70, nil)
	require.Zero(t, u.undeliveredPackets())
}

// exchangeWithoutProgress runs one exchange at the given time, in which the hub reports no progress. It returns nil if no exchange
// is due.
func exchangeWithoutProgress(t *testing.T, r *relayer.Relay, now protocols.Time, site *ledger) *relayer.Request {
	q := r.Poll(now, site.source())
	if q != nil {
		_, err := r.OnResponse(site.source(), new(relayer.Response), site.verify)
		require.NoError(t, err)
		r.Finish(now, site.source(), nil)
	}
	return q
}

func TestRelayUploadsNewDataWithoutAPause(t *testing.T) {
	for name, prepare := range map[string]func(hub, site *ledger){
		"links":   func(_, site *ledger) { site.cluster.Reconfigure() },
		"packets": func(hub, site *ledger) { site.pay(hub, federation.MaxPackets+1) },
	} {
		hub, site, _ := newFederation(t, federation.MaxWindow)
		prepare(hub, site)
		r := relayer.New(0)
		require.Empty(t, exchangeWithoutProgress(t, r, 0, site).Op, name)
		require.NotEmpty(t, exchangeWithoutProgress(t, r, 0, site).Op, name)
		require.NotNil(t, exchangeWithoutProgress(t, r, 0, site), "%s: more may follow", name)
		require.Nil(t, exchangeWithoutProgress(t, r, 0, site), "%s: the hub has asked for the same data again", name)
	}
}

func TestRelayShrinksDeliveriesAfterAFailure(t *testing.T) {
	_, site, _ := newFederation(t, 8)
	r, now := relayer.New(0), protocols.Time(0)
	for _, limit := range []uint16{512, 128, 32, 16, 16} {
		exchangeWithoutProgress(t, r, now, site) // reconnects
		now = now.Add(time.Minute)
		require.Equal(t, limit, r.Poll(now, site.source()).Limit)
		r.Finish(now, site.source(), errTimeout)
		now = now.Add(time.Minute)
	}
}

// The delay of acknowledgements counts from the last exchange that left none pending.
func TestIdleRelayForcesNoAcknowledgements(t *testing.T) {
	_, site, _ := newFederation(t, 8)
	r := relayer.New(0)
	for i := range 10 {
		require.False(t, exchangeWithoutProgress(t, r, protocols.Time(i)*protocols.Time(4*time.Second), site).Acks)
	}
}
