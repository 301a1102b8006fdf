// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A replacement gets the host and the account at its predecessor's position on the command line, in any order of ids.
func TestZipMembersMatchesArgumentsByPosition(t *testing.T) {
	o := MemberOptions{Replace: true, Remove: []int{3, 1, 3, 2}, Hosts: []string{"c", "a", "again"}, Count: 1}
	require.Equal(t, []newMember{{"a", 10, 1}, {"", 20, 2}, {"c", 30, 3}}, o.zipNewMemberArgs([]int64{30, 10, 31, 20}))
	o = MemberOptions{Hosts: []string{"b", "a"}}
	require.Equal(t, []newMember{{"b", 7, 0}, {"a", 5, 0}}, o.zipNewMemberArgs([]int64{7, 5}))
}
