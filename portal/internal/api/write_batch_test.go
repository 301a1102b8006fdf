// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/workloads/market"
)

func batchOf(ops ...[]byte) string {
	var body []byte
	for _, op := range ops {
		body = append(binary.BigEndian.AppendUint16(body, uint16(len(op))), op...)
	}
	return string(body)
}

// postBatch returns the status of each transaction.
func (b *fixture) postBatch(body string, headers ...string) (statuses []float64) {
	for _, r := range b.requireStatus(200, "POST", "/v1/batches", body, headers...)["results"].([]any) {
		statuses = append(statuses, r.(map[string]any)["status"].(float64))
	}
	return statuses
}

func (b *fixture) transferTx(from, amount uint64) []byte {
	return b.signedTx(from, &market.Transfer{To: owner, Amount: amount})
}

func withForgedSignature(op []byte) []byte {
	op[len(op)-40]++
	return op
}

func TestBadTransactionsOfABatchFailAlone(t *testing.T) {
	b := newFixture(t)
	channel := b.signedTx(5, &market.ChannelOpen{Payee: owner, Deposit: 5, SettleMS: 1 << 40})
	body := batchOf(withForgedSignature(b.transferTx(maker, 1)), b.transferTx(buyer, 7), []byte("junk"), nil,
		b.transferTx(registrar, 5000), channel)
	for range 2 {
		require.Equal(t, []float64{403, 200, 400, 400, 422, 200}, b.postBatch(body))
		require.Equal(t, "1207", b.get("/v1/accounts/3")["balance"])
	}
	results := b.requireStatus(200, "POST", "/v1/batches", body)["results"].([]any)
	require.Equal(t, "2", results[4].(map[string]any)["problem"].(map[string]any)["nextNonce"])
	require.Equal(t, b.send(channel)["result"], results[5].(map[string]any)["result"])
}

func TestBatchReportsTheLedgerTime(t *testing.T) {
	b := newFixture(t)
	response := b.requireStatus(200, "POST", "/v1/batches", batchOf(b.transferTx(buyer, 1)))
	require.Equal(t, b.get("/v1/status")["time"], response["time"])
}

func TestMalformedBatchSendsNothing(t *testing.T) {
	b := newFixture(t)
	op := b.transferTx(buyer, 1)
	for body, status := range map[string]int{
		"": 400, string(op): 400, batchOf(op) + "\x00": 400, batchOf(op, op)[:200]: 400,
		batchOf(slices.Repeat([][]byte{op}, 1025)...):                   413,
		batchOf(slices.Repeat([][]byte{op, make([]byte, 65535)}, 4)...): 413,
	} {
		b.requireStatus(status, "POST", "/v1/batches", body)
	}
	require.Zero(t, b.Sent())
	require.Len(t, b.postBatch(batchOf(slices.Repeat([][]byte{make([]byte, 254)}, 1024)...)), 1024, "at both limits")
}

func TestBatchReportsPendingAndUnsentTransactions(t *testing.T) {
	b := newFixture(t)
	body := batchOf(b.transferTx(buyer, 1), b.transferTx(maker, 1))
	b.Fail(fmt.Errorf("%w: %w", order.ErrNotSent, batcher.ErrFull))
	w, p := b.do("POST", "/v1/batches", body)
	require.Equal(t, 503, w.Code)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	require.Contains(t, p["detail"], "nothing of the batch was sent")
	b.Fail(order.ErrPending)
	require.Equal(t, []float64{202, 202}, b.postBatch(body))
	require.NoError(t, b.Release())
	require.Equal(t, []float64{200, 200}, b.postBatch(body))
	require.Equal(t, []float64{200, 200, 202}, b.postBatch(body+batchOf(b.transferTx(5, 1)), "Prefer", "respond-async"))
}

func TestForgeriesOfABatchCountAgainstTheAddress(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Reads, o.Now = 3, func() time.Time { return time.Unix(1, 0) } })
	b.postBatch(batchOf(b.transferTx(buyer, 1), b.transferTx(maker, 1), b.transferTx(5, 1), b.transferTx(registrar, 1)))
	b.postBatch(batchOf(slices.Repeat([][]byte{withForgedSignature(b.transferTx(buyer, 1))}, 31)...))
	w, _ := b.do("GET", "/v1/status", "")
	require.Equal(t, []any{429, "10"}, []any{w.Code, w.Header().Get("Retry-After")})
}

// Two batch requests from one address both pass the rate limit when their headers arrive, because neither batch has
// been charged yet. The limit must apply to the delayed batch nevertheless.
func TestDelayedBatchCannotEvadeTheAddressLimit(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Reads, o.Now = 3, func() time.Time { return time.Unix(1, 0) } })
	body := batchOf(slices.Repeat([][]byte{withForgedSignature(b.transferTx(buyer, 1))}, 31)...)
	late, sender := io.Pipe()
	w, done := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(done)
		b.ServeHTTP(w, httptest.NewRequest("POST", "/v1/batches", late))
	}()
	fmt.Fprint(sender, body[:1])
	b.postBatch(body)
	fmt.Fprint(sender, body[1:])
	require.NoError(t, sender.Close())
	<-done
	require.Equal(t, 429, w.Code)
}

func TestResentBatchJoinsItsPendingTransactions(t *testing.T) {
	b := newFixture(t)
	body := batchOf(slices.Repeat([][]byte{b.transferTx(buyer, 1)}, 1024)...)
	b.Ledger.Distrust()
	defer b.Ledger.Trust()
	for range maxInFlight/1024 + 1 {
		require.Equal(t, []float64{202}, slices.Compact(b.postBatch(body, "Prefer", "respond-async")))
	}
}
