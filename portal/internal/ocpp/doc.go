// SPDX-License-Identifier: Apache-2.0

// Package ocpp implements the subset of OCPP 2.0.1 (JSON over a websocket) that is needed for billing: a charging
// station boots, sends heartbeats and connector status, requests authorisation of tokens, and reports its transactions.
// [Endpoint] is the server (the management system) for one station, and [Station] is the client.
//
// The endpoint acknowledges routine notifications and can ask the station to start or stop a transaction. Fields that
// billing does not need are not checked. The package does not depend on the marketplace.
package ocpp
