// SPDX-License-Identifier: Apache-2.0

// Package systemd embeds the systemd unit that runs a replica.
package systemd

import _ "embed"

// Unit is edgebft.service.
//
//go:embed edgebft.service
var Unit []byte
