// SPDX-License-Identifier: Apache-2.0

package monitor

// Uplink is the state of the path from a portal through its follower to the cluster.
type Uplink string

// The states of an uplink, as the HTTP API names them.
const (
	UplinkUp            Uplink = "up"
	UplinkDown          Uplink = "down"
	FollowerUnreachable Uplink = "unreachable"
	FollowerInvalid     Uplink = "invalid"
)

// Problem describes the state for users. It is empty if the uplink is up.
func (u Uplink) Problem() string {
	switch u {
	case UplinkUp:
		return ""
	case UplinkDown:
		return "this site's uplink is down"
	case FollowerInvalid:
		return "this portal's follower sends invalid data"
	}
	return "this portal cannot reach its follower"
}
