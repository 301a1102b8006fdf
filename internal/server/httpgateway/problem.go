// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"errors"
	"net/http"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
)

var (
	unauthorized         = httpserver.Problem{Status: http.StatusUnauthorized, Code: "unauthorized"}
	notFound             = httpserver.Problem{Status: http.StatusNotFound, Code: "not_found"}
	methodNotAllowed     = httpserver.Problem{Status: http.StatusMethodNotAllowed, Code: "method_not_allowed"}
	resultLost           = httpserver.Problem{Status: http.StatusGone, Code: "result_lost"}
	idempotencyKeyReused = httpserver.Problem{Status: http.StatusUnprocessableEntity, Code: "key_reused"}
	storeFull            = httpserver.Problem{Status: http.StatusInsufficientStorage, Code: "key_store_full"}

	wrongCluster       = httpserver.Problem{Status: http.StatusForbidden, Code: "wrong_cluster"}
	unknownDeviceKey   = httpserver.Problem{Status: http.StatusForbidden, Code: "unknown_key"}
	revokedDeviceKey   = httpserver.Problem{Status: http.StatusForbidden, Code: "revoked_key"}
	badSignature       = httpserver.Problem{Status: http.StatusForbidden, Code: "bad_signature"}
	sequenceUsed       = httpserver.Problem{Status: http.StatusConflict, Code: "sequence_used"}
	sequenceGap        = httpserver.Problem{Status: http.StatusConflict, Code: "sequence_gap"}
	resultDropped      = httpserver.Problem{Status: http.StatusGone, Code: "result_dropped"}
	devicesUnsupported = httpserver.Problem{Status: http.StatusNotImplemented, Code: "no_devices"}
)

func writeProblem(w http.ResponseWriter, err error) {
	var p httpserver.Problem
	switch {
	case errors.As(err, &p):
	case errors.Is(err, clusterclient.ErrOutcomeUnknown):
		p = httpserver.OutcomeUnknown.With("%v; without an Idempotency-Key, a retry may execute it again", err)
	default:
		p = httpserver.Unavailable.With("the operation was not sent: %v", err)
	}
	p.Respond(w)
}
