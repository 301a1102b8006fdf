// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// These types hold the fields of the portal's responses that drivers and stations use.
type (
	// tariff has the fields of market.Tariff.
	tariff struct {
		Revision  uint32
		KwhPrice  uint64 `json:",string"`
		StepWh    uint32
		MinPrice  uint64 `json:",string"`
		HourPrice uint64 `json:",string"`
		Flat      uint64 `json:",string"`
	}
	session struct {
		Session, Station    id
		Connector           uint8
		Tariff              tariff
		State               string
		RecordHash          hash
		Driver, Due         uint64 `json:",string"`
		Operator, NoShowFee uint64 `json:",string"`
		MaxCost, Cost       uint64 `json:",string"`
		StartWh, StartTime  uint64 `json:",string"`
		StopWh, StopTime    uint64 `json:",string"`
	}
)

// States of a session.
const (
	sessionReserved = "reserved"
	sessionActive   = "active"
	sessionStopped  = "stopped"
	sessionExpired  = "expired"
)

// occupiesConnector reports whether the session is reserved or active.
func (s *session) occupiesConnector() bool {
	return s.State == sessionReserved || s.State == sessionActive
}

func (v *portalSession) fetchChargingSession(ctx context.Context, x market.ID) (s session, err error) {
	err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/sessions/%x", x), &s)
	return s, err
}

func (v *portalSession) fetchTariff(ctx context.Context, station market.ID) (t tariff, err error) {
	err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/devices/%x/tariff", station), &t)
	return t, err
}

// deriveToken derives the token that a session's driver presents to the station. The reservation is public, so the
// token is based on a Diffie-Hellman secret: driver and station each compute it from their own private key and the
// other's public key.
func deriveToken(own [32]byte, other hash, session id) (string, error) {
	private, err := seal.AccountSecret(own)
	if err != nil {
		return "", err
	}
	public, err := seal.AccountKey(market.Key(other))
	if err != nil {
		return "", err
	}
	shared, err := private.ECDH(public)
	if err != nil {
		return "", err
	}
	mac := hmac.New(sha256.New, shared)
	mac.Write(append([]byte("BFTMKT/token/v1"), session[:]...))
	return hex.EncodeToString(mac.Sum(nil)[:tokenBytes]), nil
}

// tokenBytes is the length of a driver's token. It yields 20 hex digits, which are few enough to type.
const tokenBytes = 10
