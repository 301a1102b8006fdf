// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// printedProgress returns the progress of a simulation that runs as fast as real time.
func printedProgress(t *testing.T, r *Run, terminal bool) string {
	var out strings.Builder
	synctest.Test(t, func(*testing.T) {
		watch := Printer(&out, terminal)
		for r.Started = time.Now(); r.Now < r.Total; r.Now += time.Second {
			watch(r)
			<-time.After(time.Second)
		}
		r.Done = true
		watch(r)
	})
	return out.String()
}

func TestPrinterLogsSparingly(t *testing.T) {
	require.Empty(t, printedProgress(t, &Run{Total: 4 * time.Second}, false))
	require.Equal(t, "simulated 25 % of 20s; about 15 s left\nsimulated 75 % of 20s; about 5 s left\n",
		printedProgress(t, &Run{Total: 20 * time.Second}, false))
	require.Equal(t, 16, strings.Count(printedProgress(t, &Run{Total: time.Hour}, false), "\n"))
}

func TestPrinterErasesItsLineOnATerminal(t *testing.T) {
	const line = "run 1 of 4: simulated 50 % of 2s; about 7 s left"
	require.Equal(t, line+"\r"+strings.Repeat(" ", len(line))+"\r",
		printedProgress(t, &Run{Total: 2 * time.Second, Following: 3}, true))
}
