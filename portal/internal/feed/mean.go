// SPDX-License-Identifier: Apache-2.0

package feed

// Mean is a message of the free topic Minute.
type Mean struct {
	// Time is its arrival at the broker, in Unix seconds.
	Time  int64
	Value float64
}
