// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScaleSaturatesAtTheFirstOverflow(t *testing.T) {
	require.EqualValues(t, 9, mulDivCapped(1<<63, 6, 3, 9))
	require.EqualValues(t, 8, mulDivCapped(4, 6, 3, 9))
}
