// SPDX-License-Identifier: Apache-2.0

package link

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// poll is the time between two questions for the next block while there is none. Replicas answer the last one as soon as there
// is one; others are for those that are down.
const poll = 100 * time.Millisecond

// follower is the client that gives blocks to the copy of the ledger. There is one for each epoch.
type follower struct {
	smr.Reader
	ledger *ledger.Ledger
	failed func(error)
	over   bool
}

// followers returns what makes them.
func followers(c *Config, x *node.System) epoch.NewReader {
	c.Ledger.Committee = committees(x, c.Cluster.Founding())
	return func(cfg *protocols.Config, verify func(*smr.Certificate) error) protocols.Client {
		f := &follower{ledger: c.Ledger, failed: c.Failed}
		f.Reader = smr.Reader{
			Config: cfg, Block: uint64(cfg.Options.Int("block")), Window: x.Entry.Outstanding, Beside: protocols.NodeID(c.Portal % cfg.N), Every: poll, Verify: verify,
			Speculative: x.Entry.Finality == protocols.Speculative,
			Deliver: func(cert *smr.Certificate, requests []protocols.Request, _ *smr.BlockTree) {
				f.check(c.Ledger.Apply(cert, requests))
			},
			Restore: func(cert *smr.Certificate, app protocols.Application) {
				c.Logger.Info("this portal fell behind the validators' retained blocks and caught up by state transfer", "transactions", cert.Applied)
				f.check(c.Ledger.Adopt(cert, app.(*market.State)))
			},
		}
		return f
	}
}

// committees returns the validators who executed the transaction that follows on so many. A certificate is taken only when its epoch is known,
// and so are all before it then.
func committees(x *node.System, founding *epoch.Record) func(applied uint64) *market.Committee {
	known, committee := uint64(0), x.Committee(founding)
	return func(applied uint64) *market.Committee {
		_, links := x.Epoch()
		if n := sort.Search(len(links), func(i int) bool { return links[i].Applied > applied }); uint64(n) > known {
			known, committee = uint64(n), x.Committee(&links[n-1].Record)
		}
		return committee
	}
}

func (f *follower) check(err error) {
	if err != nil && !f.over {
		f.over = true
		f.failed(err)
	}
}

// Start implements protocols.Node.
func (f *follower) Start(env protocols.Env, _ protocols.Boot) {
	f.Reader.Start(env, f.ledger.Applied())
}

// Receive implements protocols.Node.
func (f *follower) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if f.over {
		return
	}
	switch m := m.(type) {
	case *smr.Block:
		f.OnBlock(e.From, m)
	case *smr.StateChunk:
		f.OnState(e.From, m)
	}
}

// Timeout implements protocols.Node.
func (f *follower) Timeout(t protocols.Timer) { f.Reader.Timeout(t) }

// Invoke implements protocols.Client.
func (*follower) Invoke(uint64, []byte) {}
