// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestIdlePingsDetectASleepingRadio(t *testing.T) {
	const rtt, beacon = 6 * time.Millisecond, 102400 * time.Microsecond
	synctest.Test(t, func(t *testing.T) {
		for handshake := time.Duration(0); handshake < beacon; handshake += time.Millisecond {
			m := Measurements{boardNames: []string{"sleeping", "awake"}, rtt: map[flow]rttQuantiles{}}
			for i, sleepsAfter := range []time.Duration{2 * time.Second, time.Hour} {
				var lastPacket time.Time
				board := Machine{Quietly: func(f func() error) error {
					<-time.After(handshake)
					lastPacket = time.Now()
					return f()
				}}
				times, err := board.pingAfterSilence(t.Context(), func() (time.Duration, error) {
					require.LessOrEqual(t, time.Since(lastPacket), MaxIdle)
					delay := rtt
					if time.Since(lastPacket) > sleepsAfter {
						delay += time.Until(time.Now().Truncate(beacon).Add(beacon))
					}
					<-time.After(delay)
					return delay, nil
				})
				require.NoError(t, err)
				m.idleRTTs, m.rtt[flow{m.controllerIndex(), i}] = append(m.idleRTTs, times), rttQuantiles{rtt, rtt}
			}
			warnings := m.idleWarnings()
			require.Len(t, warnings, 1, handshake)
			require.Regexp(t, `power saving on sleeping \(\d+ ms instead of 6.0\)\. `, warnings[0])
		}
	})
}
