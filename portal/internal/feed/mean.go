// SPDX-License-Identifier: Apache-2.0

package feed

// Mean is the average of a sensor's readings over the last minute. Devices publish it on the MQTT topic [Minute], which
// anyone may read free of charge.
type Mean struct {
	// Time is when the value arrived at the broker, in Unix seconds.
	Time  int64
	Value float64
}
