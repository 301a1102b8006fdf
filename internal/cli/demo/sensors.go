// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// These are the device models of the demo's sensors. founders.Trial defines the models' class and capability numbers.
// The sensors and the smart plugs have different manufacturers, because "portal device" works without --model only
// while the plugs' manufacturer has a single model.
var (
	thermometerModel = &market.ModelPut{Model: market.ID{0xde, 2}, Class: 2, Caps: 1 << 2}
	cameraModel      = &market.ModelPut{Model: market.ID{0xde, 3}, Class: 3}
)

// sensor is a thermometer, or a camera that counts people. Its readings oscillate around a mean.
type sensor struct {
	keyName, title, owner string
	model                 *market.ModelPut
	lat, lon              int32
	minPrice, hourlyPrice uint64
	mean, amplitude       float64
}

var allSensors = []sensor{
	{"camera-1", "Garden camera", "alice", cameraModel, 52519, 13407, 1200, 6, 2, 2},
	{"camera-2", "Station camera", "streetcam", cameraModel, 52523, 13409, 3000, 15, 14, 8},
	{"camera-3", "Market camera", "clearview", cameraModel, 52521, 13401, 3000, 15, 22, 9},
	{"camera-4", "Bridge camera", "watchtower", cameraModel, 52517, 13404, 3000, 15, 7, 4},
	{"thermometer-0", "Park thermometer", "city", thermometerModel, 52524, 13404, 600, 2, 12, 1.5},
	{"thermometer-1", "Greenhouse thermometer", "city", thermometerModel, 52521, 13411, 700, 3, 24, 3},
}

// cityCamera is a camera that the city owns. It exists only in demos that began before rules version 6, because
// those older rules do not let a client rent a provider's camera.
var cityCamera = sensor{"camera-0", "Crossroads camera", "city", cameraModel, 52522, 13403, 3000, 15, 14, 8}

func (x *sensor) reading(now time.Time) float64 {
	v := x.mean + x.amplitude*(math.Sin(float64(now.Unix())/120+x.mean)+rand.Float64()/5)
	if x.model == cameraModel {
		return math.Round(v)
	}
	return math.Round(10*v) / 10
}

// runSensor runs a simulated sensor, and calls the callback "ready" once the sensor publishes readings.
func (t *town) runSensor(ctx context.Context, x *sensor, maker [32]byte, ready func(market.ID)) error {
	h, err := loadHardware(t.keysDir, x.keyName, x.owner)
	if err != nil {
		return err
	}
	record, err := resolveOwner(ctx, t.url, t.keysDir, &h)
	if err != nil {
		return err
	}
	d := portal.Device{
		Portal: t.url, Key: h.Key, Maker: &maker, Owner: h.Owner, Model: x.model.Model, Title: x.title,
		Lat: x.lat, Lon: x.lon, Quantity: "Temperature", Unit: "°C", Signal: x.reading, Logger: t.log, Ready: ready,
	}
	if x.model == cameraModel {
		d.Quantity, d.Unit = "People in view", "people"
	}
	if !record.sold {
		d.Least, d.Hour = x.minPrice, x.hourlyPrice
		d.Term = record.accessDuration()
	}
	return d.Run(ctx)
}
