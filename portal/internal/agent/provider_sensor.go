// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
)

// measureSensor records the readings that the device itself publishes, until ctx ends.
func (w *provider) measureSensor(ctx context.Context) error {
	w.log.Info(fmt.Sprintf("measuring the sensor; offers for its uptime begin after %v and %d readings",
		offerRefreshInterval, minArrivals))
	a := &w.sensorArrivals
	w.followBroker(ctx, w.device, nil, func(ctx context.Context, at brokerInfo) {
		a.setConnected(false)
		w.receiveReadings(ctx, fmt.Sprintf("%x", w.device), w.device, at, a.setConnected, func(string) { a.addReading() })
	})
	return nil
}
