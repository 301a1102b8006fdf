// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/market"
)

// Sizes in bytes. A test in package portal compares them with the traffic of a real portal.
const (
	requestHeader, responseHeader = 170, 310
	// singleBody is the response body for one transaction. The response body for a batch has batchBody bytes, plus
	// batchEntry per transaction.
	singleBody, batchBody, batchEntry = 170, 30, 15
	// resultFields surround the hexadecimal result of a transaction, and a problem describes a rejection.
	resultFields, problem = 24, 330
	// statusRequest and statusResponse are the exchange with which a client checks that its portal is up.
	statusRequest, statusResponse = 105, 630
)

// RequestSize returns the size of the HTTP request that posts transactions, as a batch or singly.
func RequestSize(batch bool, transactions [][]byte) int {
	size := requestHeader
	for _, tx := range transactions {
		if size += len(tx); batch {
			size += 2
		}
	}
	return size
}

// ResponseSize returns the size of the HTTP response with these results of the ledger. An empty result is status 503.
func ResponseSize(batch bool, results [][]byte) int {
	size := responseHeader
	if batch {
		size += batchBody + batchEntry*len(results)
	}
	for _, r := range results {
		if len(r) < 2 || market.CodeOf(r) != market.OK {
			size += problem
			continue
		}
		if !batch {
			size += singleBody
		}
		if len(r) > 2 {
			size += resultFields + 2*(len(r)-2)
		}
	}
	return size
}

// The messages of package gateway carry the exchanges. Number identifies a request of a host, or is statusNumber.
const statusNumber = 0

// holdsRequests is the Status of the reply to a status request if the portal has an open request of the host. A real
// client learns of a lost request from its broken connection.
const holdsRequests = 1

// messageOverhead is the part of such a message that is not its body.
var messageOverhead = protocols.FrameSize(gateway.Path, 8, protocols.SealMAC)

// encode returns a message body with these entries, padded so that the message has the given size.
func encode(entries [][]byte, size int) []byte {
	body := binary.AppendUvarint(make([]byte, 0, size), uint64(len(entries)))
	for _, e := range entries {
		body = append(binary.AppendUvarint(body, uint64(len(e))), e...)
	}
	return body[:max(len(body), size-messageOverhead)]
}

// decode is the inverse of encode. It returns nil for a malformed body.
func decode(body []byte) [][]byte {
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
