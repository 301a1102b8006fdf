// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func (s *deviceFixture) certify(maker, device uint64) (*DeviceCertificate, error) {
	m := Maker{User{s.url, seedOf(maker)}}
	return m.Certify(s.Context(), "01000000000000000000000000000000", auth.RealApp().Public(seedOf(device)))
}

func TestRegistrationWithCertificate(t *testing.T) {
	_, err := newDeviceFixture(t, 4).certify(4, 99)
	require.ErrorContains(t, err, "rules version 5")
	s := newDeviceFixture(t, 5)
	for maker, want := range map[uint64]string{5: "lacks the role maker", 3: "not signed by"} {
		_, err = s.certify(maker, 99)
		require.ErrorContains(t, err, want)
	}
	other, err := s.certify(4, 98)
	require.NoError(t, err)
	good, err := s.certify(4, 99)
	require.NoError(t, err)
	before := s.Ledger.Applied()
	for want, d := range map[string]Device{
		"is for device":         {Certificate: other},
		"not a valid attribute": {Certificate: good, Attributes: "colour=1"},
		"NAME=VALUE":            {Certificate: good, Attributes: "1"},
		"contradicts":           {Certificate: good, Hour: 1, StopHourly: true},
	} {
		require.ErrorContains(t, s.syncDevice(5, d), want)
	}
	require.Equal(t, before, s.Ledger.Applied())

	require.NoError(t, s.syncDevice(5, Device{Certificate: good, Attributes: "3=30,1=10", Hour: 7}))
	require.NoError(t, s.syncDevice(5, Device{Title: "Moved", Attributes: "1=,2=20", Lat: -1, Lon: 2, StopHourly: true}))
	d, live := s.records()
	require.Equal(t, []market.Attr{{Key: 2, Value: 20}, {Key: 3, Value: 30}}, d.Attrs)
	require.EqualValues(t, -1, d.Lat)
	require.Equal(t, market.NotForSale, live.UnitPrice)
	require.NoError(t, s.syncDevice(5, Device{Hour: 7}))
	_, live = s.records()
	require.EqualValues(t, 7, live.UnitPrice)
}

func TestCertifyExplainsMissingModel(t *testing.T) {
	s := newDeviceFixture(t, 5)
	m := Maker{User{s.url, seedOf(4)}}
	_, err := m.Certify(s.Context(), "P10", auth.RealApp().Public(seedOf(99)))
	require.ErrorContains(t, err, `no model "P10"`)
	_, err = soleModelOf(s.Context(), client.New(s.url), 5)
	require.ErrorContains(t, err, "add one with portal maker model")
}
