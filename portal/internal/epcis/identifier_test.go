// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMalformedSSCC(t *testing.T) {
	require.True(t, MalformedSSCC("urn:epc:id:sscc:0614141.123456789"))
	require.False(t, MalformedSSCC("urn:epc:id:sscc:0614141.1234567890"))
	require.False(t, MalformedSSCC("urn:example:1"))
}
