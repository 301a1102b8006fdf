// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestDeviceChecksItsEndpoint(t *testing.T) {
	const web = "http://upstream.invalid"
	for want, d := range map[string]Device{
		"need each other":      {Upstream: web},
		"something to sell":    {Listen: ":1"},
		"needs --listen":       {Advertise: "a.invalid:1"},
		"not a valid address":  {Listen: "8443", ReadingPrice: 1},
		"that payers can dial": {Listen: ":1", Advertise: "0.0.0.0:1", ReadingPrice: 1},
		"not a valid upstream": {Upstream: "upstream.invalid:80", Routes: "/=1"},
		"expected PATH=PRICE":  {Upstream: web, Routes: "/"},
	} {
		require.ErrorContains(t, d.Check(), want)
	}
}

func FuzzDirectPromise(f *testing.F) {
	const format = `{"cum": "%d", "signature": "%x"}`
	f.Add(fmt.Sprintf(format, 3, [64]byte{1}))
	f.Fuzz(func(t *testing.T, body string) {
		p, err := decodeDirectPromise(strings.NewReader(body), direct.ID{1})
		if err != nil {
			return
		}
		again, err := decodeDirectPromise(strings.NewReader(fmt.Sprintf(format, p.Cum, p.Sig)), direct.ID{1})
		require.NoError(t, err)
		require.Equal(t, p, again)
	})
}

func TestListingLeavesTheRestOfADescription(t *testing.T) {
	for name, c := range map[string]struct {
		readingPrice uint64
		handWritten  bool
	}{"service": {}, "sensor": {3, false}, "own service": {0, true}, "own sensor": {3, true}} {
		t.Run(name, func(t *testing.T) {
			p := &deviceRunner{
				Device: &Device{Upstream: "set", ReadingPrice: c.readingPrice, Title: "first", Logger: loggerOrDiscard(nil)},
			}
			p.brokerInfo.address = "mqtt://broker.invalid:1883"
			update := func(stored []byte, address string) []byte {
				p.endpoint.listing.Address = address
				td, err := p.desiredDescription(stored)
				require.NoError(t, err)
				require.Equal(t, address, direct.ListingIn(td).Address)
				return td
			}
			original := update(nil, "")
			if c.handWritten {
				original = append([]byte(`{ "note": "a < b", `), original[1:]...)
			}
			require.Equal(t, original, update(original, ""))
			listed := update(original, "a.invalid:1")
			require.Equal(t, listed, update(listed, "a.invalid:1"))
			require.JSONEq(t, string(original), string(update(listed, "")))
			p.Title = "second"
			require.Equal(t, c.handWritten, parseLabel(update(listed, "b.invalid:1")).title == "first")
		})
	}
}

func TestListedDeviceRestartsWithoutATransaction(t *testing.T) {
	t.Parallel()
	s := newDeviceFixture(t, market.MaxRules())
	d := Device{Upstream: "set", Advertise: "a.invalid:1"}
	require.NoError(t, s.syncDevice(1, d))
	sent := s.Sent()
	require.NoError(t, s.syncDevice(1, d))
	require.Equal(t, sent, s.Sent())
	d.Advertise = "b.invalid:1"
	require.NoError(t, s.syncDevice(1, d))
	require.Equal(t, sent+1, s.Sent())
}
