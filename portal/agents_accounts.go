// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

type (
	// AccountHolder inspects an account, transfers its tokens and replaces its key.
	AccountHolder = agent.AccountHolder
	// AccountSummary is the public state of an account.
	AccountSummary = agent.AccountSummary
	// ReplacedChannel is a payment channel whose deposit can still be spent with the account's former key.
	ReplacedChannel = agent.ReplacedChannel
	// Maker adds device models and certifies devices.
	Maker = agent.Maker
	// DeviceCertificate lets the holder of a device's key register the device.
	DeviceCertificate = agent.DeviceCertificate
)
