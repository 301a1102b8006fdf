// SPDX-License-Identifier: Apache-2.0

package kv

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeyBeyondInt32IsUnknown(t *testing.T) {
	op, want := Input{Kind: Get, Key: math.MaxUint32}.Append(nil), Output{Status: NoKey}.encode()
	require.Equal(t, want, New(2).Apply(op, nil))
}
