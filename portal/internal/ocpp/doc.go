// SPDX-License-Identifier: Apache-2.0

// Package ocpp is the part of OCPP 2.0.1, in JSON over a websocket, that billing needs: a charging station boots, says that it is
// alive and how its connectors are, asks whether a token may charge, and reports its transactions. [Endpoint] is the side of the
// management system, for one station, and [Station] the other one.
//
// Every other call is answered with an error, and the endpoint makes no calls itself: nothing is started, stopped or configured from afar.
// Fields that billing does not need are not checked. The package knows nothing of the marketplace.
package ocpp
