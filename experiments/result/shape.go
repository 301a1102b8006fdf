// SPDX-License-Identifier: Apache-2.0

package result

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
)

const (
	// maxIdentities is the number of client processes that a cluster can enrol, and also the number of portals.
	maxIdentities = 64
	// maxValidatedRadios is the highest number of device radios with which the Wi-Fi model was compared with a reference.
	maxValidatedRadios = 128
)

// Shape describes how the devices of a site reach the replicas.
type Shape struct {
	Devices  int    `json:"devices"`
	Radios   int    `json:"radios" doc:"hosts that the devices are spread over; on a shared channel, each is a radio"`
	Entry    string `json:"entry" doc:"direct, portal, or gateway for the device gateways of experiments"`
	Portals  int    `json:"portals,omitempty"`
	Gateways int    `json:"gateways,omitempty"`

	Undeployable string `json:"undeployable,omitempty" doc:"why a real site cannot have this shape; absent if it can"`
	Unvalidated  bool   `json:"unvalidated,omitempty" doc:"a simulated channel has more radios than the model was validated for"`
}

// ShapeOf returns how the devices of a resolved scenario reach the replicas. It leaves Unvalidated unset, because that
// field depends on the result of a run.
func ShapeOf(s *scenario.Scenario) *Shape {
	x := &Shape{Devices: s.Clients, Radios: s.ClientHosts, Entry: "direct"}
	switch {
	case s.Gateways.Options().Portals:
		if x.Entry, x.Portals = "portal", s.Gateways.Count; x.Portals > maxIdentities {
			x.Undeployable = fmt.Sprintf("a cluster admits at most %d portals", maxIdentities)
		}
	case s.Gateways != nil:
		x.Entry, x.Gateways, x.Undeployable = "gateway", s.Gateways.Count, "device gateways exist only in experiments"
	case x.Radios > maxIdentities:
		x.Undeployable = fmt.Sprintf("a cluster admits direct clients on at most %d hosts", maxIdentities)
	}
	return x
}

// String returns a description such as "1024 devices on 64 radios, through 1 portal".
func (x *Shape) String() string { return x.describe("radio") }

func (x *Shape) describe(host string) string {
	count := func(n int, noun string) string {
		if n != 1 {
			noun += "s"
		}
		return fmt.Sprint(n, " ", noun)
	}
	entry := "direct"
	if x.Portals > 0 {
		entry = "through " + count(x.Portals, "portal")
	} else if x.Gateways > 0 {
		entry = "through " + count(x.Gateways, "device gateway")
	}
	return count(x.Devices, "device") + " on " + count(x.Radios, host) + ", " + entry
}

// DescribeShape returns a text on how the devices reach the replicas, or "" for direct clients without radios.
func (r *Result) DescribeShape() string {
	switch {
	case r.Shape == nil:
	case r.hasMoreRadiosThan(0):
		return r.Shape.String()
	case r.Shape.Entry != "direct":
		return r.Shape.describe("host")
	}
	return ""
}

// hasMoreRadiosThan reports whether any channel has more than n device radios.
func (r *Result) hasMoreRadiosThan(n int) bool {
	return slices.ContainsFunc(r.Channels, func(c Channel) bool { return c.DeviceRadios > n })
}

// setShape sets r.Shape, which describes how devices reach the replicas. It adds a warning label if that setup cannot
// be deployed, or has more radios than the Wi-Fi model was validated with.
func (r *Result) setShape(s *scenario.Scenario) {
	if r.Shape = ShapeOf(s); r.Shape.Undeployable != "" {
		r.Labels = append(r.Labels, "not deployable: "+r.Shape.Undeployable)
	}
	if r.Shape.Unvalidated = r.hasMoreRadiosThan(maxValidatedRadios); r.Shape.Unvalidated {
		r.Labels = append(r.Labels, fmt.Sprintf("the channel model is not validated above %d radios", maxValidatedRadios))
	}
}
