// SPDX-License-Identifier: Apache-2.0

package display

import "fmt"

// IdealChannel labels a result whose radios all have their channel's rate, lose no frame and have no neighbours.
const IdealChannel = "ideal shared Wi-Fi channel"

// SlowRadio is the resource of the rerun in which the slowest radios are as good as the best radio on their channel.
const SlowRadio = "slow-radio"

// RadioOwner names the hosts of a place: its replica if it has exactly one, and otherwise the place.
func RadioOwner(place string, replicas []int) string {
	if len(replicas) == 1 {
		return fmt.Sprint("replica ", replicas[0])
	}
	return "place " + place
}
