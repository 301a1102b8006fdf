// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// host is a fake Env for a device. The test acts as the gateways.
type host struct {
	protocols.Env
	rand    *rand.Rand
	actions []string
	timers  protocols.TimerID
	now     protocols.Time
}

func (h *host) Sub(string) protocols.Env        { return h }
func (h *host) Path() string                    { return "" }
func (h *host) Now() protocols.Time             { return h.now }
func (h *host) Auth() protocols.Auth            { return hasher{} }
func (h *host) Rand() *rand.Rand                { return h.rand }
func (h *host) CancelTimer(protocols.TimerID)   {}
func (h *host) Complete(c protocols.Completion) { h.logf("done %q", c.Result) }
func (h *host) logf(format string, args ...any) {
	h.actions = append(h.actions, fmt.Sprintf(format, args...))
}

func (h *host) SetTimer(time.Duration, uint32, uint64) protocols.TimerID {
	h.timers++
	return h.timers
}

func (h *host) Send(to protocols.NodeID, m protocols.WireMessage) {
	what := "submit"
	switch m.(type) {
	case *Lookup:
		what = "lookup"
	case *Answer, *Inclusion:
		return // sent by a gateway
	}
	h.logf("%s g%d", what, to-First)
}

// A device with three gateways, of which it prefers g1, handles unresponsive and Byzantine gateways. The event "g1 x"
// is reply x from g1, and "late" is the device's timeout.
func TestDevice(t *testing.T) {
	for _, x := range []struct {
		name          string
		anchored, all bool // all: every reply is cross-checked
		events, want  string
	}{
		{"answered", false, false, "ask; g1 a; ask; g1 b", `submit g1; done "a"; submit g1; done "b"`},
		{"silent gateway", false, false, "ask; late; g2 a; ask", `submit g1; submit g2; done "a"; submit g2`},
		{"slow gateway", false, false, "ask; late; g1 a; g2 a", `submit g1; submit g2; done "a"`},
		{"unsolicited reply", false, false, "ask; g0 a; g1 b", `submit g1; done "b"`},
		{"tampered transaction", false, false, "ask; g1 refused; g2 a; ask", `submit g1; submit g2; done "a"; submit g2`},
		{"confirmed", false, true, "ask; g1 a; g2 a", `submit g1; submit g2; done "a"`},
		{"outvoted", false, true, "ask; g1 lie; g2 a; g0 a; ask; g2 b; g0 b", `submit g1; submit g2; submit g0; done "a"; submit g2; submit g0; done "b"`},
		{"no two agree", false, true, "ask; g1 a; g2 b; g0 c; late; g1 c; g2 c", `submit g1; submit g2; submit g0; submit g1; submit g2; done "c"`},
		{"proof", true, false, "ask; g1 proof", `submit g1; done ""`},
		{"proof of the wrong length", true, false, "ask; g1 bad proof; g2 proof", `submit g1; submit g2; done ""`},
		{"confirmed root", true, true, "ask; g1 proof; g2 root", `submit g1; lookup g2; done ""`},
		{"root not in the ledger", true, true, "ask; g1 proof; g2 unknown; g0 unknown; g2 proof; g0 root", `submit g1; lookup g2; lookup g0; submit g2; lookup g0; done ""`},
		{"denied root", true, true, "ask; g1 proof; g2 unknown; g0 root; ask", `submit g1; lookup g2; lookup g0; done ""; submit g1`},
	} {
		t.Run(x.name, func(t *testing.T) {
			cfg := newTestConfig(t, func(c *Config) {
				if c.Anchored = x.anchored; x.all {
					c.CheckPPM = 1_000_000
				}
			})
			h := &host{rand: rand.New(rand.NewPCG(1, 1))}
			d := NewDevice(cfg, protocols.FirstClient+1)
			d.Start(h, protocols.Boot{})
			var root []byte
			for _, event := range strings.Split(x.events, "; ") {
				from, reply, _ := strings.Cut(event, " ")
				number := d.requestNumber
				answer := &Answer{Number: number, Result: []byte(reply)}
				var m protocols.WireMessage = answer
				switch {
				case event == "ask":
					d.Invoke(1, []byte("reading"))
					continue
				case event == "late":
					d.Timeout(protocols.Timer{ID: h.timers})
					continue
				case reply == "refused", reply == "unknown":
					answer.Status, answer.Result = statusRefused, nil
				case reply == "root":
					answer.Result = root
				case strings.HasSuffix(reply, "proof"):
					leaves := []protocols.Digest{{1}, hashLeaf(hasher{}, 1, number, []byte("reading"))}
					tree := newTree(hasher{}, leaves)
					root = anchorBody(2, tree.root())
					p := &Inclusion{Number: number, Slot: 1, Index: 1, Count: 2, Path: tree.path(1)}
					if reply != "proof" {
						p.Path = nil
					}
					m = p
				}
				d.Receive(&protocols.Envelope{From: First + protocols.NodeID(from[1]-'0')}, m, protocols.Verdicts{})
			}
			require.Equal(t, x.want, strings.Join(h.actions, "; "))
			if x.anchored {
				got, ok := d.Proof().Root(hasher{})
				require.True(t, ok)
				require.Equal(t, root, anchorBody(2, got))
			}
		})
	}
}
