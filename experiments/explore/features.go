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
	featureReaders feature = iota
	featureTwoFaults
	featureCollusion
	featureDiskLoss
	featureReconfiguration
	featureEdge
	featureGateways
	featureSharedChannel
	featureTimedClient
	featureFalseAnswers
	featureCount
)

var featureNames = [featureCount]string{
	"readers", "f=2", "collusion", "disk-loss", "reconfiguration", "edge", "gateways", "shared-channel", "timed-client",
	"false-answers",
}

type features [featureCount]bool

var sharedChannelTopologies = []string{"site-2.4ghz", "site-5ghz"}

// featuresOf returns the features of a drawn scenario of any strategy.
func featuresOf(s *scenario.Scenario) features {
	has := features{
		featureReaders: s.Gossip.Tiered(), featureTwoFaults: s.F == 2, featureDiskLoss: len(s.Forgetful()) > 0,
		featureReconfiguration: s.Membership != nil, featureEdge: s.Edge(), featureGateways: s.Gateways != nil,
		featureSharedChannel: slices.Contains(sharedChannelTopologies, s.Topology),
	}
	for _, a := range s.Adversaries {
		has[featureCollusion] = has[featureCollusion] || len(a.Nodes) > 1
		has[featureTimedClient] = has[featureTimedClient] || a.Attack == stealth.TimedClient
		has[featureFalseAnswers] = has[featureFalseAnswers] || a.Attack == stealth.Censor && a.Options.Set["probes"] != ""
	}
	return has
}
