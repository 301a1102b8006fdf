// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

// orderIndependentApp returns a constant reply, so that clients can detect different orders only by the history digest.
type orderIndependentApp struct{ protocols.Application }

func (s orderIndependentApp) Apply(op []byte, verify protocols.Verify) []byte {
	s.Application.Apply(op, verify)
	return []byte("done")
}

// withInjectedBug returns the composition with the named bug injected.
func withInjectedBug(t *testing.T, of protocols.Entry, rule string) protocols.Entry {
	for _, m := range slices.Concat(abstract.Mistakes(of), chain.Mistakes(of)) {
		if m.Name == of.Name+"-"+rule {
			return m.Entry()
		}
	}
	t.Fatalf("unknown injected bug %q", rule)
	return protocols.Entry{}
}

// Each scenario depends on one rule of the protocol. It must pass with the correct protocol, and fail with the bug that
// breaks the rule.
func TestInjectedBugsAreDetected(t *testing.T) {
	deny := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok {
			return forgeAbort(env, a, func(h *abstract.History) { h.Entries = nil })
		}
		return m
	})
	alterOperation := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		c, ok := m.(*chain.Chain)
		if !ok || c.Position < 4 {
			return m
		}
		lie := *c
		lie.Items = append([]chain.Item(nil), c.Items...)
		r := lie.Items[0].Request.Request.Clone()
		r.Op = append(append([]byte(nil), r.Op...), 1)
		lie.Items[0].Request.Request = *r
		return reauthenticate(env, &lie, 4, 1)
	})
	for _, c := range []struct {
		rule string
		good func() setup
		want string // the violated invariant, or "" for liveness
	}{
		{"few-answers", func() setup {
			return setup{Entry: quorumBackup(), Clients: 1, PerClient: 10, Config: faults(delayLinks(5*hop, nodes{c0}, nodes{2}))}
		}, abstract.CommitOrder},
		{"few-aborts", func() setup {
			return setup{
				Entry: shortBackupProtocol(), Plan: []clientPlan{{Ops: 40}, {Begin: 20 * hop, Ops: 10}}, Liars: adversaries{0: deny},
			}
		}, abstract.AbortOrder},
		{"longest", func() setup {
			return setup{Entry: azyzzyva(), Plan: []clientPlan{{Ops: 40}, {Begin: 20 * hop, Ops: 10}}, Liars: adversaries{0: hook(
				func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if a, ok := m.(*abstract.Abort); ok {
						return forgeAbort(env, a, func(h *abstract.History) {
							h.Entries = append([]abstract.Entry{{Client: c0, Timestamp: 1 << 40}}, h.Entries...)
						})
					}
					if _, ok := m.(*zlight.Order); ok && env.Now() > protocols.Time(30*hop) {
						return nil
					}
					return m
				})}}
		}, ""},
		{"unordered", func() setup {
			return setup{
				Entry: quorumBackup(), Plan: []clientPlan{{Ops: 1}, {Ops: 1}, {Begin: hop, Ops: 1}},
				App:    func() protocols.Application { return orderIndependentApp{micro.New(micro.Config{ReplyBytes: 8})} },
				Config: faults(delayLinks(hop/2, nodes{c0}, nodes{2, 3}), delayLinks(hop/2, nodes{c0 + 1}, nodes{0, 1})),
			}
		}, abstract.CommitOrder},
		{"early-abort", func() setup {
			return setup{Entry: quorumBackup(), Clients: 2, PerClient: 10, Liars: adversaries{c0: hook(
				func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					env.Send(3, &abstract.Panic{Instance: 3, Timestamp: 1})
					return m
				})}}
		}, abstract.AbortOrder},
		{"one-here", func() setup {
			return setup{Entry: quorumBackup(), Clients: 1, PerClient: 10, Liars: adversaries{3: hook(
				func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if to == c0 {
						env.Send(to, &abstract.Here{Instance: 1001})
					}
					return m
				})}}
		}, ""},
		{"lenient-chain", func() setup {
			return setup{Entry: chainBackup(), Clients: 1, PerClient: 10, Liars: adversaries{1: alterOperation}}
		}, abstract.HistoryValidity},
		{"blind-chain", differentInitHistoriesSetup, abstract.CommitOrder},
		{"namesakes", func() setup { return forgedOperationSetup(0, new(bool)) }, abstract.HistoryValidity},
	} {
		t.Run(c.rule, func(t *testing.T) {
			w := newTestCluster(t, c.good())
			w.finish(t, 10*time.Minute)

			s := c.good()
			s.Entry = withInjectedBug(t, s.Entry, c.rule)
			w = newTestCluster(t, s)
			require.NoError(t, w.Sim.Run(protocols.Time(30*time.Second)))
			found := violatedInvariants(w.Sim.Finish())
			if c.want == "" {
				require.Less(t, len(w.Samples), w.Want())
				return
			}
			require.Contains(t, found, c.want)
		})
	}
}
