// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// batchResults is the response to a batch. It is kept small, because responses and transactions compete for the same
// radio channel.
type batchResults struct {
	Applied uint64        `doc:"A height that includes every executed transaction of the batch."`
	Time    uint64        `doc:"The ledger's time in ms, so that a device needs no status request before its next batch."`
	Results []batchResult `doc:"One entry for each transaction, in the order of the request."`
}

type batchResult struct {
	Status  int      `doc:"The status that POST /v1/transactions returns for this transaction. Resend it after 202, 429 or 503."`
	Result  *result  `json:"result,omitempty"`
	Problem *problem `json:"problem,omitempty"`
}

func (s *server) addBatchRoutes() {
	huma.Register(s.api, huma.Operation{
		OperationID: "send-batch", Method: http.MethodPost, Path: "/v1/batches", Summary: "Send many signed transactions",
		Description: "Handles each transaction like POST /v1/transactions, and returns when all have a result or after " +
			"10 seconds. A batch is not atomic: each transaction succeeds or fails alone.",
		MaxBodyBytes: bundle.MaxBytes + 1, BodyReadTimeout: s.options.Slow, // huma refuses a body that reaches its limit
	}, func(ctx context.Context, in *struct {
		Prefer  string `header:"Prefer" doc:"respond-async: do not wait for the results."`
		RawBody []byte `doc:"1 to 1,024 signed transactions, each after its size as a big-endian u16. At most 256 KiB."`
	},
	) (*bodyResponse[batchResults], error) {
		ops, err := splitBatch(in.RawBody)
		if err != nil {
			return nil, err
		}
		return s.sendBatch(ctx, ops, strings.Contains(in.Prefer, "respond-async"))
	})
}

func splitBatch(body []byte) (ops [][]byte, err error) {
	for len(body) > 0 || len(ops) == 0 {
		if len(ops) == bundle.MaxTransactions {
			return nil, &problem{Status: http.StatusRequestEntityTooLarge, Detail: fmt.Sprintf(
				"the batch has more than %d transactions; nothing was sent: split it", bundle.MaxTransactions)}
		}
		end := 2
		if len(body) >= end {
			end += int(binary.BigEndian.Uint16(body))
		}
		if end > len(body) {
			return nil, &problem{Status: http.StatusBadRequest, Detail: fmt.Sprintf(
				"entry %d of the batch needs %d bytes, but %d are left; nothing was sent: "+
					"put each transaction after its size as a big-endian u16", len(ops)+1, end, len(body))}
		}
		ops, body = append(ops, body[2:end]), body[end:]
	}
	return ops, nil
}

// submitBatch submits a batch, and counts every transaction against the rate limit of either its sender's account or
// the client's address. Otherwise one request could make the portal verify a thousand forgeries. Batches from one
// address run one at a time, so that the limit check for a batch includes the cost of the previous batch.
func (s *server) submitBatch(from string, ops [][]byte) ([]txRequest, error) {
	mu := &s.batchLocks[crc32.ChecksumIEEE([]byte(from))%uint32(len(s.batchLocks))]
	mu.Lock()
	defer mu.Unlock()
	if wait := s.readLimits.timeUntilRepaid(from, s.options.Now()); wait > 0 {
		return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: wait, Detail: "the batches from your address had " +
			"too many rejected transactions; nothing was sent: retry later"}
	}
	writes := s.submit(ops)
	for i := 1; i < len(writes); i++ { // the first transaction was counted with the request
		if !writes[i].chargedToAccount {
			s.readLimits.charge(from, s.options.Now())
		}
	}
	return writes, nil
}

func (s *server) sendBatch(ctx context.Context, ops [][]byte, async bool) (*bodyResponse[batchResults], error) {
	writes, err := s.submitBatch(clientAddress(ctx), ops)
	if err != nil {
		return nil, err
	}
	if !async {
		s.awaitResults(ctx, writes)
	}
	out, unavailable := batchResults{Results: make([]batchResult, len(writes))}, 0
	for i, w := range writes {
		r := &out.Results[i]
		switch {
		case w.err == nil:
			r.Status, r.Result = w.response.Status, w.response.Body.Result
		case errors.As(w.err, &r.Problem):
			r.Problem.setDefaults()
			if r.Status = r.Problem.Status; r.Status == http.StatusServiceUnavailable {
				unavailable++
			}
		default:
			return nil, w.err
		}
	}
	if p := out.Results[0].Problem; unavailable == len(writes) {
		p.Txid, p.Detail = nil, "nothing of the batch was sent. Its first transaction: "+p.Detail
		return nil, p
	}
	s.ledger.View(func(v *ledger.View) { out.Applied, out.Time = v.Version(), v.Now() })
	return &bodyResponse[batchResults]{out}, nil
}
