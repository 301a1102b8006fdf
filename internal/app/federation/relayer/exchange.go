// SPDX-License-Identifier: Apache-2.0

package relayer

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

// MaxMessage is the maximum size of an encoded Request or Response, in bytes.
const MaxMessage = protocols.MaxOperation

// Request carries an operation to a portal, and asks the portal for an operation in the opposite direction. It needs no
// authentication.
type Request struct {
	Query
	Op []byte // may be empty
}

// Query holds the fixed-size fields of a [Request].
type Query struct {
	// Peer is the chain id of the caller's ledger, and Chain the chain id that the portal is expected to have.
	Peer, Chain uint32
	// The fields Received, Limit and Acks select the operation that the caller wants in the response; the portal passes
	// them to [Source.Next]. If Limit is 0, the response has only a status.
	Received Cursor
	Limit    uint16
	Acks     bool
}

// Response is the answer to a Request. It is sent after the request's operation has been executed.
type Response struct {
	Report
	Op []byte // may be empty
}

// Report is the fixed-size part of a Response. It carries no proof, so a Byzantine portal can falsify it.
type Report struct {
	Status
	// Before is the value that Status.Received had when the request arrived.
	Before Cursor
}

// Encode returns the body of the HTTP request.
func (r *Request) Encode() []byte { return encodeMessage(&r.Query, r.Op) }

// Encode returns the body of the HTTP response.
func (r *Response) Encode() []byte { return encodeMessage(&r.Report, r.Op) }

// DecodeRequest returns a request that aliases b.
func DecodeRequest(b []byte) (r *Request, err error) {
	r = new(Request)
	r.Op, err = decodeMessage(b, &r.Query)
	return r, err
}

// DecodeResponse returns a response that aliases b.
func DecodeResponse(b []byte) (r *Response, err error) {
	r = new(Response)
	r.Op, err = decodeMessage(b, &r.Report)
	return r, err
}

func encodeMessage(fixed any, op []byte) []byte {
	b, _ := binary.Append(nil, binary.BigEndian, fixed) // fails only for types of variable size
	return append(b, op...)
}

func decodeMessage(b []byte, fixed any) (op []byte, err error) {
	n, err := binary.Decode(b, binary.BigEndian, fixed)
	if err != nil || len(b) > MaxMessage {
		return nil, fmt.Errorf("%w: %d bytes; expected %d to %d", federation.ErrMalformed, len(b), binary.Size(fixed), MaxMessage)
	}
	return b[n:], nil
}

// Admitted is a [Request] that [Source.Admit] has validated against the portal's copy of the ledger.
type Admitted struct {
	// Op is the operation to submit, or nil. The caller must wait for its execution before calling Source.Answer.
	Op             []byte
	query          Query
	receivedBefore Cursor
}

// Admit checks a request against the portal's copy of the ledger, so that invalid and redundant operations do not reach
// the validators.
func (s *Source) Admit(r *Request, verify protocols.Verify) (*Admitted, error) {
	if r.Chain != s.Chain() {
		return nil, fmt.Errorf("%w: the request is for chain %d, but this is chain %d", federation.ErrUnknownPeer, r.Chain, s.Chain())
	}
	status, ok := s.Status(r.Peer)
	if !ok {
		return nil, fmt.Errorf("%w: chain %d", federation.ErrUnknownPeer, r.Peer)
	}
	op, err := s.verifyAndTrim(r.Peer, r.Op, verify)
	if err != nil {
		return nil, err
	}
	return &Admitted{op, r.Query, status.Received}, nil
}

// Answer builds the response to an admitted request from the ledger's current state.
func (s *Source) Answer(a *Admitted) *Response {
	q := &a.query
	status, _ := s.Status(q.Peer)
	return &Response{Report{status, a.receivedBefore}, s.Next(q.Peer, q.Received, int(q.Limit), q.Acks)}
}

// verifyAndTrim verifies an operation from a peer, and removes the packets that the ledger already has. It returns nil
// if op contains nothing new or the peer is frozen.
func (s *Source) verifyAndTrim(peer uint32, op []byte, verify protocols.Verify) ([]byte, error) {
	if len(op) == 0 {
		return nil, nil
	}
	switch sender, err := federation.Verify(s.View, op, verify); {
	case errors.Is(err, federation.ErrStale), errors.Is(err, federation.ErrFrozen):
		return nil, nil
	case err != nil:
		return nil, err
	case sender != peer:
		return nil, fmt.Errorf("%w: the operation is from chain %d instead of %d", federation.ErrProof, sender, peer)
	}
	return trimKnownPackets(op, s.Peer(s.peerKey(peer)).In.Count), nil
}

// trimKnownPackets removes from a valid operation the packets that the ledger has already accepted. The ledger skips
// such packets without verifying them, so a relayer could otherwise use them to inflate deliveries.
func trimKnownPackets(op []byte, taken uint64) []byte {
	o, _ := federation.Decode(op)
	d, ok := o.(*federation.Delivery)
	if !ok || d.After == taken {
		return op
	}
	skip := min(taken, d.End()) - d.After
	d.After, d.Packets = d.After+skip, d.Packets[skip:]
	return d.Encode()
}
