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
	from := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if from < 0 {
		return false
	}
	g.schedule(0, &transfer{g.drawGlobalPayee(from), uint64(1 + g.uniform(100))}, g.account(g.shard.users, from), 0, 0)
	return true
}

func (t *transfer) buildPayload(*Generator, uint8, int) (market.Payload, []market.Signer) {
	return &market.Transfer{To: t.to, Amount: t.amount}, nil
}

func (t *transfer) onResult(*Generator, *job, market.Code, []byte) {}

// drawShardPayee draws a user of this shard by popularity, excluding the payer. The argument "from" is the payer's
// index.
func (g *Generator) drawShardPayee(from int) int {
	n := g.shard.users.n
	// The offset makes the most popular payees differ from the most popular bidders.
	to := (g.shard.payeeZipf.Key(g.r.Uint64()) + n/3) % n
	if to == from {
		to = (to + 1) % n
	}
	return to
}

// drawGlobalPayee is like [Generator.drawShardPayee], but draws from the users of all shards and returns an account ID.
// Both functions give the users the same popularity ranks.
func (g *Generator) drawGlobalPayee(from int) uint64 {
	n, shards := g.shard.users.n, g.cfg.Shards
	rank := g.w.payeeZipf.Key(g.r.Uint64())
	to := (rank/shards + n/3) % n
	c := &g.w.shards[rank%shards]
	if c == g.shard && to == from {
		to = (to + 1) % n
	}
	return c.accountID(c.users, to)
}

// deriveSalt derives a blinding value from a seed; it cannot be guessed without the seed.
func deriveSalt(seed [32]byte, object market.ID, n uint64) market.Hash {
	b := append([]byte("edgebft/mix/salt/"), seed[:]...)
	b = append(b, object[:]...)
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, n))
}
