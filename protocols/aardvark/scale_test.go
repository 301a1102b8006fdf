// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScaleSaturatesAtTheFirstOverflow(t *testing.T) {
	require.EqualValues(t, 9, scale(1<<63, 6, 3, 9))
	require.EqualValues(t, 8, scale(4, 6, 3, 9))
}
