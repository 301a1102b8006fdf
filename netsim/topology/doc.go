// SPDX-License-Identifier: Apache-2.0

// Package topology describes the locations of hosts and the network between them: access links with a rate, and one-way
// paths with a mandatory minimum delay, a tail and loss. It is data for the simulator, not code: K places and a K by K
// matrix, never an object per pair of nodes.
//
// [Load] takes the name of an embedded topology or of a file; [Parse] documents
// the format.
//
// # Delays
//
// A one-way delay has a median m and a 99th percentile. Half of m is the floor;
// the other half is multiplied by a log-normal factor of median 1 whose width
// follows from the percentile. So delays are never below m/2, and the median and
// the percentile are exact. Draws interpolate linearly in a table of 4,096
// quantiles ([Quantiles.Sample]). The tables come from integer arithmetic over
// generated data (shapes/, written by gen and committed), so that every
// architecture draws the same integers: no float is computed when a topology is
// loaded or sampled. A percentile between two generated shapes is met by blending
// them linearly.
//
// The simulator and the traffic shaper reuse a drawn delay for some time, unless Topology.IndependentJitter is set. The
// distribution is stationary, but a file may schedule changes to a path ([Change]).
//
// Links are private to a host. A [Channel] is shared by the hosts of all places that name it, and on Wi-Fi each place
// can have its own [Radio]. An [Uplink] is shared by the hosts of one place, and its rate can follow a recorded trace.
//
// # Decisions where the sources are silent
//
//   - Half of a published round trip is a one-way delay, for the median and for
//     the 99th percentile alike.
//   - A radio profile describes the whole path between a station and its peers;
//     between two stations of one embedded site it applies once. Between two 5G
//     sites it applies twice.
//   - If a source gives a range, the file documents the chosen value.
//   - For ec2, the source gives the mean and the 99.99th percentile of round trips. They suggest an almost constant
//     delay with rare spikes of about a second, as caused by retransmissions. Each direction therefore has the full
//     spike about 1/1,200 of the time. The 99.999th percentile and the maxima (up to three minutes) are outages, which
//     a scenario models as faults rather than jitter.
//   - Paths have no queues; access links, channels and uplinks do.
//   - Loss is a property of the path. Its effect depends on the run's transport: datagrams are dropped, and streams
//     retransmit.
//   - The hierarchical deployment consists of several clusters. t8-hierarchical models only its upper level: the metro
//     cluster, with the site gateways as clients.
package topology

//go:generate go run ./gen -o shapes
