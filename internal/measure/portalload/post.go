// SPDX-License-Identifier: Apache-2.0

package portalload

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// ErrResponse marks a response that the portal's API does not allow for a well-formed request.
var ErrResponse = errors.New("unexpected response of the portal")

// txResponse is the part of a response that concerns one transaction.
type txResponse struct {
	Status  int
	Problem struct{ Code uint16 }
	Result  struct {
		Account                                                  uint64 `json:",string"`
		Device, Auction, Topic, Service, Channel, Session, Cover string
		Devices                                                  []struct{ Code uint16 }
	}
}

// Post sends the transactions as one batch or, if the parameter batch is false, sends a single transaction. It returns
// the results in the ledger's encoding. A transaction whose result is nil must be sent again later.
func (c *Client) Post(batch bool, transactions [][]byte) ([][]byte, error) {
	path, body := "/v1/transactions", transactions[0]
	if batch {
		path, body = "/v1/batches", nil
		for _, tx := range transactions {
			body = append(binary.BigEndian.AppendUint16(body, uint16(len(tx))), tx...)
		}
	}
	status, response, err := c.Do(http.MethodPost, path, body)
	results := make([][]byte, len(transactions))
	if err != nil || isRetryable(status) {
		return results, err
	}
	entries, ok := decodeResponse(batch, status, response)
	ok = ok && len(entries) == len(results)
	for i := 0; ok && i < len(results); i++ {
		results[i], ok = entries[i].result()
	}
	if !ok {
		return nil, fmt.Errorf("%w: status %d: %.300s", ErrResponse, status, response)
	}
	return results, nil
}

func isRetryable(status int) bool {
	return status == http.StatusAccepted || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

func decodeResponse(batch bool, status int, response []byte) (entries []txResponse, ok bool) {
	var err error
	switch entries = []txResponse{{Status: status}}; {
	case batch:
		entries = nil
		err = json.Unmarshal(response, &struct{ Results *[]txResponse }{&entries})
	case status != http.StatusOK:
		err = json.Unmarshal(response, &entries[0].Problem)
	case !bytes.Contains(response, []byte(`"certified":true`)):
		return nil, false
	case bytes.Contains(response, []byte(`"result"`)):
		err = json.Unmarshal(response, &entries[0])
	}
	return entries, err == nil
}

func (e *txResponse) result() (result []byte, ok bool) {
	if isRetryable(e.Status) {
		return nil, true
	}
	result, r := binary.BigEndian.AppendUint16(nil, e.Problem.Code), &e.Result
	if r.Account != 0 {
		result = binary.BigEndian.AppendUint64(result, r.Account)
	}
	for _, d := range r.Devices {
		result = binary.BigEndian.AppendUint16(result, d.Code)
	}
	id := cmp.Or(r.Device, r.Auction, r.Topic, r.Service, r.Channel, r.Session, r.Cover)
	result, err := hex.AppendDecode(result, []byte(id))
	return result, err == nil && (e.Status == http.StatusOK) == (e.Problem.Code == 0)
}
