// SPDX-License-Identifier: Apache-2.0

// Package software publishes and fetches firmware, and sells device features, through a marketplace's portals.
//
// Devices and buyers read only single ledger records, never lists. If several portals are configured, the portal client
// verifies a proof for each record. Errors that a retry cannot fix have the exit code exit.Usage.
package software

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// ID is a market.ID that is hexadecimal in JSON.
type ID market.ID

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error { return decodeHex(id[:], text) }

// Hash is a hash or a public key that is hexadecimal in JSON.
type Hash market.Hash

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error { return decodeHex(h[:], text) }

func decodeHex(into, text []byte) error {
	if len(text) != 2*len(into) {
		return fmt.Errorf("%.80q is not %d hexadecimal digits", text, 2*len(into))
	}
	_, err := hex.Decode(into, text)
	return err
}

// Device is a registered device.
type Device struct {
	ID      ID `json:"device"`
	Model   ID
	Key     Hash
	Owner   uint64 `json:",string"`
	Maker   uint64 `json:"oem,string"`
	Revoked bool

	portal *client.Client
}

// DeviceByID reads a device from the ledger.
func DeviceByID(ctx context.Context, portal *client.Client, id market.ID) (*Device, error) {
	d := &Device{portal: portal}
	err := portal.Get(ctx, fmt.Sprintf("/v1/devices/%x", id), d)
	if isNotFound(err) {
		return nil, usageErrorf("device %x is not registered: check the ID or key file, and --portal", id)
	}
	return d, err
}

// DeviceByKey reads the device that currently has a public key.
func DeviceByKey(ctx context.Context, portal *client.Client, key market.Key) (*Device, error) {
	d := &Device{portal: portal}
	err := portal.Get(ctx, fmt.Sprintf("/v1/device-keys/%x", key), d)
	if isNotFound(err) {
		d, err = DeviceByID(ctx, portal, market.DeviceID(key))
	}
	if err == nil && d.Key != Hash(key) {
		return nil, usageErrorf("the owner has replaced the key of device %x: use the new key file", d.ID)
	}
	return d, err
}

// getOptional fetches a record from the portal. It returns the zero value and no error if the record does not exist.
func getOptional[T any](ctx context.Context, portal *client.Client, path string) (record T, err error) {
	if err = portal.Get(ctx, path, &record); isNotFound(err) {
		err = nil
	}
	return record, err
}

func isNotFound(err error) bool {
	var p *client.Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}

func usageErrorf(format string, args ...any) error { return exit.Errorf(exit.Usage, format, args...) }
