// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// ChannelClaims redeems the signed payment promises that a Device received for single readings. The paying side of a
// payment channel is client.Channel.
type ChannelClaims = agent.ChannelClaims
