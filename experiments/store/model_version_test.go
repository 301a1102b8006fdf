// SPDX-License-Identifier: Apache-2.0

package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRealRunsUseTheModelOnlyWithShapedDelays(t *testing.T) {
	for text, want := range map[string]bool{
		`{"topology": "lan", "faults": [{"kind": "crash", "jitter": "0s"}]}`:      false,
		`{"topology": "lan", "faults": [{"kind": "slow-link", "jitter": "5ms"}]}`: true,
		`{"topology": "metro"}`: true,
	} {
		require.Equal(t, want, (&Manifest{Mode: "local", Scenario: []byte(text)}).usesModel(), text)
	}
}
