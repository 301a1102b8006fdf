// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"fmt"
	"slices"
)

// BitRate returns the Wi-Fi bit rate that a board's system has reported, in bit/s, or 0.
func (m *Measurements) BitRate(board int) float64 {
	if board >= len(m.bitRates) {
		return 0
	}
	return m.bitRates[board]
}

// isSlowRadio reports whether a host on a Wi-Fi channel has reported a lower bit rate than another host there.
func (x *Model) isSlowRadio(host int) bool {
	rate := x.measured.BitRate(host)
	return x.Sharing == WiFi && x.isOnChannel(host) && rate > 0 && rate < x.maxBitRate()
}

// maxBitRate returns the highest rate that a board has reported.
func (x *Model) maxBitRate() float64 {
	return slices.Max(x.measured.bitRates[:x.measured.boardCount()])
}

func (x *Model) hasSlowBoard() bool {
	for board := range x.measured.boardCount() {
		if x.isSlowRadio(board) {
			return true
		}
	}
	return false
}

// formatRadio returns the keys that describe a host's radio in its place, and a comment. The channel's rate is fitted
// to the measured goodput, so it includes noise and neighbours. A slow radio gets its reported share of that rate.
func (x *Model) formatRadio(host int) (keys, comment string) {
	reported := x.measured.BitRate(host)
	if reported == 0 {
		return "", ""
	}
	if x.isSlowRadio(host) {
		rate := min(x.channelRate, maxChannelRate) * reported / x.maxBitRate()
		keys = fmt.Sprintf(", radio: {rate: %s}", formatBitRate(max(rate, minChannelRate)))
	}
	return keys, fmt.Sprintf(" # reports %g Mbit/s", reported/1e6)
}
