// SPDX-License-Identifier: Apache-2.0

// Package systemd embeds the systemd units that run a replica, a portal, an HTTP gateway and a follower.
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

// FollowerUnit is edgebft-follower.service.
//
//go:embed edgebft-follower.service
var FollowerUnit []byte

// GatewayUnit is edgebft-gateway.service.
//
//go:embed edgebft-gateway.service
var GatewayUnit []byte
