// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// ledgerInquiry queries the ledger through the clients of one process before their load starts. Only the clients' event
// loop accesses its fields, except for the done channel and the atomics.
type ledgerInquiry struct {
	env               protocols.LoadEnv
	logger            *slog.Logger
	questions         []market.Question
	nextQuestionIndex int
	err               error
	answerCount       atomic.Int64
	lagNanos          atomic.Int64  // lag of ledger time in ns, according to the latest answer
	done              chan struct{} // closed when all queries are answered
}

// begin sends as many queries as the clients may have outstanding.
func (a *ledgerInquiry) begin(env protocols.LoadEnv, clients, outstanding int) {
	a.env = env
	for i := range min(clients*outstanding, len(a.questions)) {
		a.sendNext(i % clients)
	}
}

func (a *ledgerInquiry) sendNext(client int) {
	if a.nextQuestionIndex < len(a.questions) {
		a.nextQuestionIndex++
		a.env.Invoke(client, uint64(a.nextQuestionIndex-1), a.questions[a.nextQuestionIndex-1].Op)
	}
}

func (a *ledgerInquiry) handleAnswer(client int, c protocols.Completion) {
	q := &a.questions[c.ID]
	err := q.Answer(c.Result)
	if b := (*market.Behind)(nil); errors.As(err, &b) {
		if a.lagNanos.Swap(int64(b.By)) == 0 && b.By >= lagWarningThreshold {
			a.logger.Warn("waiting for ledger time to catch up before starting the load", "behind", b.By.Round(time.Second).String())
		}
		a.env.Invoke(client, c.ID, q.Op)
		return
	}
	a.err = errors.Join(a.err, err)
	if a.answerCount.Add(1) == int64(len(a.questions)) {
		close(a.done)
		return
	}
	a.sendNext(client)
}

// lagWarningThreshold is how far ledger time must lag before a warning is logged. The warning explains why the load has
// not started yet.
const lagWarningThreshold = time.Minute

// ledgerProgressTimeout is the timeout for the next reply or advance of ledger time. It allows for a view change.
const ledgerProgressTimeout = 30 * time.Second

// wait blocks until all queries are answered. It returns an error if a query cannot be answered.
func (a *ledgerInquiry) wait(ctx context.Context) error {
	for answered, behind := int64(0), int64(0); ; {
		select {
		case <-a.done:
			if a.err != nil {
				return fmt.Errorf("cannot query the ledger for the state left by earlier loads: %w", a.err)
			}
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(ledgerProgressTimeout):
		}
		h, b := a.answerCount.Load(), a.lagNanos.Load()
		if h == answered && (b == 0 || behind > 0 && b >= behind) {
			return fmt.Errorf("for %v the replicas have neither responded nor advanced ledger time, which is %v behind; %d of %d queries were answered; edgebft cluster status shows which replicas are up", ledgerProgressTimeout, time.Duration(b).Round(time.Second), h, len(a.questions))
		}
		answered, behind = h, b
	}
}

// queryLedger queries the ledger through the clients of a process.
func (d *loadRun) queryLedger(ctx context.Context, process int, questions []market.Question) error {
	if len(questions) == 0 {
		return nil
	}
	if d.usesPortals() {
		return d.queryPortalLedger(ctx, questions)
	}
	l, clients := d.loads[process], d.scenario.Spread()[process]
	a := &ledgerInquiry{questions: questions, logger: d.options.Logger, done: make(chan struct{})}
	if a.logger == nil {
		a.logger = slog.New(slog.DiscardHandler)
	}
	l.runOnEventLoop(func(env protocols.LoadEnv) {
		l.inquiry = a
		a.begin(env, clients, max(d.system.Load.Outstanding, 1))
	})
	if err := a.wait(ctx); err != nil {
		return err
	}
	l.runOnEventLoop(func(protocols.LoadEnv) { l.inquiry = nil })
	return nil
}

// resumeFromLedger advances ledger time to the wall clock, and lets the loads continue from the state left by earlier
// loads. "fresh" is true if there was no earlier load.
func (d *loadRun) resumeFromLedger(ctx context.Context, fresh bool) error {
	if due := d.system.Load.Due; due != nil {
		clock := func() protocols.Time { return protocols.Time(time.Now().UnixNano()) }
		if err := d.queryLedger(ctx, 0, due(clock)); err != nil {
			return err
		}
	}
	if fresh || d.system.Load.Questions == nil {
		return nil
	}
	for i := range d.loads {
		if err := d.queryLedger(ctx, i, d.system.Load.Questions(i)); err != nil {
			return err
		}
	}
	return nil
}
