// SPDX-License-Identifier: Apache-2.0

// Package systemd embeds the systemd units that run a replica and a portal.
package systemd

import _ "embed"

// Unit is edgebft.service.
//
//go:embed edgebft.service
var Unit []byte

// PortalUnit is edgebft-portal.service.
//
//go:embed edgebft-portal.service
var PortalUnit []byte
