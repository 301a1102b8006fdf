// SPDX-License-Identifier: Apache-2.0

package ladder

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// host is a fake LoadEnv with a settable time.
type host struct {
	protocols.LoadEnv
	now protocols.Time
}

func (h *host) Now() protocols.Time          { return h.now }
func (h *host) Clock() protocols.Time        { return h.now }
func (h *host) Scheme() protocols.AppScheme  { return auth.ModelledApp(1) }
func (*host) Stream(string) (uint64, uint64) { return 1, 2 }

func config() Config {
	return Config{Rung: Skewed, Keys: 20, Theta: 990, Users: 8, Turn: 100 * time.Millisecond, Chain: 7, N: 4, F: 1}
}

// collectAccessedKeys runs all users for a while and returns the keys that each user accessed.
func collectAccessedKeys(t *testing.T, c Config) [][]string {
	h := &host{now: 1}
	w, err := New(c, h.Scheme())
	require.NoError(t, err)
	app := w.Application()
	verify := func(x protocols.SigCheck) bool { return h.Scheme().Verify(x.Key, x.Message, x.Signature) }
	first, second := w.NewGenerator(h, 0, 5), w.NewGenerator(h, 5, 3)
	out := make([][]string, c.Users)
	for range 300 {
		for u := range c.Users {
			h.now += protocols.Time(time.Millisecond)
			g, user := first, u
			if u >= 5 {
				g, user = second, u-5
			}
			class, op, ok := g.Next(user, h.now)
			if !ok {
				continue
			}
			_, p, err := market.DecodeTx(op)
			require.NoError(t, err)
			require.Equal(t, Classes()[class], p.Type().String())
			switch p := p.(type) {
			case *market.Transfer:
				out[u] = append(out[u], string(rune(p.To)))
			case *market.BidOpen:
				out[u] = append(out[u], string(p.Auction[:]))
			}
			result := app.Apply(op, verify)
			require.Equal(t, protocols.Done, g.Result(user, h.now, op, result), "%v", market.CodeOf(result))
		}
	}
	require.NoError(t, market.Check(app.(*market.State)))
	return out
}

func TestRungs(t *testing.T) {
	for _, bids := range []bool{false, true} {
		c := config()
		c.Bids = bids
		distinct := func(lists ...[]string) int {
			all := map[string]bool{}
			for _, l := range lists {
				for _, k := range l {
					all[k] = true
				}
			}
			return len(all)
		}
		require.Greater(t, distinct(collectAccessedKeys(t, c)...), 15)
		c.Rung = Single
		require.Equal(t, 1, distinct(collectAccessedKeys(t, c)...))
		c.Rung = Disjoint
		own := collectAccessedKeys(t, c)
		require.Equal(t, 8, distinct(own...))
		for _, l := range own {
			require.Equal(t, 1, distinct(l))
		}
		c.Rung = Token
		for u, l := range collectAccessedKeys(t, c) {
			require.NotEmpty(t, l, "user %d has its turn", u)
		}
	}
}

// With the contention level Token, users take turns. A user stops sending early, so that its last reply arrives within
// its turn.
func TestTurns(t *testing.T) {
	c := config()
	c.Rung = Token
	h := &host{}
	w, err := New(c, h.Scheme())
	require.NoError(t, err)
	g := w.NewGenerator(h, 0, 8)
	sendersAt := func(at time.Duration) (users []int) {
		h.now = protocols.Time(at)
		for u := range 8 {
			if _, _, ok := g.Next(u, h.now); ok {
				users = append(users, u)
			}
		}
		return users
	}
	require.Equal(t, []int{0}, sendersAt(0))
	require.Empty(t, sendersAt(60*time.Millisecond), "the latency has not been measured yet")
	g.sentAt[0] = 0
	h.now = protocols.Time(2 * time.Millisecond)
	for range 40 {
		g.Result(0, h.now, nil, []byte{0, 0})
	}
	require.Equal(t, []int{0}, sendersAt(90*time.Millisecond))
	require.Empty(t, sendersAt(98*time.Millisecond))
	require.Equal(t, []int{1}, sendersAt(100*time.Millisecond))
	require.Equal(t, []int{7}, sendersAt(700*time.Millisecond))
	require.Equal(t, []int{0}, sendersAt(800*time.Millisecond))
}

func TestConfigurationIsChecked(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"0 keys; allowed is 1":     func(c *Config) { c.Keys = 0 },
		"0 users; allowed is 1":    func(c *Config) { c.Users = 0 },
		"7 keys for 8 users":       func(c *Config) { c.Rung, c.Keys = Disjoint, 7 },
		"turns of 1ns; allowed is": func(c *Config) { c.Turn = 1 },
	} {
		c := config()
		change(&c)
		_, err := New(c, auth.ModelledApp(1))
		require.ErrorContains(t, err, want)
	}
}

// Two processes run the workload twice on the same ledger. Before the second run, they query their nonces.
func TestLoadResumesOnUsedLedger(t *testing.T) {
	c, h := config(), &host{now: 1}
	verify := func(x protocols.SigCheck) bool { return h.Scheme().Verify(x.Key, x.Message, x.Signature) }
	var app protocols.Application
	for round := range 2 {
		w, err := New(c, h.Scheme())
		require.NoError(t, err)
		if round == 0 {
			app = w.Application()
		}
		for _, users := range [][2]int{{0, 5}, {5, 3}} {
			if round > 0 {
				for _, q := range w.Questions(users[0], users[1]) {
					require.NoError(t, q.Answer(app.Apply(q.Op, verify)))
				}
			}
			g := w.NewGenerator(h, users[0], users[1])
			for i := range 20 {
				user := i % users[1]
				_, op, ok := g.Next(user, h.now)
				require.True(t, ok)
				result := app.Apply(op, verify)
				require.Equal(t, protocols.Done, g.Result(user, h.now, op, result), "round %d: %v", round, market.CodeOf(result))
			}
		}
	}
}
