// SPDX-License-Identifier: Apache-2.0

package federation

import "fmt"

// Check verifies the invariants of one ledger's peers and streams. The parameter rows is the number of packets stored
// in the ledger's state. Check calls onPending with the sending account of each payment for which Ledger.OnHandedOver
// has not been called yet.
func Check(v View, rows int, onPending func(account uint64)) error {
	free := Supply(v)
	if free > MaxSupply {
		return fmt.Errorf("the supply is %d; the limit is %d", free, uint64(MaxSupply))
	}
	for _, k := range v.Peers() {
		p := v.Peer(k)
		if p.Backing(k) > free || p.Unclaimed > free-p.Backing(k) {
			return fmt.Errorf("the money held for chain %d exceeds the supply", k.Remote)
		}
		free -= p.Backing(k) + p.Unclaimed
		if err := checkStream(v, k, onPending); err != nil {
			return fmt.Errorf("the stream to chain %d: %w", k.Remote, err)
		}
		rows -= int(p.Backlog())
	}
	if rows != 0 {
		return fmt.Errorf("%d packets belong to no stream", rows)
	}
	return nil
}

func checkStream(v View, k Pair, onPending func(account uint64)) error {
	p := v.Peer(k)
	if limit := 2 * uint64(p.Terms.Window); p.Acked > p.Out.Count || p.Backlog() > limit {
		return fmt.Errorf("%d of %d packets are acknowledged; at most %d may be open", p.Acked, p.Out.Count, limit)
	}
	for s := (Stream{Count: p.Acked}); s.Count < p.Out.Count; {
		row := v.Row(RowKey{k, s.Count + 1})
		if row == nil {
			return fmt.Errorf("packet %d is missing", s.Count+1)
		}
		if s = s.Extend(k, &row.Packet); s.Count == p.Acked+1 {
			s.Head = row.Head // trust the first stored hash, because the preceding packet has been deleted
		}
		if row.Head != s.Head || s.Count == p.Out.Count && row.Head != p.Out.Head {
			return fmt.Errorf("packet %d breaks the hash chain", s.Count)
		}
		if row.isPaymentFrom(k.Local) && !p.Frozen {
			onPending(row.Account)
		}
	}
	return nil
}
