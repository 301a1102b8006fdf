// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// ChannelClaims redeems the promises that a Device received for single readings. Payers use client.Channel.
type ChannelClaims = agent.ChannelClaims
