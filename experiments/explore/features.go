// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
)

// feature is an optional ingredient of a schedule, such as a disk loss or gateways. One schedule can have several.
type feature uint8

const (
	withReaders feature = iota
	withTwoFaults
	withCollusion
	withDiskLoss
	withReconfiguration
	withEdge
	withGateways
	withSharedChannel
	withTimedClient
	withFalseAnswers
	featureCount
)

var featureNames = [featureCount]string{
	"readers", "f=2", "collusion", "disk-loss", "reconfiguration", "edge", "gateways", "shared-channel", "timed-client",
	"false-answers",
}

type features [featureCount]bool

var sharedChannels = []string{"site-2.4ghz", "site-5ghz"}

// featuresOf returns the features of a drawn scenario of any strategy.
func featuresOf(s *scenario.Scenario) features {
	has := features{
		withReaders: s.Gossip.Tiered(), withTwoFaults: s.F == 2, withDiskLoss: len(s.Forgetful()) > 0,
		withReconfiguration: s.Membership != nil, withEdge: s.Edge(), withGateways: s.Gateways != nil,
		withSharedChannel: slices.Contains(sharedChannels, s.Topology),
	}
	for _, a := range s.Adversaries {
		has[withCollusion] = has[withCollusion] || len(a.Nodes) > 1
		has[withTimedClient] = has[withTimedClient] || a.Attack == stealth.TimedClient
		has[withFalseAnswers] = has[withFalseAnswers] || a.Attack == stealth.Censor && a.Options.Set["probes"] != ""
	}
	return has
}
