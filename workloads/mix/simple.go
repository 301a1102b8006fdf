// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/edgebft/edgebft/workloads/market"
)

// transfer is one payment to a popular payee.
type transfer struct{ to, amount uint64 }

func (g *Generator) startTransfer() bool {
	from := g.free(g.c.users, g.uniform(g.c.users.n))
	if from < 0 {
		return false
	}
	g.after(0, &transfer{g.anyPayee(from), uint64(1 + g.uniform(100))}, g.account(g.c.users, from), 0, 0)
	return true
}

func (t *transfer) payload(*Generator, uint8, int) (market.Payload, []market.Signer) {
	return &market.Transfer{To: t.to, Amount: t.amount}, nil
}

func (t *transfer) result(*Generator, *job, market.Code, []byte) {}

// payee draws a popular user of the shard other than from.
func (g *Generator) payee(from int) int {
	n := g.c.users.n
	to := (g.c.payees.Key(g.r.Uint64()) + n/3) % n // the hottest payees are not the hottest bidders
	if to == from {
		to = (to + 1) % n
	}
	return to
}

// anyPayee draws the account of a popular user of any shard other than from. Users
// have the same ranks as for payee.
func (g *Generator) anyPayee(from int) uint64 {
	n, shards := g.c.users.n, g.cfg.Shards
	rank := g.w.payee.Key(g.r.Uint64())
	to := (rank/shards + n/3) % n
	c := &g.w.shards[rank%shards]
	if c == g.c && to == from {
		to = (to + 1) % n
	}
	return c.account(c.users, to)
}

// salt derives a blinding value from a seed; it cannot be guessed without the seed.
func salt(seed [32]byte, object market.ID, n uint64) market.Hash {
	b := append([]byte("edgebft/mix/salt/"), seed[:]...)
	b = append(b, object[:]...)
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, n))
}
