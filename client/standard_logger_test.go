// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"log"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// These values are recorded after the imports are initialized, and before a test or the test runner can change them.
var initialLogWriter, initialLogFlags, initialStderr = log.Writer(), log.Flags(), os.Stderr

func TestImportKeepsStandardLogger(t *testing.T) {
	require.Same(t, initialStderr, initialLogWriter)
	require.Equal(t, log.LstdFlags, initialLogFlags)
}
