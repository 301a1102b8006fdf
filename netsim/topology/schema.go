// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

type object = map[string]any

// JSONSchema describes the format that Parse documents.
func JSONSchema() map[string]any {
	text := func(doc string) object { return object{"type": "string", "description": doc} }
	integer := func(lo, hi int64, doc string) object {
		return object{"type": "integer", "minimum": lo, "maximum": hi, "description": doc}
	}
	name := func(doc string) object {
		return object{"type": "string", "pattern": "^[a-z0-9][a-z0-9._-]{0,63}$", "description": doc}
	}
	duration := func(doc string) object {
		const pattern = `^([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))+$|^` + strict.DurationTermPattern + `+$`
		return object{"type": "string", "pattern": pattern, "description": doc}
	}
	rate := func(doc string) object {
		return object{"type": "string", "pattern": `^([0-9]+(\.[0-9]+)?[kMG]?bit/s|unlimited)$`, "description": doc}
	}
	list := func(of object, lo, hi int, doc string) object {
		return object{"type": "array", "items": of, "minItems": lo, "maxItems": hi, "description": doc}
	}
	closedObject := func(properties object, needed ...string) object {
		o := object{"type": "object", "properties": properties, "additionalProperties": false}
		if len(needed) > 0 {
			o["required"] = needed
		}
		return o
	}
	delay := func(doc string) object {
		d := closedObject(object{
			"median": duration("median, 1us to " + time.Duration(maxDelay).String() + " one way"),
			"p99":    duration("99th percentile, at most 22 medians; the delay is constant if it is left out"),
			"sigma":  duration("deviation of a normal delay, instead of p99; one way only"),
		}, "median")
		d["description"] = doc
		return d
	}
	// path returns the schema of a path, extended by more properties.
	path := func(more object) object {
		p := object{
			"delay":    delay("delay in one direction"),
			"rtt":      delay("round trip, of which half is used in each direction; instead of delay"),
			"spike":    duration("length of rare delay spikes, which cover about 1/1,200 of the time"),
			"loss_ppm": integer(0, maxLossPPM, "packet loss in parts per million"),
			"burst":    integer(1, maxLossBurstPackets, "mean length of a burst of losses, in packets"),
		}
		for key, v := range more {
			p[key] = v
		}
		return closedObject(p)
	}
	ends := func(more object) object {
		e := object{
			"between": list(name("place"), 2, 2, "both directions between two places, or between the hosts of one place"),
			"from":    name("source place of a one-way path"),
			"to":      name("destination place of a one-way path"),
		}
		for key, v := range more {
			e[key] = v
		}
		return path(e)
	}
	places := func(doc string) object { return list(name("place"), 1, maxPlacementEntries, doc) }
	framing := integer(1, maxFraming, "bytes per packet beyond its IP size; 38 if left out; not for Wi-Fi")
	burst := integer(0, maxBurst, "size of a token bucket in bytes; 0 if left out; not for Wi-Fi")
	uplink := path(object{
		"up":         text("rate of the traffic that leaves the place, or the file of a trace (Mahimahi or CSV)"),
		"down":       text("rate of the traffic that enters the place, or the file of a trace"),
		"up_steps":   text("content of the trace that up names, in the copies of a topology that results hold"),
		"down_steps": text("content of the trace that down names"),
		"queue": integer(minBuffer, maxQueueBytes,
			"queue size in bytes in each direction; 250ms at the mean rate, and at least 65536, if left out"),
		"usd_gb": object{"type": "number", "minimum": 0, "description": "US dollars for 10^9 bytes"},
	})
	uplink["required"] = []string{"up", "down"}
	s := closedObject(object{
		"uplinks": object{"type": "object", "description": "kinds of shared uplink by name", "additionalProperties": uplink},
		"schema":  object{"const": 1, "description": "version of this format"},
		"name":    name("name in results"),
		"doc":     text("one-line description"),
		"links": object{"type": "object", "description": "kinds of access link by name", "additionalProperties": closedObject(object{
			"up":      rate("uplink rate of a host, for example 100Mbit/s, or unlimited"),
			"down":    rate("downlink rate of a host"),
			"mtu":     integer(minMTU, maxMTU, "bytes of a packet; 1500 if left out"),
			"queue":   integer(maxMTU, maxQueueBytes, "queue size in bytes in each direction; 67108864 if left out"),
			"usd_gb":  object{"type": "number", "minimum": 0, "description": "US dollars for 10^9 bytes"},
			"framing": framing,
			"burst":   burst,
			"buffer":  integer(minBuffer, maxQueueBytes, "queue size for received TCP packets; queue if left out"),
		}, "up", "down")},
		"channels": object{"type": "object", "description": "shared channels by name, each with up to 2007 hosts", "additionalProperties": closedObject(object{
			"rate": object{
				"type": "string", "pattern": `^[0-9]+(\.[0-9]+)?[kMG]?bit/s$`,
				"description": "physical bit rate of the channel, 100kbit/s to 100Gbit/s",
			},
			"preamble":   duration("fixed time before each transmission, at most 1ms; 36us if left out"),
			"neighbours": text("share of the airtime that other networks take, at most 95%; 0% if left out"),
			"queue": integer(minBuffer, maxQueueBytes,
				"queue size in bytes, at least 65536 for a Wi-Fi access point; 4194304 if left out"),
			"kind": object{
				"enum":        []string{"wifi", "plain"},
				"description": "wifi (if left out): 802.11; plain: one queue for all packets between its hosts",
			},
			"framing": framing,
			"burst":   burst,
		}, "rate")},
		"jitter": object{
			"enum": []string{"correlated", "independent"},
			"description": "correlated (if left out): a path's delay varies over time; independent: " +
				"each message draws its own delay, which reorders more but grows with the message rate",
		},
		"places": list(closedObject(object{
			"uplink":  text("kind of the uplink that its hosts share for traffic to other places; none if left out"),
			"channel": text("shared channel that its hosts use in addition to their links; none if left out"),
			"radio": closedObject(object{
				"rate":   text("bit rate between each host and the access point of its Wi-Fi channel; the channel's if left out"),
				"errors": text("share of the frames that are lost and repeated, at most 50%; 0% if left out"),
			}),
			"host": text("address of the real machine at this place, for the commands that edgebft choose prints"),
			"name": name("name of the place"), "link": text("kind of access link"), "profile": name("CPU profile of its hosts; see edgebft list profiles"),
		}, "name", "link"), 1, maxPlaces, "locations of hosts"),
		"within":  path(nil),
		"default": path(nil),
		"paths":   list(ends(nil), 0, maxPlaces*maxPlaces, "paths between places"),
		"changes": list(ends(object{"at": duration("time of the change, relative to the start of the run")}),
			1, maxChanges, "paths that change during a run; in the simulator only"),
		"replicas": places("places of replicas, assigned round-robin: replica i gets entry i modulo the number of entries"),
		"clients":  places("places of client hosts, assigned round-robin"),
		"gateways": places("places of dedicated gateway machines, assigned round-robin; those of the replicas if left out"),
		"devices":  places("places of client hosts behind gateways, assigned round-robin; those of the clients if left out"),
	}, "schema", "name", "doc", "links", "places", "replicas", "clients")
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	s["title"] = "edgebft topology"
	s["description"] = "Locations of hosts and the network paths between them."
	return s
}
