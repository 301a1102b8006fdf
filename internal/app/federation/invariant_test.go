// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
)

// withSupply is a ledger with another genesis supply.
type withSupply struct {
	federation.Ledger
	supply uint64
}

func (l *withSupply) GenesisSupply() uint64 { return l.supply }

// Check guards the restore of a snapshot, which may come from a Byzantine replica.
func TestCheckRejectsCorruptStates(t *testing.T) {
	const window, held = 2, 2*initialFunds + 2 // both sites' backings, and the payments to the first site
	k := federation.Pair{Local: 1, Remote: 2}
	row := func(number uint64) federation.RowKey { return federation.RowKey{Pair: k, Number: number} }
	for name, c := range map[string]struct {
		change func(l *withSupply, rows *int)
		want   string
	}{
		"largest supply":    {func(l *withSupply, _ *int) { l.supply = federation.MaxSupply }, ""},
		"supply too large":  {func(l *withSupply, _ *int) { l.supply = federation.MaxSupply + 1 }, "the limit is"},
		"all money is held": {func(l *withSupply, _ *int) { l.supply = held }, ""},
		"backing too large": {func(l *withSupply, _ *int) { l.supply = held - 1 }, "exceeds the supply"},
		"unclaimed too large": {func(l *withSupply, _ *int) {
			l.WritablePeer(federation.Pair{Local: 1, Remote: 3}).Unclaimed = l.supply - held + 1
		}, "exceeds the supply"},
		"stray packet":     {func(_ *withSupply, rows *int) { *rows++ }, "belong to no stream"},
		"unsent is acked":  {func(l *withSupply, _ *int) { p := l.WritablePeer(k); p.Out.Count, p.Acked = 0, ^uint64(0) }, "may be open"},
		"backlog too long": {func(l *withSupply, _ *int) { l.WritablePeer(k).Terms.Window = 1 }, "may be open"},
		"missing packet":   {func(l *withSupply, _ *int) { l.DeleteRow(row(2)) }, "packet 2 is missing"},
		"changed hash":     {func(l *withSupply, _ *int) { l.PutRow(row(2), federation.Row{Packet: l.Row(row(2)).Packet}) }, "packet 2 breaks"},
		"changed head":     {func(l *withSupply, _ *int) { l.WritablePeer(k).Out.Head[0]++ }, "packet 4 breaks"},
	} {
		hub, site, _ := newFederation(t, window)
		hub.pay(site, 2)
		bad := federation.Packet{Kind: federation.Payment, From: 2, To: 1, Amount: 1}
		hub.applyRelayed(site.forge(hub, 0, bad, bad)) // the hub returns both
		l, rows := &withSupply{hub.Federation().(federation.Ledger), hub.Federation().GenesisSupply()}, 2*window
		c.change(l, &rows)
		if err := federation.Check(l, rows, func(uint64) {}); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}
