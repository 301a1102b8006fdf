// SPDX-License-Identifier: Apache-2.0

package cost

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// wireBytes returns the bytes that PBFT sends per request, assuming requests of 200 B, replies of 100 B, headers of 120
// B and a MAC of 16 B per replica.
func wireBytes(n, batch int64) int64 {
	const s, r, h = 200, 100, 120
	v := 16 * n
	all := s*batch + (n-1)*(h+v+batch*s) + (n-1)*(n-1)*(h+v) + n*(n-1)*(h+v) + n*r*batch
	return int64(math.RoundToEven(float64(all) / float64(batch)))
}

func TestWireBytes(t *testing.T) {
	for n, want := range map[int64][4]int64{
		4: {5616, 1476, 1269, 1217}, 7: {21588, 3318, 2404, 2176}, 10: {53400, 6150, 3788, 3197},
		13: {106236, 10296, 5499, 4300}, 16: {185280, 16080, 7620, 5505},
	} {
		for i, b := range []int64{1, 16, 64, 256} {
			require.Equal(t, want[i], wireBytes(n, b), "n=%d, batches of %d", n, b)
		}
	}
}

// Examples worked out by hand, in US dollars for a million transactions: energy, storage, network,
// hosts and sum. Power is constant in them.
func TestExamples(t *testing.T) {
	monthlyPrice := func(usd int64) Milli { return usd * 1000 / 36 } // a purchase, amortised over three years
	for _, c := range []struct {
		name               string
		replicas           int
		host               Host
		rate, batch        int64
		gb                 Milli
		node, energy, net  string
		store, total, each string
	}{
		{"four Pi 4 on a LAN", 4, Host{Month: monthlyPrice(75), Idle: 5400, Load: 5400}, 500, 64, 0, "0.006", "0.002", "0.000", "1.15", "1.16", "0.043"},
		{"seven gateways on fibre", 7, Host{Month: monthlyPrice(250), Idle: 15000, Load: 15000}, 2000, 64, 10, "0.009", "0.003", "0.024", "2.02", "2.05", "0.053"},
		{"four cloud regions", 4, Host{Month: 59_568}, 2000, 256, 20, "0.045", "0.000", "0.024", "1.15", "1.22", "0.000"},
		{"four Pi 5 on 5G", 4, Host{Month: monthlyPrice(110), Idle: 8000, Load: 8000}, 200, 64, 2000, "0.023", "0.009", "2.538", "1.15", "3.72", "0.160"},
		{"four Pi 5 on IoT SIMs", 4, Host{Month: monthlyPrice(110), Idle: 8000, Load: 8000}, 5, 16, 500_000, "0.930", "0.356", "738.000", "1.15", "740.44", "6.400"},
	} {
		const hour = 3600
		u := &Use{Wall: hour * time.Second, Confirmed: c.rate * hour, Copies: c.replicas, Kept: 300 * c.rate * hour}
		for range c.replicas {
			u.Hosts = append(u.Hosts, Used{Host: c.host, CPU: time.Minute})
		}
		// each byte counts at both ends of its path
		u.Traffic = []Traffic{{2 * wireBytes(int64(c.replicas), c.batch) * u.Confirmed, c.gb}}
		b, ok := Of(u, Defaults())
		require.True(t, ok)
		usd := func(v int64, digits int) string { // formats millionths, rounding halves up
			unit := int64(math.Pow10(6 - digits))
			return fmt.Sprintf("%.*f", digits, float64((v+unit/2)/unit*unit)/1e6)
		}
		require.Equal(t, []string{c.node, c.energy, c.net, c.store, c.total},
			[]string{usd(b.Hosts, 3), usd(b.Energy, 3), usd(b.Network, 3), usd(b.Storage, 2), usd(b.Total(), 2)}, c.name)
		require.Equal(t, c.each, usd(b.Microjoules, 3), c.name)
		require.Equal(t, c.host.Load > 0, b.Metered)
	}
}

// Each busy core adds to the energy of an idle host.
func TestWorkTakesEnergy(t *testing.T) {
	host := Host{Idle: 2200, Load: 5400, Cores: 4}
	for cpu, want := range map[time.Duration]int64{0: 2_200_000, time.Second: 3_000_000, 4 * time.Second: 5_400_000} {
		b, ok := Of(&Use{Wall: time.Second, Confirmed: 1, Hosts: []Used{{host, cpu}}}, Defaults())
		require.True(t, ok)
		require.Equal(t, want, b.Microjoules)
		require.Positive(t, b.Energy)
		rented := host
		rented.Included = true
		b, _ = Of(&Use{Wall: time.Second, Confirmed: 1, Hosts: []Used{{rented, cpu}}}, Defaults())
		require.Equal(t, want, b.Microjoules)
		require.Zero(t, b.Energy, "the host's price includes energy")
	}
	_, ok := Of(&Use{Wall: time.Second}, Defaults())
	require.False(t, ok, "nothing was confirmed")
}
