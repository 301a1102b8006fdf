// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/market"
)

// These are the sizes of the parts of HTTP messages, in bytes. A test in package portal compares them with the traffic
// of a real portal.
const (
	requestHeaderBytes, responseHeaderBytes = 170, 310
	// singleBodyBytes is the size of the response body for one transaction. The response body for a batch has
	// batchBodyBytes, plus batchEntryBytes per transaction.
	singleBodyBytes, batchBodyBytes, batchEntryBytes = 170, 30, 15
	// resultFieldsBytes is the size of the JSON around a transaction's hexadecimal result. errorDetailsBytes is the size
	// of the description of a rejection.
	resultFieldsBytes, errorDetailsBytes = 24, 330
	// These are the sizes of the request and response with which a client checks that its portal is up.
	statusRequestBytes, statusResponseBytes = 105, 630
)

// RequestSize returns the size of the HTTP request that posts transactions, as a batch or singly.
func RequestSize(batch bool, transactions [][]byte) int {
	size := requestHeaderBytes
	for _, tx := range transactions {
		if size += len(tx); batch {
			size += 2
		}
	}
	return size
}

// ResponseSize returns the size of the HTTP response that carries the given transaction results. An empty result stands
// for HTTP status 503.
func ResponseSize(batch bool, results [][]byte) int {
	size := responseHeaderBytes
	if batch {
		size += batchBodyBytes + batchEntryBytes*len(results)
	}
	for _, r := range results {
		if len(r) < 2 || market.CodeOf(r) != market.OK {
			size += errorDetailsBytes
			continue
		}
		if !batch {
			size += singleBodyBytes
		}
		if len(r) > 2 {
			size += resultFieldsBytes + 2*(len(r)-2)
		}
	}
	return size
}

// statusRequestNumber is the request number that is reserved for status requests and their replies. It is sent in the
// Number field of the gateway messages that simulate HTTP exchanges.
const statusRequestNumber = 0

// statusHasOpenRequests is a value in a status reply. It means that the portal still has an open request from the host.
// After any other status, the host resends its requests. This models the broken connection by which a real client
// detects a lost request.
const statusHasOpenRequests = 1

// messageOverheadBytes is the size of a message of package gateway without its body, in bytes.
var messageOverheadBytes = protocols.FrameSize(gateway.Path, 8, protocols.SealMAC)

// encodeBody returns a message body with the given entries, padded so that the message has the given size.
func encodeBody(entries [][]byte, size int) []byte {
	body := binary.AppendUvarint(make([]byte, 0, size), uint64(len(entries)))
	for _, e := range entries {
		body = append(binary.AppendUvarint(body, uint64(len(e))), e...)
	}
	return body[:max(len(body), size-messageOverheadBytes)]
}

// decodeBody is the inverse of encodeBody. It returns nil for a malformed body.
func decodeBody(body []byte) [][]byte {
	u := bundle.Unpacker{Rest: body}
	entries := make([][]byte, min(u.Uvarint(), bundle.MaxTransactions))
	for i := range entries {
		entries[i] = u.Take(u.Uvarint())
	}
	if u.Malformed {
		return nil
	}
	return entries
}
