// SPDX-License-Identifier: Apache-2.0

package direct

// Uplink is the part of a portal's status that describes its connections to the validators.
type Uplink struct {
	Validators *struct{ Up, All int }
	Follower   *struct{ Uplink string }
}

// CutOff reports whether the portal has lost its uplink or the majority of the validators.
func (u Uplink) CutOff() bool {
	return u.Validators != nil && 2*u.Validators.Up <= u.Validators.All || u.Follower != nil && u.Follower.Uplink != "up"
}
