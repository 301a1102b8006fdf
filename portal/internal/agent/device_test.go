// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// deviceFixture is a portal over an in-process ledger. Accounts 1 to 4 have all roles, and account 5 has none.
type deviceFixture struct {
	*testing.T
	*portaltest.Cluster
	url    string
	broker api.Broker
	device market.ID
	log    logBuffer
}

const plugSource = "mqtt://source.invalid/t" // never dialled

func newDeviceFixture(t *testing.T, rules uint8, params ...market.GenesisParam) *deviceFixture {
	scheme := auth.RealApp()
	g := &market.Genesis{
		Chain: 7, Rules: rules, F: 1, Replicas: []uint64{11, 12, 13, 14}, Params: params,
		Models: []market.GenesisModel{{ID: market.ID{1}, Model: market.Model{OEM: 4}}},
	}
	for _, n := range []uint64{1, 2, 3, 4, 5, 11, 12, 13, 14} {
		a := market.GenesisAccount{ID: n, Key: scheme.Public(seedOf(n)), Balance: 3000, Org: uint32(n)}
		if n < 5 {
			a.Roles = market.OEM | market.Gateway | market.Auditor | market.Provider
		}
		g.Accounts = append(g.Accounts, a)
	}
	s := &deviceFixture{T: t, Cluster: portaltest.New(t, g, scheme), device: market.DeviceID(scheme.Public(seedOf(99)))}
	s.broker.Address = "mqtt://first.invalid:1883"
	h, err := api.New(s.Ledger, s.Cluster, api.Options{
		Log: loggerOrDiscard(nil), Reads: 1e6, Writes: 1e6, Broker: &s.broker, Things: t.TempDir(),
		Origin: func() time.Time { return time.Unix(3600, 0) },
	})
	require.NoError(t, err)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *deviceFixture) syncDevice(owner uint64, d Device) error {
	maker, key := seedOf(4), seedOf(owner)
	d.Key, d.Maker, d.Owner, d.Logger = seedOf(99), &maker, &key, s.log.logger()
	p := &deviceRunner{Device: &d, brokerClient: brokerClient{client: client.New(s.url), log: d.Logger, device: s.device}}
	return p.syncToLedger(s.Context())
}

func (s *deviceFixture) records() (d market.Device, t market.Topic) {
	s.Ledger.View(func(v *ledger.View) {
		d, _ = v.Device(s.device)
		t, _ = v.Topic(feed.ID(7, s.device, feed.Live))
	})
	return d, t
}

func (s *deviceFixture) send(p market.Payload, cosigners ...market.Signer) {
	a, err := client.New(s.url).Account(s.Context(), seedOf(1))
	require.NoError(s, err)
	_, err = a.Send(s.Context(), p, cosigners...)
	require.NoError(s, err)
}

func (s *deviceFixture) sellDevice() {
	d, _ := s.records()
	s.send(&market.OwnershipTransfer{Device: s.device, PrevLink: d.Head, To: 5},
		market.Signer{Role: market.RoleCounterparty, Account: 5, Seed: seedOf(5)})
}

func TestDeviceKeepsTermsAndRepricesAfterASale(t *testing.T) {
	s, gateway := newDeviceFixture(t, 5), uint64(2)
	require.NoError(t, s.syncDevice(1, Device{Hour: 500, Least: 500}))
	require.True(t, s.log.has("from 500 tokens for 30 days") && s.log.has("worth 360000 tokens"))
	s.send(&market.DeviceCheckIn{Device: s.device, MinPrice: 500, HourPrice: 7})
	require.NoError(t, s.syncDevice(1, Device{Term: time.Hour, Window: time.Second, Gateway: &gateway}))
	sent := s.Sent()
	require.NoError(t, s.syncDevice(1, Device{Hour: 500, Least: 600}))
	require.Equal(t, sent+1, s.Sent())
	d, _ := s.records()
	require.Equal(t, []uint64{600, 7, msPerHour, 1000, 2}, []uint64{d.MinPrice, d.HourPrice, d.Term, d.WindowMS, d.Gateway})
	s.sellDevice()
	for _, price := range []uint64{0, 500} {
		require.NoError(t, s.syncDevice(5, Device{Hour: price}))
		_, live := s.records()
		require.Equal(t, price == 0, live.Suspended != 0)
	}
	require.True(t, s.log.has("suspended"))
}

func TestDeviceRejectsSettingsBeforeSending(t *testing.T) {
	s, old, roleless := newDeviceFixture(t, 5), newDeviceFixture(t, 4), uint64(5)
	for want, d := range map[string]Device{
		"need --min-price":       {Term: time.Hour},
		"at least 1ms":           {Least: 1, Term: -time.Hour},
		"prevent all auctions":   {Least: 1, Window: 1000 * time.Hour},
		"lacks the role gateway": {Gateway: &roleless},
		"not a valid MQTT topic": {From: "tele/plug"},
	} {
		require.ErrorContains(t, s.syncDevice(1, d), want)
	}
	require.ErrorContains(t, old.syncDevice(1, Device{Least: 1, Window: time.Hour}), "rules version 5")
	require.Zero(t, s.Sent()+old.Sent())
}

func TestDeviceUpdatesItsDescription(t *testing.T) {
	s := newDeviceFixture(t, 5)
	c := client.New(s.url)
	rerun := func(d Device) []byte {
		require.NoError(t, s.syncDevice(1, d))
		record, _ := s.records()
		td, err := c.Thing(t.Context(), record.TDHash)
		require.NoError(t, err)
		return td
	}
	rerun(Device{Title: "Cellar", Quantity: "Temperature", Unit: "Cel"})
	s.broker.Address = "mqtt://second.invalid:1883"
	td := rerun(Device{From: plugSource})
	require.Equal(t, label{"Cellar", "Temperature", "Cel", sourceRelayed}, parseLabel(td))
	require.Contains(t, string(td), fmt.Sprintf(`"forms":[{"href":"%s/%x/sensor/1m","mqv:retain":true,`+
		`"op":["readproperty","observeproperty","unobserveproperty"],"security":["free"]}`, s.broker.Address, s.device))

	released, err := describe(7, s.device, label{title: "Old"}, brokerInfo{address: s.broker.Address})
	require.NoError(t, err)
	edited := `{"description":"hand-written",` + string(released[1:])
	for stored, source := range map[string]string{string(released): sourceSimulated, edited: ""} {
		h, err := c.PutThing(t.Context(), []byte(stored), market.ID{})
		require.NoError(t, err)
		s.send(&market.DeviceDescribe{Device: s.device, TDHash: h})
		require.Equal(t, label{"Old", "Power", "W", source}, parseLabel(rerun(Device{})))
	}
}
