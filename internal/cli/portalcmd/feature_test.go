// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFeatureDurationAcceptsPrintedForms(t *testing.T) {
	for _, text := range []string{"720h", "30d", "30.0 days"} {
		d, err := parseFeatureDuration(text)
		require.NoError(t, err)
		require.Equal(t, 720*time.Hour, d, text)
	}
}
