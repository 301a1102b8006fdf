// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"time"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
)

// Step is how long the simulations of a federation's ledgers run independently. After each step, [Uplink.Swap]
// exchanges their messages.
const Step = relayer.PollInterval

// Federation connects the portals of one simulation to other ledgers.
type Federation struct {
	// The field Founding holds the ledger's first validators, with their public keys.
	Founding federation.Validators
	// Uplink is nil at the hub.
	Uplink *Uplink
	// Portals has one entry for each portal.
	Portals []Handle
	// OnExecuted is called after each transaction that any portal executes. app is that portal's copy of the ledger.
	OnExecuted func(now protocols.Time, app protocols.Application, tx, result []byte)
}

// Handle gives access to a portal while the simulation is paused between two steps. It stays valid when the portal
// restarts.
type Handle struct {
	ledger    *ledger
	source    func() *relayer.Source
	queuedOps [][]byte
}

// Source returns the portal's certified state. A crashed portal's state stays unchanged until its restart.
func (h *Handle) Source() *relayer.Source { return h.source() }

// Applied returns the number of operations in the portal's certified state.
func (h *Handle) Applied() uint64 { return h.ledger.certificate.Applied }

// Submit makes the portal send operations to its validators in the next step, without checking them.
func (h *Handle) Submit(ops ...[]byte) { h.queuedOps = append(h.queuedOps, ops...) }

// federatedApp is a *market.State, or a wrapper around it that injects a bug.
type federatedApp interface {
	Federation() federation.View
	ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) []byte
}

// relayService is the part of a portal that serves or runs relays.
type relayService struct {
	*Federation
	portal          *portal
	ownPortalIndex  int
	timerEnv        protocols.Env
	links           []*relayLink        // only at a site: one link per portal of the hub
	resultCallbacks map[string][]func() // by relayed operation
}

// Timer kinds of relayService.
const (
	timerStep uint32 = iota + 1
	timerPoll
)

const relayPath = "relay"

func newRelayService(p *portal, index int) *relayService {
	r := &relayService{
		Federation: p.config.Federation, portal: p, ownPortalIndex: index, resultCallbacks: make(map[string][]func()),
	}
	r.Portals[index].ledger, r.Portals[index].source = p.ledger, r.source
	p.ledger.execute = func(app protocols.Application, op []byte, verify protocols.Verify) []byte {
		return app.(federatedApp).ApplyEach(op, verify, func(tx, result []byte) {
			r.OnExecuted(p.env.Now(), app, tx, result)
		})
	}
	return r
}

func (r *relayService) source() *relayer.Source {
	l := r.portal.ledger
	return &relayer.Source{
		View: l.app.(federatedApp).Federation(), Certificate: &l.certificate,
		Cluster: r.Founding.Cluster, Founding: r.Founding.Record, Links: r.portal.Links(),
	}
}

func (r *relayService) start(env protocols.Env) {
	r.timerEnv = env.Sub(relayPath)
	r.timerEnv.SetTimer(1, timerStep, 0)
	if r.Uplink != nil {
		r.startLinks()
	}
}

// timeToNextStep returns the time from t to the start of the next step.
func timeToNextStep(t protocols.Time) time.Duration { return Step - time.Duration(t)%Step }

func (r *relayService) onTimeout(t protocols.Timer) {
	if t.Kind == timerPoll {
		r.poll()
		return
	}
	r.timerEnv.SetTimer(timeToNextStep(r.timerEnv.Now()), timerStep, 0)
	if h := &r.Portals[r.ownPortalIndex]; len(h.queuedOps) > 0 {
		for _, op := range h.queuedOps {
			_ = r.portal.batcher.Add(batcher.Submission{Op: op}) // Handle.Submit is best-effort
		}
		h.queuedOps = nil
		r.portal.batcher.Flush(r.timerEnv.Now())
	}
	if r.Uplink != nil {
		r.readResponses()
	}
}

// submit sends op to the validators, and calls done when the portal's copy of the ledger has executed it. If op is nil,
// it calls done at once. If the batcher's queue is full, done is never called, so the exchange times out.
func (r *relayService) submit(op []byte, done func()) {
	if op == nil {
		done()
	} else if r.portal.batcher.Add(batcher.Submission{Op: op}) == nil {
		r.resultCallbacks[string(op)] = append(r.resultCallbacks[string(op)], done)
		r.portal.batcher.Flush(r.timerEnv.Now())
	}
}

func (r *relayService) onResult(op []byte) {
	waits := r.resultCallbacks[string(op)]
	delete(r.resultCallbacks, string(op))
	for _, done := range waits {
		done()
	}
}

// chargeCPU accounts for the CPU time of building or checking a relayed operation, apart from its signatures.
func (r *relayService) chargeCPU(op []byte) {
	if len(op) > 0 {
		r.timerEnv.Auth().Charge(protocols.OpApply, len(op)/proofCostDivisor)
	}
}

// proofCostDivisor scales the CPU cost of building or checking a relayed operation. That cost is the cost of executing
// transactions of the same size, divided by this constant. BenchmarkHub in package federation measures a ratio above
// 20. The constant is lower because fully loaded relay operations execute more slowly.
const proofCostDivisor = 8
