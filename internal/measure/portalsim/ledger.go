// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// ledger is a portal's copy of the marketplace, as a follow.Machine.
type ledger struct {
	app         protocols.Application
	certificate smr.Certificate
	clock       market.Clock
	lastTick    market.LastTick
	// validSignatures caches the successful signature checks of pending transactions, keyed by signature.
	validSignatures map[string]*protocols.SigCheck
	onResult        func(op, result []byte)
	onAdopt         func()
	execute         func(app protocols.Application, op []byte, verify protocols.Verify) []byte
}

func (l *ledger) Certificate() smr.Certificate     { return l.certificate }
func (*ledger) Application() protocols.Application { return nil }

func (l *ledger) Adopt(c *smr.Certificate, app protocols.Application) error {
	l.app, l.certificate = app, *c
	l.readClock()
	l.onAdopt()
	return nil
}

func (l *ledger) Apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, _ func(uint64) *epoch.Record,
) error {
	var ops, results [][]byte
	for i := range requests {
		op := requests[i].Op
		a.Charge(protocols.OpApply, wrapper.PlainSize(op))
		result := l.execute(l.app, op, func(c protocols.SigCheck) bool { return l.isSignatureCached(c) || a.VerifyApp(c) })
		transactions, isBundle := bundle.Decode(op)
		if each, ok := bundle.Results(result, len(transactions)); isBundle && ok {
			ops, results = append(ops, transactions...), append(results, each...)
		} else {
			ops, results = append(ops, op), append(results, result)
		}
	}
	if root := l.app.Root(); root != c.Root {
		return fmt.Errorf("the portal has root %x after %d operations, but %x is certified", root, c.Applied, c.Root)
	}
	l.app.Release(l.app.Version())
	l.certificate = *c
	if slices.ContainsFunc(ops, isTick) {
		l.readClock()
	}
	for i, op := range ops {
		l.onResult(op, results[i])
	}
	return nil
}

func (l *ledger) readClock() {
	l.read(&l.clock, market.QueryClock)
	if s, ok := wrapper.Find[interface{ LastTick() market.LastTick }](l.app); ok {
		l.lastTick = s.LastTick()
	}
}

func isTick(op []byte) bool {
	const typeAt = 5
	return len(op) > typeAt && market.Type(op[typeAt]) == market.TypeClockTick
}

func (l *ledger) isSignatureCached(c protocols.SigCheck) bool {
	known := l.validSignatures[string(c.Signature)]
	return known != nil && known.Key == c.Key && known.Cofactored == c.Cofactored && bytes.Equal(known.Message, c.Message)
}

// appendUnverified appends the signature checks that op needs, except for the signatures that the portal has already
// verified. It implements follow.Config.Checks.
func (l *ledger) appendUnverified(dst []protocols.SigCheck, _ uint64, op []byte) []protocols.SigCheck {
	return append(dst, slices.DeleteFunc(l.app.Checks(nil, op), l.isSignatureCached)...)
}

// read queries the ledger and decodes the record. If the record does not exist, the destination is unchanged.
func (l *ledger) read(into market.Record, kind market.QueryKind, key ...any) {
	if a, err := market.DecodeAnswer(l.app.Query(market.NewQuery(kind, key...))); err == nil && a.Found {
		_ = market.DecodeRecord(a.Body, into) // the ledger has just encoded it
	}
}

// originalResult handles a transaction that the ledger refused. If op repeats the sender's last transaction, it returns
// that transaction's stored result. Otherwise it returns the refusal.
func (l *ledger) originalResult(op, refusal []byte) []byte {
	x, _, err := market.DecodeTx(op)
	if err != nil {
		return refusal
	}
	var sender market.Account
	if l.read(&sender, market.QueryAccount, x.Sender); sender.Last == nil || sender.Last.Tx != x.ID() {
		return refusal
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(sender.Last.Code)), sender.Last.Result(x.Type)...)
}
