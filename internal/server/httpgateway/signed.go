// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/device"
)

// invokeSigned serves POST /v1/device.
func (h *handler) invokeSigned(w http.ResponseWriter, r *http.Request) error {
	request, err := readSignedRequest(w, r)
	if err != nil {
		h.limits.delayRefusal(r.Context())
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), h.timeout)
	defer cancel()
	slot, err := h.admit(ctx, w, request)
	if err != nil {
		h.limits.delayRefusal(ctx)
		return err
	}
	h.connectionLimiter.protectFromEviction(r)
	result, err := h.link.invoke(ctx, &operation{op: request.Encode()})
	reply := device.DecodeReply(result)
	defer h.limits.releaseDeviceSlot(slot, reply.Sequence)
	if errors.Is(err, clusterclient.ErrOutcomeUnknown) {
		return httpserver.OutcomeUnknown.With("the operation has no result yet; send the same request to any gateway")
	} else if err != nil {
		return err
	}
	switch reply.Status {
	case device.Executed, device.Replayed:
		writeResult(w, reply.Result, reply.Status == device.Replayed)
		return nil
	case device.Revoked:
		h.link.roster.add([]device.Entry{{Key: request.Key}})
	}
	return h.refusalError(w, request, reply)
}

// admit checks that a request is signed by an enrolled device, and then acquires a request slot for it.
func (h *handler) admit(ctx context.Context, w http.ResponseWriter, r *device.Request) (slot deviceQuotaKey, err error) {
	if err := h.link.awaitOpen(ctx); err != nil {
		return slot, err
	}
	if r.Cluster != h.clusterID {
		return slot, h.refusalError(w, r, device.Reply{Status: device.WrongCluster})
	}
	status, err := h.link.roster.check(ctx, r.Key)
	if err != nil {
		return slot, err
	}
	if status == 0 && !h.verifier.verify(r.Check()) {
		status = device.BadSignature
	}
	if status != 0 {
		return slot, h.refusalError(w, r, device.Reply{Status: status})
	}
	return h.limits.acquireDeviceSlot(r)
}

// refusalError returns the HTTP error for a reply without a result, and sets the response headers for that error.
func (h *handler) refusalError(w http.ResponseWriter, r *device.Request, reply device.Reply) error {
	switch next := reply.Sequence + 1; reply.Status {
	case device.WrongCluster:
		w.Header().Set("Device-Cluster", strconv.FormatUint(h.clusterID, 10))
		return wrongCluster.With("the request is for cluster %d, but this is cluster %d; a restore changes the id",
			r.Cluster, h.clusterID)
	case device.UnknownKey:
		return unknownDeviceKey.With("the key %x is not enrolled; see edgebft cluster device enrol", r.Key)
	case device.Revoked:
		return revokedDeviceKey.With("the key %x is revoked; enrol a new key", r.Key)
	case device.BadSignature:
		message := r.Message()
		return badSignature.With("the signature is not valid; sign %q, followed by the body",
			message[:len(message)-len(r.Op)])
	case device.SequenceUsed, device.SequenceGap:
		w.Header().Set("Device-Next-Sequence", strconv.FormatUint(next, 10))
		if reply.Status == device.SequenceGap {
			return sequenceGap.With("sequence number %d leaves a gap; the next number is %d", r.Sequence, next)
		}
		return sequenceUsed.With("sequence number %d has been used; the next number is %d", r.Sequence, next)
	case device.ResultDropped:
		return resultDropped.With("the operation was executed, but its result exceeds the %d bytes that a session "+
			"stores; continue with sequence number %d", device.MaxStoredResult, next)
	}
	return httpserver.BadRequest.With(`operations that begin with "\x00edgebft/" are reserved, and cannot be signed`)
}

func readSignedRequest(w http.ResponseWriter, r *http.Request) (*device.Request, error) {
	if r.Header["Idempotency-Key"] != nil { // ignoring the header would make a retry with a new sequence number look safe
		return nil, httpserver.BadRequest.With("the sequence number identifies a signed request; omit Idempotency-Key")
	}
	var request device.Request
	var err error
	field := func(name, form string, parse func(text string) bool) {
		if values := r.Header[name]; err == nil && values == nil {
			err = httpserver.BadRequest.With("the header %s is missing; send it as %s", name, form)
		} else if err == nil && (len(values) > 1 || !parse(values[0])) {
			err = httpserver.BadRequest.With("the header %s is %.100q; send it once, as %s", name, values, form)
		}
	}
	field("Device-Cluster", "a decimal number", decimalParser(&request.Cluster))
	field("Device-Sequence", "a decimal number", decimalParser(&request.Sequence))
	field("Device-Key", "64 hexadecimal digits", bytesParser(request.Key[:], hex.DecodeString))
	field("Device-Signature", "64 bytes in base64", bytesParser(request.Signature[:], base64.StdEncoding.DecodeString))
	if err == nil {
		request.Op, err = httpserver.ReadBody(w, r, "operation", device.MaxOperation)
	}
	return &request, err
}

func decimalParser(dst *uint64) func(string) bool {
	return func(text string) bool {
		n, err := strconv.ParseUint(text, 10, 64)
		*dst = n
		return err == nil
	}
}

func bytesParser(dst []byte, decode func(string) ([]byte, error)) func(string) bool {
	return func(text string) bool {
		b, err := decode(text)
		copy(dst, b)
		return err == nil && len(b) == len(dst)
	}
}
