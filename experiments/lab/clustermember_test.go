// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A new member gets the host and the account that were typed for the one that it replaces, in whichever order that was.
func TestSeatsKeepWhatBelongsTogether(t *testing.T) {
	o := MemberOptions{Replace: true, Remove: []int{3, 1, 3, 2}, Hosts: []string{"c", "a", "again"}, Count: 1}
	require.Equal(t, []seat{{"a", 10, 1}, {"", 20, 2}, {"c", 30, 3}}, o.pair([]int64{30, 10, 31, 20}))
	o = MemberOptions{Hosts: []string{"b", "a"}}
	require.Equal(t, []seat{{"b", 7, 0}, {"a", 5, 0}}, o.pair([]int64{7, 5}))
}
